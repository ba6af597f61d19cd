//! `--list-tasks`, `--list-tags` and `--list-hosts`, as `ansible-playbook` prints them.

use crate::cli::PlaybookArgs;
use mesoform_inventory::Inventory;
use mesoform_modules::text_of;
use mesoform_playbook::run::{Lookups, PlayKeywords, RunOptions, hosts_of, tasks_in_order};
use mesoform_playbook::{Playbook, Task, python_text};
use serde_json::json;
use std::collections::BTreeSet;
use std::path::Path;

/// The heading that precedes the plays of a playbook.
pub fn title(playbook: &Path) -> String {
    format!("\nplaybook: {}\n", playbook.display())
}

/// The lists that the options ask for, with a section for each play.
///
/// # Errors
/// A play's pattern cannot be used.
pub fn text(
    args: &PlaybookArgs,
    lists_hosts: bool,
    playbook: &Playbook,
    inventory: &Inventory,
    options: &RunOptions,
) -> Result<String, String> {
    let mut paths = args.playbooks.iter();
    let (mut text, mut number) = (String::new(), 0);
    for play in &playbook.plays {
        if play.begins_playbook
            && let Some(path) = paths.next()
        {
            text.push_str(&title(path));
            number = 0;
        }
        number += 1;
        let mut tags = play.tags.clone();
        tags.sort();
        let keywords = PlayKeywords::before_run(play, inventory, options, Lookups::ReadOnly);
        let patterns = match keywords.patterns() {
            Err(cause) if lists_hosts => return Err(cause),
            // The list of tasks needs no hosts, so undefined variables in the pattern are not an error.
            Err(_) => vec![text_of(&play.hosts)],
            Ok(patterns) => patterns,
        };
        let heading = format!("  play #{number} ({}): {}", patterns.join(","), keywords.name());
        text.push_str(&format!("\n{heading}\tTAGS: [{}]\n", tags.join(",")));
        if lists_hosts {
            let hosts = hosts_of(&keywords)?;
            let patterns = python_text(&json!(patterns));
            text.push_str(&format!("    pattern: {patterns}\n    hosts ({}):\n", hosts.len()));
            hosts.iter().for_each(|host| text.push_str(&format!("      {host}\n")));
        }
        let program = &play.program;
        let tasks = tasks_in_order(program).into_iter().filter_map(|task| program.tasks.get(task));
        let tasks: Vec<_> = tasks.filter(|task| !task.is_implicit && task.is_selected).collect();
        if args.list_tasks {
            text.push_str("    tasks:\n");
            for task in &tasks {
                // As in Ansible, only tasks with a name show their role.
                let name = written_name(task);
                let role = task.role.and_then(|role| program.roles.get(role));
                let role = role.filter(|_| name.is_some());
                let role = role.map(|role| format!("{} : ", role.name)).unwrap_or_default();
                let tags: BTreeSet<&str> = task.tags.iter().map(String::as_str).collect();
                let tags = tags.into_iter().collect::<Vec<_>>().join(", ");
                let title = name.unwrap_or(&task.action_as_written);
                text.push_str(&format!("      {role}{title}\tTAGS: [{tags}]\n"));
            }
        }
        if args.list_tags {
            let tags = tasks.iter().flat_map(|task| &task.tags).chain(&play.tags);
            let tags: BTreeSet<&String> = tags.collect();
            let tags: Vec<&str> = tags.into_iter().map(String::as_str).collect();
            text.push_str(&format!("      TASK TAGS: [{}]\n", tags.join(", ")));
        }
    }
    Ok(text)
}

/// The name that the playbook gives a task. An unnamed `include_role` gets a default name from its
/// role, which the lists do not show.
fn written_name(task: &Task) -> Option<&str> {
    let role = task.args.get("name").filter(|_| task.action.name() == "include_role");
    let default = role.map(|role| format!("{} : {}", task.action_as_written, text_of(role)));
    task.name.as_deref().filter(|name| !name.is_empty() && Some(*name) != default.as_deref())
}
