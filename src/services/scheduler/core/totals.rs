use super::{Effect, Input};

/// Counters since the core was created, for metrics.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Totals {
    pub deployments: usize,
    pub launches: usize,
    pub offers: usize,
    pub used_offers: usize,
    pub declined_offers: usize,
}

impl Totals {
    pub(super) fn add_input(&mut self, input: &Input) {
        if let Input::Offers(offers) = input {
            self.offers += offers.len();
        }
    }

    pub(super) fn add_effects(&mut self, effects: &[Effect]) {
        for effect in effects {
            match effect {
                Effect::Accept { launches, .. } => {
                    self.used_offers += 1;
                    self.launches += launches.len();
                }
                Effect::Decline { offer_ids, .. } => self.declined_offers += offer_ids.len(),
                _ => {}
            }
        }
    }
}
