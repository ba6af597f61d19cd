//! Replaces the data of an instance by archives, and by a dump that its app reads. Its old host may be lost.

use super::Operation;
use super::load::{Load, Purpose};
use super::relocate::Copies;
use super::steps::TASK_TIMEOUT;
use crate::core::{State, Switch, TransferStep, View};
use crate::model::{AppDefinition, AppId, Awaited, BackupMethod, DumpTool, Instance, LocalVolume};
use mesoform_api::agents::AgentState;
use mesoform_api::backups::MISSING_OBJECT;
use mesoform_api::labels::{BACKUP, BACKUP_VOLUMES};
use mesoform_api::risks::{Risk, RiskKind};
use mesoform_api::volumes::{ANCHOR, host_path_of};
use mesoform_streams::transfer::Direction;
use std::io;
use std::sync::Arc;

/// The record of an instance must stay small.
const MAX_STORED_OBJECTS: usize = 20;

/// The volumes that start empty for a dump, each with whether the app says that the dump covers it.
fn emptied<'a>(app: &'a AppDefinition, sent: &[String]) -> Vec<(&'a str, bool)> {
    let mut methods = app.backup_methods();
    methods.retain(|path, _| sent.iter().all(|it| it != path));
    let is_only = methods.len() == 1;
    methods.retain(|_, method| {
        app.dump_tool().is_none() || matches!(method, BackupMethod::Dump | BackupMethod::Unstated)
    });
    methods
        .into_iter()
        .map(|(path, method)| (path, is_only || method == BackupMethod::Dump))
        .collect()
}

pub(super) fn risk_of_emptying(
    state: &State,
    instance: &Instance,
    sent: &[String],
) -> Option<Risk> {
    let app = state.versions_of(&instance.app).serving()?;
    let paths = Vec::from_iter(
        emptied(&app, sent).into_iter().filter(|(_, is_covered)| !is_covered).map(|(path, _)| path),
    )
    .join(", ");
    (!paths.is_empty()).then(|| {
        Risk::new(
            RiskKind::EmptyVolumes,
            format!("the volumes {paths} of {} would start empty, and the dump may not have the data of each", app.id),
            format!("Give the app the label {BACKUP_VOLUMES}, as in `data=dump uploads=snapshot`"),
        )
    })
}

/// The files of MySQL include its accounts. The import cannot change them, since it lacks the original's root password.
pub(super) fn risk_of_foreign_passwords(
    state: &State,
    instance: &Instance,
    other: &AppId,
) -> Option<Risk> {
    let app = state.definition_with_volumes(&instance.app)?;
    (app.database_server() == Some(DumpTool::Mysql)).then(|| {
        Risk::new(
            RiskKind::SharedCredentials,
            format!(
                "with these files, {} would have the passwords of {other} in place of its own",
                app.id
            ),
            format!("Give {other} the label {BACKUP} with mysql, and import its dump"),
        )
    })
}

impl Operation {
    pub(super) async fn import(&self, origin: String) -> io::Result<()> {
        let has_dump = self.data.has_dump;
        let reader = has_dump.then(|| self.reader_of_dump()).transpose()?;
        // A user's command may need the app's network and mounts.
        let in_place = reader
            .filter(|(_, tool)| matches!(tool, DumpTool::Command(_)) || !self.can_run_in_scratch());
        if in_place.is_some() && !self.instance.is_active() {
            return Err(io::Error::other(format!(
                "to read a dump, {} must run; scale it up",
                self.instance.app
            )));
        }
        self.check_names_of_copy()?;
        self.name_what_stays(has_dump).await?;
        let transfer = self.steps.begin(std::slice::from_ref(&self.instance)).await?;
        let (new, mut others) = (self.reserve().await?, Copies::default());
        self.pull_images(&self.instance, &new).await?;
        let replaced = self.paths_without_old_data(has_dump).await?;
        self.connect(&self.instance, &new, &replaced, &mut others).await?;
        let may_run = in_place.is_none() && self.can_run_in_scratch();
        let load =
            Load { purpose: Purpose::Import, transfer: &self.instance.id, copy: &new, may_run };
        let mut has_stopped = false;
        let stop = async {
            let (_, is_confirmed) = self.copy_and_stop(&transfer, others).await?;
            has_stopped = true;
            if has_dump && may_run {
                self.say("a scratch instance without a network reads the dump".to_owned()).await?;
            }
            Ok(is_confirmed)
        };
        let (is_stop_confirmed, loaded) =
            match self.load(&load, stop).await.map_err(io::Error::from) {
                Ok(result) => result,
                Err(cause) if !has_stopped => return Err(cause),
                Err(cause) => {
                    drop(transfer);
                    return Err(self.await_undo(&self.instance, &new, &cause.to_string()).await);
                }
            };
        self.note_missing(&new, loaded.missing).await?;
        let awaits = if in_place.is_some() { Awaited::Dump } else { Awaited::Readiness };
        let switch =
            TransferStep::Switch(Switch { awaits, origin: Some(origin), is_stop_confirmed });
        match in_place {
            None => transfer.end(switch).await?,
            Some((app, tool)) => {
                let transfer = transfer.continue_as(&new, switch).await?;
                let work = self.load_in_place(&app, &tool, &new);
                let loaded =
                    self.guarded(&new, Purpose::Import, 0, work).await.map_err(io::Error::from);
                let ended = transfer
                    .end(if loaded.is_ok() { TransferStep::Loaded } else { TransferStep::End })
                    .await;
                if let Err(cause) = loaded.and(ended) {
                    return Err(self.await_undo(&self.instance, &new, &cause.to_string()).await);
                }
            }
        }
        self.await_result(&self.instance, &new).await?;
        self.await_users(&new).await
    }

    /// Says what the import does not bring back, although a user may expect it.
    async fn name_what_stays(&self, has_dump: bool) -> io::Result<()> {
        let Some(app) = self.steps.handle.view().state.versions_of(&self.instance.app).serving()
        else {
            return Ok(());
        };
        for owner in app.volumes_of().into_iter().filter(|owner| *owner != app.id) {
            self.say(format!(
                "{} also mounts volumes of {owner}; they stay as they are, unless you import that app, too",
                app.id
            ))
            .await?;
        }
        if has_dump && self.reader_of_dump()?.1 == DumpTool::Postgres {
            self.say("a dump lacks the settings in the data folder, such as those of ALTER SYSTEM and pg_hba.conf; set them again".to_owned())
                .await?;
        }
        Ok(())
    }

    async fn note_missing(&self, new: &Instance, mut objects: Vec<String>) -> io::Result<()> {
        if objects.is_empty() {
            return Ok(());
        }
        for object in &objects {
            self.say(format!("{MISSING_OBJECT}{object}")).await?;
        }
        let further = objects.len().saturating_sub(MAX_STORED_OBJECTS);
        objects.truncate(MAX_STORED_OBJECTS);
        objects.extend((further > 0).then(|| format!("{further} more")));
        self.steps.take(std::slice::from_ref(&new.id), TransferStep::NoteMissing(objects)).await
    }

    /// The other volumes keep their data. One that no backup is meant to have starts empty if its host is lost.
    async fn paths_without_old_data(&self, has_dump: bool) -> io::Result<Vec<String>> {
        let mut paths = self.paths.clone();
        let app = self.steps.handle.view().state.versions_of(&self.instance.app).serving();
        if has_dump && let Some(app) = &app {
            paths.extend(emptied(app, &self.paths).into_iter().map(|(path, _)| path.to_owned()));
        }
        for LocalVolume { container_path: path, size, .. } in
            Vec::from_iter(self.instance.all_volumes())
        {
            let is_optional = has_dump
                || path == ANCHOR
                || host_path_of(path, *size).is_some()
                || app.as_ref().is_some_and(|app| match app.backup_methods().get(path.as_str()) {
                    Some(BackupMethod::None) => true,
                    Some(BackupMethod::Default) | None => app.wants_backups(),
                    Some(_) => false,
                });
            if is_optional
                && !paths.contains(path)
                && let Err(cause) = self.steps.open(&self.instance, path, Direction::Read).await
            {
                self.say(format!("the volume {path} starts empty: {cause}")).await?;
                paths.push(path.clone());
            }
        }
        Ok(paths)
    }

    async fn load_in_place(
        &self,
        app: &AppDefinition,
        tool: &DumpTool,
        new: &Instance,
    ) -> io::Result<()> {
        let find = |view: &View| {
            view.state
                .instance_with_volumes(&new.id)
                .filter(|it| it.trial().is_some_and(|it| !it.has_failed))
                .cloned()
        };
        let started = self.steps.wait(TASK_TIMEOUT, "the instance does not start", |view| {
            Some(find(view))
                .filter(|it| it.as_ref().is_none_or(|it| it.is_running() && !it.is_stopped()))
        });
        let running = started.await?.ok_or_else(|| io::Error::other(self.last_failure(new)))?;
        self.say(format!(
            "{} reads the dump; until then, it has no name and gets no requests",
            app.id
        ))
        .await?;
        // A health check may need the data, so the dump is read in any case.
        let _ = self
            .steps
            .wait(super::dumps::start_time(app, tool), "", |view| {
                find(view).is_none_or(|it| it.was_ready).then_some(())
            })
            .await;
        let input = &mut *self.input.lock().await;
        let loaded = self.steps.load_dump(&running, tool, self.passwords(), input).await?;
        if let Some(remark) = loaded.remark {
            // The dump is loaded, even if the client has left.
            let _ = self.say(format!("{} says: {remark}", app.id)).await;
        }
        self.note_missing(new, loaded.missing).await
    }

    /// By default, stays on the host, or joins the volumes that an app mounts together with these.
    async fn reserve(&self) -> io::Result<Arc<Instance>> {
        let (mut host, view) = (self.host.clone(), self.steps.handle.view());
        for instance in view.state.companions(&self.instance) {
            let is_connected = self
                .steps
                .agents
                .all()
                .await
                .iter()
                .any(|it| it.host == instance.host && it.state == AgentState::Active);
            if is_connected && !view.state.drained.contains_key(instance.host.as_str()) {
                host.get_or_insert(instance.host.clone());
            }
        }
        self.steps.reserve(&self.instance, self.destination(&self.instance, host)).await
    }
}
