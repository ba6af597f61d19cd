//! Before any host is contacted: runs vars plugins, and refuses connection and become plugins that tasks would need.

use super::{PlayKeywords, RunOptions, hosts_of};
use crate::model::ACTIONS;
use crate::run::Lookups;
use crate::template::is_template;
use crate::{Action, Play, Playbook, Task};
use mesoform_inventory::{Host, Inventory, LoadOptions, login_variables, strip_collection_prefix};
use mesoform_modules::{text_of, to_bool};
use serde_json::{Map, Value, json};
use std::collections::HashSet;
use std::sync::Arc;

const CONNECTIONS: &[&str] = &["libssh", "local", "paramiko", "paramiko_ssh", "smart", "ssh"];
const BECOME_METHODS: &[&str] = &["doas", "su", "sudo", "sudosu"];

/// Adds the variables of vars plugins to the inventory, which was loaded with `sources`.
///
/// # Errors
/// A vars plugin has failed, or a task needs a plugin that mesoform does not run.
pub fn prepare_plugins(
    playbook: &Playbook,
    inventory: &mut Inventory,
    sources: &LoadOptions,
    options: &RunOptions,
) -> Result<(), String> {
    options.load.python.set_command_line(command_line(options));
    share_inventory(inventory, sources, options)?;
    playbook.plays.iter().try_for_each(|play| check_play(play, playbook, inventory, options))
}

fn command_line(options: &RunOptions) -> Map<String, Value> {
    let tags = &options.load.tags;
    let values = [
        ("become", json!(options.elevation.is_on)),
        ("check", json!(options.check)),
        ("diff", json!(options.diff)),
        ("force_handlers", json!(options.force_handlers)),
        ("forks", json!(options.forks.unwrap_or(5))),
        ("inventory", json!(options.inventory_sources)),
        ("skip_tags", json!(tags.skip)),
        ("start_at_task", json!(options.start_at_task)),
        ("step", json!(options.asks_before_tasks)),
        ("subset", json!(options.limit_pattern)),
        ("tags", if tags.only.is_empty() { json!(["all"]) } else { json!(tags.only) }),
        ("verbosity", json!(options.verbosity)),
    ];
    values.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}

/// Runs the vars plugins, and tells other plugins the inventory's texts and the defaults of connections.
fn share_inventory(
    inventory: &mut Inventory,
    sources: &LoadOptions,
    options: &RunOptions,
) -> Result<(), String> {
    let python = &options.load.python;
    let own = python.own_plugins("vars").into_values().map(|file| file.display().to_string());
    let enabled = options.load.settings.plugins.enabled_vars.iter().cloned();
    let mut plugins = own.chain(enabled);
    if let Some(first) = plugins.find(|name| strip_collection_prefix(name) != "host_group_vars") {
        let added = inventory.run_vars_plugins(Arc::new(python.clone()), &sources.sources, &first);
        added.map_err(|errors| errors.to_string())?;
    }
    let default =
        |name: &str| Some((name.into(), sources.settings.default_of(name)?.value.clone()));
    python.set_login_defaults(login_variables().filter_map(default).collect());
    let mut seen = HashSet::new();
    let shared = inventory.hosts().map(Host::shared_vars).filter(|it| seen.insert(Arc::as_ptr(it)));
    for vars in shared.map(|vars| &**vars).chain(inventory.hosts().map(Host::own_vars)) {
        vars.values().for_each(|var| python.trust_value(&var.value));
    }
    inventory.localhost_vars().iter().for_each(|(_, value)| python.trust_value(value));
    Ok(())
}

/// Checks the tasks that are sure to run. Others fail when they need the plugin.
fn check_play(
    play: &Play,
    playbook: &Playbook,
    inventory: &Inventory,
    options: &RunOptions,
) -> Result<(), String> {
    let hosts = hosts_of(&PlayKeywords::before_run(play, inventory, options, Lookups::ReadOnly));
    let is_set_by_playbook = |name: &str| {
        let mut programs = playbook.plays.iter().map(|play| serde_json::to_string(&play.program));
        programs.any(|text| text.is_ok_and(|text| text.contains(&format!("\"{name}\":"))))
    };
    let mut checked = Vec::new();
    for host in hosts.unwrap_or_default() {
        let vars = ["ansible_connection", "ansible_become", "ansible_become_method"]
            .map(|name| Some(&inventory.host(&host)?.var(name)?.value));
        if checked.contains(&vars) {
            continue;
        }
        checked.push(vars);
        let program = &play.program;
        let tasks =
            program.tasks.iter().enumerate().filter(|(id, _)| !program.handlers.contains(id));
        let tasks = tasks.map(|(_, task)| task).take_while(|task| !may_end_play(task));
        let mut tasks = tasks.filter(|task| always_connects(task));
        let found = tasks.find_map(|task| Some((task, unsupported_plugin(task, vars, options)?)));
        if let Some((task, (variable, cause))) = found
            && !is_set_by_playbook(variable)
        {
            return Err(format!("{}: {host}: {cause}", task.location));
        }
    }
    Ok(())
}

fn may_end_play(task: &Task) -> bool {
    task.action.name() == "meta" && task.args.values().any(|it| text_of(it).starts_with("end_"))
}

fn always_connects(task: &Task) -> bool {
    let runs_module = match &task.action {
        Action::Module(name) => {
            !ACTIONS.contains(&name.as_str()) && mesoform_modules::find(name).is_some()
        }
        Action::Custom(_) | Action::Python(_) => true,
        Action::Plugin(_) | Action::Template(_) => false,
    };
    let is_elsewhere = ["delegate_to", "run_once"].iter().any(|it| task.settings.contains_key(*it));
    runs_module && !is_elsewhere && task.is_selected && task.when.is_empty()
}

/// The variable that selects the plugin, and the message.
fn unsupported_plugin(
    task: &Task,
    [connection, becomes, method]: [Option<&Value>; 3],
    options: &RunOptions,
) -> Option<(&'static str, String)> {
    let text = |var: Option<&Value>, keyword| {
        var.or(task.settings.get::<str>(keyword))?.as_str().map(str::to_owned)
    };
    let is_other = |name: &str, known: &[&str]| {
        !name.is_empty() && !is_template(name) && !known.contains(&strip_collection_prefix(name))
    };
    if let Some(name) = text(connection, "connection").filter(|name| is_other(name, CONNECTIONS)) {
        let cause = format!("the connection plugin '{name}' is not supported; use ssh or local");
        return Some(("ansible_connection", cause));
    }
    let becomes = becomes.or(task.settings.get("become"));
    let becomes = becomes.map_or(Some(options.elevation.is_on), to_bool)?;
    let name = text(method, "become_method").or_else(|| options.elevation.method.clone())?;
    let cause = format!("the become plugin '{name}' is not supported; use sudo, su or doas");
    (becomes && is_other(&name, BECOME_METHODS)).then_some(("ansible_become_method", cause))
}
