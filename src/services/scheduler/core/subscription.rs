use super::{Core, Effect, Now, Output};
use std::time::Duration;

/// The subscription at the master, and the state of its offers.
#[derive(Debug, Default)]
pub struct Subscription {
    /// The master; `None` without a subscription.
    master: Option<String>,
    /// On the monotonic clock.
    began: Duration,
    /// The master was asked to send no offers.
    suppressed: bool,
    /// The scheduler has accepted or declined offers, so the master filters their unused resources
    /// for a while.
    filtered: bool,
    /// Declined resources may be needed again, for example because an instance became launchable
    /// after the last offers, or a host is no longer drained.
    revive_requested: bool,
    next_offers: NextOffers,
}

/// Whether the next offers are from all agents with free resources.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum NextOffers {
    #[default]
    Complete,
    /// A revive call was sent while the master was sending offers. So an earlier offer may arrive before those of the other agents.
    MayBePartial,
    /// Such offers were answered, and the next revive call is for the instances that they have left.
    Requested,
}

impl Subscription {
    pub fn connected_to(master: String, now: Now) -> Self {
        Self { master: Some(master), began: now.monotonic, ..Self::default() }
    }

    /// The time since the scheduler subscribed at the master; zero without a subscription.
    pub fn age(&self, now: Now) -> Duration {
        if self.is_connected() { now.monotonic.saturating_sub(self.began) } else { Duration::ZERO }
    }

    pub fn is_connected(&self) -> bool {
        self.master.is_some()
    }

    pub fn master(&self) -> Option<&str> {
        self.master.as_deref()
    }

    /// Makes the scheduler revive declined offers as soon as any instance can be launched.
    pub fn request_revive(&mut self) {
        self.revive_requested = true;
    }

    /// Whether the offers that have just arrived may lack those of other agents.
    pub fn may_lack_offers(&mut self) -> bool {
        std::mem::take(&mut self.next_offers) == NextOffers::MayBePartial
    }

    /// Revives offers, and takes the next ones for complete.
    pub fn request_all_offers(&mut self) {
        (self.revive_requested, self.next_offers) = (true, NextOffers::Requested);
    }

    /// Records that the last offers were compared with all missing instances, and that their unused resources are
    /// declined.
    pub fn record_declined_offers(&mut self) {
        self.filtered = true;
        self.revive_requested = false;
    }
}

impl Core {
    pub(super) fn has_anything_to_place(&self) -> bool {
        self.launch_queue.any_launchable()
            || self.repairs.needs_offers()
            || self.state.has_unplaced_copies()
    }

    /// Revives offers as soon as an instance can be launched, and suppresses offers while no
    /// instance can be launched.
    pub(super) fn update_offer_filters(&mut self, output: &mut Output) {
        if !self.subscription.is_connected() {
            return;
        }
        let wanted = self.has_anything_to_place() || self.reservation_polling.needs_offers;
        if wanted
            && (self.subscription.suppressed
                || self.subscription.filtered && self.subscription.revive_requested)
        {
            let is_repeated = self.subscription.next_offers == NextOffers::Requested;
            self.subscription.next_offers = if self.subscription.suppressed || is_repeated {
                NextOffers::Complete
            } else {
                NextOffers::MayBePartial
            };
            self.subscription.suppressed = false;
            self.subscription.filtered = false;
            self.subscription.revive_requested = false;
            output.add_effect(Effect::Revive);
        } else if !wanted && !self.subscription.suppressed {
            self.subscription.suppressed = true;
            output.add_effect(Effect::Suppress);
        }
    }
}
