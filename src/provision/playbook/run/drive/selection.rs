//! The hosts and tasks of a play.

use super::RunOptions;
use super::checks::check_use_of_cache;
use super::play_keywords::PlayKeywords;
use crate::run::Lookups;
use crate::{Playbook, Program, Step};
use mesoform_inventory::{
    Inventory, JOINED_GROUP, LOCALHOST, asks_for_group_of, matches_glob, names_joined_agents,
};
use mesoform_modules::text_of;
use serde_json::{Map, Value};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Whether tasks for a host run on the operator's machine. `connection` is the keyword of the play.
/// The variable `ansible_connection` has the highest priority, then this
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
    // `127.0.0.1:2222` is the forwarded port of another machine.
    let names_a_server = ["ansible_host", "ansible_port", "ansible_ssh_host", "ansible_ssh_port"]
        .into_iter()
        .any(|name| vars.contains_key(name) || options.load.extra_vars.contains_key(name));
    match connection {
        Some(connection) => connection.rsplit('.').next() == Some("local"),
        None => LOCALHOST.contains(&host) && !names_a_server,
    }
}

/// Evaluates the patterns of all plays before the first one runs.
///
/// # Errors
/// A pattern cannot be used, or some variables of its hosts cannot be read.
pub fn check_patterns(
    playbook: &Playbook,
    inventory: &Inventory,
    options: &RunOptions,
) -> Result<(), String> {
    let keywords = |play| PlayKeywords::before_run(play, inventory, options, Lookups::All);
    let mut gathered = BTreeSet::new();
    playbook.plays.iter().try_for_each(|play| {
        let hosts = hosts_of(&keywords(play))?;
        hosts.iter().try_for_each(|host| inventory.check_var_files(host))?;
        check_use_of_cache(play, hosts, &mut gathered, options)
    })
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
///
/// Plays send secrets, so an agent that has joined by itself counts only if one of the two names their group. It has chosen
/// its own name, so the pattern must ask for one of its groups: `db9` must not get the play for `db*`.
pub fn select_within_limit(
    inventory: &Inventory,
    pattern: &str,
    options: &RunOptions,
) -> Result<Vec<String>, String> {
    let mut hosts = select(inventory, pattern)?;
    let is_wanted =
        names_joined_agents(pattern) || options.limit.as_deref().is_some_and(names_joined_agents);
    hosts.retain(|name| match inventory.host(name) {
        Some(host) if host.in_group(JOINED_GROUP) => is_wanted && asks_for_group_of(pattern, host),
        _ => true,
    });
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
    use crate::run::drive::variables::inventory_vars;
    use mesoform_inventory::ExtraVars;
    use std::path::Path;

    #[test]
    fn loopback_addresses_count_as_localhost() {
        let inventory =
            Inventory::parse("a\n", Path::new("hosts.ini"), &ExtraVars::default()).unwrap();
        for host in ["localhost", "127.0.0.1", "::1"] {
            assert_eq!(select(&inventory, host).unwrap(), [host]);
            assert_eq!(inventory_vars(&inventory, host)["ansible_connection"], "local");
            assert!(is_local(host, &Map::new(), None, &RunOptions::default()), "{host}");
        }
    }

    #[test]
    fn localhost_with_a_port_or_an_address_is_another_machine() {
        let text = "127.0.0.1:2222\nlocalhost ansible_ssh_host=web\n";
        let inventory =
            Inventory::parse(text, Path::new("hosts.ini"), &ExtraVars::default()).unwrap();
        for host in ["127.0.0.1", "localhost"] {
            let vars = inventory_vars(&inventory, host);
            assert!(!is_local(host, &vars, None, &RunOptions::default()), "{host}");
        }
    }
}
