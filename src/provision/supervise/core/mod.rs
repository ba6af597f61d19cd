//! The state machine that decides when units start, restart and stop. Does no IO, and gets the time as an argument.
//!
//! A unit starts after all its dependencies were ready once. A later restart of a dependency does
//! not affect the unit.

mod input;
#[cfg(test)]
mod properties;
mod state;
#[cfg(test)]
mod tests;

pub(crate) use input::{Effect, Input, Notification};

use crate::{Backoff, UnitExit};
use state::{State, SupervisedUnit};
use std::time::{Duration, Instant};

/// If a unit was ready for this long, its next restart delay is the initial one.
const STABLE_AFTER: Duration = Duration::from_secs(10);

/// Time limit for stopping a unit that is restarted.
pub(crate) const RESTART_GRACE: Duration = Duration::from_secs(10);

pub(crate) struct Core {
    slots: Vec<SupervisedUnit>,
    /// The grace period of a requested stop. While it is set, no unit starts.
    stop_grace: Option<Duration>,
    /// Whether the result of the start was reported: all ready, or the first failure.
    start_reported: bool,
    effects: Vec<Effect>,
}

impl Core {
    /// `needs` has the dependencies of each unit, without cycles.
    pub fn new(needs: &[Vec<usize>], backoffs: &[Backoff]) -> Self {
        let mut slots: Vec<SupervisedUnit> =
            needs.iter().zip(backoffs).map(|(needs, b)| SupervisedUnit::new(needs, *b)).collect();
        for (unit, needs) in needs.iter().enumerate() {
            needs.iter().for_each(|need| slots[*need].needed_by.push(unit));
        }
        Self { slots, stop_grace: None, start_reported: false, effects: Vec::new() }
    }

    /// Processes an event, and returns the resulting actions in order.
    pub fn handle(&mut self, input: Input, now: Instant) -> Vec<Effect> {
        match input {
            Input::Begin => self.start_unblocked(now),
            Input::Notified { unit, generation, notification } => {
                self.handle_notification(unit, generation, notification, now)
            }
            Input::Ended { unit, generation, exit } => self.handle_end(unit, generation, exit, now),
            Input::Restart { unit } => self.restart(unit, now),
            Input::Stop { grace } => self.stop(grace, now),
            Input::Tick => self.tick(now),
        }
        std::mem::take(&mut self.effects)
    }

    /// When the next [`Input::Tick`] is due.
    pub fn deadline(&self) -> Option<Instant> {
        self.slots.iter().filter_map(|slot| slot.state.deadline()).min()
    }

    pub fn is_stopped(&self) -> bool {
        self.slots.iter().all(|slot| slot.state == State::Stopped)
    }

    fn start_unblocked(&mut self, now: Instant) {
        for unit in 0..self.slots.len() {
            let slot = &self.slots[unit];
            let dependencies_ready = slot.needs.iter().all(|need| self.slots[*need].has_been_ready);
            if slot.state == State::Waiting && dependencies_ready && self.stop_grace.is_none() {
                self.spawn(unit, now);
            }
        }
        self.report_if_all_ready();
    }

    fn spawn(&mut self, unit: usize, now: Instant) {
        let slot = &mut self.slots[unit];
        slot.generation += 1;
        slot.state = State::Starting { since: now };
        self.effects.push(Effect::Spawn { unit, generation: slot.generation });
    }

    fn handle_notification(
        &mut self,
        unit: usize,
        generation: u64,
        notification: Notification,
        now: Instant,
    ) {
        let slot = &mut self.slots[unit];
        if slot.generation != generation || slot.state == State::Stopped {
            return;
        }
        match (notification, slot.state) {
            (Notification::Status(text), _) => self.effects.push(Effect::Status { unit, text }),
            (Notification::Ready, State::Starting { since }) => {
                slot.state = State::Ready { since: now };
                slot.has_been_ready = true;
                let took = now.saturating_duration_since(since);
                self.effects.push(Effect::Ready { unit, took });
                self.start_unblocked(now);
            }
            // Only the first READY of a process has an effect. STOPPING is ignored, since the end
            // of the process is reported separately.
            (Notification::Ready | Notification::Stopping, _) => {}
        }
    }

    fn handle_end(&mut self, unit: usize, generation: u64, exit: UnitExit, now: Instant) {
        let slot = &mut self.slots[unit];
        if slot.generation != generation {
            return;
        }
        match slot.state {
            State::Starting { .. } | State::Ready { .. } if self.stop_grace.is_some() => {
                self.mark_stopped(unit, Some(exit), now);
            }
            State::Starting { since } | State::Ready { since } => {
                self.back_off(unit, since, exit, now);
            }
            State::Terminating { restart: true, .. } => self.spawn(unit, now),
            State::Terminating { restart: false, .. } => self.mark_stopped(unit, Some(exit), now),
            State::Waiting | State::BackingOff { .. } | State::Stopped => {}
        }
    }

    fn back_off(&mut self, unit: usize, since: Instant, exit: UnitExit, now: Instant) {
        let slot = &mut self.slots[unit];
        let ended_while_ready = matches!(slot.state, State::Ready { .. });
        if ended_while_ready && now.saturating_duration_since(since) >= STABLE_AFTER {
            slot.backoff.reset();
        }
        let delay = slot.backoff.next_pause();
        slot.state = State::BackingOff { until: now + delay };
        let first_failure = !slot.has_been_ready && !self.start_reported;
        if first_failure {
            self.start_reported = true;
            self.effects.push(Effect::Failed { unit, exit: exit.clone() });
        }
        self.effects.push(Effect::Ended { unit, exit, restart_in: delay });
    }

    fn restart(&mut self, unit: usize, now: Instant) {
        if self.stop_grace.is_some() {
            return;
        }
        match &mut self.slots[unit].state {
            State::Starting { .. } | State::Ready { .. } => {
                let restart = true;
                self.terminate(unit, now + RESTART_GRACE, restart);
            }
            State::Terminating { restart, .. } => *restart = true,
            State::BackingOff { .. } => self.spawn(unit, now),
            State::Waiting | State::Stopped => {}
        }
    }

    fn terminate(&mut self, unit: usize, kill_at: Instant, restart: bool) {
        self.slots[unit].state = State::Terminating { kill_at, killed: false, restart };
        self.effects.push(Effect::Terminate { unit });
    }

    fn stop(&mut self, grace: Duration, now: Instant) {
        // A unit that ends after the stop request must not be reported as a failed start.
        self.start_reported = true;
        // A second stop can shorten the time limit.
        let grace = self.stop_grace.map_or(grace, |previous| previous.min(grace));
        self.stop_grace = Some(grace);
        for unit in 0..self.slots.len() {
            match &mut self.slots[unit].state {
                State::Waiting | State::BackingOff { .. } => {
                    self.slots[unit].state = State::Stopped;
                    self.effects.push(Effect::Stopped { unit, exit: None });
                }
                State::Terminating { kill_at, restart, .. } => {
                    *kill_at = (*kill_at).min(now + grace);
                    *restart = false;
                }
                State::Starting { .. } | State::Ready { .. } | State::Stopped => {}
            }
        }
        self.stop_unneeded(now);
    }

    /// Stops units that no running unit depends on.
    fn stop_unneeded(&mut self, now: Instant) {
        let Some(grace) = self.stop_grace else { return };
        for unit in 0..self.slots.len() {
            let slot = &self.slots[unit];
            let is_needed = slot
                .needed_by
                .iter()
                .any(|dependent| self.slots[*dependent].state != State::Stopped);
            let is_running = matches!(slot.state, State::Starting { .. } | State::Ready { .. });
            if is_running && !is_needed {
                let restart = false;
                self.terminate(unit, now + grace, restart);
            }
        }
    }

    fn mark_stopped(&mut self, unit: usize, exit: Option<UnitExit>, now: Instant) {
        self.slots[unit].state = State::Stopped;
        self.effects.push(Effect::Stopped { unit, exit });
        self.stop_unneeded(now);
    }

    fn tick(&mut self, now: Instant) {
        for unit in 0..self.slots.len() {
            match &mut self.slots[unit].state {
                State::BackingOff { until } if *until <= now => self.spawn(unit, now),
                State::Terminating { kill_at, killed, .. } if *kill_at <= now && !*killed => {
                    *killed = true;
                    self.effects.push(Effect::Kill { unit });
                }
                _ => {}
            }
        }
    }

    fn report_if_all_ready(&mut self) {
        if !self.start_reported && self.slots.iter().all(|slot| slot.has_been_ready) {
            self.start_reported = true;
            self.effects.push(Effect::AllReady);
        }
    }
}
