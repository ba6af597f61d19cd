//! Runs single commands of users, and keeps the records of these and of migrations.

use super::migrations::risk_of_killing;
use crate::core::changes::invalid;
use crate::core::runs::RunEnd;
use crate::core::{CommandResult, Core, Effect, Now, Op, Output, Refusal, State, TaskRef};
use crate::model::{AppDefinition, AppId, CommandRecord, Instance};
use crate::records::COMMANDS;
use mesoform_api::monitoring::excerpt;
use mesoform_api::releases::{CommandRequest, CommandRun, CommandState, StartedCommand};
use mesoform_mesos::TaskState;
use std::collections::BTreeSet;
use std::sync::Arc;

/// An app keeps this many ended migrations, and as many single commands.
const KEPT_PER_APP: usize = 10;
const MAX_RECORDS: usize = 1000;
const MAX_OPEN_PER_APP: usize = 10;
const MAX_COMMAND_BYTES: usize = 64 << 10;
const NO_COMMAND: &str = "must be a command of at most 64 KiB";

fn check_request(app: &AppDefinition, request: &CommandRequest) -> Result<(), Refusal> {
    let bytes: usize = request.args.iter().map(|arg| arg.len() + 1).sum();
    let has_entrypoint = request.entrypoint.as_ref().is_some_and(|program| !program.is_empty());
    let needs_args = !(request.migration || request.own_command || has_entrypoint);
    if bytes > MAX_COMMAND_BYTES || needs_args && bytes < 2 {
        return Err(invalid("/args", NO_COMMAND));
    }
    let of_container = [&request.user, &request.workdir, &request.entrypoint];
    let texts = request.variables.iter().flat_map(|(name, value)| [name, value]);
    let texts = Vec::from_iter(texts.chain(of_container.into_iter().flatten()));
    if request.migration && !texts.is_empty() {
        Err(invalid("/migration", "excludes `variables`, `user`, `workdir` and `entrypoint`"))
    } else if of_container.iter().any(|text| text.is_some()) && !app.needs_image() {
        Err(invalid("/user", "`user`, `workdir` and `entrypoint` need an app with an image"))
    } else if request.variables.keys().any(|name| name.is_empty() || name.contains('='))
        || texts.iter().any(|text| text.contains('\0'))
        || texts.iter().map(|text| text.len()).sum::<usize>() > MAX_COMMAND_BYTES
    {
        Err(invalid("/variables", "must have names without `=`, no zero bytes, and at most 64 KiB"))
    } else {
        Ok(())
    }
}

impl Core {
    pub(in crate::core) fn run_once(
        &mut self,
        id: &AppId,
        request: &CommandRequest,
        now: Now,
        output: &mut Output,
    ) -> Result<CommandResult, Refusal> {
        let app = self.version_for_command(id, request)?;
        check_request(&app, request)?;
        if request.volumes && request.guards_volumes {
            self.take_risks(self.state.risk_of_command_beside_writer(&app).as_slice(), now)?;
        }
        self.latest_version = self.next_version(now);
        let run = AppId::of_job_run(
            &format!("run{id}"),
            self.latest_version.millis().unsigned_abs() * 10_000,
        );
        let run = app.single_run(run, request).ok_or_else(|| invalid("/args", NO_COMMAND))?;
        let paths = |app: &AppDefinition| {
            BTreeSet::from_iter(
                app.container
                    .iter()
                    .flat_map(|it| &it.volumes)
                    .map(|it| it.container_path().to_owned()),
            )
        };
        let omitted = (&paths(&app) - &paths(&run)).into_iter().filter(|_| !request.volumes);
        let started =
            StartedCommand { id: number_of(&run).to_owned(), omitted_volumes: omitted.collect() };
        self.start_command(run, now, output);
        Ok(CommandResult::Started(started))
    }

    /// During an update, that is the old version until the new one has become ready.
    fn version_for_command(
        &self,
        id: &AppId,
        request: &CommandRequest,
    ) -> Result<Arc<AppDefinition>, Refusal> {
        self.existing_app(id)?;
        let refuse =
            |cause: &str| Err(Refusal::Conflict(format!("{id} can run no command, since {cause}")));
        let Some(app) = self.state.versions_of(id).serving() else {
            return refuse("its first release has not started it yet");
        };
        let copies = self.state.with_reservation_of(id).filter(|it| it.has_usable_volumes());
        if !app.is_app() {
            refuse("it is a pod; use `mesoform app exec`")
        } else if request.migration && app.pre_deploy_command().is_none() {
            refuse("it has no migration to repeat")
        } else if request.migration && self.state.commands_of(id).any(|it| it.is_open()) {
            refuse("another one has not ended, and may be the same migration")
        } else if request.migration && app.migrates_volumes() && !request.volumes {
            refuse("its migration needs its volumes; scale it to 0, and add --volumes")
        } else if self.state.commands_of(id).filter(|it| it.is_open()).count() >= MAX_OPEN_PER_APP {
            refuse(&format!(
                "{MAX_OPEN_PER_APP} have not ended; `mesoform app show {id}` lists them"
            ))
        } else if request.volumes && app.is_resident() && copies.count() != 1 {
            refuse("--volumes needs exactly one instance with volumes; use `mesoform app exec`")
        } else if self.state.has_worked(&app) {
            Ok(app)
        } else {
            Ok(self.state.last_ready_before(&app).cloned().unwrap_or(app))
        }
    }

    pub(in crate::core) fn stop_once(
        &mut self,
        app: &AppId,
        id: &str,
        now: Now,
        output: &mut Output,
    ) -> Result<CommandResult, Refusal> {
        let record = self.state.commands_of(app).find(|it| it.status.id == id).cloned();
        let record = record.ok_or_else(|| {
            Refusal::NotFound(format!(
                "{app} has no command {id}; `mesoform app show {app}` lists them"
            ))
        })?;
        let instance = self.state.instances_of(&record.run).next().cloned();
        match instance {
            Some(instance) if self.is_silent(&instance) => {
                self.give_up_command(&instance, now, output)
            }
            Some(instance) if record.status.is_migration => {
                self.take_risks(&[risk_of_killing(app, &instance)], now)?;
                self.stop_run(&record.run, now, output);
            }
            _ => self.stop_run(&record.run, now, output),
        }
        Ok(CommandResult::Done)
    }

    pub(super) fn start_command(&mut self, run: AppDefinition, now: Now, output: &mut Output) {
        let run = AppDefinition { version: now.wall, ..run };
        self.record_command(&run, None, output);
        self.start_run(run, now, output);
        output.atomic_ops = output.ops.len();
    }

    /// Its result stays unknown. If its agent returns, the task is killed.
    pub(super) fn give_up_command(
        &mut self,
        instance: &Arc<Instance>,
        now: Now,
        output: &mut Output,
    ) {
        output.effects.extend(TaskRef::all(instance).map(Effect::Kill));
        let message = "it was given up while its host did not answer";
        self.end_instance(instance, TaskState::Unreachable, message, now, output);
    }

    /// Brings the record of a command up to date. Runs of jobs have none.
    pub(in crate::core) fn record_command(
        &mut self,
        run: &AppDefinition,
        instance: Option<&Arc<Instance>>,
        output: &mut Output,
    ) {
        let stored = self.state.record_of(run);
        let is_news = |new: &CommandRecord| stored.is_none_or(|it| it.is_open() && **it != *new);
        if let Some(record) = open_record(run, instance).filter(is_news) {
            self.put_command(record, output);
        }
    }

    pub(super) fn close_command(&mut self, end: &RunEnd, now: Now, output: &mut Output) {
        let is_open = self.state.record_of(&end.run).is_none_or(|it| it.is_open());
        let Some(mut record) = open_record(&end.run, end.instance.as_ref()).filter(|_| is_open)
        else {
            return;
        };
        let state = match end.state {
            TaskState::Finished => CommandState::Succeeded,
            TaskState::Unreachable => CommandState::Unknown,
            _ => CommandState::Failed,
        };
        record.status = CommandRun {
            state,
            ended_at: Some(now.wall),
            exit_code: end.exit_code(),
            message: excerpt(&end.message),
            ..record.status
        };
        self.make_room_for(&record.status, output);
        self.put_command(record, output);
    }

    pub(in crate::core) fn store_output(
        &mut self,
        key: &str,
        lines: Vec<String>,
        output: &mut Output,
    ) -> CommandResult {
        if let Some(mut record) = self.state.commands.get(key).map(|it| CommandRecord::clone(it)) {
            record.status.output = Some(lines);
            self.put_command(record, output);
        }
        CommandResult::Done
    }

    fn put_command(&mut self, record: CommandRecord, output: &mut Output) {
        output.put(format!("{COMMANDS}{}", record.key()), &record);
        self.state.commands.insert(record.key().into(), Arc::new(record));
    }

    fn make_room_for(&mut self, new: &CommandRun, output: &mut Output) {
        let ended = || self.state.commands.values().filter(|it| !it.is_open());
        let similar = || {
            ended()
                .filter(|it| it.status.app == new.app && it.status.is_migration == new.is_migration)
        };
        let oldest = match similar().count() >= KEPT_PER_APP {
            true => similar().next(),
            false => ended()
                .min_by_key(|it| it.status.ended_at)
                .filter(|_| ended().count() >= MAX_RECORDS),
        };
        if let Some(key) = oldest.map(|it| it.key()) {
            output.ops.push(Op::delete(format!("{COMMANDS}{key}")));
            self.state.commands.remove(key.as_str());
        }
    }
}

impl State {
    /// Oldest first.
    pub fn commands_of(&self, app: &AppId) -> impl Iterator<Item = &Arc<CommandRecord>> + use<'_> {
        // `#` comes before each character that continues the id of another app.
        let (all, app) = (self.commands.iter_from(app.as_str()), app.clone());
        all.map(|(_, record)| record).take_while(move |it| it.status.app == app.as_str())
    }

    pub(in crate::core) fn record_of(&self, run: &AppDefinition) -> Option<&Arc<CommandRecord>> {
        self.commands_of(&run.command_of()?).find(|it| it.run == run.id)
    }

    pub(in crate::core) fn is_open_command(&self, run: &AppId) -> bool {
        self.runs.get(run).and_then(|run| self.record_of(run)).is_some_and(|it| it.is_open())
    }
}

fn open_record(run: &AppDefinition, instance: Option<&Arc<Instance>>) -> Option<CommandRecord> {
    let status = CommandRun {
        app: run.command_of()?.to_string(),
        id: number_of(run).to_owned(),
        is_migration: run.pre_deploy_of().is_some(),
        state: match instance.map(|it| it.state) {
            None => CommandState::Waiting,
            Some(TaskState::Unreachable) => CommandState::Unknown,
            Some(_) => CommandState::Running,
        },
        started_at: run.version,
        host: instance.map(|it| it.host.clone()),
        task: instance.map(|it| it.task_id()),
        ..CommandRun::default()
    };
    let secrets = run.secrets.values().map(|it| it.name()).collect();
    Some(CommandRecord {
        run: run.id.clone(),
        status,
        agent_id: instance.map(|it| it.agent_id.clone()),
        secrets,
    })
}

fn number_of(run: &AppDefinition) -> &str {
    run.id.parts().last().unwrap_or_default()
}
