use crate::{Machine, PlanSecrets};
use mesoform_plan::{Change, Event, HostState, Outcome, Plan, changes};

/// Returns the changes that applying `plan` would make on a machine in the state `observed`. Omits
/// the starts and restarts of units, which `mesoform up` requests separately in a later phase.
pub fn pending_changes(plan: &Plan, observed: &HostState) -> Vec<Change> {
    let mut todo = changes(plan, observed, jiff::Timestamp::now());
    todo.retain(|change| !change.kind.is_start());
    todo
}

/// Makes the changes in `todo` in order, and stops at the first failure.
pub fn make_changes(
    machine: &mut dyn Machine,
    plan: &Plan,
    todo: &[Change],
    plan_secrets: &PlanSecrets,
    on_event: &mut dyn FnMut(Event),
) -> Outcome {
    let mut changed = 0;
    for change in todo {
        on_event(Event::ChangeStarted { change: change.without_diff() });
        if let Err(error) = machine.make_change(plan, change, plan_secrets, on_event) {
            // Reload changed unit files even after a failure, since the next run would not see that
            // they have changed.
            let reload_error = machine.reload_units().err();
            reload_error.into_iter().for_each(|e| on_event(Event::Note { text: e.to_string() }));
            let step = Some(change.step);
            return Outcome::Failed { changed, step, failure: error.failure() };
        }
        changed += 1;
        on_event(Event::ChangeDone { change: change.without_diff() });
    }
    match machine.reload_units() {
        Ok(()) => Outcome::Done { changed },
        Err(error) => Outcome::Failed { changed, step: None, failure: error.failure() },
    }
}
