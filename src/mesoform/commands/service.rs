//! Runs the services in the foreground, as their units do.

use crate::cli::service::{DnsArgs, RemovableArgs, ServiceArgs};
use crate::exit::Exit;
use crate::log;
use mesoform_endpoints::{Feed, Role};
use mesoform_settings::{BalancerSettings, Settings, load};
use mesoform_supervise::SUPERVISOR_FD;
use std::fs::File;
use std::io::{ErrorKind, Read};
use std::os::fd::{FromRawFd, OwnedFd, RawFd};
use std::path::Path;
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

pub async fn agent(args: RemovableArgs) -> anyhow::Result<Exit> {
    let (settings, shutdown): (mesoform_settings::AgentSettings, _) = init(&args.service.config)?;
    if args.tear_down {
        mesoform_agent::tear_down(settings).await?;
    } else {
        let feed = settings.privacy.as_ref().map(|privacy| privacy.feed.clone());
        mesoform_agent::run(settings, shutdown).await?;
        if let Some(feed) = feed {
            Feed::announce_shutdown(&feed, Role::Agent).await;
        }
    }
    Ok(Exit::Success)
}

pub async fn overlay(args: RemovableArgs) -> anyhow::Result<Exit> {
    let (settings, shutdown) = init(&args.service.config)?;
    match args.tear_down {
        true => mesoform_overlay::tear_down(settings).await?,
        false => mesoform_overlay::run(settings, shutdown).await?,
    }
    Ok(Exit::Success)
}

pub async fn dns(args: DnsArgs) -> anyhow::Result<Exit> {
    if args.tear_down {
        mesoform_dns::tear_down_host().await?;
    } else if args.set_up {
        mesoform_dns::set_up_host(&load(&args.service.config)?).await?;
    } else {
        let (settings, shutdown): (mesoform_settings::DnsSettings, _) = init(&args.service.config)?;
        let feed = settings.feed.clone();
        mesoform_dns::run(settings, shutdown).await?;
        Feed::announce_shutdown(&feed, Role::Dns).await;
    }
    Ok(Exit::Success)
}

pub async fn balancer(args: RemovableArgs) -> anyhow::Result<Exit> {
    let (settings, shutdown): (BalancerSettings, _) = init(&args.service.config)?;
    match args.tear_down {
        true => Feed::leave(&settings.feed, Role::Balancer).await,
        false => mesoform_balancer::run(settings, shutdown).await?,
    }
    Ok(Exit::Success)
}

/// Starts logging, and reads the settings. The returned token tells the service to shut down. In a
/// cluster on one machine, the process also exits when its supervisor (`mesoform up`) exits.
fn init<S: Settings>(config: &Path) -> anyhow::Result<(S, CancellationToken)> {
    exit_with_supervisor();
    log::start();
    Ok((load(config)?, super::shutdown::token()?))
}

/// Starts a thread that ends this process when the supervisor of a cluster on one machine has exited. Each service
/// inherits a socket whose other end only the supervisor holds, so the socket closes no matter how the supervisor ends.
/// Does nothing without a supervisor.
fn exit_with_supervisor() {
    let fd = std::env::var(SUPERVISOR_FD).ok().and_then(|fd| fd.parse::<RawFd>().ok());
    let Some(fd) = fd else { return };
    std::thread::spawn(move || {
        // SAFETY: the supervisor passed this descriptor to this process, and no other code uses it.
        let mut socket = File::from(unsafe { OwnedFd::from_raw_fd(fd) });
        // The supervisor writes nothing, so the read returns when it has closed its end.
        while matches!(socket.read(&mut [0]), Err(error) if error.kind() == ErrorKind::Interrupted)
        {
        }
        std::process::exit(0);
    });
}
