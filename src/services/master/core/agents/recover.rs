use super::Unreachable;
use crate::core::{AgentRecord, Core, Effect, Now, RegistryWrite, Timer};
use mesoform_mesos::AgentId;
use std::collections::BTreeSet;

/// How long an unreachable agent is remembered, in seconds. Two weeks, as in Mesos.
const MAX_UNREACHABLE_SECONDS: f64 = 14.0 * 24.0 * 3600.0;
/// Maximum number of unreachable agents that are remembered.
const MAX_UNREACHABLE: usize = 10_000;

impl Core {
    /// Loads the agents in the registry after an election.
    pub(in crate::core) fn recover(&mut self, records: Vec<AgentRecord>) {
        for record in records {
            let id = record.id.clone();
            self.add_agent_to_host(&id, &record.hostname);
            if record.unreachable_since.is_some() {
                self.unreachable
                    .insert(id, Unreachable { record, reserved: None, tasks: BTreeSet::new() });
            } else {
                self.recovering.insert(id, record);
            }
        }
        if !self.recovering.is_empty() {
            self.timers.set(Timer::Reregister, self.reregister_deadline);
        }
        self.remove_old_unreachable();
    }

    /// Counts an agent that has registered again after an election. Once half of the agents have
    /// done so, the remaining agents must reregister within `Limits::unreachable_after`.
    pub(in crate::core) fn count_reregistered_agent(&mut self) {
        self.recovered += 1;
        if self.recovering.is_empty() {
            self.timers.cancel(&Timer::Reregister);
            return;
        }
        // Once the timer has fired, all missing agents are already being marked as unreachable.
        let is_before_time_limit = self.timers.is_set(&Timer::Reregister);
        if is_before_time_limit && self.recovered >= self.recovering.len() {
            let deadline = self.now + self.limits.unreachable_after();
            self.timers.set(Timer::Reregister, deadline.min(self.reregister_deadline));
            self.mark_agent_of_silent_host_unreachable();
        }
    }

    /// Call this if the former leader's host does not respond. The agent on that host is assumed to have failed, too.
    pub fn handle_silent_host(&mut self, hostname: &str, now: Now) -> Vec<Effect> {
        self.now = now;
        self.silent_host = Some(hostname.to_owned());
        self.mark_agent_of_silent_host_unreachable();
        self.take_effects()
    }

    /// Marks the agent on the former leader's unresponsive host as unreachable, once half of the
    /// agents have registered again. Until then, the cause may be that this master is cut off from
    /// the network.
    fn mark_agent_of_silent_host_unreachable(&mut self) {
        if self.recovered < self.recovering.len() {
            return;
        }
        if let Some(host) = self.silent_host.take() {
            self.mark_missing_unreachable(|record| record.hostname == host);
        }
    }

    /// Among the agents that have not reregistered, marks those that match `is_lost` as unreachable.
    pub(in crate::core) fn mark_missing_unreachable(
        &mut self,
        is_lost: impl Fn(&AgentRecord) -> bool,
    ) {
        for record in self.recovering.values().filter(|record| is_lost(record)) {
            tracing::warn!(
                agent = %record.id,
                host = record.hostname,
                "removing an agent, since it did not register again after the election; its tasks are unreachable"
            );
            let record = AgentRecord { unreachable_since: Some(self.now.unix), ..record.clone() };
            self.effects.push(Effect::Write(RegistryWrite::Put(record)));
        }
    }

    /// Removes the records of unreachable agents that are too old, and the oldest ones if there are
    /// too many.
    pub(in crate::core) fn remove_old_unreachable(&mut self) {
        let since = |u: &Unreachable| u.record.unreachable_since.unwrap_or(0.0);
        let oldest_kept = self.now.unix - MAX_UNREACHABLE_SECONDS;
        let mut all: Vec<(f64, AgentId)> =
            self.unreachable.iter().map(|(id, it)| (since(it), id.clone())).collect();
        all.sort_by(|a, b| a.0.total_cmp(&b.0));
        let too_old = all.partition_point(|(since, _)| *since < oldest_kept);
        all.truncate(too_old.max(all.len().saturating_sub(MAX_UNREACHABLE)));
        for (_, id) in all {
            self.remove_agent(&id);
        }
    }
}
