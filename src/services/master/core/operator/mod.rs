//! The calls of operators. A change of the [`Policy`] takes effect when the registry has stored it.

mod drain;
mod events;
mod maintenance;
mod quota;
mod reserve;

pub use maintenance::InverseOffers;

use super::policy::{DrainConfig, Machine, Policy, Quota, Schedule};
use super::{Core, Effect, Now, Refusal, RegistryWrite};
use mesoform_mesos::{AgentId, is_valid_role};
use std::sync::Arc;

/// The quorum accepts 1.5 MiB in a transaction, which may also have the records of agents.
const MAX_POLICY_BYTES: usize = 1 << 20;
const MAX_UNWRITTEN_CHANGES: u64 = 256;
const MAX_GONE: usize = 1000;

#[derive(Debug, Clone)]
pub enum PolicyChange {
    Weights(Vec<(String, f64)>),
    /// An empty quota removes that of its role. `force` allows what the cluster cannot meet at the moment.
    UpdateQuotas {
        quotas: Vec<(String, Quota)>,
        force: bool,
    },
    AddQuota {
        role: String,
        quota: Quota,
        force: bool,
    },
    RemoveQuota(String),
    Schedule(Schedule),
    MachinesDown(Vec<Machine>),
    MachinesUp(Vec<Machine>),
    Deactivate(AgentId, Option<DrainConfig>),
    Reactivate(AgentId),
    MarkGone(AgentId),
}

fn invalid<T>(message: impl Into<String>) -> Result<T, Refusal> {
    Err(Refusal::Invalid(message.into()))
}

impl Core {
    /// Adds the stored policy to a new core.
    #[must_use]
    pub fn with_policy(mut self, policy: Policy) -> Self {
        self.next_policy = Arc::new(policy);
        self.enforce_policy(self.next_policy.clone());
        self
    }

    /// The version of the policy in effect, and that of the last change.
    pub fn policy_versions(&self) -> (u64, u64) {
        (self.policy.version, self.next_policy.version)
    }

    /// # Errors
    /// The change is invalid, or too many others are not stored yet.
    pub fn change_policy(
        &mut self,
        change: PolicyChange,
        now: Now,
    ) -> Result<Vec<Effect>, Refusal> {
        self.now = now;
        self.write_policy(change)?;
        Ok(self.take_effects())
    }

    fn write_policy(&mut self, change: PolicyChange) -> Result<(), Refusal> {
        if self.next_policy.version >= self.policy.version + MAX_UNWRITTEN_CHANGES {
            return Err(Refusal::Busy("the quorum has not stored the earlier changes yet"));
        }
        let mut policy = Policy::clone(&self.next_policy);
        self.edit_policy(&mut policy, change)?;
        policy.deactivated.retain(|id, _| self.host_of(&AgentId::new(id)).is_some());
        (policy.format, policy.version) = (Policy::FORMAT, policy.version + 1);
        if serde_json::to_vec(&policy).is_ok_and(|json| json.len() > MAX_POLICY_BYTES) {
            return invalid(
                "weights, quotas and maintenance would exceed 1 MiB together; remove some",
            );
        }
        self.next_policy = Arc::new(policy);
        self.effects.push(Effect::Write(RegistryWrite::Policy(self.next_policy.clone())));
        Ok(())
    }

    fn edit_policy(&self, policy: &mut Policy, change: PolicyChange) -> Result<(), Refusal> {
        use PolicyChange as Change;
        match change {
            Change::Weights(weights) => {
                for (role, weight) in weights {
                    if !is_valid_role(&role) || weight <= 0.0 {
                        return invalid(format!(
                            "Invalid weight {weight} of '{role}': the role must be valid, and the weight positive"
                        ));
                    }
                    policy.weights.insert(role, weight);
                }
            }
            Change::UpdateQuotas { quotas, force } => {
                if !force {
                    self.check_consumption(&quotas)?;
                }
                self.set_quotas(policy, quotas, force)?;
            }
            Change::AddQuota { role, .. } if policy.quotas.contains_key(&role) => {
                return invalid(format!("Role '{role}' already has quota; use UPDATE_QUOTA"));
            }
            Change::AddQuota { role, quota, force } => {
                self.set_quotas(policy, vec![(role, quota)], force)?
            }
            Change::RemoveQuota(role) if !policy.quotas.contains_key(&role) => {
                return invalid(format!("Role '{role}' has no quota set"));
            }
            Change::RemoveQuota(role) => {
                self.set_quotas(policy, vec![(role, Quota::default())], true)?
            }
            Change::Schedule(schedule) => policy.set_schedule(schedule)?,
            Change::MachinesDown(machines) => policy.take_down(machines)?,
            Change::MachinesUp(machines) => policy.bring_up(&machines)?,
            Change::MarkGone(id) if policy.gone.contains(&id) => {}
            Change::MarkGone(id) if self.host_of(&id).is_none() => {
                return Err(Refusal::UnknownAgent);
            }
            Change::MarkGone(id) => {
                policy.deactivated.remove(id.as_str());
                policy.gone.push_back(id);
                if policy.gone.len() > MAX_GONE {
                    policy.gone.pop_front();
                }
            }
            Change::Deactivate(id, _) if self.host_of(&id).is_none() => {
                return invalid("Unknown agent");
            }
            Change::Deactivate(id, drain) => {
                let drain = drain.or(policy.drain_config(&id));
                policy.deactivated.insert(id.value, drain);
            }
            Change::Reactivate(id) => match policy.deactivated.remove(id.as_str()) {
                None => return invalid("Agent is not deactivated"),
                Some(Some(_)) if !self.is_drained(&id) => {
                    return invalid("Agent is still in the DRAINING state");
                }
                Some(_) => {}
            },
        }
        Ok(())
    }

    pub(super) fn enforce_policy(&mut self, policy: Arc<Policy>) {
        let before = std::mem::replace(&mut self.policy, policy.clone());
        if (&before.weights, &before.quotas) != (&policy.weights, &policy.quotas) {
            self.offers.clone().keys().for_each(|offer| self.rescind(offer));
        }
        if (&before.schedule, &before.down) != (&policy.schedule, &policy.down) {
            self.enforce_schedule();
        }
        for (id, drain) in &policy.deactivated {
            if before.deactivated.get(id) != Some(drain) {
                self.withdraw_offers_of_agent(&AgentId::new(id));
                self.drain(&AgentId::new(id));
            }
        }
        policy.gone.iter().for_each(|id| self.shut_down_agent(id));
        self.offer_all_agents_to_all();
    }
}
