use mesoform_mesos::agent_protocol::FencingToken;
use mesoform_mesos::{Address, MasterInfo};

/// One term of this master as leader, which begins with its election.
#[derive(Debug, Clone)]
pub struct Term {
    /// The fencing token.
    pub fence: FencingToken,
    /// Unique to this term. New ids start with it.
    pub master_id: String,
    pub cluster: String,
    pub hostname: String,
    /// `host:port` of the HTTP APIs.
    pub address: String,
    /// When this process was started, in seconds since the Unix epoch.
    pub started: f64,
    /// When this master was elected, in seconds since the Unix epoch.
    pub elected: f64,
}

impl Term {
    pub const CAPABILITIES: [&str; 3] = ["AGENT_UPDATE", "AGENT_DRAINING", "QUOTA_V2"];

    /// The description of this master for frameworks.
    pub fn master_info(&self) -> MasterInfo {
        let (host, port) = self.address.rsplit_once(':').unwrap_or((&self.address, "0"));
        let port = port.parse().unwrap_or(0);
        let ip = host.parse::<std::net::Ipv4Addr>().ok();
        let capabilities = Self::CAPABILITIES.map(|kind| serde_json::json!({ "type": kind }));
        MasterInfo {
            id: self.master_id.clone(),
            // As in Mesos, the bytes of the address in network order.
            ip: ip.map_or(0, |ip| u32::from_ne_bytes(ip.octets())),
            port,
            pid: Some(format!("master@{}", self.address)),
            hostname: Some(self.hostname.clone()),
            version: Some(mesoform_mesosapi::views::MESOS_VERSION.to_owned()),
            address: Some(Address {
                hostname: Some(host.to_owned()),
                ip: ip.map(|ip| ip.to_string()),
                port,
            }),
            extra: [("capabilities".to_owned(), capabilities.into())].into_iter().collect(),
        }
    }
}
