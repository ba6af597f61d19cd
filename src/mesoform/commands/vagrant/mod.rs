//! `mesoform vagrant`: a cluster on local machines.

mod documents;
mod remove;
mod show;
mod ssh;
mod up;

use crate::cli::{
    InventoryOptions, LoginOptions, OutputFormat, OutputOptions, VagrantAction, VagrantArgs,
};
use crate::commands::ctrl_c::ctrl_c;
use crate::exit::{CommandError, Exit};
use crate::render;
use anyhow::{Context as _, bail};
use mesoform_cluster::{RunEvent, RunObserver};
use mesoform_machines::{Event, Folder, SavedOptions};
use std::pin::pin;
use std::time::{Duration, Instant};

/// Maximum number of concurrent connections.
const FORKS: u16 = 32;
/// How long Vagrant may take after Ctrl-C to remove the machines that it was creating.
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(120);
/// Ctrl-C reaches both this process and its children, and a child may exit first. This is how long to wait for our own
/// SIGINT after a child has failed.
const SIGNAL_DELAY: Duration = Duration::from_millis(200);

pub async fn run(args: VagrantArgs) -> anyhow::Result<Exit> {
    if std::env::var_os("MESOFORM_LOG").is_some() {
        crate::log::start();
    }
    let folder = Folder::at(&std::env::current_dir()?);
    match args.action.unwrap_or(VagrantAction::Up(args.up)) {
        VagrantAction::Up(args) => up::run(&folder, args).await,
        VagrantAction::Status(output) => show::run(&folder, output).await,
        VagrantAction::Ssh { name, command } => ssh::run(&folder, &name, &command),
        VagrantAction::Halt(output) => halt(&folder, output).await,
        VagrantAction::Destroy { yes, delete_volumes, output } => {
            remove::run(&folder, yes, delete_volumes, output).await
        }
        VagrantAction::Validate => validate(&folder).await,
    }
}

async fn halt(folder: &Folder, output: OutputOptions) -> anyhow::Result<Exit> {
    check_machines_usable(folder)?;
    let _lock = folder.lock()?;
    let (backend, observer) = (folder.backend()?, render::observer(output));
    let report = |event| report_event(&*observer, event);
    phase(&*observer, "halt", "Shut the machines down", backend.halt(&report)).await?;
    // Ends the live progress.
    drop(observer);
    print_done(output, "halted", "the machines are off; `mesoform vagrant up` starts them again\n")
}

async fn validate(folder: &Folder) -> anyhow::Result<Exit> {
    let _lock = folder.lock()?;
    folder.prepare(SavedOptions::default())?;
    folder.backend()?.validate().await?;
    render::print_result(&format!("{} is valid\n", folder.path().display()))?;
    Ok(Exit::Success)
}

fn all_hosts(folder: &Folder) -> InventoryOptions {
    InventoryOptions {
        inventory: vec![folder.inventory().display().to_string()],
        limit: None,
        extra_vars: Vec::new(),
        forks: FORKS,
        login: LoginOptions::default(),
    }
}

/// # Errors
/// There are no machines, or this user cannot use them.
fn check_machines_usable(folder: &Folder) -> anyhow::Result<()> {
    if !folder.inventory().exists() && !folder.has_machines() {
        bail!(
            "there are no machines in {}; `mesoform vagrant up` creates them",
            folder.path().display()
        );
    }
    Ok(folder.check_user()?)
}

/// Runs `work`, and reports its start and end as a phase, like `mesoform up`. Ctrl-C stops `work`.
async fn phase<T, E>(
    observer: &dyn RunObserver,
    phase: &'static str,
    title: &'static str,
    work: impl Future<Output = Result<T, E>>,
) -> anyhow::Result<T>
where
    anyhow::Error: From<E>,
{
    let started_at = Instant::now();
    observer.on_event(RunEvent::Phase { phase, title });
    let (mut work, mut interrupt) = (pin!(work), pin!(ctrl_c()));
    let result = tokio::select! {
        biased;
        interrupted = &mut interrupt => {
            interrupted.context("cannot wait for Ctrl-C")?;
            wait_for_cleanup(observer, work).await;
            bail!(interruption_error());
        }
        result = &mut work => result,
    };
    // Ctrl-C may have ended a program that `work` runs before this process noticed the signal.
    if result.is_err() && tokio::time::timeout(SIGNAL_DELAY, interrupt).await.is_ok() {
        bail!(interruption_error());
    }
    let result = result?;
    let millis = u64::try_from(started_at.elapsed().as_millis()).unwrap_or(u64::MAX);
    observer.on_event(RunEvent::PhaseDone { phase, title, millis });
    Ok(result)
}

fn interruption_error() -> CommandError {
    let message =
        "interrupted; run the same command again to continue, or `mesoform vagrant destroy`";
    CommandError::Interrupted(message.to_owned())
}

/// Waits until the programs that `work` runs have cleaned up. The terminal has sent Ctrl-C to them,
/// too. If they were killed at once, they could leave a machine behind that Vagrant has no record
/// of. Another Ctrl-C ends the wait.
async fn wait_for_cleanup(observer: &dyn RunObserver, work: impl Future) {
    let message =
        "interrupted; waiting until the current step has cleaned up (Ctrl-C again ends it at once)";
    observer.on_event(RunEvent::Notice { message: message.to_owned() });
    tokio::select! {
        _ = work => {}
        _ = ctrl_c() => {}
        () = tokio::time::sleep(CLEANUP_TIMEOUT) => {}
    }
}

fn report_event(observer: &dyn RunObserver, event: Event) {
    observer.on_event(match event {
        Event::Progress { name, text } => RunEvent::Host { host: name, text },
        Event::Notice(message) => RunEvent::Notice { message },
    });
}

fn print_done(output: OutputOptions, event: &str, text: &str) -> anyhow::Result<Exit> {
    match output.output {
        OutputFormat::Json => render::json_line(&serde_json::json!({ "event": event })),
        OutputFormat::Text => render::print_result(text)?,
    }
    Ok(Exit::Success)
}
