//! Answers those requests of tasks that depend on several hosts or on the operator: `hostvars`,
//! `delegate_to`, `add_host`, `group_by`, `pause`.

use super::additions::{FactsByHost, groups_of};
use super::batch::BatchHost;
use super::connection::call_on;
use super::selection::is_local;
use super::variables::{HOSTS_OF_PLAY, VARS_OF_RUN, inventory_vars, magic};
use super::{Event, Run};
use crate::VarsPrompt;
use crate::model::Vars;
use crate::run::facts::{add_facts, fact_vars};
use crate::run::variables::HostVariables;
use crate::run::{
    AllHostVars, Answer, Controller, ControllerRequest, HostState, HostVars, PlayContext,
    RemoteUser, Target, resolve,
};
use crate::template::{PLAY_HOSTS, TaskContext};
use mesoform_modules::{Become, text_of, to_bool};
use serde_json::{Map, Value, json};
use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::Arc;

impl Run<'_> {
    /// The variables of all hosts, for `hostvars`. Leaves out the hosts whose variables are incomplete.
    pub(super) fn host_vars(&self, hosts: &[BatchHost], facts: &FactsByHost) -> AllHostVars {
        let inventory = self.inventory.current();
        let groups = ("groups".to_owned(), json!(groups_of(&inventory)));
        let of_run = |name: &&str| {
            Some(((*name).to_owned(), hosts.first()?.common.shared_magic.get(*name)?.clone()))
        };
        let shared_magic: Vars =
            Arc::new(VARS_OF_RUN.iter().filter_map(of_run).chain([groups]).collect());
        let states: HashMap<&str, &HostState> =
            hosts.iter().map(|host| (host.name.as_str(), &host.state)).collect();
        // A template that lists `hostvars` must not give a host the passwords of other hosts.
        let includes_passwords = hosts.iter().all(|host| host.common.is_local);
        let names = inventory.hosts().map(|host| host.name()).chain(["localhost"]);
        let entry = |host: &str| -> Option<(String, HostVars)> {
            let state = states.get(host).copied().or_else(|| self.states.get(host));
            let mut state = state.map_or_else(|| Cow::Owned(self.first_state(host)), Cow::Borrowed);
            if let Some(facts) = facts.get(host) {
                facts.clone().add_to(state.to_mut());
            }
            self.check_host_vars(host, &state).ok()?;
            let common = PlayContext {
                extra: Arc::clone(&self.options.load.extra_vars),
                magic: Arc::new(magic(&inventory, host)),
                shared_magic: Arc::clone(&shared_magic),
                merges_dictionaries: inventory.merges_dictionaries(),
                ..PlayContext::default()
            };
            let mut vars = inventory_vars(&inventory, host);
            if !includes_passwords && vars.keys().any(|name| is_password(name)) {
                Arc::make_mut(&mut vars).retain(|name, _| !is_password(name));
            }
            let variables = HostVariables { state: &state, common: &common, inventory: &vars };
            let layers = variables.of_host().into_iter();
            Some((host.to_owned(), layers.map(|layer| (layer.vars, layer.is_template)).collect()))
        };
        // `ansible_play_hosts` and similar lists have their own entry, since they are the same for all hosts.
        let lists = hosts.first().and_then(|host| host.common.shared_magic.get(HOSTS_OF_PLAY));
        let lists = lists.and_then(Value::as_object).cloned().unwrap_or_default();
        let play = (PLAY_HOSTS.to_owned(), vec![(Arc::new(lists), false)]);
        names.filter_map(entry).chain([play]).collect()
    }

    /// The answer for a host that [`Self::host_vars`] lacks, or the reason why it was left out.
    pub(super) fn missing_host_vars(&self, host: &str) -> Result<Answer, String> {
        if host == "localhost" || self.inventory.current().host(host).is_some() {
            self.check_host_vars(host, &HostState::default())?;
        }
        Ok(Answer::HostVars(None))
    }

    fn state_of<'a>(&'a self, host: &str, hosts: &'a [BatchHost]) -> Option<&'a HostState> {
        let other = hosts.iter().find(|other| other.name == host);
        other.map(|other| &other.state).or_else(|| self.states.get(host))
    }

    /// Answers a request that depends on other hosts. It is called when all hosts have reached the
    /// task.
    pub(super) fn answer(
        &self,
        request: &ControllerRequest,
        host: usize,
        hosts: &[BatchHost],
        facts: &mut FactsByHost,
        controller: &Controller<'_>,
    ) -> Answer {
        match request {
            ControllerRequest::GlobalAction { action, args } => {
                self.run_global_action(&hosts[host].name, action, args, facts)
            }
            other => self.run_delegated(other, host, hosts, facts, controller),
        }
    }

    /// Runs a module on another host.
    pub(super) fn run_delegated(
        &self,
        request: &ControllerRequest,
        host: usize,
        hosts: &[BatchHost],
        facts: &FactsByHost,
        controller: &Controller<'_>,
    ) -> Answer {
        let ControllerRequest::RunModule { host: other, call, user: remote_user, .. } = request
        else {
            return Answer::Failed(
                "only module calls can be delegated to a host; this is a bug".to_owned(),
            );
        };
        // Such a machine chooses its own name, which may be that of the intended server.
        let group = mesoform_inventory::JOINED_GROUP;
        if self.inventory.current().host(other).is_some_and(|other| other.in_group(group)) {
            return Answer::Failed(format!(
                "delegate_to: {other} has joined by itself, and gets no tasks of other hosts; use a play for {group}"
            ));
        }
        let resolved =
            self.resolve_target(other, remote_user, &hosts[host], hosts, facts, controller);
        let mut answer = match resolved {
            Ok((target, user)) => call_on(self.hosts, &target, call, user),
            Err(cause) => Answer::Failed(cause),
        };
        if let (Answer::Value(Value::Object(result)), RemoteUser::Delegated { .. }) =
            (&mut answer, remote_user)
        {
            let delegated = json!({ "ansible_delegated_host": other });
            result.insert("_ansible_delegated_vars".into(), delegated);
        }
        answer
    }

    /// The target and the user of a module call on the host `other`. For a delegated task, the
    /// variables of that host apply.
    fn resolve_target(
        &self,
        other: &str,
        remote_user: &RemoteUser,
        requesting_host: &BatchHost,
        hosts: &[BatchHost],
        facts: &FactsByHost,
        controller: &Controller<'_>,
    ) -> Result<(Target, Option<Become>), String> {
        let (task, elevation, keywords, params) = match remote_user {
            RemoteUser::LocalConnection(user) => return Ok((Target::local(other), user.clone())),
            RemoteUser::Delegated { task, elevation, keywords, params } => {
                (*task, elevation, keywords, params)
            }
        };
        let program = controller.program();
        let task_definition =
            program.tasks.get(task).ok_or("the task is unknown; this is a bug")?;
        let inventory = self.inventory.current();
        inventory.check_var_files(other)?;
        let magic = Arc::new(magic(&inventory, other));
        let connection = Vars::default();
        let common = PlayContext { magic, connection, ..(*requesting_host.common).clone() };
        let vars = inventory_vars(&inventory, other);
        let state = self.state_of(other, hosts);
        let mut state = state.map_or_else(|| Cow::Owned(self.first_state(other)), Cow::Borrowed);
        if let Some(facts) = facts.get(other) {
            facts.clone().add_to(state.to_mut());
        }
        let variables = HostVariables { state: &state, common: &common, inventory: &vars };
        let layers = variables.of_task(task_definition, params, &program);
        let replaced_plugins = Arc::clone(&program.replaced_plugins);
        let context = TaskContext {
            dialect: program.dialect,
            task,
            replaced_plugins,
            ..TaskContext::default()
        };
        let answer = |request: &ControllerRequest| match request {
            ControllerRequest::HostVars { host } => {
                match self.host_vars(hosts, facts).remove(host) {
                    None => self.missing_host_vars(host).unwrap_or_else(Answer::Failed),
                    vars => Answer::HostVars(vars),
                }
            }
            request => controller.answer(request),
        };
        let is_local = is_local(other, &vars, None, self.options);
        let resolved = resolve(&layers, &context, &answer, |scope| {
            Ok((keywords.target(other, scope, is_local)?, elevation.for_host(scope)?))
        });
        resolved.map_err(|cause| format!("the connection to {other} is unknown: {cause}"))
    }

    /// Runs an action that changes the variables of other hosts, or that pauses the run.
    fn run_global_action(
        &self,
        host: &str,
        action: &str,
        args: &Map<String, Value>,
        facts: &mut FactsByHost,
    ) -> Answer {
        let result = match action {
            "add_host" => self.inventory.add_host(args),
            "group_by" => self.inventory.group_by(host, args),
            "set_fact" => {
                let host = args.get("host").map(text_of).unwrap_or_default();
                let delegated = json!({ "ansible_delegated_host": host });
                let vars = args.get("vars").and_then(Value::as_object).cloned().unwrap_or_default();
                let host_facts = facts.entry(host).or_default();
                if args.get("are_facts") == Some(&Value::Bool(true)) {
                    add_facts(&mut host_facts.from_modules, fact_vars(&vars));
                }
                host_facts.set.extend(vars);
                Ok(json!({ "changed": false, "_ansible_delegated_vars": delegated }))
            }
            "add_facts" => {
                let host =
                    facts.entry(args.get("host").map(text_of).unwrap_or_default()).or_default();
                let new = args.get("facts").and_then(Value::as_object).map(fact_vars);
                add_facts(&mut host.from_modules, new.unwrap_or_default());
                Ok(json!({}))
            }
            "pause" => self.pause(args),
            // `BatchRun::answer` carries out `clear_host_errors` and `refresh_inventory`.
            _ => Ok(json!({})),
        };
        result.map_or_else(Answer::Failed, Answer::Value)
    }

    fn pause(&self, args: &Map<String, Value>) -> Result<Value, String> {
        let number = |name: &str| -> Result<Option<f64>, String> {
            let value = args.get(name).filter(|value| !value.is_null());
            let Some(text) = value.map(text_of) else { return Ok(None) };
            let number = text.trim().parse::<f64>().map(Some);
            number.map_err(|_| format!("{name} must be a number, not '{text}'"))
        };
        let seconds = match (number("seconds")?, number("minutes")?) {
            (Some(_), Some(_)) => return Err("pause takes either seconds or minutes".to_owned()),
            (seconds, minutes) => seconds.or(minutes.map(|minutes| minutes * 60.0)),
        };
        let prompt = args.get("prompt").map(text_of);
        let echo = args.get("echo").and_then(to_bool).unwrap_or(true);
        let mut input = String::new();
        match seconds {
            Some(seconds) => {
                let prompt = prompt.map(|prompt| format!(": {prompt}")).unwrap_or_default();
                let text = format!("Pausing for {seconds} seconds{prompt}");
                self.observer.on(Event::Note { text: &text });
                let pause = std::time::Duration::try_from_secs_f64(seconds.clamp(0.0, 86_400.0));
                std::thread::sleep(pause.unwrap_or_default());
            }
            None => {
                let prompt = VarsPrompt {
                    prompt: prompt.unwrap_or_else(|| "Press enter to continue".to_owned()),
                    is_private: !echo,
                    ..VarsPrompt::default()
                };
                input = self.observer.ask(&prompt).unwrap_or_default();
            }
        }
        let seconds = seconds.unwrap_or(0.0) as u64;
        Ok(json!({
            "changed": false, "user_input": input, "delta": seconds, "rc": 0, "stderr": "",
            "stdout": format!("Paused for {seconds} seconds"), "echo": echo,
        }))
    }
}

fn is_password(name: &str) -> bool {
    name.starts_with("ansible_") && (name.ends_with("_pass") || name.ends_with("password"))
}
