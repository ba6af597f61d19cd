use crate::core::Core;
use mesoform_mesos::{AgentReservations, ReservationList};

impl Core {
    /// The reservations of all agents. Those of an unreachable agent are known until the next election.
    pub fn reservation_list(&self) -> ReservationList {
        let registered = self.agents.iter().filter(|(_, agent)| agent.total.has_reservations());
        let registered = registered.map(|(id, agent)| AgentReservations {
            agent_id: id.clone(),
            hostname: agent.info.hostname.clone(),
            attributes: agent.info.attributes.clone(),
            is_connected: agent.is_active(),
            has_pending_operations: !agent.pending_operations.is_empty(),
            reserved: agent.total.reserved(),
            usage: agent.volume_usage.clone(),
        });
        let unreachable = self.unreachable.iter().filter_map(|(id, agent)| {
            Some(AgentReservations {
                agent_id: id.clone(),
                hostname: agent.record.hostname.clone(),
                attributes: Vec::new(),
                is_connected: false,
                has_pending_operations: false,
                reserved: agent.reserved.clone().filter(|reserved| !reserved.is_empty())?,
                usage: Vec::new(),
            })
        });
        let unknown = self.unreachable.values().filter(|agent| agent.reserved.is_none());
        let unknown = unknown.map(|agent| &agent.record).chain(self.recovering.values());
        let connected = self.agents.values().filter(|agent| agent.is_active());
        let settled = connected.filter(|agent| agent.pending_operations.is_empty());
        ReservationList {
            agents: registered.chain(unreachable).collect(),
            unknown_hosts: unknown.map(|record| record.hostname.clone()).collect(),
            settled_hosts: settled.map(|agent| agent.info.hostname.clone()).collect(),
        }
    }
}
