//! Decides what a release does next. It changes nothing, so each leader decides the same from the same records.

use super::Unfinished;
use crate::core::State;
use crate::model::{Deployment, PendingCommand, Phase};

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Step<'a> {
    Migrate(&'a PendingCommand),
    /// Give the apps that have waited for this migration their old definitions.
    Undo(&'a PendingCommand),
    /// Change the apps of the step with this number.
    Begin(u32),
    /// End the deployment, change the jobs, and remove apps.
    Finish,
}

/// `unfinished` is `None` if all apps have reached their goal.
pub(super) fn next<'a>(
    release: &'a Deployment,
    state: &State,
    unfinished: Option<&Unfinished>,
) -> Vec<Step<'a>> {
    let progress = &release.progress;
    let is_running = |command: &PendingCommand| state.runs.contains_key(&command.run);
    let onward = || onward(release, state, unfinished);
    match (progress.phase(), progress.failed_command()) {
        // Killing the other migrations could leave one half done.
        (_, Some(_)) if progress.due_commands().any(is_running) => Vec::new(),
        (_, Some(failed)) => vec![Step::Undo(failed)],
        (Phase::Migration, _) => {
            let due = progress.due_commands().filter(|it| !is_running(it) && can_start(it, state));
            due.map(Step::Migrate).chain(onward()).collect()
        }
        (Phase::Canary, _) => Vec::new(),
        _ => Vec::from_iter(onward()),
    }
}

fn can_start(PendingCommand { app, .. }: &PendingCommand, state: &State) -> bool {
    let lacks_volumes = || {
        let is_resident = state.apps.get(app).is_some_and(|it| it.is_resident());
        state.instances.contains_key(app)
            || is_resident && !state.with_reservation_of(app).any(|it| it.has_created_volumes())
    };
    let has_predecessor = state.runs.values().any(|run| run.pre_deploy_of().as_ref() == Some(app));
    !(has_predecessor || state.lends_volumes(app) && lacks_volumes())
}

/// The next step or the end, if the apps that they wait for are ready.
fn onward(
    release: &Deployment,
    state: &State,
    unfinished: Option<&Unfinished>,
) -> Option<Step<'static>> {
    let Some(unfinished) = unfinished else { return Some(Step::Finish) };
    let current = release.progress.step();
    // Nothing waits for the deletions in step 0.
    let mut started = unfinished.range((1, None)..(current + 1, None)).flat_map(|(_, app)| app);
    if started.any(|app| state.apps.get(app).is_none_or(|it| it.is_awaited())) {
        return None;
    }
    let numbers = release.targets.iter().map(|target| target.step_number);
    numbers.filter(|number| *number > current).min().map(Step::Begin)
}
