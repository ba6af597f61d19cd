//! Statistics about the offers that were considered for an app, to explain why it waits.

use super::offer_plan::OfferPlan;
use super::{Now, Offer, OfferMismatch};
use crate::model::{AppDefinition, Timestamp};
use crate::shared_map::SharedMap;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Maximum number of agents per app whose last mismatch is stored.
const MAX_AGENTS: usize = 5000;
/// Maximum number of offers per app that are stored.
const MAX_OFFERS: usize = 10;

/// An offer that was not used for an app.
#[derive(Debug, Clone, PartialEq)]
pub struct UnusedOffer {
    /// What was left of the offer after the launches of other apps.
    pub offer: Offer,
    pub mismatch: OfferMismatch,
    pub at: Timestamp,
}

/// Statistics about the offers since the app entered the launch queue.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct OfferStats {
    pub processed: usize,
    pub unused: usize,
    pub last_used_at: Option<Timestamp>,
    pub last_unused_at: Option<Timestamp>,
    /// The number of offers for each mismatch.
    pub declined: BTreeMap<OfferMismatch, usize>,
    /// The last mismatch of each agent, by the agent's id.
    pub agents: SharedMap<Arc<str>, OfferMismatch>,
    /// The last unused offer of each of the agents that came closest to matching, by agent id.
    pub offers: BTreeMap<Arc<str>, Arc<UnusedOffer>>,
}

impl OfferStats {
    /// Counts an offer on which an instance was launched.
    pub fn count_used(&mut self, now: Now) {
        self.processed += 1;
        self.last_used_at = Some(now.wall);
    }

    /// Counts an offer that does not match the app.
    pub fn count_unused(&mut self, offer: &Offer, mismatch: OfferMismatch, now: Now) {
        self.processed += 1;
        self.unused += 1;
        self.last_unused_at = Some(now.wall);
        *self.declined.entry(mismatch).or_default() += 1;
        let agent: Arc<str> = offer.agent_id.as_str().into();
        if self.agents.len() < MAX_AGENTS || self.agents.contains_key(&agent) {
            self.agents.insert(agent.clone(), mismatch);
        }
        if self.offers.len() >= MAX_OFFERS && !self.offers.contains_key(&agent) {
            let worst = self.offers.iter().min_by_key(|(_, unused)| rank(unused.mismatch));
            let worst = worst.filter(|(_, unused)| rank(unused.mismatch) < rank(mismatch));
            let Some((other, _)) = worst else { return };
            let other = other.clone();
            self.offers.remove(&other);
        }
        let unused = UnusedOffer { offer: offer.clone(), mismatch, at: now.wall };
        self.offers.insert(agent, Arc::new(unused));
    }

    /// Explains why no offer fits `app`.
    pub fn explain(&self, app: &AppDefinition) -> String {
        let count = self.agents.len();
        let Some(closest) = self.offers.values().max_by_key(|unused| rank(unused.mismatch)) else {
            return "no agent has made an offer yet".to_owned();
        };
        // Check all agents: the closest match may lack a container engine while other agents have
        // one and do not match for another reason.
        if self.agents.values().all(|mismatch| *mismatch == OfferMismatch::NoContainerEngine) {
            return "no agent can run container images: set mesoform_docker=true, or install Docker \
                    or Podman on an agent"
                .to_owned();
        }
        let host = &closest.offer.host;
        let cause = OfferPlan::new(closest.offer.clone()).explain(app, closest.mismatch);
        match count {
            1 => format!("the only agent does not fit ({host}: {cause})"),
            _ => format!("none of {count} agents fits ({host}: {cause})"),
        }
    }
}

/// How well a mismatch explains why an app waits. Later checks came closer to a match, but an
/// obstacle ranks highest, since an operator has to remove it.
fn rank(mismatch: OfferMismatch) -> (bool, OfferMismatch) {
    (mismatch == OfferMismatch::AgentObstacle, mismatch)
}
