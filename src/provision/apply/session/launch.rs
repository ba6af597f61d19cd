use crate::commands::{CommandLine, CommandRunner, SystemCommands, run_checked};
use crate::runs::RunFolder;
use crate::{ApplyError, DocumentExecutor, Result};
use mesoform_plan::{DocumentRequest, Event, Outcome};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

/// Starts other processes of this binary. Tests have their own implementation.
pub trait JobLauncher {
    /// Starts the job of a run in a separate process, and does not wait for it.
    ///
    /// # Errors
    /// The process cannot be started.
    fn launch(&self, run: &RunFolder) -> Result<()>;

    /// How long a job may take to start. systemd on a busy host may need a while.
    fn start_timeout(&self) -> Duration {
        Duration::from_secs(30)
    }

    /// Interval at which the session reports the current change again while the job reports
    /// nothing. The operator's `mesoform` times out a host that sends nothing for 180 s, and a
    /// single change, such as the removal of many files, may take longer.
    fn repeat_interval(&self) -> Duration {
        Duration::from_secs(30)
    }

    /// Removes the systemd unit of a job that has ended. Called at the end of the session.
    fn remove_unit(&self, _run: &RunFolder) {}

    /// Returns the output of `mesoform report`.
    ///
    /// # Errors
    /// The process cannot be started, or its output is not JSON.
    fn report(&self) -> Result<serde_json::Value>;

    /// Reports the changes that a document would make (a dry run).
    ///
    /// # Errors
    /// Documents are not supported here.
    fn check_document(
        &self,
        _request: &DocumentRequest,
        _on_event: &mut dyn FnMut(Event),
    ) -> Result<Outcome> {
        Err(ApplyError::Protocol { cause: "documents are not supported here".to_owned() })
    }
}

/// systemd keeps a unit until all its processes are gone, so several attempts may be needed to
/// remove the unit.
const MAX_STOP_ATTEMPTS: u32 = 10;
const STOP_INTERVAL: Duration = Duration::from_millis(20);

/// Starts processes that survive the connection: transient units if systemd is PID 1, otherwise
/// processes in their own session.
pub struct DetachedJobs(pub Arc<dyn DocumentExecutor>);

impl JobLauncher for DetachedJobs {
    fn launch(&self, run: &RunFolder) -> Result<()> {
        let program = program_path()?;
        if Path::new("/run/systemd/system").is_dir() && start_as_unit(&program, run).is_ok() {
            return Ok(());
        }
        start_as_process(&program, run)
    }

    /// Despite `--collect`, systemd may keep an ended unit until the unit is next accessed, which may be much later.
    fn remove_unit(&self, run: &RunFolder) {
        if !Path::new("/run/systemd/system").is_dir() {
            return;
        }
        let stop = CommandLine::new("systemctl", &["stop", "--quiet", "--", &unit_name(run)]);
        for attempt in 0..MAX_STOP_ATTEMPTS {
            // The second attempt follows at once, since it usually finds that the unit is gone.
            if attempt > 1 {
                std::thread::sleep(STOP_INTERVAL);
            }
            // `systemctl stop` fails once systemd has unloaded the unit.
            if SystemCommands.run(&stop).map_or(true, |done| done.code != Some(0)) {
                break;
            }
        }
    }

    fn check_document(
        &self,
        request: &DocumentRequest,
        on_event: &mut dyn FnMut(Event),
    ) -> Result<Outcome> {
        Ok(self.0.execute(request, on_event))
    }

    fn report(&self) -> Result<serde_json::Value> {
        let call = CommandLine::new(&program_path()?.display().to_string(), &["report"]);
        let output = run_checked(&SystemCommands, &call)?.stdout;
        serde_json::from_str(output.trim()).map_err(|error| ApplyError::Command {
            command: call.line(),
            cause: format!("the output of `mesoform report` is not valid: {error}"),
        })
    }
}

fn program_path() -> Result<PathBuf> {
    std::env::current_exe().map_err(ApplyError::io("find", "/proc/self/exe"))
}

fn unit_name(run: &RunFolder) -> String {
    format!("mesoform-run-{}.service", run.id)
}

fn start_as_unit(program: &Path, run: &RunFolder) -> Result<()> {
    let unit = format!("--unit={}", unit_name(run));
    let dir = run.dir.display().to_string();
    // Background processes that a document starts keep running.
    let kill_mode = match run.document()?.is_some() {
        true => "--property=KillMode=process",
        false => "--property=KillMode=control-group",
    };
    let call =
        CommandLine::new("systemd-run", &["--no-block", "--collect", "--quiet", &unit, kill_mode])
            .with_args(&["--description=mesoform applies a plan", "--"])
            .with_args(&[&program.display().to_string(), "apply", "--job", &dir]);
    run_checked(&SystemCommands, &call).map(drop)
}

/// Starts the job as a child process. The job calls `setsid` to leave this process's Unix session.
fn start_as_process(program: &Path, run: &RunFolder) -> Result<()> {
    let mut child = Command::new(program)
        .args(["apply", "--job"])
        .arg(&run.dir)
        .current_dir("/")
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .map_err(ApplyError::io("start", program))?;
    // Reap the child, so that no zombie remains during the session.
    std::thread::spawn(move || child.wait());
    Ok(())
}
