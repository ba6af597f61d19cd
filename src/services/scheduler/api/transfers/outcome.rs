//! Waits for the end of the trial of a new copy, and tells the client which copy its app has.

use super::Operation;
use super::steps::TASK_TIMEOUT;
use crate::core::View;
use crate::model::Instance;
use std::io;
use std::time::Duration;

const USERS_TIMEOUT: Duration = Duration::from_secs(20);
const UNDO_TIMEOUT: Duration = Duration::from_secs(120);

fn runs(instance: &Instance) -> bool {
    instance.is_running() && !instance.is_stopped()
}

impl Operation {
    /// Returns whether the app is known to run with the new copy.
    pub(super) async fn await_result(&self, old: &Instance, new: &Instance) -> io::Result<bool> {
        let undecided =
            "the instance is not ready on its new volumes yet; `mesoform app show` says why";
        let result = self.steps.wait(TASK_TIMEOUT, undecided, |view| {
            let current =
                view.state.instance_with_volumes(&new.id).filter(|it| it.has_usable_volumes());
            match current.filter(|it| it.trial().is_none_or(|trial| !trial.has_failed)) {
                Some(it) => it.trial().is_none().then(|| Some(runs(it))),
                None => Some(None),
            }
        });
        let Some(is_running) = result.await? else {
            let (app, name) = (&new.app, new.id.short_name());
            let cause = format!(
                "{}; `mesoform volume use {name}` takes that copy anyway, and `mesoform volume wipe {app} {name}` deletes it",
                self.last_failure(new)
            );
            return Err(self.await_undo(old, new, &cause).await);
        };
        let (app, name) = (&old.app, old.id.short_name());
        let (view, host) = (self.steps.handle.view(), &old.host);
        let mut text = format!(
            "{app} has its data on {} now, as the instance {}",
            new.host,
            new.id.short_name()
        );
        if let Some(old) =
            view.state.instance_with_volumes(&old.id).filter(|it| !view.lacks_volumes(it))
        {
            text += &format!(
                "; the old copy stays on {host} until `mesoform volume wipe {app} {name}`"
            );
            if view.state.companions(old).iter().all(|it| it.app == *app || it.host == *host) {
                text += &format!(", and `mesoform volume use {name}` returns to it");
            }
        }
        self.say(text).await.map(|()| is_running)
    }

    /// For a copy without a trial. Returns false if it is not meant to run.
    pub(super) async fn await_start(&self, new: &Instance) -> io::Result<bool> {
        self.steps
            .wait(
                TASK_TIMEOUT,
                "the instance does not start on its new volumes; `mesoform app show` says why",
                |view| {
                    let instance =
                        view.state.instance_with_volumes(&new.id).filter(|it| it.is_active());
                    instance.is_none_or(|it| runs(it)).then_some(instance.is_some())
                },
            )
            .await
    }

    /// Waits a while for the other apps that mount the volumes. Their failure undoes nothing.
    pub(super) async fn await_users(&self, new: &Instance) -> io::Result<()> {
        let missing = |View { state, .. }: &View| {
            let mut users = state.users_of_volumes(&new.app);
            users
                .find(|app| !state.instances_of(&app.id).any(|it| runs(it)))
                .map(|app| app.id.clone())
        };
        _ = self.steps.wait(USERS_TIMEOUT, "", |view| missing(view).is_none().then_some(())).await;
        let Some(app) = missing(&self.steps.handle.view()) else { return Ok(()) };
        self.say(format!("{app} does not run yet; `mesoform app show {app}` says why")).await
    }

    pub(super) fn last_failure(&self, new: &Instance) -> String {
        let view = self.steps.handle.view();
        match view.last_end(&new.app).filter(|it| it.task_id.starts_with(new.id.as_str())) {
            Some(end) => format!(
                "the instance has ended with the new copy: {} (see `mesoform app logs {}`)",
                end.message,
                new.id.short_name()
            ),
            None => format!("the instance has not started with the new copy on {}", new.host),
        }
    }

    /// The error for the client.
    pub(super) async fn await_undo(
        &self,
        old: &Instance,
        new: &Instance,
        cause: &str,
    ) -> io::Error {
        let can_start = self.steps.has_stopped(old, &[]).await.is_some();
        let state = |view: &View| {
            let is_undoing =
                view.state.instance_with_volumes(&new.id).is_some_and(|it| it.trial().is_some());
            match view.state.instance_with_volumes(&old.id).filter(|it| it.has_usable_volumes()) {
                _ if is_undoing => None,
                None => Some("has no earlier data to return to"),
                Some(it) if runs(it) => Some("runs with its old data again"),
                Some(it) => (!can_start || !it.is_active())
                    .then_some("keeps its old copy, and does not run"),
            }
        };
        let state = self
            .steps
            .wait(UNDO_TIMEOUT, "", state)
            .await
            .unwrap_or("is still returning to its old data");
        io::Error::other(format!("{cause}\n{} {state}", old.app))
    }
}
