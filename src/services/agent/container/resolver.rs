//! Makes containers resolve names with the DNS service of their host.

use super::{Container, Mount, Source};
use bollard::models::HostConfig;
use mesoform_hostfiles::ResolvConf;
use mesoform_settings::ContainerDns;
use mesoform_subnets::ENGINE_NETWORK;
use std::net::{IpAddr, UdpSocket};
use std::path::Path;

const RESOLV_CONF: &str = "/etc/resolv.conf";
/// Lists the servers behind systemd-resolved, which itself listens only on loopback.
const RESOLVED_SERVERS: &str = "/run/systemd/resolve/resolv.conf";

/// The name resolution of a host with the DNS service.
#[derive(Debug)]
pub struct HostResolver<'a> {
    pub service: &'a ContainerDns,
    pub resolv_conf: ResolvConf,
    /// The servers of systemd-resolved.
    pub resolved_servers: Vec<IpAddr>,
}

impl<'a> HostResolver<'a> {
    /// `None` if the host does not have the service's address, for example since another program has port 53.
    pub fn read(service: &'a ContainerDns) -> Option<Self> {
        let read = |path| {
            ResolvConf::parse(&String::from_utf8_lossy(&std::fs::read(path).unwrap_or_default()))
        };
        is_own_address(service.address).then(|| Self {
            service,
            resolv_conf: read(RESOLV_CONF),
            resolved_servers: read(RESOLVED_SERVERS).servers,
        })
    }

    /// Adds the DNS settings that the app has not set. `dir` is the task's folder.
    /// # Errors
    /// The container's `resolv.conf` cannot be written. The error is a message for users.
    pub fn configure(&self, container: &mut Container, dir: &Path) -> Result<(), String> {
        let Some(host) = &mut container.body.host_config else { return Ok(()) };
        if container.mounts.iter().any(|mount| mount.target == RESOLV_CONF) {
            return Ok(());
        }
        let Some(file) = self.complete(host) else { return Ok(()) };
        // On networks other than the default bridge, engines put their own DNS server first. It would answer a
        // container's host name with the containers of this host only.
        if host.network_mode.as_deref() == Some(ENGINE_NETWORK) {
            let path = dir.join("resolv.conf");
            mesoform_files::write_atomic(&path, file.to_string().as_bytes(), 0o644)
                .map_err(|error| format!("{} cannot be written: {error}", path.display()))?;
            let (source, target) = (Source::File(path), RESOLV_CONF.into());
            container.mounts.push(Mount { source, target, read_only: false });
        }
        Ok(())
    }

    /// The host's `resolv.conf`, with the cluster's DNS service as the first name server. The cluster's zone is the
    /// last search domain, so that short names keep their meaning.
    pub fn for_commands(&self) -> ResolvConf {
        let ResolvConf { search, options, .. } = &self.resolv_conf;
        let zone = &self.service.zone;
        let search =
            search.iter().filter(|domain| *domain != zone).chain([zone]).cloned().collect();
        let options = options.iter().filter(|option| *option != "rotate").cloned().collect();
        ResolvConf { servers: self.servers(true), search, options }
    }

    /// Fills in the request, and returns the same settings as a file. `None` if the container does not use the service.
    fn complete(&self, host: &mut HostConfig) -> Option<ResolvConf> {
        let mode = host.network_mode.as_deref().unwrap_or_default();
        if mode == "none" || mode.starts_with("container:") {
            return None;
        }
        let servers = match &host.dns {
            Some(own) => own.iter().filter_map(|server| server.parse().ok()).collect(),
            None => self.servers(mode == "host"),
        };
        if !servers.contains(&self.service.address) {
            return None;
        }
        host.dns.get_or_insert_with(|| servers.iter().map(IpAddr::to_string).collect());
        let ResolvConf { search, options, .. } = &self.resolv_conf;
        let zone = &self.service.zone;
        let search = [zone].into_iter().chain(search.iter().filter(|domain| *domain != zone));
        let search = host.dns_search.get_or_insert_with(|| search.cloned().collect()).clone();
        // With `rotate`, some queries would go to servers that do not know the cluster. The option is replaced by a
        // default, since engines take an empty list to mean the host's options.
        if options.iter().any(|option| option == "rotate") {
            let others = options.iter().filter(|option| *option != "rotate").cloned();
            host.dns_options
                .get_or_insert_with(|| ["attempts:2".into()].into_iter().chain(others).collect());
        }
        let options = host.dns_options.as_ref().unwrap_or(options).clone();
        Some(ResolvConf { servers, search, options })
    }

    /// The service, and then the host's servers for the time when the service is down.
    fn servers(&self, has_host_network: bool) -> Vec<IpAddr> {
        let usable = |servers: &[IpAddr]| {
            let is_reachable =
                |ip: &IpAddr| has_host_network || (ip.is_ipv4() && !ip.is_loopback());
            let is_usable = |ip: &IpAddr| *ip != self.service.address && is_reachable(ip);
            Some(servers.iter().copied().filter(is_usable).collect::<Vec<_>>())
                .filter(|s| !s.is_empty())
        };
        let others = usable(&self.resolv_conf.servers).or_else(|| usable(&self.resolved_servers));
        let all = [self.service.address].into_iter().chain(others.unwrap_or_default());
        all.take(ResolvConf::MAX_SERVERS).collect()
    }
}

/// Sends no packet: the kernel only chooses a source address, which is the destination itself if that is local.
fn is_own_address(address: IpAddr) -> bool {
    let any: IpAddr = if address.is_ipv4() { [0_u8; 4].into() } else { [0_u8; 16].into() };
    let source = UdpSocket::bind((any, 0)).and_then(|socket| {
        socket.connect((address, 53))?;
        socket.local_addr()
    });
    source.is_ok_and(|source| source.ip() == address)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The container's `resolv.conf` on a host with systemd-resolved, in one line.
    fn completed(network: &str, resolv_conf: &str, mut host: HostConfig) -> Option<String> {
        let service =
            ContainerDns { address: [169, 254, 53, 53].into(), zone: "weave.local".into() };
        let resolved_servers = (1..=3).map(|last| [192, 0, 2, last].into()).collect();
        let resolv_conf = ResolvConf::parse(resolv_conf);
        let resolver = HostResolver { service: &service, resolv_conf, resolved_servers };
        host.network_mode = Some(network.into());
        let before = host.clone();
        let Some(file) = resolver.complete(&mut host) else {
            assert_eq!(host, before);
            return None;
        };
        assert_eq!(host.dns, Some(file.servers.iter().map(IpAddr::to_string).collect()));
        assert_eq!(host.dns_search.as_ref(), Some(&file.search));
        Some(file.to_string().replace("nameserver ", "").trim().replace('\n', ", "))
    }

    #[test]
    fn service_comes_before_the_servers_that_the_container_can_reach() {
        let stub = "nameserver 127.0.0.53\nsearch corp.example\noptions edns0";
        let completed = |network, file| completed(network, file, HostConfig::default());
        assert_eq!(
            completed("bridge", stub).unwrap(),
            "169.254.53.53, 192.0.2.1, 192.0.2.2, search weave.local corp.example, options edns0"
        );
        assert_eq!(
            completed("host", stub).unwrap(),
            "169.254.53.53, 127.0.0.53, search weave.local corp.example, options edns0"
        );
        assert_eq!(
            completed("bridge", "nameserver 169.254.53.53\nnameserver 192.0.2.9\noptions rotate")
                .unwrap(),
            "169.254.53.53, 192.0.2.9, search weave.local, options attempts:2"
        );
        assert_eq!(completed("none", stub), None);
        assert_eq!(completed("container:other", stub), None);
    }

    #[test]
    fn parameters_of_the_app_win() {
        let list = |word: &str| Some(vec![word.to_owned()]);
        let other_server = HostConfig { dns: list("192.0.2.8"), ..HostConfig::default() };
        assert_eq!(completed("bridge", "", other_server), None);
        let own = HostConfig {
            dns: list("169.254.53.53"),
            dns_search: list("service.consul"),
            dns_options: list("ndots:2"),
            ..HostConfig::default()
        };
        assert_eq!(
            completed("bridge", "options rotate", own).unwrap(),
            "169.254.53.53, search service.consul, options ndots:2"
        );
    }

    #[test]
    fn loopback_is_an_own_address() {
        assert!(is_own_address([127, 0, 0, 1].into()));
    }
}
