//! Configures and starts the container engine of a host: Docker or Podman.

use super::files;
use crate::commands::{CommandLine, run_checked};
use crate::{ApplyError, Host, Machine, Result};
use mesoform_plan::{
    Change, ChangeKind, ContainerEngine, EngineFile, Event, Failure, HostState, Ownership, Plan,
    Registries, ResourceKind, Step, engine_settings, fingerprint, state_query,
};
use std::path::Path;
use std::time::Duration;

/// Time limit for the engine's start. Docker loads images and networks before it is ready.
const START_TIMEOUT: Duration = Duration::from_secs(170);
/// Journal lines that an error shows.
const JOURNAL_LINES: u32 = 30;

/// Writes or deletes the engine's settings file, or creates one of its parent folders.
pub fn write_settings(host: &mut Host, registries: &Registries, change: &Change) -> Result<()> {
    let observed = observe_engine(host)?;
    let path = Path::new(&change.subject);
    match engine_settings(registries, &observed) {
        Ok(Some(file)) if change.resource == ResourceKind::Directory => {
            match ContainerEngine::parent_folders(&file.path).iter().any(|folder| folder == path) {
                true => files::create_directory(host, path, &Ownership::root(0o755)),
                false => Ok(()),
            }
        }
        Ok(Some(EngineFile { path, content: None })) => host.tree.remove(&path),
        Ok(Some(EngineFile { path, content: Some(content) })) => {
            let ownership = observed.paths.get(&path).map_or(Ownership::root(0o644), |state| {
                Ownership::new(state.user.clone(), state.group.clone(), state.mode)
            });
            files::write(host, &path, &ownership, &content)
        }
        Ok(None) => Ok(()),
        Err(error) => {
            let remedy = "correct the file by hand, then run the same command again";
            let failure = Failure::new(error.path.display().to_string(), error.cause, remedy);
            Err(ApplyError::Step { failure })
        }
    }
}

/// The state of all container engines and their settings.
fn observe_engine(host: &Host) -> Result<HostState> {
    // The query does not depend on the registries.
    let step = Step::EngineSettings { registries: Registries::default() };
    host.observe(&state_query(&Plan::new("", "", vec![step])))
}

/// Enables and starts the engine, or makes a running one load its settings.
pub fn start_or_reload(
    host: &mut Host,
    change: &Change,
    on_event: &mut dyn FnMut(Event),
) -> Result<()> {
    let observed = observe_engine(host)?;
    let engine = ContainerEngine::expected(&observed);
    let (Some(unit), Some(file)) = (engine.unit(), engine.settings_file()) else { return Ok(()) };
    if change.kind == ChangeKind::Enable {
        host.systemd().set_enabled(unit, true)?;
        // systemd may not have loaded the unit file of a new package yet.
        host.needs_reload = true;
        host.reload_units()?;
        start(host, unit, on_event)?;
    } else {
        run_checked(host.commands.as_ref(), &reload_command(engine))?;
    }
    let inputs = fingerprint(&[file.to_owned()], &observed);
    host.record_inputs(unit, inputs.as_deref())
}

fn start(host: &Host, unit: &str, on_event: &mut dyn FnMut(Event)) -> Result<()> {
    let call = CommandLine::new("systemctl", &["start", "--", unit]).with_timeout(START_TIMEOUT);
    // `systemctl` prints nothing, but `follow` still calls `report` every few seconds.
    let text = format!("{unit} starts");
    let mut report = |_: &str| on_event(Event::Progress { text: text.clone() });
    let done = host.commands.follow(&call, &mut report)?;
    if done.code == Some(0) {
        return Ok(());
    }
    // `follow` returns the lines of both stdout and stderr in `stdout`.
    let cause =
        done.stdout.lines().next().unwrap_or("the container engine did not start").to_owned();
    let lines = host.journal(unit, JOURNAL_LINES).unwrap_or_default();
    Err(ApplyError::UnitFailed { unit: unit.to_owned(), cause, lines })
}

/// The command that makes the engine load its settings.
/// Containers keep running: Docker only reloads its registries, and the service of Podman's API
/// runs no containers.
fn reload_command(engine: ContainerEngine) -> CommandLine {
    match engine {
        ContainerEngine::Podman => {
            CommandLine::new("systemctl", &["try-restart", "--", "podman.service"])
        }
        _ => CommandLine::new("systemctl", &["reload", "--", "docker.service"]),
    }
}
