//! The hosts and tasks of a play.

use super::RunOptions;
use super::additions::groups_of;
use super::play_keywords::PlayKeywords;
use super::variables::implicit_localhost_var;
use crate::model::Vars;
use crate::run::Lookups;
use crate::template::{Layer, Scope, TaskContext};
use crate::{Play, Playbook, Program, Step, Task};
use mesoform_inventory::{Inventory, LOCALHOST, matches_glob};
use mesoform_modules::text_of;
use serde_json::{Map, Value, json};
use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Whether tasks for a host run on the operator's machine. `connection` is the keyword of the play
/// or of a delegated task. The variable `ansible_connection` has the highest priority, then this
/// keyword, and then `--connection`.
pub fn is_local(
    host: &str,
    vars: &Map<String, Value>,
    connection: Option<&str>,
    options: &RunOptions,
) -> bool {
    let own = options
        .load
        .extra_vars
        .get("ansible_connection")
        .or_else(|| vars.get("ansible_connection"));
    let connection = own
        .map(text_of)
        .or_else(|| connection.map(str::to_owned))
        .or_else(|| options.connection.clone());
    match connection {
        Some(connection) => connection.rsplit('.').next() == Some("local"),
        None => LOCALHOST.contains(&host) && !vars.contains_key("ansible_host"),
    }
}

/// The hosts that a run connects to.
///
/// # Errors
/// A play's pattern cannot be used.
pub fn remote_hosts(
    playbook: &Playbook,
    inventory: &Inventory,
    options: &RunOptions,
) -> Result<BTreeSet<String>, String> {
    let mut remote = BTreeSet::new();
    let groups = OnceCell::new();
    for play in &playbook.plays {
        for host in hosts_of(&PlayKeywords::before_run(play, inventory, options, Lookups::All))? {
            let vars = vars_of(inventory, &host);
            let delegated = delegate_hosts(play, inventory, &groups, &host, &vars, options);
            for (other, connection) in delegated {
                let other_vars = vars_of(inventory, &other);
                if !is_local(&other, &other_vars, connection.as_deref(), options) {
                    remote.insert(other);
                }
            }
            if !is_local(&host, &vars, play.connection.as_deref(), options) {
                remote.insert(host);
            }
        }
    }
    Ok(remote)
}

/// The user who logs in to hosts without `ansible_user`: the first `remote_user` of the plays.
pub fn remote_user(
    playbook: &Playbook,
    inventory: &Inventory,
    options: &RunOptions,
) -> Option<String> {
    playbook.plays.iter().find_map(|play| {
        let keywords = PlayKeywords::before_run(play, inventory, options, Lookups::ReadOnly);
        let user = keywords.render(play.remote_user.as_ref()?).ok()?;
        Some(text_of(&user)).filter(|user| !user.is_empty())
    })
}

fn vars_of(inventory: &Inventory, host: &str) -> Map<String, Value> {
    let vars = inventory.host(host).map(|host| {
        host.vars().map(|(name, var)| (name.to_owned(), var.value.clone())).collect::<Map<_, _>>()
    });
    vars.unwrap_or_else(|| implicit_localhost_var(host).into_iter().collect())
}

/// The inventory hosts to which the tasks of `host` are delegated, each with the connection that
/// the task names. Finds only targets that are known before the run. `groups` caches the variable
/// `groups`, which is the same for all hosts.
fn delegate_hosts(
    play: &Play,
    inventory: &Inventory,
    groups: &OnceCell<Vars>,
    host: &str,
    vars: &Map<String, Value>,
    options: &RunOptions,
) -> BTreeSet<(String, Option<String>)> {
    let program = &play.program;
    let delegated = program.tasks.iter().filter(|task| task.settings.contains_key("delegate_to"));
    let delegated: Vec<_> = delegated.collect();
    if delegated.is_empty() {
        return BTreeSet::new();
    }
    let groups = groups.get_or_init(|| {
        Arc::new(Map::from_iter([("groups".to_owned(), json!(groups_of(inventory)))]))
    });
    let magic = Arc::new(Map::from_iter([("inventory_hostname".to_owned(), json!(host))]));
    let mut layers = vec![Layer::plain(&magic), Layer::plain(groups)];
    layers.push(Layer::template(&options.load.extra_vars));
    layers.extend(program.roles.iter().map(|role| Layer::template(&role.vars)));
    layers.extend([&program.file_vars, &program.vars].map(Layer::template));
    layers.push(Layer::template(&Arc::new(vars.clone())));
    layers.extend(program.roles.iter().map(|role| Layer::template(&role.defaults)));
    let dialect = program.dialect;
    let scope = Scope::new(layers, TaskContext { dialect, ..TaskContext::default() });
    let mut hosts = BTreeSet::new();
    for task in delegated {
        let items = match task.loop_spec.as_ref().map(|loop_spec| scope.render(&loop_spec.items)) {
            Some(Ok(Value::Array(items))) => items,
            // In old versions, a name without braces is a variable.
            Some(Ok(Value::String(text))) => match scope.expression(&text) {
                Ok(Value::Array(items)) => items,
                _ => Vec::new(),
            },
            Some(_) => Vec::new(),
            None => vec![Value::Null],
        };
        let variable =
            task.loop_spec.as_ref().and_then(|loop_spec| loop_spec.control.loop_var.clone());
        let variable = variable.unwrap_or_else(|| "item".to_owned());
        // Loops such as `with_items` flatten nested lists.
        let flat = |item: Value| match item {
            Value::Array(items) => items,
            one => vec![one],
        };
        for item in items.into_iter().flat_map(flat) {
            let scope = scope.with(Map::from_iter([(variable.clone(), item)]));
            let Ok(Some(host)) = task.text_keyword(&scope, "delegate_to") else { continue };
            let connection = connection_variable(task, program, &scope)
                .or_else(|| task.connection_of_delegate(&scope).ok().flatten());
            hosts.insert((host, connection));
        }
    }
    hosts.retain(|(host, _)| inventory.host(host).is_some());
    hosts
}

/// The variable `ansible_connection` of a task or its play.
fn connection_variable(task: &Task, program: &Program, scope: &Arc<Scope>) -> Option<String> {
    let mut vars = task.vars.iter().rev().chain([&program.file_vars, &program.vars]);
    let connection = vars.find_map(|vars| vars.get("ansible_connection"))?;
    scope.render(connection).ok().map(|connection| text_of(&connection))
}

/// The hosts that `hosts` of a play and `--limit` select.
///
/// # Errors
/// A pattern cannot be used.
pub fn hosts_of(keywords: &PlayKeywords<'_>) -> Result<Vec<String>, String> {
    let patterns = keywords.patterns()?;
    match patterns.is_empty() {
        true => Ok(Vec::new()),
        false => select_within_limit(keywords.inventory, &patterns.join(","), keywords.options),
    }
}

/// Sorts hosts by the play's `order`.
pub fn sort_hosts(hosts: &mut [String], order: Option<&str>) {
    match order {
        Some("reverse_inventory") => hosts.reverse(),
        Some("sorted") => hosts.sort(),
        Some("reverse_sorted") => {
            hosts.sort();
            hosts.reverse();
        }
        Some("shuffle") => {
            for last in (1..hosts.len()).rev() {
                hosts.swap(last, rand::random_range(0..=last));
            }
        }
        _ => {}
    }
}

/// The hosts of a pattern that `--limit` selects, too.
fn select_within_limit(
    inventory: &Inventory,
    pattern: &str,
    options: &RunOptions,
) -> Result<Vec<String>, String> {
    let mut hosts = select(inventory, pattern)?;
    if let Some(limit) = &options.limit {
        let limit: BTreeSet<String> = select(inventory, limit)?.into_iter().collect();
        hosts.retain(|host| limit.contains(host));
    }
    Ok(hosts)
}

/// The hosts of a pattern. `localhost` always exists.
pub fn select(inventory: &Inventory, pattern: &str) -> Result<Vec<String>, String> {
    let selection = inventory.match_pattern(pattern).map_err(|errors| errors.to_string())?;
    let mut hosts = selection.hosts;
    for part in selection.unmatched {
        if LOCALHOST.contains(&part.as_str()) && !hosts.contains(&part) {
            hosts.push(part);
        }
    }
    Ok(hosts)
}

/// Deselects all tasks before the first one whose name matches, with or without its role. If there is none, deselects
/// all and returns false.
pub fn start_at(program: &mut Program, title: &str) -> bool {
    let tasks = tasks_in_order(program);
    let is_wanted = |name: &str| name == title || matches_glob(title, name);
    let found = tasks.iter().position(|task| {
        let task = &program.tasks[*task];
        let role = task.role.and_then(|role| program.roles.get(role));
        let with_role = role.map(|role| format!("{} : {}", role.name, task.title()));
        is_wanted(task.title()) || with_role.is_some_and(|name| is_wanted(&name))
    });
    for task in &tasks[..found.unwrap_or(tasks.len())] {
        if !program.tasks[*task].is_implicit {
            Arc::make_mut(&mut program.tasks[*task]).is_selected = false;
        }
    }
    found.is_some()
}

/// The tasks of a play in the order of its files, including `rescue` and `always`.
pub fn tasks_in_order(program: &Program) -> Vec<usize> {
    let mut tasks = Vec::new();
    let mut pending = vec![Step::Block(program.root)];
    while let Some(step) = pending.pop() {
        match step {
            Step::Task(task) => tasks.push(task),
            Step::Block(block) => {
                if let Some(block) = program.blocks.get(block) {
                    let steps = block.body.iter().chain(&block.rescue).chain(&block.always);
                    pending.extend(steps.copied().collect::<Vec<_>>().into_iter().rev());
                }
            }
        }
    }
    tasks
}

#[cfg(test)]
mod tests {
    use super::*;
    use mesoform_inventory::ExtraVars;
    use std::path::Path;

    #[test]
    fn loopback_addresses_count_as_localhost() {
        let inventory =
            Inventory::parse("a\n", Path::new("hosts.ini"), &ExtraVars::default()).unwrap();
        for host in ["localhost", "127.0.0.1", "::1"] {
            assert_eq!(select(&inventory, host).unwrap(), [host]);
            assert_eq!(vars_of(&inventory, host)["ansible_connection"], "local");
            assert!(is_local(host, &Map::new(), None, &RunOptions::default()), "{host}");
        }
    }
}
