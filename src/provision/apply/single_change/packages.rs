//! Installs packages, and reports failures with the errors of the package manager.

use crate::commands::{CommandLine, CommandResult, CommandRunner};
use crate::observe::packages::find_manager;
use crate::package_runner::{PackageError, PackageRunner, PackageStep};
use crate::{ApplyError, Host, Result};
use mesoform_plan::{Event, Failure, PackageManager, PackageNames, PackageState};
use std::path::PathBuf;
use std::time::{Duration, Instant};

/// Time limit for all commands together; networks and disks may be slow.
const INSTALL_TIMEOUT: Duration = Duration::from_secs(3600);
/// Minimum interval between two progress events.
const REPORT_INTERVAL: Duration = Duration::from_millis(500);
/// Output lines that a failure shows.
const MAX_SHOWN_LINES: usize = 12;

/// Installs the packages of `names` that are in `wanted`, a space-separated list. If another program creates one of the
/// files `unless` meanwhile, such as at the first boot, the host keeps what that has installed.
pub fn install(
    host: &mut Host,
    names: &PackageNames,
    unless: &[PathBuf],
    wanted: &str,
    on_event: &mut dyn FnMut(Event),
) -> Result<()> {
    let Some(manager) = find_manager(&host.tree)? else {
        let remedy = "install a supported package manager, or install the packages by hand";
        let failure = Failure::new(
            wanted,
            "the host has none of the supported package managers (apt-get, dnf, yum, apk)",
            remedy,
        );
        return Err(ApplyError::Step { failure });
    };
    let is_wanted = |name: &String| wanted.split(' ').any(|word| word == name.as_str());
    let packages: Vec<String> = names.of(manager).into_iter().filter(is_wanted).collect();
    let deadline = Instant::now() + INSTALL_TIMEOUT;
    let (commands, lock_timeout) = (host.commands.as_ref(), host.package_lock_timeout);
    let has_alternative = || unless.iter().any(|path| matches!(host.tree.entry(path), Ok(Some(_))));
    let had_alternative = has_alternative();
    let mut installer =
        Installer { commands, manager, on_event, deadline, lock_timeout, last_report: None };
    let mut result = installer.install(&packages);
    // A failed installation of our own may also leave such a file.
    let is_ours = || {
        let query = manager.query_command(packages.first()?);
        let (program, arguments) = query.split_first()?;
        let done = commands.run(&CommandLine::new(program, &[]).with_args(arguments)).ok()?;
        Some(done.code == Some(0) && manager.parse_state(&done.stdout) != PackageState::Absent)
    };
    if result.is_err() && !had_alternative && has_alternative() && is_ours() == Some(false) {
        let text =
            format!("{wanted}: not installed, since another program has installed an engine");
        on_event(Event::Note { text });
        result = Ok(());
    }
    // The packages may contain unit files.
    host.needs_reload = true;
    result
}

struct Installer<'a> {
    commands: &'a dyn CommandRunner,
    manager: PackageManager,
    on_event: &'a mut dyn FnMut(Event),
    deadline: Instant,
    lock_timeout: Duration,
    last_report: Option<Instant>,
}

impl Installer<'_> {
    fn install(&mut self, packages: &[String]) -> Result<()> {
        // Continue if the update fails, since the installation may succeed with old package lists.
        // If the installation fails, too, its error includes the errors of the update.
        let update_result = self.call(&self.manager.update_arguments())?;
        let install_result = self.call(&self.manager.add_arguments(packages))?;
        if install_result.code == Some(0) {
            if update_result.code != Some(0) {
                let cause = last_error(&update_result.stdout).unwrap_or("the cause is unknown");
                let text = format!("the package lists could not be updated: {cause}");
                (self.on_event)(Event::Note { text });
            }
            return Ok(());
        }
        let command = format!("{} install {}", self.manager.program(), packages.join(" "));
        Err(ApplyError::Step { failure: failure(command, &update_result, &install_result) })
    }

    /// Runs the package manager. In the result, `stdout` also has the lines of stderr.
    fn call(&mut self, arguments: &[String]) -> Result<CommandResult> {
        let runner = PackageRunner { lock_timeout: self.lock_timeout, repairs_dpkg: true };
        runner.run(
            |step| match step {
                PackageStep::Command => self.follow(self.manager.program(), arguments),
                PackageStep::Repair { program, args } => self.follow(program, args),
            },
            |done| (done.code != Some(0)).then(|| done.stdout.clone()),
        )
    }

    /// Runs a program once, and reports its progress.
    fn follow(&mut self, program: &str, arguments: &[impl AsRef<str>]) -> Result<CommandResult> {
        let (name, value) = PackageManager::ENVIRONMENT;
        let call = CommandLine::new(program, &[])
            .with_args(arguments)
            .with_env(name, value)
            .with_timeout(self.deadline.saturating_duration_since(Instant::now()));
        let (on_event, last_report) = (&mut *self.on_event, &mut self.last_report);
        let done = self.commands.follow(&call, &mut |line| {
            if last_report.is_none_or(|last_report| last_report.elapsed() >= REPORT_INTERVAL) {
                *last_report = Some(Instant::now());
                on_event(Event::Progress { text: line.to_owned() });
            }
        })?;
        if done.code != Some(0)
            && PackageError::from_output(&done.stdout) == Some(PackageError::Locked)
        {
            let text = last_error(&done.stdout).unwrap_or("waiting for another package manager");
            on_event(Event::Progress { text: format!("waiting: {text}") });
        }
        Ok(done)
    }
}

/// Lines that report errors, without progress output.
fn error_lines(output: &str) -> impl DoubleEndedIterator<Item = &str> {
    let patterns = ["E:", "W:", "Err:", "Error", "error", "ERROR", "dpkg:"];
    output
        .lines()
        .filter(move |line| patterns.iter().any(|pattern| line.trim_start().starts_with(pattern)))
}

fn last_error(output: &str) -> Option<&str> {
    error_lines(output).next_back().or_else(|| output.lines().next_back())
}

fn failure(
    command: String,
    update_result: &CommandResult,
    install_result: &CommandResult,
) -> Failure {
    let exit_reason = match install_result.code {
        Some(code) => format!("exited with code {code}"),
        None => "was killed".to_owned(),
    };
    let cause = last_error(&install_result.stdout)
        .map_or(exit_reason.clone(), |line| format!("{exit_reason}: {line}"));
    // If no mirror can be reached, `apt-get update` succeeds and prints warnings only.
    let all_output = format!(
        "{}{}",
        error_lines(&update_result.stdout).collect::<Vec<_>>().join("\n"),
        install_result.stdout
    );
    let remedy = PackageError::from_output(&all_output)
        .map_or("run the command by hand to see more", PackageError::remedy);
    let mut lines: Vec<&str> = error_lines(&update_result.stdout).collect();
    lines.extend(error_lines(&install_result.stdout));
    if lines.is_empty() {
        lines.extend(install_result.stdout.lines());
    }
    let skipped = lines.len().saturating_sub(MAX_SHOWN_LINES);
    let lines = lines.into_iter().skip(skipped).map(str::to_owned).collect();
    Failure { lines, ..Failure::new(command, cause, remedy) }
}
