//! `-h` shows what a team needs daily. `--help` adds the options of connections, and second spellings.

use clap::{Arg, Command};
use std::ffi::OsString;

/// The ids of arguments.
const RARE_OPTIONS: &[&str] = &[
    "extra_vars",
    "data_dir",
    "url",
    "ca_file",
    "token_file",
    "user",
    "private_key",
    "ask_pass",
    "ask_become_pass",
    "forks",
    "output",
    "color",
    "ansi",
    "progress",
    "project_directory",
];
/// Under these commands, `-e` and `-u` belong to the daily work.
const WITH_DAILY_VARIABLES: [&str; 2] = ["play", "run"];
/// A command, and its subcommands and arguments that are second spellings, or that few teams use.
const RARE_PARTS: &[(&str, &[&str])] = &[
    ("mesoform", &["apply", "serve", "bundle", "man", "inventory"]),
    ("mesoform app", &["volumes", "wipe", "convert"]),
    ("mesoform app deploy", &["file"]),
    (
        "mesoform compose up",
        &["build", "quiet_build", "quiet_pull", "no_color", "no_log_prefix", "timestamps"],
    ),
    ("mesoform compose logs", &["no_color"]),
    ("mesoform compose ps", &["filter"]),
];

/// Whether clap may print the short help for these arguments: with `-h`, or for a missing subcommand.
pub fn is_wanted(args: &[OsString]) -> bool {
    let has = |word: &str| args.iter().any(|arg| arg == word);
    !has("--help") && !has("help") && (has("-h") || args.len() <= 2)
}

pub fn shorten(command: Command) -> Command {
    shorten_at("mesoform", command)
}

fn shorten_at(path: &str, command: Command) -> Command {
    let rare = RARE_PARTS.iter().find(|(name, _)| *name == path).map_or(&[][..], |(_, rare)| rare);
    let is_daily = |id: &str| {
        ["extra_vars", "user"].contains(&id)
            && WITH_DAILY_VARIABLES.iter().any(|name| path == format!("mesoform {name}"))
    };
    let shorten_option = |option: Arg| {
        let id = option.get_id().as_str();
        let is_rare = rare.contains(&id) || RARE_OPTIONS.contains(&id) && !is_daily(id);
        // With this, clap also says that `--help` shows more.
        if is_rare && !option.is_positional() { option.hide_short_help(true) } else { option }
    };
    command.mut_args(shorten_option).mut_subcommands(|inner| {
        let is_hidden = inner.is_hide_set() || rare.contains(&inner.get_name());
        shorten_at(&format!("{path} {}", inner.get_name()), inner.hide(is_hidden))
    })
}
