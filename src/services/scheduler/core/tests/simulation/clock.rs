//! The clock, and the processing of inputs.

use super::Simulation;
use crate::core::{Input, Now, Op};
use std::time::Duration;

impl Simulation {
    /// Advances the clock, and wakes the core at each time that it asks for.
    pub fn wait(&mut self, seconds: f64) -> &mut Self {
        let end = self.now.monotonic + Duration::from_secs_f64(seconds);
        while let Some(wake) = self.core.next_wake().filter(|wake| *wake <= end) {
            self.advance_to(wake.max(self.now.monotonic));
            self.input(Input::Wake);
            let next = self.core.next_wake();
            assert!(
                next.is_none_or(|next| next > wake),
                "the core's next wake time does not advance"
            );
        }
        self.advance_to(end);
        self
    }

    /// Advances the clock without waking the core.
    pub fn advance(&mut self, seconds: f64) -> Now {
        self.advance_to(self.now.monotonic + Duration::from_secs_f64(seconds));
        self.now
    }

    /// Advances both clocks until the monotonic one shows `time`.
    pub(super) fn advance_to(&mut self, time: Duration) {
        let time = time.max(self.now.monotonic);
        let step = time - self.now.monotonic;
        let wall = self.now.wall.plus_millis(step.as_millis() as i64);
        self.now = Now { wall, monotonic: time };
    }

    /// Passes `input` to the core, commits the records, and performs the effects. Also processes the inputs that these
    /// effects cause.
    pub fn input(&mut self, input: Input) -> &mut Self {
        self.advance_to(self.now.monotonic + Duration::from_millis(1));
        let output = self.core.handle(input, self.now);
        self.carry_out(output);
        self.flush()
    }

    /// Passes all pending status updates and results of health checks to the core.
    pub(super) fn flush(&mut self) -> &mut Self {
        while !self.updates.is_empty()
            || !self.probes.is_empty()
            || self.is_list_requested
            || self.answer_questions()
        {
            while let Some(update) = self.updates.pop_front() {
                let output = self.core.handle(Input::Update(update), self.now);
                self.carry_out(output);
            }
            self.answer_probes();
            if std::mem::take(&mut self.is_list_requested) {
                let output = self.core.handle(self.list_reservations(), self.now);
                self.carry_out(output);
            }
        }
        self
    }

    /// Answers a request for tasks, and a survey unless only preemption needs it: its tests choose the time.
    fn answer_questions(&mut self) -> bool {
        let needs_survey = self.core.handovers.needs_survey() || self.core.silence.needs_survey();
        let answer = if self.core.takeover.open_request().is_some() {
            Input::Tasks(Some(self.list_tasks()))
        } else if needs_survey && self.core.preemption.open_survey().is_some() {
            Input::UnusedResources(Some(self.make_offers()))
        } else {
            return false;
        };
        let output = self.core.handle(answer, self.now);
        self.carry_out(output);
        true
    }

    pub(super) fn commit(&mut self, ops: &[Op]) {
        for op in ops {
            match op.clone() {
                Op::Put { key, value } => drop(self.records.insert(key, value)),
                Op::Delete { key } => drop(self.records.remove(&key)),
                Op::DeletePrefix { prefix } => self.records.retain(|k, _| !k.starts_with(&prefix)),
            }
        }
    }
}
