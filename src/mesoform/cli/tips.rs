//! Hints for common mistakes on the command line, where clap gives no hint or a misleading one.

use super::{Cli, compose_tips};
use clap::CommandFactory as _;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use std::ffi::OsString;

/// Names of commands in other tools, and the command of mesoform that does the same.
const COMMAND_SYNONYMS: [(&[&str], &str); 4] = [
    (&["install", "create", "init", "upgrade"], "up"),
    (&["uninstall", "reset"], "down"),
    (&["health", "info"], "status"),
    (&["release", "package"], "bundle"),
];

/// Commands that delete or replace data.
const DESTRUCTIVE_COMMANDS: [&str; 6] =
    ["down", "restore", "destroy", "delete", "reinstall", "remove"];

/// The parent command (empty for none), words that are not subcommands of it, and what to run instead.
const SUBCOMMAND_TIPS: &[(&str, &[&str], &str)] = &[
    (
        "",
        &["deploy", "start"],
        "`mesoform compose up -d` deploys a project, and `mesoform compose start` starts its stopped services; \
         `mesoform up` creates a cluster",
    ),
    (
        "",
        &["destroy", "delete", "remove", "rm"],
        "`mesoform compose down` removes a project, and `mesoform app remove ID` any app",
    ),
    (
        "",
        &["ps", "list", "ls", "show"],
        "`mesoform compose ps` lists the services of a project, and `mesoform app list` all apps; `mesoform status` shows \
         the cluster",
    ),
    (
        "",
        &["stop", "kill"],
        "`mesoform compose stop SERVICE` stops a service, and `mesoform app scale ID 0` any app",
    ),
    ("", &["halt", "shutdown"], "`mesoform down --keep-data` stops a cluster and keeps its data"),
    (
        "app",
        &["stop", "suspend"],
        "`mesoform compose stop SERVICE` stops a service, and `mesoform app scale ID 0` any app",
    ),
    (
        "app",
        &["create", "add", "update", "start", "up"],
        "`mesoform compose up -d` deploys a project, and `mesoform app deploy FILE` any app",
    ),
    (
        "vagrant",
        &["restart", "reload", "reboot"],
        "`mesoform restart SERVICE` restarts a service; `mesoform vagrant halt` and then `mesoform vagrant up` \
         restart the machines",
    ),
    ("vagrant", &["start", "resume", "provision"], "`mesoform vagrant up` starts the machines"),
    (
        "vagrant",
        &["stop", "down", "suspend", "shutdown"],
        "`mesoform vagrant halt` shuts the machines down and keeps their data",
    ),
    (
        "hosts",
        &["restart", "reboot", "reset", "start", "stop"],
        "`mesoform hosts power` switches machines on or off, or restarts them; `mesoform restart SERVICE` restarts a \
         service",
    ),
    ("hosts", &["create", "install"], "`mesoform up` creates the machines that are missing"),
];

/// Options of Ansible that mesoform does not need, and the reasons.
const UNNEEDED_OPTIONS: [(&[&str], &str); 2] = [
    (&["-b", "--become"], "mesoform becomes root automatically if the login user is not root"),
    (&["-v", "--verbose"], "--output json prints each step"),
];

/// The options of `docker compose up`, `down` and `run` that users add to mesoform's commands with these names.
const COMPOSE_OPTIONS: [&str; 9] = [
    "-d",
    "--detach",
    "--build",
    "--wait",
    "--remove-orphans",
    "-v",
    "--volumes",
    "--rm",
    "--force-recreate",
];

/// Adds a hint to `error`, which is about the command line `args`.
pub fn add(mut error: clap::Error, args: &[OsString]) -> clap::Error {
    let words = Vec::from_iter(args.iter().skip(1).filter_map(|arg| arg.to_str()));
    let command = words.first().copied().unwrap_or_default();
    let option = text(&error, ContextKind::InvalidArg).unwrap_or_default();
    let option = option.split([' ', '=']).next().unwrap_or_default();
    let tip = match error.kind() {
        ErrorKind::InvalidSubcommand => {
            // After a command such as `hosts`, the unknown word is meant as a subcommand of that command.
            suggest_command(&mut error, if is_command(command) { command } else { "" });
            None
        }
        ErrorKind::UnknownArgument | ErrorKind::InvalidValue if command == "compose" => {
            compose_tips::for_option(compose_command(&words), option).map(str::to_owned)
        }
        ErrorKind::UnknownArgument => tip(option, command),
        _ => None,
    };
    if let Some(tip) = tip {
        // Remove clap's suggestion of a similar option, which also appears in the usage line.
        if error.remove(ContextKind::SuggestedArg).is_some() {
            error.remove(ContextKind::Usage);
        }
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
    }
    error
}

/// The subcommand in a line of `compose`. The name of a project or a profile may be the same word.
fn compose_command<'a>(words: &[&'a str]) -> &'a str {
    let takes_name = |word| ["-p", "--project-name", "--profile"].contains(&word);
    let found = words.windows(2).find(|pair| !takes_name(pair[0]) && is_compose_command(pair[1]));
    found.map_or("", |pair| pair[1])
}

fn is_compose_command(word: &str) -> bool {
    Cli::command().find_subcommand("compose").is_some_and(|it| it.find_subcommand(word).is_some())
}

fn is_command(word: &str) -> bool {
    Cli::command().find_subcommand(word).is_some()
}

fn suggest_command(error: &mut clap::Error, parent: &str) {
    let word = text(error, ContextKind::InvalidSubcommand).unwrap_or_default();
    let word = word.as_str();
    let own = SUBCOMMAND_TIPS.iter().find(|(of, words, _)| *of == parent && words.contains(&word));
    let of_compose = match parent {
        "" | "app" if is_compose_command(word) && word != "help" => {
            Some(format!("`mesoform compose {word}` does that for the services of a project"))
        }
        "compose" => compose_tips::for_command(word).map(str::to_owned),
        _ => None,
    };
    if let Some(tip) = own.map(|(_, _, tip)| (*tip).to_owned()).or(of_compose) {
        error.remove(ContextKind::SuggestedSubcommand);
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
        return;
    }
    let entry =
        COMMAND_SYNONYMS.iter().find(|(words, _)| parent.is_empty() && words.contains(&word));
    let names = match (entry, error.get(ContextKind::SuggestedSubcommand)) {
        (Some((_, name)), _) => vec![(*name).to_owned()],
        (None, Some(ContextValue::Strings(names))) => {
            names.iter().filter(|name| may_suggest(parent, name, word)).cloned().collect()
        }
        (None, _) => return,
    };
    if names.is_empty() {
        error.remove(ContextKind::SuggestedSubcommand);
    } else {
        error.insert(ContextKind::SuggestedSubcommand, ContextValue::Strings(names));
    }
}

/// Internal commands are never suggested. A destructive command is suggested only if `word` differs
/// from it by one letter: clap also finds `restart` similar to `destroy`.
fn may_suggest(parent: &str, name: &str, word: &str) -> bool {
    let cli = Cli::command();
    let command = cli.find_subcommand(parent).unwrap_or(&cli).find_subcommand(name);
    let is_safe = !DESTRUCTIVE_COMMANDS.contains(&name) || strsim::osa_distance(name, word) <= 1;
    is_safe && command.is_some_and(|command| !command.is_hide_set())
}

fn tip(word: &str, command: &str) -> Option<String> {
    let is_also_compose = ["up", "down", "run"].contains(&command);
    if is_also_compose && COMPOSE_OPTIONS.contains(&word) && (word != "-v" || command == "down") {
        return Some(format!(
            "`mesoform {command}` is about the cluster's hosts; for a project, use `mesoform compose {command}`"
        ));
    }
    if word.starts_with('-') {
        let entry = UNNEEDED_OPTIONS.iter().find(|(names, _)| names.contains(&word));
        return entry.map(|(_, tip)| (*tip).to_owned());
    }
    match command {
        "up" | "down" if !word.contains(['.', '/', ',']) => Some(format!(
            "`mesoform compose {command} {word}` is for a service; use -i {word} for an inventory"
        )),
        "apply" => Some(format!("use --cloud-config {word} for the document")),
        "run" => Some(
            "put the command in quotes after -a: -a 'df -h'; `mesoform compose run` runs one in a container".to_owned(),
        ),
        "secret" => Some("send the value to standard input, or use --file".to_owned()),
        "app" | "image" | "volume" | "bundle" | "completions" | "job" | "man" | "vagrant" => None,
        _ => Some(format!("use -i {word} for the inventory")),
    }
}

fn text(error: &clap::Error, kind: ContextKind) -> Option<String> {
    match error.get(kind)? {
        ContextValue::String(text) => Some(text.clone()),
        _ => None,
    }
}

pub fn service_to_restart(name: &str) -> Result<mesoform_cluster::Service, String> {
    name.parse().map_err(|error| format!("{error}; `mesoform compose restart SERVICE` restarts a service of a project, and `mesoform app restart ID` any app"))
}
