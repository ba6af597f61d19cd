//! Replaces the data of an instance by archives, and by a dump that its app reads. Its old host may be lost.

use super::Operation;
use super::relocate::Copies;
use super::steps::TASK_TIMEOUT;
use crate::core::{State, Switch, TransferStep, View};
use crate::model::{AppDefinition, Awaited, BackupMethod, DumpTool, Instance};
use mesoform_api::agents::AgentState;
use mesoform_api::labels::{BACKUP, BACKUP_VOLUMES, RESTORE_COMMAND};
use mesoform_api::risks::{Risk, RiskKind};
use mesoform_streams::transfer::Direction;
use std::io;
use std::sync::Arc;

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
            format!("Give the app the label {BACKUP_VOLUMES}, as in `data=dump uploads=live`"),
        )
    })
}

impl Operation {
    /// The client sends an archive for each of its paths, and then the dump.
    pub(super) async fn import(&mut self, has_dump: bool, origin: String) -> io::Result<()> {
        let reader = has_dump.then(|| self.reader_of_dump()).transpose()?;
        // A user's command may need the app's network and mounts.
        let in_place = reader.filter(|(app, tool)| {
            matches!(tool, DumpTool::Command(_))
                || app.scratch_run(app.id.clone(), &self.instance).is_none()
        });
        if in_place.is_some() && !self.instance.is_active() {
            return Err(io::Error::other(format!(
                "to read a dump, {} must run; scale it up",
                self.instance.app
            )));
        }
        self.name_what_stays(has_dump).await?;
        let transfer = self.steps.begin(std::slice::from_ref(&self.instance)).await?;
        let (new, mut others) = (self.reserve().await?, Copies::default());
        self.pull_images(&self.instance, &new).await?;
        self.connect(
            &self.instance,
            &new,
            &self.paths_without_old_data(has_dump).await?,
            &mut others,
        )
        .await?;
        self.receive_archives(&new).await?;
        let (_, is_stop_confirmed) = self.copy_and_stop(&transfer, others).await?;
        if has_dump && in_place.is_none() {
            self.say("a scratch instance without a network reads the dump".to_owned()).await?;
            if let Err(cause) = self.load_in_scratch(&self.instance.id.clone(), &new).await {
                drop(transfer);
                return Err(self.await_undo(&self.instance, &new, &cause.to_string()).await);
            }
        }
        let awaits = if in_place.is_some() { Awaited::Dump } else { Awaited::Readiness };
        let switch =
            TransferStep::Switch(Switch { awaits, origin: Some(origin), is_stop_confirmed });
        match in_place {
            None => transfer.end(switch).await?,
            Some((app, tool)) => {
                let transfer = transfer.continue_as(&new, switch).await?;
                let loaded = self.load_in_place(&app, &tool, &new).await;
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
        if has_dump && app.restore_tool() == Some(DumpTool::Postgres) {
            self.say("a dump lacks the settings in the data folder, such as those of ALTER SYSTEM and pg_hba.conf; set them again".to_owned())
                .await?;
        }
        Ok(())
    }

    pub(super) fn reader_of_dump(&self) -> io::Result<(Arc<AppDefinition>, DumpTool)> {
        let app = self.steps.handle.view().state.versions_of(&self.instance.app).serving();
        app.and_then(|app| app.restore_tool().map(|tool| (app, tool))).ok_or_else(|| {
            io::Error::other(format!(
                "to read a dump, {} needs the label {RESTORE_COMMAND}, or {BACKUP} with postgres or mysql",
                self.instance.app
            ))
        })
    }

    pub(super) async fn receive_archives(&mut self, copy: &Instance) -> io::Result<()> {
        for path in &self.paths {
            self.open_for_client(copy, path, Direction::Write)
                .await?
                .deliver(&mut self.client.receiver)
                .await?;
        }
        Ok(())
    }

    /// The other volumes keep their data. One that no backup is meant to have starts empty if its host is lost.
    async fn paths_without_old_data(&self, has_dump: bool) -> io::Result<Vec<String>> {
        let mut paths = self.paths.clone();
        let Some(app) = self.steps.handle.view().state.versions_of(&self.instance.app).serving()
        else {
            return Ok(paths);
        };
        paths.extend(
            emptied(&app, &self.paths)
                .into_iter()
                .filter(|_| has_dump)
                .map(|(path, _)| path.to_owned()),
        );
        for path in Vec::from_iter(self.instance.all_volumes().map(|it| &it.container_path)) {
            let is_optional = has_dump
                || app.wants_backups()
                    && app
                        .backup_methods()
                        .get(path.as_str())
                        .is_none_or(|it| *it == BackupMethod::None);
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
        &mut self,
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
        let remark = self.steps.load_dump(&running, tool, &mut self.client.receiver).await?;
        if let Some(remark) = remark.filter(|_| matches!(tool, DumpTool::Command(_))) {
            // The dump is loaded, even if the client has left.
            let _ = self.say(format!("{} says: {remark}", app.id)).await;
        }
        Ok(())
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
