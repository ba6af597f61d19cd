//! Hints for common mistakes on the command line, where clap gives no hint or a misleading one.

use super::Cli;
use clap::CommandFactory as _;
use clap::error::{ContextKind, ContextValue, ErrorKind};

/// Names of commands in other tools, and the command of mesoform that does the same.
const COMMAND_SYNONYMS: [(&[&str], &str); 4] = [
    (&["start", "install", "create", "init", "upgrade"], "up"),
    (&["destroy", "delete", "remove", "uninstall", "reset"], "down"),
    (&["ps", "list", "show", "health", "info"], "status"),
    (&["release", "build", "package"], "bundle"),
];

/// Commands that delete or replace data.
const DESTRUCTIVE_COMMANDS: [&str; 6] =
    ["down", "restore", "destroy", "delete", "reinstall", "remove"];

/// The parent command (empty for none), words that are not subcommands of it, and what to run instead.
const SUBCOMMAND_TIPS: [(&str, &[&str], &str); 9] = [
    ("", &["deploy"], "`mesoform app deploy FILE` deploys apps; `mesoform up` creates a cluster"),
    ("app", &["stop", "suspend"], "`mesoform app scale ID 0` stops all instances of an app"),
    (
        "app",
        &["create", "add", "update", "start", "run"],
        "`mesoform app deploy FILE` creates or updates apps",
    ),
    (
        "",
        &["stop", "halt", "shutdown"],
        "`mesoform down --keep-data` stops a cluster and keeps its data",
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

/// Adds a hint to `error`. `command` is the first argument.
pub fn add(mut error: clap::Error, command: Option<&str>) -> clap::Error {
    match error.kind() {
        ErrorKind::InvalidSubcommand => {
            // After a command such as `hosts`, the unknown word is meant as a subcommand of that command.
            let parent = command.filter(|word| is_command(word)).unwrap_or_default();
            suggest_command(&mut error, parent);
        }
        ErrorKind::UnknownArgument => {
            let word = text(&error, ContextKind::InvalidArg).unwrap_or_default();
            if let Some(tip) = tip(&word, command.unwrap_or_default()) {
                // Remove clap's suggestion of a similar option, which also appears in the usage
                // line.
                if error.remove(ContextKind::SuggestedArg).is_some() {
                    error.remove(ContextKind::Usage);
                }
                let tips = ContextValue::StyledStrs(vec![tip.into()]);
                error.insert(ContextKind::Suggested, tips);
            }
        }
        _ => {}
    }
    error
}

fn is_command(word: &str) -> bool {
    Cli::command().find_subcommand(word).is_some()
}

fn suggest_command(error: &mut clap::Error, parent: &str) {
    let word = text(error, ContextKind::InvalidSubcommand).unwrap_or_default();
    let word = word.as_str();
    let tip = SUBCOMMAND_TIPS.iter().find(|(of, words, _)| *of == parent && words.contains(&word));
    if let Some((_, _, tip)) = tip {
        error.remove(ContextKind::SuggestedSubcommand);
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![(*tip).into()]));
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
    if word.starts_with('-') {
        let entry = UNNEEDED_OPTIONS.iter().find(|(names, _)| names.contains(&word));
        return entry.map(|(_, tip)| (*tip).to_owned());
    }
    match command {
        "apply" => Some(format!("use --cloud-config {word} for the document")),
        "run" => Some("put the command in quotes after -a: -a 'df -h'".to_owned()),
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
    name.parse().map_err(|error| format!("{error}; `mesoform app restart ID` restarts an app"))
}
