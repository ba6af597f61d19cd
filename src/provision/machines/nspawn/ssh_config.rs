use super::container::Container;
use super::keys;
use crate::MachineError;
use std::fmt::Write;
use std::fs;
use std::path::Path;

/// Returns an ssh_config for the machines, and writes their known_hosts file.
pub(super) fn ssh_config(dir: &Path, containers: &[Container]) -> Result<String, MachineError> {
    let known_hosts = dir.join("known_hosts");
    let (mut config, mut host_keys) = (String::new(), String::new());
    for container in containers {
        let path = container.host_key_file();
        let key = fs::read_to_string(&path).map_err(MachineError::file(path))?;
        let _ = writeln!(host_keys, "{} {}", container.address, key.trim());
        let _ = write!(
            config,
            "Host {}\n  HostName {}\n  User root\n  IdentityFile {}\n  IdentitiesOnly yes\n  \
             UserKnownHostsFile {}\n  GlobalKnownHostsFile none\n  StrictHostKeyChecking yes\n\n",
            container.name,
            container.address,
            dir.join(keys::PRIVATE_KEY).display(),
            known_hosts.display()
        );
    }
    fs::write(&known_hosts, host_keys).map_err(MachineError::file(known_hosts))?;
    Ok(config)
}
