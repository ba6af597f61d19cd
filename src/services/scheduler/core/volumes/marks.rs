//! Keeps old and incomplete copies out of use, also after the restore of records from before a move.
//!
//! Such a copy has a mark on its agent: a further reservation. Records of this quorum decide about marks, and marks
//! overrule the records of a backup.

use crate::core::offer_plan::OfferPlan;
use crate::core::{Core, Now, Offer, Output};
use crate::model::{Claim, Goal, Instance, InstanceId, Reservation};
use mesoform_mesos::{Operation, Resources};
use std::collections::BTreeMap;

impl Core {
    /// Whether the instance must have a mark; `None` if its record cannot tell.
    pub(super) fn needs_mark(&self, instance: &Instance) -> Option<bool> {
        let reservation = instance.reservation.as_ref()?;
        match reservation.claim {
            // A user may have returned to it after the backup. Then its task is taken over.
            Claim::Replaced => (!self.takeover.is_restoring).then_some(true),
            Claim::Deleting => Some(false),
            _ => (reservation.activated_in == Some(self.state.quorum_id)).then_some(false),
        }
    }

    pub(super) fn update_mark(&mut self, instance: &Instance, plan: &mut OfferPlan, now: Now) {
        let (OfferPlan { offer, operations, .. }, mark) = (plan, instance.mark());
        match (offer.reserved.contains(&mark), self.needs_mark(instance)) {
            (true, Some(false)) => {
                operations.push(Operation::unreserve(&mark));
                offer.reserved.subtract(&mark);
            }
            (false, Some(true)) if offer.resources.contains(&mark.flatten()) => {
                operations.push(Operation::reserve(&mark));
                offer.resources.subtract(&mark.flatten());
                offer.reserved.add(&mark);
            }
            _ => return,
        }
        self.reservation_polling.expect_change(now);
    }

    /// Compares the record with all that is `reserved` on the instance's agent.
    pub(super) fn follow_mark(
        &mut self,
        instance: &Instance,
        reserved: &Resources,
        output: &mut Output,
    ) {
        let Some(reservation) = &instance.reservation else { return };
        let is_marked = reserved.contains(&instance.mark());
        let claim = match reservation.claim {
            Claim::Incomplete { quorum }
                if quorum == self.state.quorum_id
                    && (is_marked || !reservation.is_in(reserved)) =>
            {
                if self.state.transfers.values().all(|it| it.copy.as_ref() != Some(&instance.id)) {
                    if self.state.scratch_run_of(&instance.id).is_none() {
                        self.begin_deletion(instance, "the copy is incomplete", output);
                    }
                } else if reservation.is_in(reserved) {
                    self.set_reservation(
                        instance,
                        Reservation { is_created: true, ..reservation.clone() },
                        output,
                    );
                }
                return;
            }
            // The copy has taken over after the backup.
            Claim::Incomplete { .. } if !is_marked => Claim::Unknown,
            _ if !is_marked || self.needs_mark(instance).is_some() => return,
            // Until its successor is found, the instance keeps its place, so that no empty one starts.
            Claim::Held if !self.has_successor(instance) => {
                self.reservation_polling.missing.insert(instance.id.clone(), ());
                self.state.with_absent_successor.insert(instance.id.clone(), ());
                return;
            }
            _ => Claim::Replaced,
        };
        self.set_claim(instance, claim, Goal::Decommissioned, output);
    }

    /// For an instance whose volumes no agent has. A backup lists it, but a later copy of it runs, as after an earlier restore.
    pub(super) fn yield_to_running_copy(
        &mut self,
        instance: &Instance,
        listed: &BTreeMap<InstanceId, &Offer>,
        output: &mut Output,
    ) {
        let is_held = |it: &Instance| it.claim() == Some(Claim::Held) && it.trial().is_none();
        let is_from_backup = Some(instance.staged_at) <= self.state.quorum.restored_at
            && self.needs_mark(instance).is_none();
        let runs = |it: &Instance| {
            it.id.lineage() == instance.id.lineage()
                && listed.contains_key(&it.id)
                && it.is_running()
                && is_held(it)
        };
        if is_from_backup
            && is_held(instance)
            && self.state.instances_of(&instance.app).any(|it| runs(it))
        {
            self.set_claim(instance, Claim::Replaced, Goal::Decommissioned, output);
        }
    }

    fn has_successor(&self, instance: &Instance) -> bool {
        let mut others =
            self.state.with_reservation_of(&instance.app).filter(|it| it.id != instance.id);
        others.any(|it| it.id.lineage() == instance.id.lineage() && it.has_usable_volumes())
    }
}
