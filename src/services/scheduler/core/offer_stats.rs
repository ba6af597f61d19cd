//! Statistics about the offers that were considered for an app, to explain why it waits.

use super::rejections::Rejections;
use super::{Now, Offer, OfferMismatch};
use crate::model::Timestamp;
use std::collections::BTreeMap;
use std::sync::Arc;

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
    /// The last mismatch of each agent.
    pub agents: Rejections,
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
        if self.offers.len() >= MAX_OFFERS && !self.offers.contains_key(&agent) {
            let worst = self.offers.iter().min_by_key(|(_, unused)| unused.mismatch.rank());
            let worst = worst.filter(|(_, unused)| unused.mismatch.rank() < mismatch.rank());
            let Some((other, _)) = worst else { return };
            let other = other.clone();
            self.offers.remove(&other);
        }
        let unused = UnusedOffer { offer: offer.clone(), mismatch, at: now.wall };
        self.offers.insert(agent, Arc::new(unused));
    }
}
