use super::PROGRESS_INTERVAL;
use crate::common::{Cluster, Port};
use mesoform_checks::etcd::{Server, is_installed};

/// A cluster of one etcd process.
pub struct Etcd {
    pub address: String,
    _server: Server,
    _data: tempfile::TempDir,
    _ports: [Port; 2],
}

impl Etcd {
    /// Starts etcd with a member's certificate and this database quota in bytes (0: the default).
    /// Returns `None` if etcd is not installed.
    pub fn start(cluster: &Cluster, quota: u64) -> Option<Self> {
        if !is_installed() {
            return None;
        }
        let data = tempfile::tempdir().unwrap();
        let ports = [Port::reserve(), Port::reserve()];
        let options = [
            format!("--experimental-watch-progress-notify-interval={PROGRESS_INTERVAL:?}"),
            format!("--quota-backend-bytes={quota}"),
        ];
        let options = options.each_ref().map(String::as_str);
        let server = Server::start(data.path(), &cluster.keys(1), &ports, &options);
        let address = ports[0].address().to_string();
        Some(Self { address, _server: server, _data: data, _ports: ports })
    }
}
