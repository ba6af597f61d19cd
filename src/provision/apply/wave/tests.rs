use super::*;
use mesoform_plan::UnitState;

/// Values for the argument `restart` of `Wave::new`: which running units restart.
const ALL_UNITS: bool = true;
const CHANGED_UNITS: bool = false;
/// No input files were recorded at the last start.
const NOT_RECORDED: Option<String> = None;

fn status(active: &str, invocation: &str) -> UnitStatus {
    let state = UnitState { active: active.into(), loaded: true, ..UnitState::default() };
    UnitStatus {
        state,
        invocation: invocation.into(),
        result: "exit-code".into(),
        ..Default::default()
    }
}

fn statuses(status: UnitStatus) -> UnitStatuses {
    [("a.service".to_owned(), status)].into()
}

fn wave(before: UnitStatus, inputs_at_last_start: Option<String>, restart: bool) -> Wave {
    let mut observed = HostState::default();
    let state = UnitState { inputs_at_last_start, ..before.state.clone() };
    observed.units.insert("a.service".into(), state);
    let wanted = [StartUnit { name: "a.service".into(), inputs: Vec::new() }];
    Wave::new(&wanted, &observed, &statuses(before), restart)
}

fn current_inputs() -> Option<String> {
    fingerprint(&[], &HostState::default())
}

fn failure_cause(progress: &[UnitProgress]) -> Option<&str> {
    progress.iter().find_map(|progress| match progress {
        UnitProgress::Failed { cause, .. } => Some(cause.as_str()),
        UnitProgress::StatusChanged { .. } => None,
    })
}

#[test]
fn action_depends_on_state_and_inputs() {
    let mut same = wave(status("active", "1"), current_inputs(), CHANGED_UNITS);
    assert_eq!(same.units_with(StartAction::Await), ["a.service"]);
    same.update(&statuses(status("active", "1")));
    assert!(same.first_waiting().is_none() && !same.started()[0].changed);
    assert_eq!(
        wave(status("active", "1"), current_inputs(), ALL_UNITS)
            .units_with(StartAction::Restart)
            .len(),
        1
    );
    assert_eq!(
        wave(status("active", "1"), NOT_RECORDED, CHANGED_UNITS)
            .units_with(StartAction::Restart)
            .len(),
        1
    );
    assert_eq!(
        wave(status("failed", "1"), current_inputs(), CHANGED_UNITS)
            .units_with(StartAction::Start)
            .len(),
        1
    );
}

#[test]
fn restart_is_complete_when_new_process_is_active() {
    let mut wave = wave(status("active", "1"), NOT_RECORDED, CHANGED_UNITS);
    for active in ["active", "deactivating", "activating"] {
        assert_eq!(failure_cause(&wave.update(&statuses(status(active, "1")))), None);
        assert!(wave.first_waiting().is_some(), "{active}, but still the old process");
    }
    let restart_pending = UnitStatus { pending: true, ..status("inactive", "1") };
    assert_eq!(failure_cause(&wave.update(&statuses(restart_pending))), None);
    wave.update(&statuses(status("active", "2")));
    assert!(wave.first_waiting().is_none());
}

#[test]
fn each_status_is_reported_once() {
    let mut wave = wave(status("inactive", ""), NOT_RECORDED, CHANGED_UNITS);
    let activating =
        UnitStatus { status: "waiting for 2 of 3".into(), ..status("activating", "1") };
    assert_eq!(wave.update(&statuses(activating.clone())).len(), 1);
    assert_eq!(wave.update(&statuses(activating)).len(), 0);
    assert_eq!(wave.update(&statuses(status("active", "1"))).len(), 1);
}

#[test]
fn failed_start_is_detected() {
    let start = || wave(status("inactive", ""), NOT_RECORDED, CHANGED_UNITS);
    assert_eq!(
        failure_cause(&start().update(&statuses(status("failed", "1")))),
        Some("it failed (exit-code)")
    );
    assert_eq!(
        failure_cause(&start().update(&statuses(status("inactive", "1")))),
        Some("it ended (exit-code)")
    );
    let unknown = start().update(&UnitStatuses::new());
    assert!(failure_cause(&unknown).is_some_and(|c| c.contains("no such unit")));
    let mut crashing = start();
    let after_restarts = |restarts| statuses(UnitStatus { restarts, ..status("activating", "1") });
    assert_eq!(failure_cause(&crashing.update(&after_restarts(0))), None);
    assert_eq!(failure_cause(&crashing.update(&after_restarts(2))), None);
    let progress = crashing.update(&after_restarts(3));
    assert!(failure_cause(&progress).is_some_and(|cause| cause.contains("3 times")));
}
