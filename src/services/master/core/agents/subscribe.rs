use super::Admission;
use crate::core::{AgentRecord, Core, Effect, Now, Refusal, RegistryWrite, StreamId};
use mesoform_mesos::agent_protocol::Subscribe;
use mesoform_mesos::{AgentId, Resources};

/// Maximum length of an agent's id, in bytes.
const MAX_AGENT_ID: usize = 128;

impl Core {
    /// Registers an agent, which gets its messages on `stream_id`. A new agent is written
    /// to the registry first.
    /// # Errors
    /// The resources are unsupported, another agent of the same host is connected, the agent has
    /// accepted messages from a master that was elected later or in another quorum (the key-value
    /// store), or the agent has timed out and is being removed.
    pub fn subscribe_agent(
        &mut self,
        stream_id: StreamId,
        subscribe: Subscribe,
        now: Now,
    ) -> Result<Vec<Effect>, Refusal> {
        self.now = now;
        let mut total = Resources::read(&subscribe.info.resources)?;
        // If the host has become smaller than its reservations, they are kept, since volumes depend on them.
        total.subtract(&subscribe.reserved.flatten());
        total.add(&subscribe.reserved);
        self.check_id_and_host(&subscribe)?;
        self.check_fence(&subscribe)?;
        // An agent with an id may still have tasks, so `admit` shuts it down.
        if subscribe.agent_id.is_none() && self.policy.is_down(&subscribe.info) {
            return Err(Refusal::MachineDown);
        }
        let id = subscribe.agent_id.clone().unwrap_or_else(|| self.new_agent_id());
        let is_in_registry = self.check_registered_as_reachable(&id)?;
        if !is_in_registry
            && self.agents.len() + self.recovering.len() + self.admitting.len()
                >= self.limits.max_agents
        {
            return Err(Refusal::TooManyAgents(self.limits.max_agents));
        }
        let admission = Admission { stream_id, subscribe, total };
        let record = AgentRecord::new(id.clone(), &admission.subscribe.info.hostname);
        if let Some(earlier) = self.admitting.insert(id.clone(), admission) {
            self.effects.push(Effect::Close { stream_id: earlier.stream_id });
        }
        if is_in_registry {
            self.admit(&id);
        } else {
            self.effects.push(Effect::Write(RegistryWrite::Put(record)));
        }
        Ok(self.take_effects())
    }

    /// Checks the agent's id, and that no other agent of the host is connected.
    fn check_id_and_host(&self, subscribe: &Subscribe) -> Result<(), Refusal> {
        let hostname = &subscribe.info.hostname;
        let id = subscribe.agent_id.as_ref();
        if id.is_some_and(|id| !is_agent_id(id)) {
            return Err(Refusal::BadAgentId);
        }
        if let Some(agent_host) = id.and_then(|id| self.host_of(id))
            && agent_host != hostname
        {
            let (certificate_host, agent_host) = (hostname.clone(), agent_host.clone());
            return Err(Refusal::OtherHost { certificate_host, agent_host });
        }
        let others = self.hosts.get(hostname).into_iter().flatten();
        let mut others = others.filter(|id| Some(*id) != subscribe.agent_id.as_ref());
        let is_connected =
            |id: &&AgentId| self.agents.get(*id).is_some_and(|a| a.stream_id.is_some());
        others.find(is_connected).map_or(Ok(()), |id| {
            Err(Refusal::HostTaken { id: id.clone(), hostname: hostname.clone() })
        })
    }

    /// Whether the agent is in the registry as reachable. Fails if the agent is being removed.
    fn check_registered_as_reachable(&self, id: &AgentId) -> Result<bool, Refusal> {
        if self.agents.get(id).is_some_and(|agent| agent.being_removed) {
            return Err(Refusal::AgentBeingRemoved(id.clone()));
        }
        Ok(self.agents.contains_key(id) || self.recovering.contains_key(id))
    }

    /// The host name of the agent with this id, if it is known.
    pub(in crate::core) fn host_of(&self, id: &AgentId) -> Option<&String> {
        let agent = self.agents.get(id).map(|a| &a.info.hostname);
        let recovering = || self.recovering.get(id).map(|r| &r.hostname);
        let unreachable = || self.unreachable.get(id).map(|u| &u.record.hostname);
        agent.or_else(recovering).or_else(unreachable)
    }

    fn new_agent_id(&mut self) -> AgentId {
        let id = AgentId::new(format!("{}-S{}", self.term.master_id, self.next_id.agent));
        self.next_id.agent += 1;
        id
    }
}

/// Whether `id` is valid. Length and characters are limited, since the id becomes part of a key in
/// the registry.
fn is_agent_id(id: &AgentId) -> bool {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
    (1..=MAX_AGENT_ID).contains(&id.value.len()) && id.value.chars().all(is_allowed)
}
