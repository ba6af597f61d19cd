//! Computes the settings of the services on one host.

use super::{dns, frameworks, overlay};
use crate::spec::ContainerOptions;
use crate::{Auth, ClusterSpec, HostPaths, HostSpec, Service};
use mesoform_identity::Role;
use mesoform_settings::StoreSettings;
use mesoform_settings::{
    AgentSettings, CertificatesSettings, ContainerSettings, DiscoverySettings, FORMAT,
    FeedSettings, HttpSettings, Launcher, MasterSettings, PkiPaths, PrivacySettings,
    QuorumClientSettings, QuorumSettings, RenewalSettings, SchedulerSettings, Voter,
};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;

/// The inputs from which the settings and files of one host's services are computed.
pub(crate) struct HostContext<'a> {
    pub spec: &'a ClusterSpec,
    pub host: &'a HostSpec,
    pub host_paths: &'a HostPaths,
    /// Address on which services listen.
    pub bind: IpAddr,
    pub launcher: Launcher,
}

impl HostContext<'_> {
    pub fn quorum(&self) -> QuorumSettings {
        let ports = self.spec.options.ports;
        let timing = self.spec.options.timing;
        // Each voter has a slot (its number among the voters), so `unwrap_or_default` never
        // falls back to 0.
        let voter = |h: &&HostSpec| Voter {
            slot: h.slot.unwrap_or_default(),
            name: h.name.clone(),
            peer: h.at(ports.quorum_peer),
            client: h.at(ports.quorum_client),
        };
        QuorumSettings {
            format: FORMAT,
            cluster: self.spec.name.clone(),
            slot: self.host.slot.unwrap_or_default(),
            voters: self.spec.voters().iter().map(voter).collect(),
            listen_client: self.listen(ports.quorum_client),
            listen_peer: self.listen(ports.quorum_peer),
            data_dir: self.data_dir(Service::Quorum),
            pki: self.pki(Service::Quorum),
            heartbeat_ms: timing.heartbeat,
            election_timeout_ms: timing.election_timeout,
            progress_ms: QuorumSettings::default_progress_ms(),
        }
    }

    pub fn master(&self) -> MasterSettings {
        let ports = self.spec.options.ports;
        let timing = self.spec.options.timing;
        MasterSettings {
            format: FORMAT,
            cluster: self.spec.name.clone(),
            hostname: self.host.hostname.clone(),
            http: self.http(Service::Master, ports.master),
            listen_agents: self.listen(ports.master_agents),
            advertise_agents: self.host.at(ports.master_agents),
            quorum: self.quorum_client(Service::Master),
            pki: self.pki(Service::Master),
            renewal: self.renews().then(|| RenewalSettings {
                listen: self.listen(ports.master_enrolment),
                issuer: PkiPaths::in_dir(&self.host_paths.pki, Role::Issuer.as_str()),
            }),
            agent_ping_ms: timing.agent_ping,
            agent_ping_misses: timing.agent_ping_misses,
            agent_reregister_ms: timing.agent_reregister,
            frameworks: frameworks::settings(self),
            leadership_ttl_ms: timing.leadership_ttl,
        }
    }

    pub fn certificates(&self) -> CertificatesSettings {
        let port = self.spec.options.ports.master_enrolment;
        CertificatesSettings {
            format: FORMAT,
            cluster: self.spec.name.clone(),
            pki: self.host_paths.pki.clone(),
            masters: self.spec.hosts_with(Service::Master).map(|h| h.at(port)).collect(),
            outcome: self.host_paths.var.join("certificates.json"),
        }
    }

    pub fn scheduler(&self) -> SchedulerSettings {
        let ports = self.spec.options.ports;
        let timing = self.spec.options.timing;
        SchedulerSettings {
            format: FORMAT,
            cluster: self.spec.name.clone(),
            hostname: self.host.hostname.clone(),
            http: self.http(Service::Scheduler, ports.scheduler),
            masters: self
                .spec
                .hosts_with(Service::Master)
                .map(|h| h.at(ports.master_agents))
                .collect(),
            quorum: self.quorum_client(Service::Scheduler),
            pki: self.pki(Service::Scheduler),
            failover_timeout_ms: timing.failover_timeout,
            leadership_ttl_ms: timing.leadership_ttl,
            secrets: self.secrets(),
            store: Some(StoreSettings {
                dir: self.host_paths.var.join("scheduler/store"),
                limit_mib: self.spec.options.store_limit_mib,
                peers: self
                    .spec
                    .hosts_with(Service::Scheduler)
                    .filter(|it| it.name != self.host.name)
                    .map(|it| it.at(ports.scheduler))
                    .collect(),
                secrets_key: self.host_paths.secrets_key(),
            }),
            discovery: DiscoverySettings {
                is_local: self.launcher == Launcher::Process,
                ..self.spec.discovery()
            },
        }
    }

    pub fn agent(&self) -> AgentSettings {
        let ports = self.spec.options.ports;
        // Without systemd, all services run as the current user.
        let has_systemd = self.launcher == Launcher::Systemd;
        // A task still sees its own sandbox, which is below `var`.
        let hidden_from_tasks = [&self.host_paths.etc, &self.host_paths.var].map(Clone::clone);
        AgentSettings {
            format: FORMAT,
            cluster: self.spec.name.clone(),
            hostname: self.host.hostname.clone(),
            address: self.host.address.clone(),
            http: self.http(Service::Agent, ports.agent),
            masters: self
                .spec
                .hosts_with(Service::Master)
                .map(|h| h.at(ports.master_agents))
                .collect(),
            pki: self.pki(Service::Agent),
            work_dir: self.data_dir(Service::Agent),
            run_dir: self.host_paths.run.join("agent"),
            launcher: self.launcher,
            task_user: has_systemd.then(|| self.spec.options.task_user.clone()),
            task_log_mib: self.spec.options.task_log_mib,
            hidden: if has_systemd { hidden_from_tasks.to_vec() } else { Vec::new() },
            attributes: self.host.attributes.clone(),
            resources: self.host.resources.clone(),
            containers: self.containers(),
            privacy: has_systemd.then(|| self.privacy()),
            schedulers: self
                .spec
                .hosts_with(Service::Scheduler)
                .map(|it| it.at(ports.scheduler))
                .collect(),
            forbids_swap: self.spec.options.task_swap == Some(false),
            libmesos: self.spec.options.libmesos_port.is_some()
                || self.launcher == Launcher::Process,
        }
    }

    fn privacy(&self) -> PrivacySettings {
        let all = self.spec.options.ports_of_services().into_iter();
        let own = all.filter(|(_, service, _)| self.host.runs(*service)).map(|(port, ..)| port);
        PrivacySettings {
            feed: self.feed(Service::Agent),
            trusted_networks: self.spec.options.privacy.trusted_networks.clone(),
            spared_ports: own.collect(),
            metadata_addresses: self.spec.options.joining.metadata_addresses.clone(),
        }
    }

    /// The settings with which `service` follows the table of endpoints.
    pub fn feed(&self, service: Service) -> FeedSettings {
        let ports = self.spec.options.ports;
        let all = [
            (Service::Quorum, ports.quorum_client),
            (Service::Master, ports.master),
            (Service::Scheduler, ports.scheduler),
            (Service::Agent, ports.agent),
            (Service::Balancer, self.spec.options.balancer.http_port),
        ];
        let on_host = all.into_iter().filter(|(service, _)| self.host.runs(*service));
        let schedulers = self.spec.hosts_with(Service::Scheduler);
        FeedSettings {
            cluster: self.spec.name.clone(),
            address: self.host.address.clone(),
            services: on_host.map(|(service, port)| (service.name().to_owned(), port)).collect(),
            schedulers: schedulers.map(|host| host.at(ports.scheduler)).collect(),
            pki: self.pki(service),
            data_dir: self.data_dir(service),
        }
    }

    /// Folder with the secrets of apps. A cluster on one machine uses the operator's folder
    /// directly.
    fn secrets(&self) -> PathBuf {
        let operator_folder =
            self.spec.secrets.as_ref().filter(|_| self.launcher == Launcher::Process);
        operator_folder
            .map_or_else(|| SchedulerSettings::SECRETS.into(), |folder| folder.path.clone())
    }

    fn containers(&self) -> ContainerSettings {
        let ContainerOptions { sockets, allow } = self.spec.options.containers.clone();
        ContainerSettings {
            sockets,
            allow,
            registry_config: self.registry_config(),
            dns: dns::for_containers(self),
            overlay: overlay::for_containers(self),
        }
    }

    pub fn http(&self, service: Service, port: u16) -> HttpSettings {
        let options = &self.spec.options;
        let credentials = self.host_paths.credentials(service);
        HttpSettings {
            listen: self.listen(port),
            advertise: self.host.at(port),
            scheme: options.scheme,
            credentials: (options.auth == Auth::Basic).then_some(credentials),
        }
    }

    fn quorum_client(&self, service: Service) -> QuorumClientSettings {
        if let Some(etcd) = self.etcd_client(service) {
            return etcd;
        }
        let port = self.spec.options.ports.quorum_client;
        QuorumClientSettings::for_cluster_quorum(
            self.spec.voters().iter().map(|h| h.at(port)).collect(),
        )
    }

    fn listen(&self, port: u16) -> SocketAddr {
        SocketAddr::new(self.bind, port)
    }

    pub fn data_dir(&self, service: Service) -> std::path::PathBuf {
        self.host_paths.var.join(service.name())
    }

    pub fn pki(&self, service: Service) -> PkiPaths {
        PkiPaths::in_dir(&self.host_paths.pki, service.name())
    }
}

/// The wildcard address: services listen on all addresses of the host. `::` also accepts IPv4, but some hosts
/// have no IPv6. A hostname counts as IPv4, since plans must not depend on DNS on the operator's machine.
pub(crate) fn all_addresses(host: &HostSpec) -> IpAddr {
    match host.address.parse() {
        Ok(IpAddr::V6(_)) => Ipv6Addr::UNSPECIFIED.into(),
        _ => Ipv4Addr::UNSPECIFIED.into(),
    }
}
