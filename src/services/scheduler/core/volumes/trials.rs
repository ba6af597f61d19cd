//! Puts a copy in the place of another, and undoes that if it fails before clients can find it.
//!
//! The trial is in the record of the new copy, so each leader finishes it. Afterwards, nothing switches back by itself.

use super::{Switch, Transfer};
use crate::core::{Core, Now, Output};
use crate::model::{AppId, Awaited, Claim, Goal, Instance, Reservation, Trial};
use mesoform_mesos::TaskState;
use std::sync::Arc;

/// How long a task without health checks must run with the data of an archive.
const MIN_RUN_SECONDS: f64 = 3.0;
/// How long the new copy may wait for its launch.
const LAUNCH_SECONDS: f64 = 60.0;

enum Verdict {
    Wait,
    Pass,
    Fail,
}

impl Core {
    /// Copies that move together have no trial, since they must stay on one host.
    pub(super) fn switch(
        &mut self,
        old: &Instance,
        switch: &Switch,
        is_alone: bool,
        now: Now,
        output: &mut Output,
    ) {
        let Some(mut new) = self.state.copy_of(&old.id).map(|it| Instance::clone(it)) else {
            return;
        };
        let Some(reservation) = &mut new.reservation else { return };
        let Switch { awaits, origin, is_stop_confirmed } = switch.clone();
        let can_go_back = is_alone
            && is_stop_confirmed
            && old.is_active()
            && !old.is_loading()
            && !self.reservation_polling.missing.contains_key(&old.id);
        let trial = Trial {
            fallback: old.id.clone(),
            awaits,
            quorum: self.state.quorum_id,
            since: now.wall,
            has_failed: false,
        };
        reservation.trial = (awaits == Awaited::Dump || can_go_back).then(|| trial.into());
        if origin.is_some() {
            reservation.is_loading =
                awaits == Awaited::Dump || awaits == Awaited::Start && old.is_loading();
            let history = reservation.history.get_or_insert_default();
            (history.origin, history.created_at) = (origin, Some(now.wall));
            if awaits == Awaited::Start {
                history.missing = old.missing_objects().to_vec();
            }
        }
        let may_have_run_on =
            !is_stop_confirmed && self.state.risk_of_running_twice(old, true).is_some();
        self.end_transfer(&old.id);
        if awaits == Awaited::Dump {
            self.state.transfers.insert(new.id.clone(), Transfer::default());
        }
        self.exchange(old, new, may_have_run_on, now, output);
    }

    /// Gives `new` the place of `old`, which becomes an old copy.
    fn exchange(
        &mut self,
        old: &Instance,
        mut new: Instance,
        may_have_run_on: bool,
        now: Now,
        output: &mut Output,
    ) {
        let mut old = old.clone();
        let (Some(left), Some(taken)) = (&mut old.reservation, &mut new.reservation) else {
            return;
        };
        (taken.claim, taken.suspended_up_to, taken.activated_in) =
            (left.claim, left.suspended_up_to, Some(self.state.quorum_id));
        taken.history.iter_mut().for_each(|it| (it.left_at, it.may_have_run_on) = (None, false));
        let history = left.history.get_or_insert_default();
        (history.left_at, history.may_have_run_on, left.trial) =
            (Some(now.wall), may_have_run_on, None);
        self.store_instance(
            Arc::new(Instance {
                goal: old.goal,
                index: old.index,
                number: old.number,
                stopped_at: old.stopped_at,
                ..new
            }),
            output,
        );
        self.set_claim(&old, Claim::Replaced, Goal::Decommissioned, output);
        // They can only write to the old copy now, so their successors need not wait for them.
        for guest in self.state.guests_of(&old.app) {
            if guest.unreachable_since.is_some() && guest.reservation.is_none() {
                self.expunge(&guest.app, &guest.id, output);
            }
        }
        let _ = self.reset_delay(old.app.clone());
        self.restart_waiting(&old.app);
        self.reservation_polling.expect_change(now);
        output.atomic_ops = output.ops.len();
    }

    pub(super) fn can_return(&self, copy: &Instance) -> bool {
        copy.claim() == Some(Claim::Replaced)
            && copy.is_stopped()
            && !self.state.transfers.contains_key(&copy.id)
    }

    pub(in crate::core) fn advance_trials(&mut self, app: &AppId, now: Now, output: &mut Output) {
        // This runs for each change of any app, so it must not look through the instances of those without volumes.
        if !self.state.stopped.contains_key(app)
            && !self.state.apps.get(app).is_some_and(|it| it.is_resident())
        {
            return;
        }
        for instance in Vec::from_iter(self.state.with_reservation_of(app).cloned()) {
            let Some(trial) = instance.trial() else { continue };
            if trial.quorum != self.state.quorum_id {
                self.change_reservation(&instance, |it| it.trial = None, output);
                continue;
            }
            match self.judge(&instance, trial, now) {
                Verdict::Wait => {}
                Verdict::Pass => self.pass_trial(&instance, output),
                Verdict::Fail => self.undo_switch(&instance, trial, now, output),
            }
        }
    }

    fn judge(&self, instance: &Instance, trial: &Trial, now: Now) -> Verdict {
        let is_unchecked =
            || self.state.launched_from(instance).is_none_or(|app| app.health_checks.is_empty());
        let has_run =
            instance.started_at.is_some_and(|at| at.seconds_until(now.wall) >= MIN_RUN_SECONDS);
        let is_late = trial.since.max(self.leading_since).seconds_until(now.wall) > LAUNCH_SECONDS;
        match trial.awaits {
            _ if trial.has_failed || instance.is_stopped() && is_late => Verdict::Fail,
            Awaited::Dump
                if self.state.transfers.contains_key(&instance.id) && instance.is_active() =>
            {
                Verdict::Wait
            }
            Awaited::Dump => Verdict::Fail,
            _ if !instance.is_active() => Verdict::Pass,
            _ if instance.is_stopped() => Verdict::Wait,
            // Its task may serve the clients that know its address.
            _ if self.is_silent(instance) => Verdict::Pass,
            Awaited::Start if instance.started_at.is_some() => Verdict::Pass,
            Awaited::Readiness if instance.was_ready || has_run && is_unchecked() => Verdict::Pass,
            _ => Verdict::Wait,
        }
    }

    pub(super) fn pass_trial(&mut self, instance: &Instance, output: &mut Output) {
        self.change_reservation(instance, |it| (it.trial, it.is_loading) = (None, false), output);
        self.restart_waiting(&instance.app);
    }

    /// Stops the new copy, and returns to the old one when that stop is certain.
    fn undo_switch(
        &mut self,
        failed: &Arc<Instance>,
        trial: &Trial,
        now: Now,
        output: &mut Output,
    ) {
        if !trial.has_failed {
            return self.change_reservation(failed, Reservation::fail_trial, output);
        }
        if !failed.is_stopped() {
            return self.stop_instance(failed, Goal::Replaced, output);
        }
        if failed.state == TaskState::Unreachable || self.state.is_paused(&failed.id) {
            return;
        }
        let Some(old) = self.state.instance_with_volumes(&trial.fallback).cloned() else {
            return self.change_reservation(failed, |it| it.trial = None, output);
        };
        if !self.can_return(&old) {
            return;
        }
        self.exchange(failed, Instance::clone(&old), false, now, output);
        self.end_failure_streak(&old.app);
        // Half a dump is of no use. Other copies are complete, and stay.
        if let Some(failed) = self
            .state
            .instance_with_volumes(&failed.id)
            .filter(|_| trial.awaits == Awaited::Dump)
            .cloned()
        {
            self.begin_deletion(&failed, "it has not read its dump", output);
        }
        let text = format!(
            "the new copy of its volumes has failed; it returns to the old one on {}",
            old.host
        );
        self.note("failure", [&old.app], &text, None, now);
    }

    pub(super) fn change_reservation(
        &mut self,
        instance: &Instance,
        change: impl FnOnce(&mut Reservation),
        output: &mut Output,
    ) {
        let Some(mut reservation) = instance.reservation.clone() else { return };
        change(&mut reservation);
        self.set_reservation(instance, reservation, output);
    }
}
