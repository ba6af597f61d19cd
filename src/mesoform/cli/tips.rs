//! Hints for common mistakes on the command line, where clap gives no hint or a misleading one.

use super::Cli;
use clap::CommandFactory as _;
use clap::error::{ContextKind, ContextValue, ErrorKind};

/// Names of commands in other tools, and the command of mesoform that does the same.
const COMMAND_SYNONYMS: [(&[&str], &str); 4] = [
    (&["start", "install", "deploy", "create", "init", "upgrade"], "up"),
    (&["stop", "destroy", "delete", "remove", "uninstall", "reset"], "down"),
    (&["ps", "list", "show", "health", "info"], "status"),
    (&["release", "build", "package"], "bundle"),
];

/// Options of Ansible that mesoform does not need, and the reasons.
const UNNEEDED_OPTIONS: [(&[&str], &str); 2] = [
    (&["-b", "--become"], "mesoform becomes root automatically if the login user is not root"),
    (&["-v", "--verbose"], "--output json prints each step"),
];

/// Adds a hint to `error`. `command` is the first argument.
pub fn add(mut error: clap::Error, command: Option<&str>) -> clap::Error {
    match error.kind() {
        // After a command such as `hosts`, the unknown word is meant as a subcommand of that
        // command, and clap's own suggestion is correct.
        ErrorKind::InvalidSubcommand if !command.is_some_and(is_command) => {
            suggest_command(&mut error);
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

fn suggest_command(error: &mut clap::Error) {
    let word = text(error, ContextKind::InvalidSubcommand).unwrap_or_default();
    let entry = COMMAND_SYNONYMS.iter().find(|(words, _)| words.contains(&word.as_str()));
    let names = match (entry, error.get(ContextKind::SuggestedSubcommand)) {
        (Some((_, name)), _) => vec![(*name).to_owned()],
        (None, Some(ContextValue::Strings(names))) => {
            // Do not suggest internal commands.
            let cli = Cli::command();
            let is_shown = |name: &&String| {
                cli.find_subcommand(name).is_some_and(|command| !command.is_hide_set())
            };
            names.iter().filter(is_shown).cloned().collect()
        }
        (None, _) => return,
    };
    if names.is_empty() {
        error.remove(ContextKind::SuggestedSubcommand);
    } else {
        error.insert(ContextKind::SuggestedSubcommand, ContextValue::Strings(names));
    }
}

fn tip(word: &str, command: &str) -> Option<String> {
    if word.starts_with('-') {
        let entry = UNNEEDED_OPTIONS.iter().find(|(names, _)| names.contains(&word));
        return entry.map(|(_, tip)| (*tip).to_owned());
    }
    match command {
        "apply" => Some(format!("use --cloud-config {word} for the document")),
        "bundle" | "completions" | "man" | "vagrant" => None,
        _ => Some(format!("use -i {word} for the inventory")),
    }
}

fn text(error: &clap::Error, kind: ContextKind) -> Option<String> {
    match error.get(kind)? {
        ContextValue::String(text) => Some(text.clone()),
        _ => None,
    }
}
