use super::{Core, Effect, Input, Notification, RESTART_GRACE};
use crate::UnitExit;
use crate::unit::RESTART_BACKOFF;
use std::time::{Duration, Instant};

const NONE: [usize; 0] = [];

/// Units with a simulated clock. Events refer to the latest process of a unit.
struct TestUnits {
    core: Core,
    now: Instant,
    generations: Vec<u64>,
}

impl TestUnits {
    /// `needs` has the dependencies of each unit, by index.
    fn new(needs: &[&[usize]]) -> Self {
        let needs: Vec<Vec<usize>> = needs.iter().map(|n| n.to_vec()).collect();
        let core = Core::new(&needs, &vec![RESTART_BACKOFF; needs.len()]);
        Self { core, now: Instant::now(), generations: vec![0; needs.len()] }
    }

    fn handle(&mut self, input: Input) -> Vec<Effect> {
        let effects = self.core.handle(input, self.now);
        for effect in &effects {
            if let Effect::Spawn { unit, generation } = effect {
                self.generations[*unit] = *generation;
            }
        }
        effects
    }

    fn notify(&mut self, unit: usize, notification: Notification) -> Vec<Effect> {
        let generation = self.generations[unit];
        self.handle(Input::Notified { unit, generation, notification })
    }

    fn end(&mut self, unit: usize) -> Vec<Effect> {
        let generation = self.generations[unit];
        self.handle(Input::Ended { unit, generation, exit: UnitExit::Code(1) })
    }

    fn advance(&mut self, time: Duration) -> Vec<Effect> {
        self.now += time;
        self.handle(Input::Tick)
    }
}

fn spawned(effects: &[Effect]) -> Vec<usize> {
    let unit = |effect: &Effect| match effect {
        Effect::Spawn { unit, .. } => Some(*unit),
        _ => None,
    };
    effects.iter().filter_map(unit).collect()
}

fn terminated(effects: &[Effect]) -> Vec<usize> {
    let unit = |effect: &Effect| match effect {
        Effect::Terminate { unit } => Some(*unit),
        _ => None,
    };
    effects.iter().filter_map(unit).collect()
}

#[test]
fn units_start_after_ready_dependencies() {
    let mut units = TestUnits::new(&[&[], &[0], &[0], &[1, 2]]);
    assert_eq!(spawned(&units.handle(Input::Begin)), [0]);
    assert_eq!(spawned(&units.notify(0, Notification::Status("waiting".into()))), NONE);
    assert_eq!(spawned(&units.notify(0, Notification::Ready)), [1, 2]);
    assert_eq!(spawned(&units.notify(2, Notification::Ready)), NONE);
    assert_eq!(spawned(&units.notify(1, Notification::Ready)), [3]);
    assert!(units.notify(3, Notification::Ready).contains(&Effect::AllReady));
}

#[test]
fn backoff_doubles_and_resets() {
    let mut units = TestUnits::new(&[&[]]);
    units.handle(Input::Begin);
    let mut delays = Vec::new();
    for _ in 0..9 {
        let effects = units.end(0);
        let delay = effects.iter().find_map(|effect| match effect {
            Effect::Ended { restart_in, .. } => Some(*restart_in),
            _ => None,
        });
        delays.push(delay.unwrap().as_millis());
        assert_eq!(spawned(&units.advance(delay.unwrap() - Duration::from_millis(1))), NONE);
        assert_eq!(spawned(&units.advance(Duration::from_millis(1))), [0]);
    }
    assert_eq!(delays, [100, 200, 400, 800, 1600, 3200, 6400, 10_000, 10_000]);
    units.notify(0, Notification::Ready);
    units.advance(Duration::from_secs(10));
    assert!(
        matches!(units.end(0)[..], [Effect::Ended { restart_in, .. }] if restart_in.as_millis() == 100)
    );
}

#[test]
fn first_failure_is_reported_once() {
    let mut units = TestUnits::new(&[&[], &[]]);
    units.handle(Input::Begin);
    assert!(units.end(1).contains(&Effect::Failed { unit: 1, exit: UnitExit::Code(1) }));
    assert!(!units.end(0).iter().any(|e| matches!(e, Effect::Failed { .. })));
    units.advance(Duration::from_secs(1));
    units.notify(0, Notification::Ready);
    assert!(!units.notify(1, Notification::Ready).contains(&Effect::AllReady));
}

#[test]
fn units_stop_in_reverse_order() {
    let mut units = TestUnits::new(&[&[], &[0], &[1]]);
    units.handle(Input::Begin);
    units.notify(0, Notification::Ready);
    units.notify(1, Notification::Ready);
    let grace = Duration::from_secs(5);
    assert_eq!(terminated(&units.handle(Input::Stop { grace })), [2]);
    assert_eq!(units.advance(grace), [Effect::Kill { unit: 2 }]);
    assert_eq!(units.advance(grace), []);
    assert_eq!(terminated(&units.end(2)), [1]);
    assert_eq!(terminated(&units.end(1)), [0]);
    assert!(!units.core.is_stopped());
    units.end(0);
    assert!(units.core.is_stopped());
}

#[test]
fn second_stop_can_shorten_grace() {
    let mut units = TestUnits::new(&[&[]]);
    units.handle(Input::Begin);
    units.handle(Input::Stop { grace: Duration::from_secs(60) });
    units.handle(Input::Stop { grace: Duration::ZERO });
    assert_eq!(units.advance(Duration::ZERO), [Effect::Kill { unit: 0 }]);
}

#[test]
fn stop_cancels_a_delayed_restart() {
    let mut units = TestUnits::new(&[&[], &[0]]);
    units.handle(Input::Begin);
    units.end(0);
    units.handle(Input::Stop { grace: Duration::ZERO });
    assert!(units.core.is_stopped());
    assert_eq!(units.advance(Duration::from_secs(60)), []);
}

#[test]
fn restart_affects_one_unit() {
    let mut units = TestUnits::new(&[&[], &[0]]);
    units.handle(Input::Begin);
    units.notify(0, Notification::Ready);
    units.notify(1, Notification::Ready);
    assert_eq!(units.handle(Input::Restart { unit: 0 }), [Effect::Terminate { unit: 0 }]);
    let old = units.generations[0];
    assert_eq!(spawned(&units.end(0)), [0]);
    let stale = Input::Notified { unit: 0, generation: old, notification: Notification::Ready };
    assert_eq!(units.handle(stale), []);
    assert!(matches!(units.notify(0, Notification::Ready)[..], [Effect::Ready { unit: 0, .. }]));
    units.handle(Input::Restart { unit: 1 });
    assert_eq!(units.advance(RESTART_GRACE), [Effect::Kill { unit: 1 }]);
}
