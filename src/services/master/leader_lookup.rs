use crate::consensus::{Candidate, Leader};
use crate::engine::EngineHandle;
use std::time::Instant;
use tokio::sync::watch;

/// Finds the leading master for a request.
#[derive(Clone)]
pub struct LeaderLookup {
    pub own_candidate: Candidate,
    pub cluster: String,
    /// When this master was started.
    pub started: Instant,
    leader: watch::Receiver<Option<Leader>>,
    engine: watch::Receiver<Option<EngineHandle>>,
}

/// The master that must handle a request.
pub enum Route {
    Local(EngineHandle),
    Remote(Leader),
    /// No leader is known.
    NoLeader,
}

/// The ports of a master that serve the leader's API.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ApiPort {
    /// Port 5050, for all clients.
    Public,
    /// Port 5055, for the cluster's own services, with mutual TLS.
    Internal,
}

impl ApiPort {
    /// The URL of this port on `master`. The URL of the public port has no scheme, as in Mesos.
    pub fn base_url(self, master: &Candidate) -> String {
        match self {
            Self::Public => format!("//{}", master.http),
            Self::Internal => format!("https://{}", master.agents),
        }
    }
}

impl LeaderLookup {
    pub fn new(
        own_candidate: Candidate,
        cluster: String,
        leader: watch::Receiver<Option<Leader>>,
        engine: watch::Receiver<Option<EngineHandle>>,
    ) -> Self {
        Self { own_candidate, cluster, started: Instant::now(), leader, engine }
    }

    pub fn route(&self) -> Route {
        if let Some(engine) = self.engine.borrow().clone() {
            return Route::Local(engine);
        }
        // The election's record may name this master as leader before its engine has started, or
        // after the engine has stopped.
        match self.leader() {
            Some(leader) if leader.candidate != self.own_candidate => Route::Remote(leader),
            _ => Route::NoLeader,
        }
    }

    pub fn leader(&self) -> Option<Leader> {
        self.leader.borrow().clone()
    }

    /// Waits until the leader or the engine changes. Returns false if one of the two channels is
    /// closed, which means that this master is stopping.
    pub async fn changed(&mut self) -> bool {
        tokio::select! {
            changed = self.leader.changed() => changed.is_ok(),
            changed = self.engine.changed() => changed.is_ok(),
        }
    }
}
