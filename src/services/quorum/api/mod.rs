//! The etcd v3 API on the client port, one file per service.

mod access;
mod cluster;
mod concurrency;
mod election;
mod errors;
mod health_service;
mod http;
mod kv;
mod lease;
mod lock;
mod maintenance;
mod snapshot;
mod transaction;
mod watch;

pub use access::READ_ROLES;

use crate::disk_space::Alarms;
use crate::headers::Headers;
use crate::leader_transfer::LeaderTransfer;
use crate::leadership::Leadership;
use crate::lease::Leases;
use crate::log::LogStore;
use crate::members::MembershipManager;
use crate::propose::Proposer;
use crate::read_index::ReadIndex;
use crate::state_machine::State;
use crate::watch::EventBuffer;
use mesoform_disks::DiskWatch;
use mesoform_etcd::server::{
    ClusterServer, ElectionServer, HealthServer, KvServer, LeaseServer, LockServer,
    MaintenanceServer, WatchServer,
};
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;
use tonic::service::Routes;

/// The version of etcd's API that is implemented here. Clients use it to detect features.
const API_VERSION: &str = "3.5.0";
/// Maximum size of a client's message in bytes, as in etcd. Commands have a lower limit (see [`access`]).
const MAX_MESSAGE: usize = 2 * 1024 * 1024;

/// The implementation of all gRPC services; each service has a clone.
#[derive(Clone)]
pub struct Api {
    /// The cluster's name.
    pub cluster: String,
    pub state: Arc<State>,
    /// The newest events, for watches.
    pub event_buffer: Arc<EventBuffer>,
    pub log: LogStore,
    pub headers: Headers,
    /// Reports which voter leads, and when the leader changes.
    pub leadership: Leadership,
    pub proposer: Proposer,
    pub read_index: ReadIndex,
    pub leases: Leases,
    pub members: MembershipManager,
    pub leader_transfer: LeaderTransfer,
    /// The voters whose disks are nearly full.
    pub alarms: Alarms,
    /// Shorter TTLs are increased to this, since a lease must outlive a change of the leader.
    pub min_ttl: Duration,
    /// Interval of the notifications for watchers with `progress_notify`.
    pub progress_interval: Duration,
    /// Ends the streams when this voter stops.
    pub stop_token: CancellationToken,
    pub disk_watch: DiskWatch,
}

impl Api {
    /// The routes of all gRPC services and of the HTTP endpoints.
    pub fn routes(&self) -> Routes {
        let grpc = Routes::new(KvServer::new(self.clone()).max_decoding_message_size(MAX_MESSAGE))
            .add_service(WatchServer::new(self.clone()).max_decoding_message_size(MAX_MESSAGE))
            .add_service(LeaseServer::new(self.clone()).max_decoding_message_size(MAX_MESSAGE))
            .add_service(ClusterServer::new(self.clone()).max_decoding_message_size(MAX_MESSAGE))
            .add_service(
                MaintenanceServer::new(self.clone()).max_decoding_message_size(MAX_MESSAGE),
            )
            .add_service(ElectionServer::new(self.clone()).max_decoding_message_size(MAX_MESSAGE))
            .add_service(LockServer::new(self.clone()).max_decoding_message_size(MAX_MESSAGE))
            .add_service(HealthServer::new(self.clone()).max_decoding_message_size(MAX_MESSAGE));
        Routes::from(self.with_http_endpoints(grpc.into_axum_router()))
    }
}
