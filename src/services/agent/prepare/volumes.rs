//! The volumes of a task without an image. The executor mounts them.

use crate::container::{self, CommandVolumes, HostPathPolicy, SecretFile, Source};
use crate::launcher::{Bind, LaunchSettings};
use mesoform_mesos::{ContainerInfo, DockerVolume};
use std::path::Path;

/// Returns the volumes that the executor mounts, and the secret files that these volumes need. The
/// executor's systemd unit may hide some host paths from the executor. Adds bind mounts for such
/// paths to `launch`, so that systemd mounts them in the task's folder.
///
/// # Errors
/// A volume is invalid or forbidden. The error is a message for users.
pub fn command_volumes(
    info: &ContainerInfo,
    launch: &mut LaunchSettings,
    host_paths: HostPathPolicy,
    supports_volumes: bool,
) -> Result<(CommandVolumes, Vec<SecretFile>), String> {
    let sandbox = launch.dir.join("sandbox");
    let (mut mounts, secrets) =
        container::volumes(info, &launch.dir, &sandbox).map_err(|errors| errors.join("; "))?;
    if !mounts.is_empty() && !supports_volumes {
        return Err(
            "volumes of tasks without an image need systemd; use paths of the host in the command"
                .into(),
        );
    }
    // Sort parents first, since a volume may be mounted inside another one.
    mounts.sort_by(|a, b| a.target.cmp(&b.target));
    for (index, mount) in mounts.iter_mut().enumerate() {
        let target = Path::new(&mount.target);
        if !target.starts_with(&sandbox) {
            // The mount hides the host's files at this path, so the policy must allow tasks to
            // change the path.
            let read_only = false;
            host_paths.check(target, read_only)?;
        }
        match &mut mount.source {
            Source::Host(path) if host_paths == HostPathPolicy::Any => {
                // The path may be one that the unit hides from the executor. So systemd mounts it in the task's folder,
                // and the executor takes it from there.
                let visible_path = launch.dir.join("host-paths").join(index.to_string());
                let source = std::mem::replace(path, visible_path.clone());
                let read_only = mount.read_only;
                launch.binds.push(Bind { source, target: visible_path, read_only });
            }
            Source::Host(path) => host_paths.check(path, mount.read_only)?,
            // The executor creates a missing sandbox folder later, since a fetched archive may
            // already contain the folder.
            Source::Sandbox(_) | Source::File(_) | Source::Managed(_) => {}
            Source::Volume(name) | Source::External(DockerVolume { name, .. }) => {
                return Err(format!("{name}: a task without an image cannot mount a named volume"));
            }
        }
    }
    Ok((CommandVolumes { mounts, host_paths, as_links: false }, secrets))
}
