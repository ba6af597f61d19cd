//! Property tests with random dependencies and random events.

use super::{Core, Effect, Input, Notification};
use crate::UnitExit;
use crate::unit::RESTART_BACKOFF;
use proptest::prelude::*;
use std::time::{Duration, Instant};

/// The numbers are indexes of units; `Wait` is in milliseconds.
#[derive(Clone, Debug)]
enum Event {
    Ready(usize),
    Exits(usize),
    /// A late notification of an earlier process.
    StaleReady(usize),
    StaleEnd(usize),
    Restart(usize),
    Wait(u64),
}

fn event() -> impl Strategy<Value = Event> {
    prop_oneof![
        4 => (0usize..6).prop_map(Event::Ready),
        3 => (0usize..6).prop_map(Event::Exits),
        1 => (0usize..6).prop_map(Event::StaleReady),
        1 => (0usize..6).prop_map(Event::StaleEnd),
        1 => (0usize..6).prop_map(Event::Restart),
        3 => (0u64..12_000).prop_map(Event::Wait),
    ]
}

/// Dependencies of six units on earlier ones, so there is no cycle.
fn needs() -> impl Strategy<Value = Vec<Vec<usize>>> {
    prop::collection::vec(any::<u8>(), 6).prop_map(|masks| {
        let dependencies =
            |(unit, mask): (usize, &u8)| (0..unit).filter(|n| mask & (1 << n) != 0).collect();
        masks.iter().enumerate().map(dependencies).collect()
    })
}

/// The expected state of all processes, to which the effects of the core are compared.
struct Model {
    core: Core,
    needs: Vec<Vec<usize>>,
    now: Instant,
    alive: Vec<bool>,
    has_been_ready: Vec<bool>,
    generation: Vec<u64>,
    last_end: Vec<Option<Instant>>,
    restart_requested: Vec<bool>,
    stopping: bool,
}

impl Model {
    fn new(needs: Vec<Vec<usize>>) -> Self {
        let count = needs.len();
        Self {
            core: Core::new(&needs, &vec![RESTART_BACKOFF; count]),
            needs,
            now: Instant::now(),
            alive: vec![false; count],
            has_been_ready: vec![false; count],
            generation: vec![0; count],
            last_end: vec![None; count],
            restart_requested: vec![false; count],
            stopping: false,
        }
    }

    fn handle(&mut self, input: Input) {
        for effect in self.core.handle(input, self.now) {
            match effect {
                Effect::Spawn { unit, generation } => self.check_spawn(unit, generation),
                Effect::Kill { unit } => {
                    assert!(self.alive[unit], "a process that does not run is killed")
                }
                Effect::Terminate { unit } => self.check_terminate(unit),
                _ => {}
            }
        }
    }

    fn check_terminate(&self, unit: usize) {
        assert!(self.alive[unit], "a process that does not run gets a signal");
        let needs_it = |other: &usize| self.needs[*other].contains(&unit);
        let needed = (0..self.needs.len()).filter(needs_it).any(|other| self.alive[other]);
        assert!(!self.stopping || !needed, "a unit is stopped before the units that depend on it");
    }

    fn check_spawn(&mut self, unit: usize, generation: u64) {
        assert!(!self.stopping, "a unit starts after the stop was requested");
        assert!(!self.alive[unit], "a unit has two processes");
        assert!(
            self.needs[unit].iter().all(|need| self.has_been_ready[*need]),
            "a unit starts before its dependencies were ready"
        );
        if let Some(end) = self.last_end[unit].filter(|_| !self.restart_requested[unit]) {
            assert!(
                self.now - end >= RESTART_BACKOFF.pause_after(0),
                "a unit is restarted before the back-off delay has ended"
            );
        }
        self.restart_requested[unit] = false;
        self.alive[unit] = true;
        self.generation[unit] = generation;
    }

    fn ready(&mut self, unit: usize) {
        if self.alive[unit] {
            self.has_been_ready[unit] = true;
            let generation = self.generation[unit];
            self.handle(Input::Notified { unit, generation, notification: Notification::Ready });
        }
    }

    fn exit(&mut self, unit: usize) {
        if self.alive[unit] {
            self.alive[unit] = false;
            self.last_end[unit] = Some(self.now);
            let generation = self.generation[unit];
            self.handle(Input::Ended { unit, generation, exit: UnitExit::Signal(9) });
        }
    }

    fn apply(&mut self, event: &Event) {
        match *event {
            Event::Ready(unit) => self.ready(unit),
            Event::Exits(unit) => self.exit(unit),
            Event::StaleReady(unit) => {
                let generation = self.generation[unit].wrapping_sub(1);
                self.handle(Input::Notified {
                    unit,
                    generation,
                    notification: Notification::Ready,
                });
            }
            Event::StaleEnd(unit) => {
                let generation = self.generation[unit].wrapping_sub(1);
                self.handle(Input::Ended { unit, generation, exit: UnitExit::Code(0) });
            }
            Event::Restart(unit) => {
                self.restart_requested[unit] = true;
                self.handle(Input::Restart { unit });
            }
            Event::Wait(ms) => {
                self.now += Duration::from_millis(ms);
                self.handle(Input::Tick);
            }
        }
    }
}

proptest! {
    #[test]
    fn dependencies_start_first_and_all_units_stop(
        needs in needs(),
        events_before_stop in prop::collection::vec(event(), 0..60),
        events_after_stop in prop::collection::vec(event(), 0..10),
    ) {
        let mut model = Model::new(needs);
        model.handle(Input::Begin);
        events_before_stop.iter().for_each(|event| model.apply(event));
        model.stopping = true;
        model.handle(Input::Stop { grace: Duration::from_secs(1) });
        events_after_stop.iter().for_each(|event| model.apply(event));
        // The remaining processes end after they are killed.
        for _ in 0..model.needs.len() {
            model.apply(&Event::Wait(1_000));
            (0..model.needs.len()).for_each(|unit| model.exit(unit));
        }
        prop_assert!(model.core.is_stopped());
        prop_assert_eq!(model.core.deadline(), None);
    }

    #[test]
    fn all_units_start_if_each_becomes_ready(needs in needs()) {
        let mut model = Model::new(needs);
        model.handle(Input::Begin);
        for _ in 0..model.needs.len() {
            (0..model.needs.len()).for_each(|unit| model.ready(unit));
        }
        prop_assert!(model.has_been_ready.iter().all(|ready| *ready));
    }
}
