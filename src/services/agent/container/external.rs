//! External volumes, which a volume driver of the engine provides.

use super::HostPathPolicy;
use bollard::models::VolumeCreateRequest;
use mesoform_mesos::DockerVolume;
use std::collections::HashMap;

/// The file systems that the driver `local` may mount. Others would give access to the host's folders and disks.
const NETWORK_FILE_SYSTEMS: [&str; 5] = ["nfs", "nfs4", "cifs", "smb3", "ceph"];

/// The request that creates the volume, or finds the existing one.
pub fn volume_request(volume: &DockerVolume) -> VolumeCreateRequest {
    VolumeCreateRequest {
        name: Some(volume.name.clone()),
        driver: volume.driver.clone(),
        driver_opts: Some(options(volume)),
        ..VolumeCreateRequest::default()
    }
}

fn options(volume: &DockerVolume) -> HashMap<String, String> {
    let options = volume.driver_options.iter().flat_map(|options| &options.parameter);
    options.map(|option| (option.key.clone(), option.value.clone())).collect()
}

/// # Errors
/// The volume is invalid or forbidden. The error is a message for users.
pub(super) fn check(volume: &DockerVolume, host_paths: &HostPathPolicy) -> Result<(), String> {
    let name = &volume.name;
    // The engine would take such a name for a path of the host.
    if name.is_empty() || name.starts_with(['/', '.']) || name.contains(':') {
        return Err(format!("'{name}' is not a valid name of a volume"));
    }
    let options = options(volume);
    let is_local = volume.driver.as_deref().is_none_or(|driver| matches!(driver, "" | "local"));
    let is_on_network = options.get("type").is_some_and(|t| NETWORK_FILE_SYSTEMS.contains(&&**t))
        && options.get("o").is_none_or(|flags| !flags.contains("bind") && !flags.contains("move"))
        && options.keys().all(|key| matches!(key.as_str(), "type" | "o" | "device"));
    if is_local && !options.is_empty() && !is_on_network && *host_paths != HostPathPolicy::Any {
        return Err(format!(
            "volume '{name}': the driver 'local' may only mount {}; set mesoform_container_allow=host-paths to allow \
             other options",
            NETWORK_FILE_SYSTEMS.join(", ")
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use mesoform_mesos::{Parameter, Parameters};

    #[test]
    fn the_local_driver_gives_no_access_to_the_host() {
        let is_allowed = |name: &str, driver: &str, options: &[(&str, &str)]| {
            let option = |(key, value): &(&str, &str)| Parameter {
                key: (*key).into(),
                value: (*value).into(),
            };
            let driver_options =
                Some(Parameters { parameter: options.iter().map(option).collect() });
            let volume =
                DockerVolume { driver: Some(driver.into()), name: name.into(), driver_options };
            check(&volume, &HostPathPolicy::Except(Vec::new())).is_ok()
        };
        assert!(is_allowed("db", "local", &[]));
        assert!(is_allowed("db", "rexray", &[("size", "10")]));
        assert!(is_allowed(
            "db",
            "local",
            &[("type", "nfs"), ("o", "addr=files"), ("device", ":/db")]
        ));
        assert!(!is_allowed(
            "db",
            "local",
            &[("type", "nfs"), ("o", "rw,rbind"), ("device", "/srv")]
        ));
        assert!(!is_allowed("db", "", &[("type", "ext4"), ("device", "/dev/sda1")]));
        assert!(!is_allowed("/srv", "rexray", &[]));
    }
}
