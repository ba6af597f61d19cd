//! The words in which a history is printed and read.

/// Defines an enum whose variants each have a word.
macro_rules! words {
    ($(#[$doc:meta])* $name:ident { $($(#[$variant_doc:meta])* $variant:ident = $word:literal,)+ }) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum $name {
            $($(#[$variant_doc])* $variant,)+
        }

        impl $name {
            pub const ALL: &[Self] = &[$(Self::$variant,)+];

            pub fn from_word(word: &str) -> Option<Self> {
                Self::ALL.iter().copied().find(|variant| variant.to_string() == word)
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str(match self {
                    $(Self::$variant => $word,)+
                })
            }
        }
    };
}

words! {
    Service {
        /// Public, with two or more replicas.
        Web = "web",
        /// Has the same build as `Web`. Its file omits the number of replicas.
        Worker = "worker",
        /// Stores rows in a volume.
        Db = "db",
    }
}

words! {
    /// What a project has in addition to a web service with a secret and a domain.
    Feature {
        Worker = "worker",
        Db = "db",
        Job = "job",
        Migration = "migration",
        Checks = "checks",
        /// The other services depend on `db`.
        Dependencies = "dependencies",
        /// The balancers ask for a password.
        Password = "password",
    }
}

words! {
    /// What a release changes in addition to the build of the web service, the worker and the job.
    Change {
        Domain = "domain",
        /// Adds the password, or removes it.
        Password = "password",
        /// Makes the web service private, or public again.
        Privacy = "privacy",
        Replicas = "replicas",
        Secret = "secret",
        Db = "db",
    }
}

words! {
    /// Why the new version of a service cannot work.
    Defect {
        Crash = "crash",
        EarlyEnd = "early-end",
        WrongAddress = "wrong-address",
        FailingCheck = "failing-check",
        MissingImage = "missing-image",
        MissingSecret = "missing-secret",
        NoRoom = "no-room",
        FailingMigration = "failing-migration",
    }
}

words! {
    /// What happens when the first container of a release runs.
    Incident {
        CtrlC = "ctrl-c",
        /// A colleague deploys the next build from another folder.
        SecondOperator = "second-operator",
        /// The leading scheduler is killed.
        LeaderChange = "leader-change",
    }
}

words! {
    /// What happens to a host, and so to all histories.
    HostEvent {
        Drain = "drain",
        PowerCut = "power-cut",
        Partition = "partition",
    }
}

words! {
    /// A step in a history of faults. The first four are ordinary work.
    FaultKind {
        Release = "release",
        Restart = "restart",
        Drain = "drain",
        /// Docker is stopped for a while, as by an update of its package.
        DockerUpdate = "docker-update",
        Kill = "kill",
        /// SIGSTOP, which nobody undoes.
        Hang = "hang",
        /// Each start of the service fails.
        CrashLoop = "crash-loop",
        KillInstance = "kill-instance",
        /// A second app never gets healthy.
        SickApp = "sick-app",
        /// A service without a limit fills the host's memory.
        Leak = "leak",
        DockerHang = "docker-hang",
        /// The disk of the host's voter.
        FullDisk = "full-disk",
        /// The disks of the host's voter and of its agent.
        FullDisks = "full-disks",
        FirewallReload = "firewall-reload",
        /// The operator loads a file whose last rule rejects all that the host would forward.
        FirewallFile = "firewall-file",
        /// The operator reloads the rules for containers, with one that closes a port.
        ClosedPort = "closed-port",
        /// A firewall drops the DNS queries of containers.
        BlockedDns = "blocked-dns",
        /// Each of the host's rules, routes, addresses and links for containers, one after the other.
        Delete = "delete",
        /// A firewall drops the UDP port of the overlay network.
        BlockedTunnel = "blocked-tunnel",
        LargePackets = "large-packets",
        /// From the next host.
        Disconnect = "disconnect",
        Partition = "partition",
        /// From the other hosts, but not from the operator.
        CutOff = "cut-off",
        Freeze = "freeze",
        PowerCut = "power-cut",
        Reboot = "reboot",
        /// A power cut of all hosts.
        Blackout = "blackout",
        /// The voters of the other hosts are stopped.
        NoMajority = "no-majority",
        /// All voters lose their data, and the operator restores a backup.
        DataLoss = "data-loss",
        /// An app is sick while the leading scheduler cannot reach the webhook.
        MuteLeader = "mute-leader",
        /// The last fault, on the same host.
        Again = "again",
    }
}

words! {
    /// A service of mesoform.
    Daemon {
        Quorum = "quorum",
        Master = "master",
        Scheduler = "scheduler",
        Agent = "agent",
        Overlay = "overlay",
        Dns = "dns",
        Balancer = "balancer",
    }
}

words! {
    /// Selects a host by what runs there, since that differs between runs.
    Place {
        /// Has a web instance, and if possible no database.
        Web = "web",
        Db = "db",
        /// Has no instance, or the fewest.
        Idle = "idle",
        LeadingScheduler = "leading-scheduler",
        LeadingMaster = "leading-master",
        LeadingVoter = "leading-voter",
    }
}

words! {
    /// What happens to an autoscaling group.
    JoinKind {
        Join = "join",
        /// A new machine gets its name, and then fails to set itself up.
        HalfJoin = "half-join",
        Drain = "drain",
        Reboot = "reboot",
        Delete = "delete",
        /// A new machine gets the name and the address at once.
        Replace = "replace",
        /// `rotate --without`.
        Expel = "expel",
        /// The same, after a first `rotate` has stopped at that machine.
        LateExpel = "late-expel",
        /// The operator switches a suspect machine off before expelling it, and it boots again.
        ExpelOff = "expel-off",
        /// Replaces a machine that has a volume, and then wipes the volume.
        LoseVolume = "lose-volume",
        Revoke = "revoke",
        /// Revokes the token, and renders the user data again.
        NewToken = "new-token",
        /// A machine with the token boots at an address that is not stated.
        Stranger = "stranger",
        Backup = "backup",
        /// Restores the last backup over the running cluster.
        Restore = "restore",
        /// Restores it after the voter has lost its data.
        DataLoss = "data-loss",
        Play = "play",
        Upgrade = "upgrade",
    }
}
