//! Completes the request to create a container with the settings that depend on the image and the
//! host.

use super::checked_mounts::CheckedMounts;
use super::image::Image;
use super::open_files;
use crate::container::{Container, Mount, Port, SANDBOX, SLICE, Source, create_folder_in};
use crate::engine::{Engine, EngineError, REQUEST_TIMEOUT};
use bollard::models::{
    ContainerCreateBody, HostConfig, ImageConfig, MountType, PortBinding, PortMap,
};
use bollard::query_parameters::ListNetworksOptions;
use std::path::{Path, PathBuf};

/// Init programs: they must be process 1 of their container, and reap zombies themselves.
const INIT_PROGRAMS: [&str; 7] =
    ["init", "systemd", "tini", "dumb-init", "catatonit", "docker-init", "s6-svscan"];
/// Network modes that are not the name of a network.
const NETWORK_MODES: [&str; 5] = ["host", "bridge", "none", "default", "private"];

/// The request to create the container. The engine mounts `checked_mounts` in place of the volumes'
/// host paths and sandbox folders, which a task could otherwise replace with symlinks between the
/// check and the mount (TOCTOU). With `None`, the engine mounts the original paths.
///
/// # Errors
/// A path must not be mounted, or cannot be created.
pub fn of(
    container: &Container,
    image: &Image,
    sandbox: &Path,
    checked_mounts: Option<&CheckedMounts>,
) -> Result<ContainerCreateBody, String> {
    let mut request = container.body.clone();
    let mut host = request.host_config.take().unwrap_or_default();
    host.binds = Some(binds(container, sandbox, checked_mounts.is_some())?);
    host.mounts = checked_mounts.map(|checked| mounts(container, checked));
    let exposed = image.config.exposed_ports.as_deref().unwrap_or_default();
    let bindings = port_bindings(&container.ports, exposed);
    if !bindings.is_empty() && has_own_network(&host) {
        request.exposed_ports.get_or_insert_default().extend(bindings.keys().cloned());
        host.port_bindings = Some(bindings);
    }
    open_files::add_default(&mut host);
    if host.init.is_none() {
        host.init = Some(!starts_init(&request, &image.config));
    }
    let image_dir = image.config.working_dir.as_deref().unwrap_or_default();
    if container.starts_in_sandbox && request.working_dir.is_none() && image_dir.is_empty() {
        request.working_dir = Some(SANDBOX.into());
    }
    request.host_config = Some(host);
    Ok(request)
}

fn has_own_network(host: &HostConfig) -> bool {
    host.network_mode
        .as_deref()
        .is_some_and(|mode| mode != "host" && !mode.starts_with("container:"))
}

/// Converts the checked mounts to entries of Docker's `Mounts` field, not of `Binds`. If the engine
/// does not see a source path, it rejects an entry of `Mounts`, but creates an empty folder for an
/// entry of `Binds`. `Mounts` cannot label files for SELinux, but the bind of the sandbox also
/// labels the folders in it.
fn mounts(container: &Container, checked: &CheckedMounts) -> Vec<bollard::models::Mount> {
    let mount = |(mount, path): (&Mount, &PathBuf)| bollard::models::Mount {
        typ: Some(MountType::BIND),
        source: Some(path.display().to_string()),
        target: Some(mount.target.clone()),
        read_only: Some(mount.read_only),
        ..Default::default()
    };
    container.replaceable_mounts().zip(&checked.paths).map(mount).collect()
}

/// The bind mounts of the sandbox and of the task's volumes, in Docker's format `SOURCE:TARGET:OPTIONS`, without the
/// volumes that have checked mounts.
fn binds(
    container: &Container,
    sandbox: &Path,
    has_checked_mounts: bool,
) -> Result<Vec<String>, String> {
    let selinux_option = if container.selinux { ",z" } else { "" };
    let mut binds = vec![format!("{}:{SANDBOX}:rw{selinux_option}", sandbox.display())];
    let mut errors = Vec::new();
    for Mount { source, target, read_only } in &container.mounts {
        let mode = if *read_only { "ro" } else { "rw" };
        let source = match source {
            source if has_checked_mounts && source.is_replaceable() => continue,
            Source::Host(path) => {
                let checked = container.host_paths.check(path, *read_only);
                checked.map(|()| (path.display().to_string(), ""))
            }
            Source::File(path) => Ok((path.display().to_string(), selinux_option)),
            Source::Sandbox(path) => create_folder_in(sandbox, path)
                .map(|path| (path.display().to_string(), selinux_option)),
            Source::Volume(name) => Ok((name.clone(), "")),
            Source::External(volume) => Ok((volume.name.clone(), "")),
            Source::Managed(folder) => {
                folder.resolve().map(|path| (path.display().to_string(), selinux_option))
            }
        };
        match source {
            Ok((source, label)) => binds.push(format!("{source}:{target}:{mode}{label}")),
            Err(error) => errors.push(error),
        }
    }
    if errors.is_empty() { Ok(binds) } else { Err(errors.join("; ")) }
}

/// The host ports for each port of the container, by its name in Docker, such as `80/tcp`. The container port 0 stands
/// for the next port with the same protocol that the image exposes (`exposed`) and that `ports` does not contain.
fn port_bindings(ports: &[Port], exposed: &[String]) -> PortMap {
    let mut exposed: Vec<(u16, &str)> =
        exposed.iter().filter_map(|name| exposed_port(name)).collect();
    exposed.retain(|(number, protocol)| {
        !ports.iter().any(|port| port.container == *number && port.protocol == *protocol)
    });
    exposed.sort_unstable();
    exposed.dedup();
    let mut bindings = PortMap::new();
    for port in ports {
        let container_port = match port.container {
            0 => {
                let next = exposed.iter().position(|(_, protocol)| port.protocol == *protocol);
                next.map_or(port.host, |next| exposed.remove(next).0)
            }
            number => number,
        };
        let binding = PortBinding { host_ip: None, host_port: Some(port.host.to_string()) };
        let name = format!("{container_port}/{}", port.protocol);
        bindings.entry(name).or_default().get_or_insert_default().push(binding);
    }
    bindings
}

/// Parses `80/tcp` or `80`.
fn exposed_port(name: &str) -> Option<(u16, &str)> {
    let (number, protocol) = name.split_once('/').unwrap_or((name, "tcp"));
    Some((number.parse().ok()?, protocol))
}

/// Whether the container's command is an init program.
fn starts_init(request: &ContainerCreateBody, image: &ImageConfig) -> bool {
    let entrypoint = request.entrypoint.as_ref().or(image.entrypoint.as_ref());
    let command = || request.cmd.as_ref().or(image.cmd.as_ref());
    let first = entrypoint.and_then(|list| list.first()).or_else(|| command()?.first());
    let name = first.and_then(|program| Path::new(program).file_name()?.to_str());
    name.is_some_and(|name| INIT_PROGRAMS.contains(&name))
}

/// If `error` shows that the engine or the image does not support an optional setting, removes this
/// setting from `request`, and returns its description for the log.
/// See [`Container`] for `fallback_user`.
pub fn drop_unsupported(
    error: &EngineError,
    request: &mut ContainerCreateBody,
    fallback_user: Option<&str>,
) -> Option<&'static str> {
    let message = error.to_string();
    let has = |names: &[&str]| names.iter().any(|name| message.contains(name));
    if let Some(fallback) = fallback_user
        && has(&["unable to find user"])
    {
        let user = Some(fallback.to_owned()).filter(|user| !user.is_empty());
        let changed = request.user != user;
        request.user = user;
        return changed.then_some("the user of its app, which is not in the image");
    }
    let host = request.host_config.as_mut()?;
    if host.init == Some(true) && has(&["docker-init", "container-init", "catatonit"]) {
        // Without an init, the container's first process only receives signals that it has handlers for.
        host.init = Some(false);
        return Some("an init");
    }
    // The engine of an ordinary user may not have access to the `cpu` controller.
    if host.cpu_shares.is_some() && has(&["controller `cpu`", "cpu.weight", "cpu.shares"]) {
        host.cpu_shares = None;
        return Some("its CPU shares");
    }
    // Podman can be configured to create no cgroups.
    if has(&["cgroup parent"]) && host.cgroup_parent.take_if(|parent| parent == SLICE).is_some() {
        return Some("the slice of tasks");
    }
    None
}

/// Checks that the container's network exists. If not, the error lists the existing networks.
///
/// # Errors
/// There is no such network.
pub async fn check_network(engine: &Engine, container: &Container) -> Result<(), String> {
    let host = container.body.host_config.as_ref();
    let Some(name) = host.and_then(|host| host.network_mode.as_deref()) else { return Ok(()) };
    if NETWORK_MODES.contains(&name) || name.contains(':') {
        return Ok(());
    }
    let list = engine.send_request(REQUEST_TIMEOUT, |docker| async move {
        docker.list_networks(None::<ListNetworksOptions>).await
    });
    let networks = list.await.map_err(|error| error.to_string())?;
    let matches_name = |network: &bollard::models::Network| {
        // Engines also accept an id prefix.
        let has_id =
            network.id.as_deref().is_some_and(|id| name.len() >= 12 && id.starts_with(name));
        network.name.as_deref() == Some(name) || has_id
    };
    if networks.iter().any(matches_name) {
        return Ok(());
    }
    let mut names: Vec<String> = networks.into_iter().filter_map(|network| network.name).collect();
    names.sort();
    Err(format!("there is no network '{name}' on this host; there are: {}", names.join(", ")))
}

/// Returns the message for a failed container start. Shortens common errors of the container runtime.
pub fn explain(error: &EngineError) -> String {
    let message = error.to_string();
    // The engine uses the same wording for missing programs on the host, such as `apparmor_parser`.
    // So check that the error is about the container process.
    if let Some((before, program)) = message.split_once("exec: \"")
        && before.contains("container process")
        && let Some((program, cause)) = program.split_once('"')
    {
        let program = program.rsplit('/').next().unwrap_or(program);
        if cause.contains("not found") || cause.contains("no such file") {
            return format!("command not found in the image: {program}");
        }
        if cause.contains("permission denied") {
            return format!("permission denied in the image: {program}");
        }
    }
    message
}

#[cfg(test)]
mod tests {
    use super::*;

    fn port(host: u16, container: u16, protocol: &str) -> Port {
        Port { host, container, protocol: protocol.into() }
    }

    /// `PORT/PROTOCOL=HOSTPORT` of all bindings.
    fn bindings(ports: &[Port], exposed: &[&str]) -> String {
        let exposed: Vec<String> = exposed.iter().map(|name| (*name).to_owned()).collect();
        let mut names: Vec<String> = port_bindings(ports, &exposed)
            .into_iter()
            .flat_map(|(name, to)| to.unwrap().into_iter().map(move |to| (name.clone(), to)))
            .map(|(name, to)| format!("{name}={}", to.host_port.unwrap()))
            .collect();
        names.sort();
        names.join(" ")
    }

    #[test]
    fn container_port_0_maps_to_the_next_port_that_the_image_exposes() {
        let ports = [
            port(31000, 0, "tcp"),
            port(31001, 53, "udp"),
            port(31002, 0, "tcp"),
            port(31003, 0, "tcp"),
        ];
        let names = bindings(&ports, &["443/tcp", "80/tcp"]);
        assert_eq!(names, "31003/tcp=31003 443/tcp=31002 53/udp=31001 80/tcp=31000");
    }

    #[test]
    fn container_port_0_maps_to_an_unused_port_with_the_same_protocol() {
        let ports = [
            port(31000, 0, "tcp"),
            port(31001, 80, "tcp"),
            port(31002, 0, "udp"),
            port(31003, 0, "udp"),
        ];
        let names = bindings(&ports, &["53/udp", "80/tcp", "80/udp", "443"]);
        assert_eq!(names, "443/tcp=31000 53/udp=31002 80/tcp=31001 80/udp=31003");
    }

    #[test]
    fn images_with_their_own_init_get_no_second_one() {
        let image = |entrypoint: &[&str], cmd: &[&str]| ImageConfig {
            entrypoint: Some(entrypoint.iter().map(|s| (*s).to_owned()).collect()),
            cmd: Some(cmd.iter().map(|s| (*s).to_owned()).collect()),
            ..Default::default()
        };
        let request = ContainerCreateBody::default();
        assert!(starts_init(&request, &image(&["/init"], &[])));
        assert!(starts_init(&request, &image(&[], &["/usr/bin/tini", "--", "x"])));
        assert!(!starts_init(&request, &image(&["nginx"], &["init"])));
        let own = ContainerCreateBody { entrypoint: Some(vec!["/bin/sh".into()]), ..request };
        assert!(!starts_init(&own, &image(&["/init"], &[])));
    }

    #[test]
    fn an_option_that_the_engine_refuses_is_dropped_once() {
        let host = HostConfig { init: Some(true), cpu_shares: Some(512), ..Default::default() };
        let mut request = ContainerCreateBody { host_config: Some(host), ..Default::default() };
        let refused = |message: &str| EngineError::Refused { message: message.into() };
        let init = refused("exec: \"docker-init\": executable file not found in $PATH");
        assert_eq!(drop_unsupported(&init, &mut request, None), Some("an init"));
        assert_eq!(drop_unsupported(&init, &mut request, None), None);
        let cpu = refused("crun: the requested cgroup controller `cpu` is not available");
        assert_eq!(drop_unsupported(&cpu, &mut request, None), Some("its CPU shares"));
        assert_eq!(request.host_config.unwrap().cpu_shares, None);
    }

    #[test]
    fn a_user_that_the_image_does_not_have_is_replaced_once() {
        let message = "unable to find user deploy: no matching entries in passwd file";
        let error = EngineError::Refused { message: message.into() };
        let replaced = |fallback: Option<&str>| {
            let mut request =
                ContainerCreateBody { user: Some("deploy".into()), ..Default::default() };
            let mut drop_user = || drop_unsupported(&error, &mut request, fallback).is_some();
            assert_eq!((drop_user(), drop_user()), (fallback.is_some(), false));
            request.user
        };
        assert_eq!(replaced(None).as_deref(), Some("deploy"), "the error is reported");
        assert_eq!(replaced(Some("")), None, "the image's own user");
        assert_eq!(replaced(Some("7:8")).as_deref(), Some("7:8"));
    }

    #[test]
    fn long_errors_are_shortened() {
        let message = "OCI runtime create failed: container_linux.go:380: starting container process \
                       caused: exec: \"foo\": executable file not found in $PATH: unknown";
        let error = EngineError::Refused { message: message.into() };
        assert_eq!(explain(&error), "command not found in the image: foo");
    }

    #[test]
    fn missing_programs_of_the_host_are_not_blamed_on_the_image() {
        let message = "AppArmor enabled on system but the docker-default profile could not be loaded: \
                       exec: \"apparmor_parser\": executable file not found in $PATH";
        let error = EngineError::Refused { message: message.into() };
        assert_eq!(explain(&error), error.to_string());
    }
}
