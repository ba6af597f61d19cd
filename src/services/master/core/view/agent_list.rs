//! `/mesoform/agents`.

use crate::core::agent::Agent;
use crate::core::amounts::Amounts as Sums;
use crate::core::{AgentRecord, Core};
use mesoform_api::Amounts;
use mesoform_api::agents::{
    AgentFilter, AgentList, AgentRow, AgentState, AgentTotals, Blocked, Obstacle,
};
use mesoform_gateway::ApiError;
use mesoform_gateway::paging::{ListQuery, Order, compare_names};
use mesoform_mesos::{AgentId, obstacle};

const ORDERS: [Order<AgentRow>; 5] = [
    ("host", |a, b| compare_names(&a.host, &b.host)),
    ("state", |a, b| a.state.cmp(&b.state)),
    ("tasks", |a, b| a.tasks.cmp(&b.tasks)),
    ("cpus", |a, b| share(a.used.cpus, a.total.cpus).total_cmp(&share(b.used.cpus, b.total.cpus))),
    ("mem", |a, b| share(a.used.mem, a.total.mem).total_cmp(&share(b.used.mem, b.total.mem))),
];

impl Core {
    /// # Errors
    /// The order is unknown.
    pub fn agent_list(
        &self,
        query: &ListQuery,
        filter: &AgentFilter,
    ) -> Result<AgentList, ApiError> {
        let ids = self.agents.keys().chain(self.recovering.keys()).chain(self.unreachable.keys());
        let mut rows: Vec<AgentRow> = ids.filter_map(|id| self.agent_row(id)).collect();
        let totals = self.sum_up(&rows);
        rows.retain(|row| {
            let attributes = row.attributes.iter().map(|(name, value)| format!("{name}:{value}"));
            let names = [&row.id, &row.host].into_iter().chain(&row.address).cloned();
            filter.state.is_none_or(|state| state == row.state)
                && query.matches(|| names.chain(attributes))
        });
        Ok(AgentList { page: query.page(rows, &ORDERS, AgentRow::clone)?, totals })
    }

    /// The agent with this id, or else that of the host with this name.
    pub fn find_agent(&self, name: &str) -> Option<AgentRow> {
        let of_host = || self.agent_row(self.hosts.get(name)?.last()?);
        self.agent_row(&AgentId::new(name)).or_else(of_host)
    }

    fn agent_row(&self, id: &AgentId) -> Option<AgentRow> {
        if let Some(agent) = self.agents.get(id) {
            return Some(AgentRow {
                is_deactivated: self.policy.is_deactivated(id),
                ..registered_row(id, agent)
            });
        }
        if let Some(record) = self.recovering.get(id) {
            return Some(record_row(record, AgentState::Recovering, 0));
        }
        let unreachable = self.unreachable.get(id)?;
        Some(record_row(&unreachable.record, AgentState::Unreachable, unreachable.tasks.len()))
    }

    fn sum_up(&self, rows: &[AgentRow]) -> AgentTotals {
        let mut used = Sums::default();
        self.agents.values().for_each(|agent| used.add(&agent.used));
        AgentTotals {
            agents: rows.len(),
            active: rows.iter().filter(|row| row.state == AgentState::Active).count(),
            tasks: rows.iter().map(|row| row.tasks).sum(),
            total: Amounts::from_milli(|name| self.total.milli(name)),
            used: Amounts::from_milli(|name| used.milli(name)),
            free: Amounts::from_milli(|name| {
                self.total.milli(name).saturating_sub(used.milli(name))
            }),
        }
    }
}

pub(super) fn state_of(agent: &Agent) -> AgentState {
    match agent.is_active() && !agent.is_unresponsive {
        true => AgentState::Active,
        false => AgentState::Disconnected,
    }
}

/// `host:port` of the agent's API.
pub(super) fn address_of(agent: &Agent) -> Option<String> {
    agent.info.pid().split_once('@').map(|(_, address)| address.to_owned())
}

fn registered_row(id: &AgentId, agent: &Agent) -> AgentRow {
    let (total, used) = (&agent.total, &agent.used);
    let mut row = AgentRow {
        id: id.value.clone(),
        host: agent.info.hostname.clone(),
        address: address_of(agent),
        state: state_of(agent),
        total: Amounts::from_milli(|name| total.milli(name)),
        used: Amounts::from_milli(|name| used.milli(name)),
        free: Amounts::from_milli(|name| total.milli(name).saturating_sub(used.milli(name))),
        tasks: agent.tasks.len(),
        registered_at: Some(agent.registered_at),
        ..AgentRow::default()
    };
    for attribute in &agent.info.attributes {
        let blocks = match attribute.name.as_str() {
            obstacle::ALL_TASKS => Blocked::All,
            obstacle::CONTAINERS => Blocked::Containers,
            name => {
                row.attributes.insert(name.to_owned(), attribute.value_text());
                continue;
            }
        };
        row.obstacles.push(Obstacle { blocks, reason: attribute.value_text() });
    }
    row
}

fn record_row(record: &AgentRecord, state: AgentState, tasks: usize) -> AgentRow {
    AgentRow {
        id: record.id.value.clone(),
        host: record.hostname.clone(),
        state,
        tasks,
        unreachable_since: record.unreachable_since,
        ..AgentRow::default()
    }
}

fn share(used: f64, total: f64) -> f64 {
    if total > 0.0 { used / total } else { 0.0 }
}
