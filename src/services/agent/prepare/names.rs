//! Lets a task use the cluster's names: its own `$HOST`, those of the DNS service, and the CA of their certificates.

use super::{Prepared, TaskDefaults};
use crate::container::{Container, HostResolver, Mount, Source};
use crate::executor::etc_files;
use std::path::{Path, PathBuf};

const CA_VARIABLE: &str = "MESOFORM_CA_FILE";
const CA_IN_CONTAINER: &str = "/mnt/mesos/ca.crt";

/// # Errors
/// A file cannot be written. The error is a message for users.
pub fn provide(prepared: &mut Prepared, defaults: &TaskDefaults) -> Result<(), String> {
    let dir = &prepared.launch.dir;
    let ca = defaults.ca.as_ref().and_then(|path| std::fs::read(path).ok());
    let ca = ca.map(|content| write(&dir.join("ca.crt"), &content)).transpose()?;
    if let Some(container) = &mut prepared.file.container {
        add_to_container(container, ca, defaults);
        return Ok(());
    }
    if let Some(path) = ca {
        let variable = prepared.file.environment.entry(CA_VARIABLE.to_owned());
        variable.or_insert(path.display().to_string());
    }
    if let Some((name, address)) = &defaults.own_host {
        let hosts = std::fs::read("/etc/hosts").unwrap_or_default();
        if !has_name(&String::from_utf8_lossy(&hosts), name) {
            let line = format!("\n{address} {name}\n");
            write(&etc_files::path(dir, "hosts"), &[&hosts, line.as_bytes()].concat())?;
        }
    }
    if let Some(resolver) = defaults.containers.dns.as_ref().and_then(HostResolver::read) {
        write(
            &etc_files::path(dir, "resolv.conf"),
            resolver.for_commands().to_string().as_bytes(),
        )?;
    }
    Ok(())
}

/// Gives running tasks the CA that has replaced theirs. Containers mount the file itself, so it is changed in place.
pub fn refresh_ca(ca: &Path, tasks: &Path) {
    let Ok(content) = std::fs::read(ca) else { return };
    for copy in std::fs::read_dir(tasks)
        .into_iter()
        .flatten()
        .flatten()
        .map(|task| task.path().join("ca.crt"))
    {
        if std::fs::read(&copy).is_ok_and(|old| old != content)
            && let Err(error) = std::fs::write(&copy, &content)
        {
            tracing::warn!(%error, "cannot update {}", copy.display());
        }
    }
}

fn add_to_container(container: &mut Container, ca: Option<PathBuf>, defaults: &TaskDefaults) {
    let is_mounted =
        |path| container.mounts.iter().any(|it| Path::new(path).starts_with(&it.target));
    let (has_own_hosts, has_own_folder) = (is_mounted("/etc/hosts"), is_mounted(CA_IN_CONTAINER));
    if let Some(path) = ca.filter(|_| !has_own_folder) {
        let (source, target) = (Source::File(path), CA_IN_CONTAINER.to_owned());
        container.mounts.push(Mount { source, target, read_only: true });
        // Of two equal variables, the app's own is the later one, and counts.
        let variable = format!("{CA_VARIABLE}={CA_IN_CONTAINER}");
        container.body.env.get_or_insert_default().insert(0, variable);
    }
    if let Some((name, address)) = defaults.own_host.as_ref().filter(|_| !has_own_hosts) {
        let hosts = container.body.host_config.get_or_insert_default();
        let hosts = hosts.extra_hosts.get_or_insert_default();
        if !hosts.iter().any(|entry| entry.split([':', '=']).next() == Some(name)) {
            hosts.push(format!("{name}:{address}"));
        }
    }
}

fn has_name(hosts: &str, name: &str) -> bool {
    let entries = hosts.lines().filter_map(|line| line.split('#').next());
    entries
        .flat_map(|entry| entry.split_whitespace().skip(1))
        .any(|it| it.eq_ignore_ascii_case(name))
}

fn write(path: &Path, content: &[u8]) -> Result<PathBuf, String> {
    mesoform_files::write_atomic(path, content, 0o644)
        .map_err(|error| format!("{} cannot be written: {error}", path.display()))?;
    Ok(path.to_owned())
}
