use std::fmt;
use std::thread::sleep;
use std::time::Duration;

use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;

use crate::host::Host;
use crate::rig::Rig;

/// The services that run only on master hosts. `quorum` is the key-value store.
const MASTER_SERVICES: [&str; 3] = ["quorum", "master", "scheduler"];
const AGENT: &str = "agent";

/// A temporary failure of one or two hosts.
#[derive(Clone)]
pub enum Fault {
    /// SIGKILL; systemd starts the service again.
    Kill { host: Host, service: &'static str },
    /// SIGSTOP for a time.
    Hang { host: Host, service: &'static str, time: Duration },
    /// All packets between two hosts are dropped for a time.
    Disconnect { hosts: [Host; 2], time: Duration },
    /// All packets between a host and all others are dropped for a time.
    Isolate { host: Host, time: Duration },
    /// All processes of a host are frozen for a time.
    Freeze { host: Host, time: Duration },
    /// A power cut, and a boot after a time.
    PowerCut { host: Host, time: Duration },
}

impl Fault {
    /// `agents` are all hosts, and `masters` those that run all services.
    pub fn random(masters: &[Host], agents: &[Host], rng: &mut StdRng) -> Self {
        let hosts: Vec<Host> = agents.sample(rng, 2).cloned().collect();
        let (host, other) = (hosts[0].clone(), hosts[1].clone());
        // The duration ranges from a short interruption to longer than the TTL of any lease.
        let time = Duration::from_millis(rng.random_range(100..12_000));
        match rng.random_range(0..10) {
            kind @ 0..6 => {
                let services: Vec<&'static str> =
                    MASTER_SERVICES.into_iter().chain([AGENT]).collect();
                let service = *services.choose(rng).unwrap();
                let hosts = if service == AGENT { agents } else { masters };
                let host = hosts.choose(rng).unwrap().clone();
                if kind < 4 {
                    Self::Kill { host, service }
                } else {
                    Self::Hang { host, service, time }
                }
            }
            6 => Self::Disconnect { hosts: [host, other], time },
            7 => Self::Isolate { host, time },
            8 => Self::Freeze { host, time },
            _ => Self::PowerCut { host, time },
        }
    }

    /// Injects the fault, and returns when it is over. The cluster may not have recovered yet.
    pub fn inject(&self, rig: &Rig) {
        match self {
            // Ignore the result: the command fails if systemd has not restarted the service since
            // the last fault.
            Self::Kill { host, service } => drop(host.service(service).systemctl("kill -s KILL")),
            Self::Hang { host, service, time } => {
                host.service(service).systemctl("kill -s STOP");
                sleep(*time);
                host.service(service).systemctl("kill -s CONT");
            }
            Self::Disconnect { hosts: [one, other], time } => {
                rig.disconnect(one, other);
                sleep(*time);
                rig.connect(one, other);
            }
            Self::Isolate { host, time } => {
                rig.isolate(host);
                sleep(*time);
                rig.reconnect(host);
            }
            Self::Freeze { host, time } => {
                host.pause();
                sleep(*time);
                host.resume();
            }
            Self::PowerCut { host, time } => {
                host.kill();
                sleep(*time);
                host.boot();
            }
        }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = |time: &Duration| format!("for {:.1} s", time.as_secs_f32());
        match self {
            Self::Kill { host, service } => write!(f, "the {service} of {} is killed", host.name()),
            Self::Hang { host, service, time } => {
                write!(f, "the {service} of {} hangs {}", host.name(), seconds(time))
            }
            Self::Disconnect { hosts: [one, other], time } => {
                write!(
                    f,
                    "{} and {} are disconnected from each other {}",
                    one.name(),
                    other.name(),
                    seconds(time)
                )
            }
            Self::Isolate { host, time } => {
                write!(f, "{} is disconnected from all other hosts {}", host.name(), seconds(time))
            }
            Self::Freeze { host, time } => write!(f, "{} freezes {}", host.name(), seconds(time)),
            Self::PowerCut { host, time } => {
                write!(f, "{} has no power {}", host.name(), seconds(time))
            }
        }
    }
}
