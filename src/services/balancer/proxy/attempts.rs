use super::Client;
use super::refusal::Refusal;
use crate::routing::{Backend, Lease, Member, Preference, Route};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The number of members that a request tries. One that is down may cost the time-out for a
/// connection.
const MAX_MEMBERS: usize = 10;
/// Pause before the members are tried again, while one may be starting.
const PAUSE: Duration = Duration::from_millis(50);

/// Selects the members that one request or TCP connection tries.
pub(super) struct Attempts<'a> {
    client: &'a Client,
    route: &'a Route,
    preference: Preference,
    /// The ids of the members that have failed.
    failed: Vec<u64>,
    first_failure: Option<Instant>,
    /// The last member that has neither accepted nor refused a connection.
    silent: Option<Arc<Member>>,
    refusal: Refusal,
}

impl<'a> Attempts<'a> {
    pub fn new(client: &'a Client, route: &'a Route, preference: Preference) -> Self {
        let (failed, first_failure, silent) = Default::default();
        Self {
            client,
            route,
            preference,
            failed,
            first_failure,
            silent,
            refusal: Refusal::NoInstance,
        }
    }

    pub fn may_be_held(&self) -> bool {
        self.route.backend.options.hold.is_some()
    }

    /// The next member, or the reason for the last failure. A request may wait here.
    pub async fn next(&mut self) -> Result<Lease, Refusal> {
        let Route { backend, fallbacks } = self.route;
        loop {
            self.client.note_progress();
            let mut pools = [&backend.pool].into_iter().chain(fallbacks);
            if self.failed.len() < MAX_MEMBERS
                && let Some(lease) =
                    pools.find_map(|pool| pool.select(self.preference, &self.failed))
            {
                if self.first_failure.is_some() {
                    backend.metrics.retries.add(1);
                }
                return Ok(lease);
            }
            if !self.first_failure.is_some_and(|failure| self.may_wait(failure.elapsed())) {
                return Err(self.refusal);
            }
            sleep(PAUSE).await;
            self.failed.clear();
            self.silent = None;
        }
    }

    /// An instance without a health check is in the table before it listens. One with a full listen
    /// queue looks like a failed host, but answers other requests meanwhile.
    fn may_wait(&self, waited: Duration) -> bool {
        let (limits, Backend { options, pool, .. }) =
            (&self.client.state.limits, &*self.route.backend);
        let is_early = waited < limits.instance_start.max(options.hold.unwrap_or_default());
        let is_busy = |member: &Arc<Member>| {
            member.has_recovered_within(limits.instance_start)
                && waited < options.timeout.unwrap_or(limits.response)
        };
        is_early && pool.may_be_starting()
            || self.silent.as_ref().is_some_and(|it| is_early || is_busy(it))
    }

    /// Notes that `member` has accepted no connection, and ejects it for all requests.
    pub fn eject(&mut self, member: &Arc<Member>, cause: &io::Error) {
        if member.record_failure() {
            let (app, address) = (&self.route.backend.app, member.address);
            tracing::warn!("app {app}: cannot connect to the instance at {address}: {cause}");
        }
        if cause.kind() == io::ErrorKind::TimedOut {
            self.silent = Some(member.clone());
        }
        self.skip(member, Refusal::Unreachable(cause.kind()));
    }

    /// Avoids `member` only for this request. A request that makes instances fail must not be able
    /// to eject them.
    pub fn skip(&mut self, member: &Member, refusal: Refusal) {
        self.failed.push(member.id);
        self.first_failure.get_or_insert_with(Instant::now);
        self.refusal = refusal;
    }
}
