//! Commands of users, and failovers.

use super::{Simulation, id, update};
use crate::core::{
    Change, Command, CommandResult, Consent, Core, Definitions, DeployResult, Input, KillScope,
    OnConflict, Refusal, RequestSource, Scope, SecretChange, Stage, State,
};
use crate::model::{AppDefinition, Pod, SecretRecord};
use mesoform_api::risks::RiskKind;
use serde_json::{Value, json};

impl Simulation {
    pub fn connect(&mut self) -> &mut Self {
        self.suppressed = false;
        let framework_id = self.core.view(self.now).state.framework_id;
        let framework_id = framework_id.unwrap_or_else(|| "F1".to_owned());
        self.input(Input::Connected { framework_id, master: "h1:5050".to_owned() })
    }

    pub fn disconnect(&mut self) -> &mut Self {
        self.input(Input::Disconnected)
    }

    /// The leader fails. The next one loads the records and subscribes.
    pub fn failover(&mut self) -> &mut Self {
        self.updates.clear();
        self.probes.clear();
        self.seed += 1;
        let records = self.records.iter().map(|(k, v)| (k.as_str(), v.as_bytes()));
        let mut state = State::load(records).unwrap();
        state.quorum_id = self.quorum_id;
        self.core = Core::new(state, self.seed, self.now)
            .with_routes(&super::discovery())
            .with_overlay(super::OVERLAY.parse().ok(), &Default::default());
        self.connect()
    }

    /// The leader commits the records for `input`, and fails before it carries out the effects.
    pub fn crash_after_commit(&mut self, input: Input) -> &mut Self {
        let output = self.core.handle(input, self.now);
        self.commit(&output.ops);
        self.failover()
    }

    /// The leader fails before it commits the records for `input`.
    pub fn crash_before_commit(&mut self, input: Input) -> &mut Self {
        drop(self.core.handle(input, self.now));
        self.failover()
    }

    /// Creates an app whose instances need a core each.
    pub fn create_app(&mut self, id: &str, instances: u32) -> &mut Self {
        self.create(json!({ "id": id, "cmd": "run", "cpus": 1, "mem": 16, "instances": instances }))
    }

    pub fn create(&mut self, app: Value) -> &mut Self {
        let change =
            Box::new(Change { app: id(app["id"].as_str().unwrap()), update: update(&app) });
        self.command(Command::Create { change, force: false }).unwrap();
        self
    }

    /// Changes the given fields of an app, which is created if it does not exist.
    pub fn put(&mut self, app: &str, fields: Value) -> Result<CommandResult, Refusal> {
        self.send_update(app, &fields, false)
    }

    /// Like [`Self::put`], even if a deployment locks the app.
    pub fn force_put(&mut self, app: &str, fields: Value) -> Result<CommandResult, Refusal> {
        self.send_update(app, &fields, true)
    }

    fn send_update(
        &mut self,
        app: &str,
        fields: &Value,
        force: bool,
    ) -> Result<CommandResult, Refusal> {
        let changes = vec![Change { app: id(app), update: update(fields) }];
        self.command(Command::Update { changes, partial: true, may_create: true, force })
    }

    pub fn deploy_canary(
        &mut self,
        app: &Value,
        percent: u8,
        force: bool,
    ) -> Result<CommandResult, Refusal> {
        let definitions = Definitions {
            apps: vec![definition(app)],
            canary_percent: Some(percent),
            ..Definitions::default()
        };
        let on_conflict = if force { OnConflict::Replace } else { OnConflict::Refuse };
        self.command(Command::Deploy {
            definitions: definitions.into(),
            on_conflict,
            stage: Stage::Apply,
        })
    }

    /// Like `POST /mesoform/deploy`.
    pub fn deploy(&mut self, apps: &[Value]) -> Result<DeployResult, Refusal> {
        let definitions =
            Definitions { apps: apps.iter().map(definition).collect(), ..Definitions::default() };
        match self.command(Command::Deploy {
            definitions: definitions.into(),
            on_conflict: OnConflict::Refuse,
            stage: Stage::Apply,
        })? {
            CommandResult::Deployed(result) => Ok(*result),
            other => panic!("{other:?}"),
        }
    }

    pub fn set_secret(&mut self, name: &str) -> &mut Self {
        let (key, fingerprint, sealed) = (String::new(), String::new(), Some(String::new()));
        let after = SecretRecord {
            name: name.to_owned(),
            key,
            sealed,
            fingerprint,
            ..SecretRecord::default()
        };
        let change = SecretChange {
            before: self.state().secrets.get(name).cloned(),
            after,
            has_new_value: true,
        };
        self.command(Command::ChangeSecret(change.into())).unwrap();
        self
    }

    pub fn scale(&mut self, app: &str, instances: u32) -> &mut Self {
        self.force_put(app, json!({ "instances": instances })).unwrap();
        self
    }

    pub fn delete(&mut self, app: &str) -> &mut Self {
        self.command(Command::Delete { app: id(app), force: true }).unwrap();
        self
    }

    /// Kills all tasks of an app, which are then replaced.
    pub fn kill(&mut self, app: &str) -> Result<CommandResult, Refusal> {
        let scope = KillScope::App { app: id(app), host: None };
        self.command(Command::Kill { scope, scale: false, force: false })
    }

    /// Kills all tasks of an app, and reduces its number of instances accordingly.
    pub fn kill_and_scale(&mut self, app: &str) -> Result<CommandResult, Refusal> {
        let scope = KillScope::App { app: id(app), host: None };
        self.command(Command::Kill { scope, scale: true, force: false })
    }

    pub fn command(&mut self, command: Command) -> Result<CommandResult, Refusal> {
        self.command_with(command, Consent::default())
    }

    /// Like the command line, which has each risk refused that is not `allowed`.
    pub fn own_command(
        &mut self,
        command: Command,
        allowed: &[RiskKind],
    ) -> Result<CommandResult, Refusal> {
        let allowed = allowed.iter().map(RiskKind::to_string).collect();
        self.command_with(command, Consent { is_own_route: true, wants_refusal: true, allowed })
    }

    /// The request of `mesoform app deploy`.
    pub fn release_of(&self, apps: &[Value], jobs: &[Value]) -> Definitions {
        let jobs = jobs.iter().map(|job| self.job_request(job)).collect();
        Definitions {
            apps: apps.iter().map(definition).collect(),
            jobs,
            scope: Scope::Release,
            ..Definitions::default()
        }
    }

    /// Asks for the plan, and sends the release unless it must wait.
    pub fn release(
        &mut self,
        release: &Definitions,
        force: bool,
        allowed: &[RiskKind],
    ) -> Result<DeployResult, Refusal> {
        let on_conflict =
            if force { OnConflict::Replace } else { OnConflict::Wait { ticket: None } };
        self.release_with(release, on_conflict, allowed)
    }

    pub fn release_with(
        &mut self,
        release: &Definitions,
        on_conflict: OnConflict,
        allowed: &[RiskKind],
    ) -> Result<DeployResult, Refusal> {
        let mut send = |stage| {
            let command =
                Command::Deploy { definitions: release.clone().into(), on_conflict, stage };
            let CommandResult::Deployed(result) = self.own_command(command, allowed)? else {
                panic!()
            };
            Ok(*result)
        };
        send(Stage::Plan)
            .and_then(|plan| if plan.waits.is_some() { Ok(plan) } else { send(Stage::Apply) })
    }

    pub fn command_with(
        &mut self,
        command: Command,
        consent: Consent,
    ) -> Result<CommandResult, Refusal> {
        let is_change = !matches!(command, Command::Deploy { stage: Stage::Plan, .. });
        self.commands += 1;
        let id = self.commands;
        self.input(Input::Command {
            id,
            command,
            source: RequestSource { consent, ..RequestSource::default() },
        });
        let answer = self.replies.remove(&id).expect("every command is answered");
        self.accepted += usize::from(is_change && answer.is_ok());
        if let Ok(
            CommandResult::Created { deployment, .. } | CommandResult::Deploying { deployment, .. },
        ) = &answer
        {
            self.last_deployment_id.clone_from(deployment);
        }
        if let Ok(CommandResult::Deployed(result)) = &answer
            && let Some(deployment) = &result.deployment
        {
            self.last_deployment_id.clone_from(deployment);
        }
        answer
    }
}

fn definition(app: &Value) -> AppDefinition {
    if Pod::is_pod(app) {
        return Pod::read(app, "/").unwrap().0;
    }
    update(app).apply_to(AppDefinition::with_defaults(id(app["id"].as_str().unwrap()))).unwrap()
}
