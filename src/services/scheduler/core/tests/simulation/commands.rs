//! Commands of users, and failovers.

use super::{Simulation, id, update};
use crate::core::{
    Change, Command, CommandResult, Core, Definitions, DeployResult, Input, KillScope, Refusal,
    RequestSource, SecretChange, State,
};
use crate::model::{AppDefinition, SecretRecord};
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
        self.core = Core::new(state, self.seed, self.now);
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
        self.command(Command::Deploy { definitions, force, dry_run: false })
    }

    /// Like `mesoform app deploy`.
    pub fn deploy(&mut self, apps: &[Value]) -> Result<DeployResult, Refusal> {
        let definitions =
            Definitions { apps: apps.iter().map(definition).collect(), ..Definitions::default() };
        match self.command(Command::Deploy { definitions, force: false, dry_run: false })? {
            CommandResult::Deployed(result) => Ok(result),
            other => panic!("{other:?}"),
        }
    }

    pub fn set_secret(&mut self, name: &str) -> &mut Self {
        let (key, fingerprint, sealed) = (String::new(), String::new(), Some(String::new()));
        let after =
            SecretRecord { name: name.to_owned(), key, sealed, fingerprint, changed_at: None };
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
        self.commands += 1;
        let id = self.commands;
        self.input(Input::Command { id, command, source: RequestSource::default() });
        let answer = self.replies.remove(&id).expect("every command is answered");
        if let Ok(
            CommandResult::Created { deployment, .. } | CommandResult::Deploying { deployment, .. },
        ) = &answer
        {
            self.last_deployment_id.clone_from(deployment);
        }
        if let Ok(CommandResult::Deployed(DeployResult { deployment: Some(deployment), .. })) =
            &answer
        {
            self.last_deployment_id.clone_from(deployment);
        }
        answer
    }
}

fn definition(app: &Value) -> AppDefinition {
    update(app).apply_to(AppDefinition::with_defaults(id(app["id"].as_str().unwrap()))).unwrap()
}
