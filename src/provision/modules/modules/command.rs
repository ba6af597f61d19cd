//! The modules `command`, `shell`, `raw` and `script`.

use crate::error::Result;
use crate::system::{absolute, expand_text, private_folder};
use crate::{Argument, Arguments, Module, ModuleError, Outcome, Output, Rule, System, split_words};
use serde_json::{Map, Value, json};
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

/// Runs a program without a shell.
pub struct Command;
/// Runs a command line in a shell.
pub struct Shell;
/// Runs a command line in a shell. Unlike `shell`, ignores arguments such as `chdir` and `creates`.
pub struct Raw;
/// Runs a script that the controller (the machine that runs the playbook) sends to the host.
pub struct Script;

/// The arguments of `command` and `shell`.
const COMMON_ARGUMENTS: &[Argument] = &[
    Argument::text("_raw_params"),
    Argument::text("cmd"),
    Argument::list("argv"),
    Argument::path("chdir"),
    Argument::path("creates"),
    Argument::path("removes"),
    // Only `shell` uses `executable`.
    Argument::text("executable"),
    Argument::any("stdin"),
    Argument::flag("stdin_add_newline").default("yes"),
    Argument::flag("strip_empty_ends").default("yes"),
    // Ignored. Playbooks for Ansible 2.13 and earlier use this argument to turn off warnings.
    Argument::flag("warn"),
];

impl Module for Command {
    fn names(&self) -> &'static [&'static str] {
        &["command"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] =
            &[COMMON_ARGUMENTS, &[Argument::flag("expand_argument_vars").default("yes")]];
        ALL
    }

    fn free_form(&self) -> Option<&'static str> {
        Some("_raw_params")
    }

    fn rules(&self) -> &'static [Rule] {
        &[Rule::Exclusive(&["_raw_params", "cmd", "argv"])]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let mut words = arguments.list("argv");
        if words.is_empty() {
            words = split_words(&command_line(arguments)?)?;
        }
        let cmd = json!(words);
        if arguments.flag("expand_argument_vars") {
            for word in &mut words {
                *word = expand_text(word, &system.home, &system.environment);
            }
        }
        let (program, rest) = words.split_first().ok_or_else(no_command)?;
        let command = crate::Command::new(program).args(rest);
        let outcome = execute(command, cmd, arguments, system)?;
        Ok(match arguments.has("executable") {
            true => {
                outcome.with_warning("'executable' has no effect on command; use the module shell")
            }
            false => outcome,
        })
    }
}

impl Module for Shell {
    fn names(&self) -> &'static [&'static str] {
        &["shell"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[COMMON_ARGUMENTS];
        ALL
    }

    fn free_form(&self) -> Option<&'static str> {
        Some("_raw_params")
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let line = command_line(arguments)?;
        let shell = arguments.text("executable").unwrap_or_else(|| "/bin/sh".to_owned());
        let command = crate::Command::new(&shell).args(["-c", &line]);
        execute(command, Value::String(line), arguments, system)
    }
}

impl Module for Raw {
    fn names(&self) -> &'static [&'static str] {
        &["raw"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[&[
            Argument::text("_raw_params").required(),
            Argument::text("executable"),
            // As in Ansible, the following arguments have no effect.
            Argument::any("chdir"),
            Argument::any("creates"),
            Argument::any("removes"),
            Argument::any("stdin"),
            Argument::any("warn"),
        ]];
        ALL
    }

    fn free_form(&self) -> Option<&'static str> {
        Some("_raw_params")
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        if system.check {
            return Ok(skipped_in_check_mode());
        }
        let shell = arguments.text("executable").unwrap_or_else(|| "/bin/sh".to_owned());
        let line = arguments.value("_raw_params");
        let output = system.run(&crate::Command::new(&shell).args(["-c", &line]))?;
        Ok(with_output(output, Outcome::new(true)))
    }
}

impl Module for Script {
    fn names(&self) -> &'static [&'static str] {
        &["script"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[&[
            Argument::text("_raw_params"),
            Argument::text("cmd"),
            Argument::path("chdir"),
            Argument::path("creates"),
            Argument::path("removes"),
            Argument::text("executable"),
            // The playbook interpreter decrypts the script before it sends it.
            Argument::flag("decrypt").default("yes"),
        ]];
        ALL
    }

    fn free_form(&self) -> Option<&'static str> {
        Some("_raw_params")
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        // As in Ansible, `chdir` does not apply to `creates` and `removes` here.
        if let Some((path, cause)) = skip_reason(arguments, None, system)? {
            let option = if cause == "exists" { "creates" } else { "removes" };
            return Ok(Outcome::skipped(&format!("{path} {cause}, matching {option} option")));
        }
        if system.check {
            // As in Ansible, check mode predicts a change only for scripts with `creates` or `removes`.
            let has_creates_or_removes =
                ["creates", "removes"].iter().any(|name| arguments.path(name).is_some());
            return Ok(if has_creates_or_removes {
                Outcome::new(true)
            } else {
                skipped_in_check_mode()
            });
        }
        let working_folder = working_folder(arguments)?;
        let content = system.attachments.first().and_then(|file| file.content.clone());
        let content = content.ok_or_else(|| ModuleError::new("the script was not found"))?;
        let line = command_line(arguments)?;
        let words = split_words(&line)?;
        let name = words.first().map(Path::new).and_then(Path::file_name);
        let folder = private_folder()?;
        let path = folder.path().join(name.unwrap_or_else(|| "script".as_ref()));
        fs::write(&path, content)
            .and_then(|()| fs::set_permissions(&path, fs::Permissions::from_mode(0o700)))
            .map_err(ModuleError::io("cannot write", &path))?;
        // As in Ansible, a shell reads the rest of the line, and runs a script without `#!`.
        let is_end_of_name = |end: &usize| {
            split_words(&line[..*end]).is_ok_and(|start| start.first() == words.first())
        };
        let end = line.match_indices(char::is_whitespace).map(|(at, _)| at).find(is_end_of_name);
        let line = format!(
            "{} \"$0\"{}",
            arguments.value("executable"),
            end.map_or("", |end| &line[end..])
        );
        let mut command =
            crate::Command::new("/bin/sh").args(["-c", &line, &path.display().to_string()]);
        command.folder = working_folder;
        Ok(with_output(system.run(&command)?, Outcome::new(true)))
    }
}

fn command_line(arguments: &Arguments) -> Result<String> {
    let line = arguments.text("_raw_params").or_else(|| arguments.text("cmd"));
    line.filter(|line| !line.trim().is_empty()).ok_or_else(no_command)
}

pub fn no_command() -> ModuleError {
    ModuleError::new("no command given").with("rc", 256)
}

/// The folder that the argument `chdir` names. Fails if it does not exist.
pub fn working_folder(arguments: &Arguments) -> Result<Option<PathBuf>> {
    match arguments.path("chdir") {
        Some(folder) if !folder.is_dir() => {
            let cause = "Unable to change directory before execution";
            let message = format!("{cause}: {} does not exist", folder.display());
            Err(ModuleError::new(message).with("rc", Value::Null))
        }
        folder => Ok(folder),
    }
}

/// Runs the program of `command` or `shell`. `cmd` is the value for the result's `cmd` field.
fn execute(
    mut command: crate::Command,
    cmd: Value,
    arguments: &Arguments,
    system: &mut System,
) -> Result<Outcome> {
    let outcome = Outcome::new(false).with("cmd", cmd).with_all(no_times());
    if let Some(skipped) = result_without_run(&outcome, arguments, system)? {
        return Ok(skipped);
    }
    command.folder =
        working_folder(arguments).map_err(|error| error.with_all(no_outputs(&outcome)))?;
    if let Some(input) = arguments.text("stdin") {
        let end = if arguments.flag("stdin_add_newline") { "\n" } else { "" };
        command = command.stdin_text(&format!("{input}{end}"));
    }
    let begin = jiff::ZonedDateTime::now();
    let output = system.run(&command).map_err(|error| match error {
        ModuleError::NoProgram { program } => {
            let message = format!("[Errno 2] No such file or directory: b'{program}'");
            let error =
                ModuleError::new(message).with("rc", 2).with("stdout", "").with("stderr", "");
            error.with("cmd", command.line())
        }
        other => other,
    })?;
    let outcome = Outcome { changed: true, ..outcome }.with_all(times_since(&begin));
    let strips = arguments.flag("strip_empty_ends");
    Ok(with_output(if strips { without_empty_ends(output) } else { output }, outcome))
}

/// The result of a command that does not run, because of `creates` or `removes`, or in check mode. `outcome` holds the
/// fields common to all results.
pub fn result_without_run(
    outcome: &Outcome,
    arguments: &Arguments,
    system: &System,
) -> Result<Option<Outcome>> {
    let outcome = outcome.clone();
    if let Some((path, cause)) = skip_reason(arguments, arguments.path("chdir").as_deref(), system)?
    {
        let verb = if system.check { "Would" } else { "Did" };
        let text = format!("skipped, since {path} {cause}");
        let outcome = outcome.with("rc", 0).with("stdout", text).with("stderr", "");
        let message = format!("{verb} not run command since '{path}' {cause}");
        return Ok(Some(outcome.with("msg", message)));
    }
    if !system.check {
        return Ok(None);
    }
    // As in Ansible, check mode predicts a change only for commands with `creates` or `removes`.
    if !arguments.has("creates") && !arguments.has("removes") {
        return Ok(Some(skipped_in_check_mode().with_all(outcome.fields)));
    }
    let message = "Command would have run if not in check mode";
    let outcome = Outcome { changed: true, ..outcome }.with("rc", 0).with("msg", message);
    Ok(Some(outcome.with("stdout", "").with("stderr", "")))
}

/// The fields `start`, `end` and `delta` for a command that has just ended.
pub fn times_since(begin: &jiff::ZonedDateTime) -> Map<String, Value> {
    let end = jiff::ZonedDateTime::now();
    let time = |time: &jiff::ZonedDateTime| time.strftime("%Y-%m-%d %H:%M:%S.%6f").to_string();
    let delta = delta(end.duration_since(begin));
    [("start", time(begin)), ("end", time(&end)), ("delta", delta)]
        .map(|(name, text)| (name.to_owned(), text.into()))
        .into_iter()
        .collect()
}

/// A duration as Python writes it: `0:00:00.002732`.
fn delta(duration: jiff::SignedDuration) -> String {
    let seconds = duration.as_secs().max(0);
    let (hours, minutes, seconds) = (seconds / 3600, seconds / 60 % 60, seconds % 60);
    format!("{hours}:{minutes:02}:{seconds:02}.{:06}", duration.subsec_micros().max(0))
}

/// If `creates` or `removes` skips the command, returns that argument's path and the reason.
/// Returns `None` if the command must run. Relative paths are resolved against `folder`.
fn skip_reason(
    arguments: &Arguments,
    folder: Option<&Path>,
    system: &System,
) -> Result<Option<(String, &'static str)>> {
    let path = |name: &str| match (arguments.text(name), folder) {
        (Some(text), Some(folder)) if !text.is_empty() => {
            let path = expand_text(&text, &system.home, &[]);
            Some(absolute(&folder.join(path)))
        }
        _ => arguments.path(name),
    };
    if let Some(path) = path("creates")
        && exists(&path, system)?
    {
        return Ok(Some((arguments.display_path("creates"), "exists")));
    }
    if let Some(path) = path("removes")
        && !exists(&path, system)?
    {
        return Ok(Some((arguments.display_path("removes"), "does not exist")));
    }
    Ok(None)
}

/// Whether a path exists. It may be a pattern such as `/opt/app-*`.
fn exists(path: &Path, system: &System) -> Result<bool> {
    if !path.to_string_lossy().contains(['*', '?', '[']) {
        return Ok(system.lstat(path)?.is_some());
    }
    Ok(!super::find::matching_paths(path, system).is_empty())
}

/// The result fields `cmd` and empty `stdout` and `stderr`, for a command that cannot run.
fn no_outputs(outcome: &Outcome) -> Map<String, Value> {
    let command = outcome.fields.get("cmd").cloned().unwrap_or_default();
    [("cmd", command), ("stdout", "".into()), ("stderr", "".into())]
        .map(|(name, value)| (name.to_owned(), value))
        .into_iter()
        .collect()
}

/// The same fields as [`times_since`], but null, for a command that does not run.
fn no_times() -> Map<String, Value> {
    ["start", "end", "delta"].map(|name| (name.to_owned(), Value::Null)).into_iter().collect()
}

fn skipped_in_check_mode() -> Outcome {
    Outcome::skipped("Command would have run if not in check mode")
        .with("rc", 0)
        .with("stdout", "")
        .with("stderr", "")
}

/// Strips trailing newlines from stdout and stderr.
pub fn without_empty_ends(mut output: Output) -> Output {
    for text in [&mut output.stdout, &mut output.stderr] {
        while text.ends_with(b"\n") || text.ends_with(b"\r") {
            text.pop();
        }
    }
    output
}

/// Adds the exit code and the output. The task fails if the exit code is not 0.
pub fn with_output(output: Output, outcome: Outcome) -> Outcome {
    let mut outcome = outcome
        .with("rc", output.code)
        .with("stdout", output.text())
        .with("stderr", output.error_text());
    let message = if output.is_success() { "" } else { "non-zero return code" };
    outcome = outcome.with("msg", message);
    if !output.is_success() {
        outcome = outcome.with("failed", true);
    }
    outcome
}
