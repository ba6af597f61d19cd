use super::ServerFault;
use crate::checked::support::Cluster;
use mesoform_coordination::{Coordination, dial};
use mesoform_etcd::pb::RangeResponse;
use mesoform_etcd::server::{KvServer, LeaseServer, MaintenanceServer, WatchServer};
use mesoform_identity::{ClientCertificates, Role};
use mesoform_settings::QuorumClientSettings;
use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio::task::AbortHandle;
use tokio_rustls::TlsAcceptor;
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::{Channel, Server};

/// Forwards all requests to a member, with one [`ServerFault`].
#[derive(Clone)]
pub struct FaultyServer {
    pub fault: ServerFault,
    pub voter: Channel,
    pub shared: Arc<SharedState>,
}

/// What the clones of a [`FaultyServer`] share.
#[derive(Default)]
pub struct SharedState {
    request_count: AtomicU64,
    /// Earlier responses by key, with the number of requests at that time.
    pub reads: Mutex<HashMap<bytes::Bytes, (u64, RangeResponse)>>,
}

impl FaultyServer {
    /// Whether to inject `fault` into this request or event. If the server has that fault, returns
    /// true once in `every` calls.
    pub fn is_affected(&self, fault: ServerFault, every: u64) -> bool {
        self.fault == fault && self.count_request() % every == every - 1
    }

    /// Counts a request. Returns the number of earlier ones.
    pub fn count_request(&self) -> u64 {
        self.shared.request_count.fetch_add(1, Ordering::Relaxed)
    }
}

/// A running [`FaultyServer`], which stops on drop.
pub struct RunningServer {
    address: SocketAddr,
    task: AbortHandle,
}

impl Drop for RunningServer {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl RunningServer {
    pub fn channel(&self, cluster: &Cluster) -> Channel {
        dial(&self.address.to_string(), &cluster.identity(Role::Operator)).unwrap()
    }

    pub fn coordination(&self, cluster: &Cluster) -> Coordination {
        let settings = QuorumClientSettings::for_cluster_quorum(vec![self.address.to_string()]);
        Coordination::connect(&settings, &cluster.identity(Role::Master)).unwrap()
    }
}

/// Starts a faulty server in front of a cluster's first member.
pub async fn serve(cluster: &Cluster, fault: ServerFault) -> RunningServer {
    let faulty_server = FaultyServer { fault, voter: cluster.channel(0), shared: Arc::default() };
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let config = cluster
        .identity(Role::Quorum)
        .server_config(ClientCertificates::Required, &[b"h2"])
        .unwrap();
    let tls = TlsAcceptor::from(config);
    let (connection_sender, incoming) = mpsc::channel(16);
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let _ = stream.set_nodelay(true);
            let Ok(stream) = tls.accept(stream).await else { continue };
            if connection_sender.send(Ok::<_, std::io::Error>(stream)).await.is_err() {
                return;
            }
        }
    });
    let server = Server::builder()
        .add_service(KvServer::new(faulty_server.clone()))
        .add_service(WatchServer::new(faulty_server.clone()))
        .add_service(LeaseServer::new(faulty_server.clone()))
        .add_service(MaintenanceServer::new(faulty_server))
        .serve_with_incoming(ReceiverStream::new(incoming));
    let task = tokio::spawn(async move { drop(server.await) });
    RunningServer { address, task: task.abort_handle() }
}
