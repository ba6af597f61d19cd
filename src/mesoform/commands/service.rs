//! Runs the services in the foreground, as their units do.

use crate::cli::ServiceArgs;
use crate::exit::Exit;
use crate::{log, supervisor};
use mesoform_settings::{Settings, load};
use std::path::Path;
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;

pub async fn quorum(args: ServiceArgs) -> anyhow::Result<Exit> {
    let (settings, shutdown) = init(&args.config)?;
    mesoform_quorum::run(settings, shutdown).await?;
    Ok(Exit::Success)
}

pub async fn master(args: ServiceArgs) -> anyhow::Result<Exit> {
    let (settings, shutdown) = init(&args.config)?;
    mesoform_master::run(settings, shutdown).await?;
    Ok(Exit::Success)
}

pub async fn scheduler(args: ServiceArgs) -> anyhow::Result<Exit> {
    let (settings, shutdown) = init(&args.config)?;
    mesoform_scheduler::run(settings, shutdown).await?;
    Ok(Exit::Success)
}

pub async fn agent(args: ServiceArgs) -> anyhow::Result<Exit> {
    let (settings, shutdown) = init(&args.config)?;
    mesoform_agent::run(settings, shutdown).await?;
    Ok(Exit::Success)
}

/// Starts logging, and reads the settings. The token tells the service to shut down. In a cluster on one machine, the
/// process also ends with its supervisor.
fn init<S: Settings>(config: &Path) -> anyhow::Result<(S, CancellationToken)> {
    supervisor::exit_when_gone();
    log::start();
    Ok((load(config)?, shutdown()?))
}

/// Returns a token that SIGTERM (systemd) or SIGINT (a terminal) cancels.
pub fn shutdown() -> anyhow::Result<CancellationToken> {
    let token = CancellationToken::new();
    let cancel = token.clone();
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    tokio::spawn(async move {
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
        cancel.cancel();
    });
    Ok(token)
}
