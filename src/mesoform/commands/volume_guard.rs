//! Each command that destroys machines calls [`check`] first, unless it has `--delete-volumes`.

use super::api::ApiClient;
use super::app::volumes;
use super::majority::NoProgress;
use super::run::{OperatorDirUse, RunSettings, until_interrupted};
use super::spec::SpecBuilder;
use crate::cli::{ApiOptions, InventoryOptions, OutputOptions};
use crate::render::{self, one_line};
use mesoform_api::volumes::VolumeState;
use mesoform_cluster::{
    ClusterSpec, HostVolume, OperatorDir, RunEvent, Service, find_volumes, refuse_deletion,
    resolve, save_store_of,
};
use std::sync::Arc;
use std::time::Duration;

/// How long to wait for a scheduler. The cluster may be broken, and its machines cost money.
const SCHEDULER_TIMEOUT: Duration = Duration::from_secs(10);

/// Reads the volumes from `hosts`, and asks the scheduler about those that cannot be reached or have
/// left the inventory.
///
/// # Errors
/// A host has persistent volumes, or the last copy of an image that no other master can take.
pub async fn check(
    builder: &SpecBuilder,
    options: &InventoryOptions,
    output: OutputOptions,
    hosts: &[String],
) -> anyhow::Result<()> {
    let spec = resolve(&builder.inventory)?;
    // `up` creates the credentials before it starts any agent.
    if !OperatorDir::exists(&spec.state_dir) {
        return Ok(());
    }
    let settings = RunSettings::new(OperatorDirUse::MayBeMissing);
    let scope = builder.select_all(options);
    let run = scope.and_then(|scope| scope.run(options, Arc::new(NoProgress), settings));
    if let Ok(mut run) = builder.select_all(options).and_then(|scope| {
        scope.run(options, Arc::new(NoProgress), RunSettings::new(OperatorDirUse::MayBeMissing))
    }) {
        until_interrupted(&mut run, async |run| save_store_of(run, hosts).await).await?;
    }
    let (mut volumes, unread) = match run {
        Ok(mut run) => {
            until_interrupted(&mut run, async |run| find_volumes(run, hosts).await).await?
        }
        // For example, a machine has no address yet.
        Err(_) => (Vec::new(), hosts.to_vec()),
    };
    let may_answer = spec.hosts_with(Service::Scheduler).any(|host| !unread.contains(&host.name));
    if !unread.is_empty() && may_answer {
        let request = ask_scheduler(&spec, options.api(output), &unread);
        if let Ok(Ok(recorded)) = tokio::time::timeout(SCHEDULER_TIMEOUT, request).await {
            volumes.extend(recorded);
        }
    }
    refuse_deletion(&volumes, "keep these machines")?;
    if !unread.is_empty() {
        let message = format!("cannot look for persistent volumes on {}", unread.join(", "));
        render::observer(output).on_event(RunEvent::Notice { message });
    }
    Ok(())
}

async fn ask_scheduler(
    spec: &ClusterSpec,
    options: ApiOptions,
    hosts: &[String],
) -> anyhow::Result<Vec<HostVolume>> {
    let all = volumes::read(&ApiClient::new(&options).await?, "/").await?;
    let found = all.iter().filter(|volume| volume.state != VolumeState::Deleting).map(|volume| {
        let host = spec.hosts.iter().find(|host| host.hostname == volume.host);
        let host = host.map_or(&volume.host, |host| &host.name).clone();
        HostVolume { host, description: one_line(&volumes::describe(volume)) }
    });
    Ok(found.filter(|volume| hosts.contains(&volume.host)).collect())
}
