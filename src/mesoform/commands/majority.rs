//! Checks that the quorum keeps its majority before machines are stopped at their provider.

use super::run::{OperatorDirUse, RunSettings, until_interrupted};
use super::spec::SpecBuilder;
use crate::cli::{InventoryOptions, MajorityOptions};
use anyhow::Context as _;
use mesoform_cluster::membership::Stop;
use mesoform_cluster::{OperatorDir, RunEvent, RunObserver, check_machines, resolve};
use mesoform_provider::Device;
use std::sync::Arc;

/// Asks the voters over SSH, unless `devices` are the whole cluster.
///
/// # Errors
/// The quorum would lose its majority, or its state is unknown.
pub async fn check(
    builder: &SpecBuilder,
    options: &InventoryOptions,
    stop: Stop,
    devices: &[&Device],
    majority: MajorityOptions,
) -> anyhow::Result<()> {
    let Some(machines) = &builder.machines else { return Ok(()) };
    let spec = resolve(&builder.inventory)?;
    let hosts = machines.hosts_of(devices.iter().copied());
    let stays = |name: &String| !hosts.contains(name) && !machines.found.missing().contains(name);
    let is_whole_cluster = !spec.hosts.iter().any(|host| stays(&host.name));
    // `up` creates the credentials before it starts any voter.
    let has_cluster = OperatorDir::exists(&spec.state_dir);
    if majority.allow_majority_loss || is_whole_cluster || !has_cluster {
        return Ok(());
    }
    let scope = builder
        .select_all(options)
        .context("cannot ask the voters for their state (--allow-majority-loss skips this)")?;
    let settings = RunSettings::new(OperatorDirUse::MayBeMissing);
    let mut run = scope.run(options, Arc::new(NoProgress), settings)?;
    until_interrupted(&mut run, async |run| check_machines(run, stop, &hosts).await).await
}

/// Keeps the check out of the command's output.
pub struct NoProgress;

impl RunObserver for NoProgress {
    fn on_event(&self, _: RunEvent) {}
}
