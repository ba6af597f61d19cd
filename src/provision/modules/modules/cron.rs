use crate::error::Result;
use crate::system::{Attributes, Mode};
use crate::{Argument, Arguments, Command, Diff, Module, ModuleError, Outcome, System};
use mesoform_value::text::to_bytes;
use serde_json::json;
use std::io::Write as _;
use std::path::{Path, PathBuf};

/// Manages a job in a crontab. A comment line above the job contains its name.
pub struct Cron;

/// The prefix of the comment that names a job.
const NAME_PREFIX: &str = "#Ansible: ";

impl Module for Cron {
    fn names(&self) -> &'static [&'static str] {
        &["cron"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const TIMES: &[&str] =
            &["annually", "daily", "hourly", "monthly", "reboot", "weekly", "yearly"];
        const ALL: &[&[Argument]] = &[&[
            Argument::text("name").required(),
            Argument::text("job").aliases(&["value"]),
            Argument::text("state").default("present").one_of(&["present", "absent"]),
            Argument::text("minute").default("*"),
            Argument::text("hour").default("*"),
            Argument::text("day").default("*").aliases(&["dom"]),
            Argument::text("month").default("*"),
            Argument::text("weekday").default("*").aliases(&["dow"]),
            Argument::text("special_time").one_of(TIMES),
            Argument::flag("reboot"),
            Argument::flag("disabled"),
            Argument::flag("env"),
            Argument::text("insertafter"),
            Argument::text("insertbefore"),
            Argument::text("user"),
            Argument::text("cron_file"),
            Argument::flag("backup"),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let name = arguments.value("name");
        let is_present = arguments.value("state") == "present";
        if is_present && arguments.text("job").is_none() {
            let message = "You must specify 'job' to install a new cron job or variable";
            return Err(ModuleError::new(message));
        }
        if is_present && arguments.has("cron_file") && !arguments.has("user") {
            let message = "To use cron_file=... parameter you must specify user=... as well";
            return Err(ModuleError::new(message));
        }
        let times = ["minute", "hour", "day", "month", "weekday"];
        if arguments.has("special_time") && times.iter().any(|name| arguments.value(name) != "*") {
            return Err(ModuleError::new(
                "special_time cannot be combined with times or days; remove one of them",
            ));
        }
        let table = Crontab::new(arguments);
        let old = table.read(system)?;
        let mut lines: Vec<String> = old.lines().map(str::to_owned).collect();
        if arguments.flag("env") {
            let value = arguments.text("job").filter(|_| is_present);
            set_variable(&mut lines, &name, value, arguments)?;
        } else {
            let job = is_present.then(|| table.job_line(arguments));
            set_job(&mut lines, &name, job);
        }
        let new: String = lines.iter().map(|line| format!("{line}\n")).collect();
        // cron ignores a last line without an end.
        let changed = new.lines().ne(old.lines()) || !(old.is_empty() || old.ends_with('\n'));
        let mut backup = None;
        if changed {
            if arguments.flag("backup") && !system.check {
                backup = Some(back_up(&old)?);
            }
            table.write(&new, system)?;
        }
        let job_name = |line: &String| line.strip_prefix(NAME_PREFIX).map(str::to_owned);
        let jobs: Vec<String> = lines.iter().filter_map(job_name).collect();
        let is_variable = |line: &&String| {
            let name = line.split_once('=').map(|(name, _)| name.trim());
            name.is_some_and(|name| !name.is_empty() && !name.contains([' ', '#', '*', '@', '/']))
        };
        let variables = lines.iter().filter(is_variable);
        let variables = variables.filter_map(|line| Some(line.split_once('=')?.0.trim()));
        let variables: Vec<&str> = variables.collect();
        let diff = (changed && system.diff).then(|| table.diff(old, new.clone()));
        let mut outcome = Outcome::new(changed).with("jobs", jobs).with("envs", json!(variables));
        outcome = outcome.with_diff(diff);
        if let Some(file) = arguments.text("cron_file") {
            outcome = outcome.with("cron_file", file);
            if changed && new.is_empty() {
                outcome = outcome.with("state", "absent");
            }
        }
        Ok(match backup {
            Some(path) => outcome.with("backup_file", path.display().to_string()),
            None => outcome,
        })
    }
}

/// Saves the old crontab in a temporary file, as Ansible does. Returns its path.
fn back_up(text: &str) -> Result<PathBuf> {
    let fail = || ModuleError::io("cannot write", std::env::temp_dir());
    let mut file = tempfile::Builder::new().prefix("crontab").tempfile().map_err(fail())?;
    file.write_all(&to_bytes(text)).map_err(fail())?;
    let (_, path) = file.keep().map_err(|error| fail()(error.error))?;
    Ok(path)
}

/// A user's crontab, or a file of `/etc/cron.d`.
struct Crontab {
    user: Option<String>,
    file: Option<PathBuf>,
}

impl Crontab {
    fn new(arguments: &Arguments) -> Self {
        let file = arguments.text("cron_file").map(|file| Path::new("/etc/cron.d").join(file));
        Self { user: arguments.text("user"), file }
    }

    /// Builds a `crontab` command for this crontab's user.
    fn command(&self, args: &[&str]) -> Command {
        let user = self.user.iter().flat_map(|user| ["-u", user]);
        Command::new("crontab").args(user).args(args)
    }

    fn read(&self, system: &System) -> Result<String> {
        if let Some(file) = &self.file {
            return Ok(system.read_text(file)?.unwrap_or_default());
        }
        let output = system.query(&self.command(&["-l"]))?;
        // Exit code 1: the user has no crontab.
        if output.code > 1 {
            return Err(ModuleError::new("Unable to read crontab"));
        }
        Ok(output.text())
    }

    fn write(&self, text: &str, system: &mut System) -> Result<()> {
        match &self.file {
            Some(file) if text.trim().is_empty() => system.remove(file),
            Some(file) => {
                let mode = system.stat(file)?.is_none().then_some(Mode::Exact(0o644));
                let attributes = Attributes { mode, ..Attributes::default() };
                system.write(&system.real_path(file)?, &to_bytes(text), &attributes).map(drop)
            }
            None => system.run_change(&self.command(&["-"]).stdin_text(text)).map(drop),
        }
    }

    fn diff(&self, before: String, after: String) -> Diff {
        let name = match (&self.file, &self.user) {
            (Some(file), _) => file.display().to_string(),
            (None, Some(user)) => format!("crontab for user \"{user}\""),
            (None, None) => "crontab".to_owned(),
        };
        let (before_header, after_header) = (format!("before: {name}"), format!("after: {name}"));
        Diff { before, after, before_header, after_header }
    }

    /// The line for the job that the task describes.
    fn job_line(&self, arguments: &Arguments) -> String {
        let job = arguments.value("job");
        let job = job.trim_end_matches(['\r', '\n']);
        let disabled = if arguments.flag("disabled") { "#" } else { "" };
        // Only the lines in `/etc/cron.d` name the user.
        let user = match (&self.file, &self.user) {
            (Some(_), Some(user)) => format!("{user} "),
            _ => String::new(),
        };
        let special = arguments.text("special_time");
        let special = special.or_else(|| arguments.flag("reboot").then(|| "reboot".to_owned()));
        if let Some(special) = special {
            return format!("{disabled}@{special} {user}{job}");
        }
        let times = ["minute", "hour", "day", "month", "weekday"].map(|name| arguments.value(name));
        format!("{disabled}{} {user}{job}", times.join(" "))
    }
}

/// Sets the line after the comment that names the job. If `job` is `None`, removes the comment and
/// that line. If an identical unnamed job exists, only adds the comment.
fn set_job(lines: &mut Vec<String>, name: &str, job: Option<String>) {
    let comment = format!("{NAME_PREFIX}{name}");
    let named = Vec::from_iter((0..lines.len()).rev().filter(|at| lines[*at] == comment));
    for at in &named {
        lines.splice(
            *at..lines.len().min(at + 2),
            job.iter().flat_map(|job| [comment.clone(), job.clone()]),
        );
    }
    if let Some(job) = job.filter(|_| named.is_empty()) {
        let has_name = |at: usize| at > 0 && lines[at - 1].starts_with(NAME_PREFIX);
        let unnamed = (0..lines.len()).find(|at| lines[*at] == job && !has_name(*at));
        match unnamed {
            Some(at) => lines.insert(at, comment),
            None => lines.extend([comment, job]),
        }
    }
}

/// Sets or removes an environment variable. A new variable is added next to the variable that
/// `insertbefore` or `insertafter` names, or else at the top.
fn set_variable(
    lines: &mut Vec<String>,
    name: &str,
    value: Option<String>,
    arguments: &Arguments,
) -> Result<()> {
    let sets =
        |line: &str, name: &str| line.split_once('=').is_some_and(|(key, _)| key.trim() == name);
    let find = |lines: &[String], name: &str| lines.iter().position(|line| sets(line, name));
    let find_neighbour = |lines: &[String], name: &str| {
        let missing = || ModuleError::new(format!("Variable named '{name}' not found."));
        find(lines, name).ok_or_else(missing)
    };
    let line = value.map(|value| format!("{name}=\"{value}\""));
    match (find(lines, name), line) {
        (Some(at), Some(line)) if lines[at] == line => {}
        (Some(_), Some(line)) => {
            lines.iter_mut().filter(|old| sets(old, name)).for_each(|old| old.clone_from(&line))
        }
        (_, None) => lines.retain(|line| !sets(line, name)),
        (None, Some(line)) => {
            let (before, after) = (arguments.text("insertbefore"), arguments.text("insertafter"));
            let at = match (before, after) {
                (Some(before), _) => find_neighbour(lines, &before)?,
                (None, Some(after)) => find_neighbour(lines, &after)? + 1,
                (None, None) => 0,
            };
            lines.insert(at, line);
        }
    }
    Ok(())
}
