use crate::clock::{Clock, unix_now};
use crate::consensus::{Candidate, Consensus, ConsensusError, Leadership};
use crate::core::{AgentRecord, Core, Limits, Policy, Term};
use crate::engine::{self, EngineHandle};
use crate::former_leader;
use mesoform_mesos::agent_protocol::FencingToken;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// Pause between two attempts to become a candidate or to read the registry.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// Number of attempts to read the registry before this master resigns.
const RECOVERY_ATTEMPTS: u32 = 10;

/// Time limit for the lookup of this master's own address, which delays its leadership.
const LOOKUP_TIMEOUT: Duration = Duration::from_millis(500);

/// Takes part in elections and leads when elected, until the shutdown.
pub struct LeaderLoop<C> {
    pub consensus: C,
    pub own_candidate: Candidate,
    pub cluster: String,
    /// The time to live of the lease on which a leadership depends.
    pub ttl: Duration,
    pub limits: Limits,
    /// The running engine, while this master leads.
    pub engine: watch::Sender<Option<EngineHandle>>,
}

impl<C: Consensus> LeaderLoop<C> {
    pub async fn run(self, shutdown: CancellationToken) {
        let started = unix_now();
        loop {
            let (leaders, mut former) = (self.consensus.leader(), None);
            let elected = async {
                // A candidacy may remain from an earlier process, or from this process if the
                // key-value store did not answer when this master resigned.
                self.consensus.revoke_earlier_candidacies(&self.own_candidate).await;
                self.consensus.campaign(&self.own_candidate, self.ttl).await
            };
            let elected = tokio::select! {
                () = shutdown.cancelled() => return,
                elected = elected => elected,
                never = former_leader::track_former_leader(leaders, &self.own_candidate, &mut former) => {
                    match never {}
                }
            };
            match elected {
                Ok(leadership) => self.lead(leadership, started, former, &shutdown).await,
                Err(cause) => tracing::warn!(%cause, "cannot take part in the election; retrying"),
            }
            tokio::select! {
                () = shutdown.cancelled() => return,
                () = tokio::time::sleep(RETRY_PAUSE) => {}
            }
        }
    }

    /// Leads until the leadership ends. `former` is the previous leader, and `started` is the start
    /// time of this process, in seconds since the Unix epoch.
    async fn lead(
        &self,
        leadership: C::Leadership,
        started: f64,
        former: Option<Candidate>,
        shutdown: &CancellationToken,
    ) {
        let (lost, leadership) = (leadership.lost(), Arc::new(leadership));
        let ended = shutdown.child_token();
        let records = tokio::select! {
            () = ended.cancelled() => Err(ConsensusError("this master is stopping".to_owned())),
            () = lost.cancelled() => Err(ConsensusError("the leadership has ended".to_owned())),
            records = self.recover() => records,
        };
        match records {
            Ok(records) => {
                self.run_engine(&leadership, records, started, former, lost, ended).await;
            }
            Err(cause) => tracing::warn!(%cause, "resigning from the leadership"),
        }
        // The engine and its writer have ended, so this is the last reference.
        if let Some(leadership) = Arc::into_inner(leadership) {
            leadership.resign().await;
        }
    }

    /// Reads the registry. If that fails, this master resigns: the records may have a later format,
    /// which another master may support.
    async fn recover(&self) -> Result<(Vec<AgentRecord>, Policy), ConsensusError> {
        let mut attempt = 1;
        loop {
            match tokio::try_join!(self.consensus.agents(), self.consensus.policy()) {
                Err(cause) if attempt < RECOVERY_ATTEMPTS => {
                    tracing::warn!(%cause, "cannot read the registry; retrying");
                    tokio::time::sleep(RETRY_PAUSE).await;
                    attempt += 1;
                }
                result => return result,
            }
        }
    }

    async fn run_engine(
        &self,
        leadership: &Arc<C::Leadership>,
        (records, policy): (Vec<AgentRecord>, Policy),
        started: f64,
        former: Option<Candidate>,
        lost: CancellationToken,
        ended: CancellationToken,
    ) {
        let address = with_ip_address(&self.own_candidate.http).await;
        let clock = Clock::start();
        let term = self.term(leadership.fence(), address, started);
        tracing::info!(fence = %term.fence, agents = records.len(), "leading");
        let core = Core::new(term, self.limits, records, clock.now()).with_policy(policy);
        let (handle, task) = engine::start(core, clock, leadership.clone(), ended.clone());
        // The engine's thread must also end if this task is dropped.
        let _guard = ended.clone().drop_guard();
        self.engine.send_replace(Some(handle.clone()));
        tokio::select! {
            () = lost.cancelled() => {}
            () = ended.cancelled() => {}
            never = former_leader::detect_silent_host(former, handle) => match never {},
        }
        // Another master may lead already, so first end the streams to agents and frameworks, and then reject requests.
        ended.cancel();
        self.engine.send_replace(None);
        if let Err(error) = task.await {
            tracing::error!(%error, "the engine failed");
        }
        tracing::warn!("the leadership has ended");
    }

    fn term(&self, fence: FencingToken, address: String, started: f64) -> Term {
        Term {
            fence,
            master_id: uuid::Uuid::new_v4().to_string(),
            cluster: self.cluster.clone(),
            hostname: self.own_candidate.host.clone(),
            address,
            started,
            elected: unix_now(),
        }
    }
}

/// Replaces the name in `host:port` by its IP address. PIDs of Mesos contain no names, and clients
/// such as mesos-dns crash if they find a name. Keeps the name if it does not resolve.
async fn with_ip_address(advertised: &str) -> String {
    let lookup = tokio::time::timeout(LOOKUP_TIMEOUT, tokio::net::lookup_host(advertised)).await;
    let found: Vec<SocketAddr> = lookup.ok().and_then(Result::ok).into_iter().flatten().collect();
    // On Debian, a host's own name resolves to a loopback address, which is of no use to other hosts.
    let reachable = found.iter().find(|address| !address.ip().is_loopback());
    reachable.or(found.first()).map_or_else(|| advertised.to_owned(), SocketAddr::to_string)
}

#[cfg(test)]
mod tests {
    use super::with_ip_address;
    use std::net::SocketAddr;

    #[tokio::test]
    async fn the_pid_of_a_master_with_a_name_contains_its_ip_address() {
        assert_eq!(with_ip_address("10.0.0.1:5050").await, "10.0.0.1:5050");
        assert_eq!(with_ip_address("[fd00::1]:5050").await, "[fd00::1]:5050");
        let address: SocketAddr = with_ip_address("localhost:5050").await.parse().unwrap();
        assert!(address.ip().is_loopback() && address.port() == 5050, "{address}");
    }
}
