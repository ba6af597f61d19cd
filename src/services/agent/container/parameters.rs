//! Options of `docker run` in Marathon's `parameters`.

use super::{Mount, Port, Source};
use bollard::models::{
    ContainerCreateBody, DeviceMapping, EndpointIpamConfig, EndpointSettings, HostConfig,
    HostConfigCgroupnsModeEnum, HostConfigLogConfig, ResourcesUlimits,
};
use mesoform_mesos::Parameter;
use std::collections::HashMap;
use std::path::PathBuf;

/// A request for a container while the options are being applied to it.
#[derive(Default)]
pub struct ContainerDraft {
    pub body: ContainerCreateBody,
    pub host: HostConfig,
    pub mounts: Vec<Mount>,
    pub ports: Vec<Port>,
    pub network: Option<String>,
    /// The container's settings in `network`.
    pub endpoint: EndpointSettings,
}

/// Applies the value of an option to the draft. In the closures of [`OPTIONS`], `d` is the draft
/// and `v` is the value.
type Apply = fn(&mut ContainerDraft, &str) -> Result<(), String>;

struct RunOption {
    names: &'static [&'static str],
    /// Whether trailing spaces are preserved in a value of the form `NAME=TEXT`.
    keeps_trailing_spaces: bool,
    /// Whether this value of the option gives the container control of the host.
    gives_control: fn(&str) -> bool,
    apply: Apply,
}

/// An option that never gives the container control of the host.
const fn basic(names: &'static [&'static str], apply: Apply) -> RunOption {
    RunOption { names, keeps_trailing_spaces: false, gives_control: |_| false, apply }
}

/// Same as [`basic`], but preserves trailing spaces in `NAME=TEXT`.
const fn text(names: &'static [&'static str], apply: Apply) -> RunOption {
    RunOption { keeps_trailing_spaces: true, ..basic(names, apply) }
}

/// An option that can give the container control of the host, depending on its value.
const fn restricted(
    names: &'static [&'static str],
    gives_control: fn(&str) -> bool,
    apply: Apply,
) -> RunOption {
    RunOption { names, keeps_trailing_spaces: false, gives_control, apply }
}

/// Options that are rejected, with the reason.
const UNSUPPORTED: [(&[&str], &str); 4] = [
    (&["restart"], "mesoform restarts tasks itself"),
    (&["name"], "mesoform names containers itself; use `hostname` or `network-alias`"),
    (&["detach", "d"], "mesoform starts containers itself"),
    (&["attach", "a"], "the output is in the sandbox, and tasks have no input"),
];

const OPTIONS: &[RunOption] = &[
    basic(&["add-host"], |d, v| push(&mut d.host.extra_hosts, v)),
    restricted(&["cap-add"], |v| !is_default_capability(v), |d, v| push(&mut d.host.cap_add, v)),
    basic(&["cap-drop"], |d, v| push(&mut d.host.cap_drop, v)),
    restricted(&["cgroup-parent"], |_| true, |d, v| set(&mut d.host.cgroup_parent, v.to_owned())),
    restricted(
        &["cgroupns"],
        |v| v != "private",
        |d, v| {
            let mode = match v {
                "private" => HostConfigCgroupnsModeEnum::PRIVATE,
                "host" => HostConfigCgroupnsModeEnum::HOST,
                _ => return Err("it must be `private` or `host`".into()),
            };
            set(&mut d.host.cgroupns_mode, mode)
        },
    ),
    basic(&["cpu-period"], |d, v| set(&mut d.host.cpu_period, number(v)?)),
    basic(&["cpu-quota"], |d, v| set(&mut d.host.cpu_quota, number(v)?)),
    basic(&["cpu-shares", "c"], |d, v| set(&mut d.host.cpu_shares, number(v)?)),
    basic(&["cpus"], |d, v| {
        let cpus: f64 = v.parse().map_err(|_| "it must be a number, such as 1.5")?;
        set(&mut d.host.nano_cpus, (cpus * 1e9) as i64)
    }),
    basic(&["cpuset-cpus"], |d, v| set(&mut d.host.cpuset_cpus, v.to_owned())),
    basic(&["cpuset-mems"], |d, v| set(&mut d.host.cpuset_mems, v.to_owned())),
    restricted(&["device"], |_| true, |d, v| push(&mut d.host.devices, device(v))),
    basic(&["dns"], |d, v| push(&mut d.host.dns, v)),
    basic(&["dns-opt", "dns-option"], |d, v| push(&mut d.host.dns_options, v)),
    basic(&["dns-search"], |d, v| push(&mut d.host.dns_search, v)),
    basic(&["domainname"], |d, v| set(&mut d.body.domainname, v.to_owned())),
    basic(&["entrypoint"], |d, v| set(&mut d.body.entrypoint, vec![v.to_owned()])),
    text(&["env", "e"], |d, v| push(&mut d.body.env, v)),
    basic(&["expose"], |d, v| {
        let port = if v.contains('/') { v.to_owned() } else { format!("{v}/tcp") };
        push(&mut d.body.exposed_ports, port)
    }),
    basic(&["group-add"], |d, v| push(&mut d.host.group_add, v)),
    basic(&["hostname", "h"], |d, v| set(&mut d.body.hostname, v.to_owned())),
    basic(&["init"], |d, v| set(&mut d.host.init, parse_bool(v)?)),
    // Ignored: as in Mesos, the task's standard input is empty.
    basic(&["interactive", "i"], |_, v| parse_bool(v).map(drop)),
    basic(&["ip"], |d, v| set(&mut ipam(d).ipv4_address, v.to_owned())),
    basic(&["ip6"], |d, v| set(&mut ipam(d).ipv6_address, v.to_owned())),
    restricted(
        &["ipc"],
        |v| !matches!(v, "private" | "none" | "shareable"),
        |d, v| set(&mut d.host.ipc_mode, v.to_owned()),
    ),
    text(&["label", "l"], |d, v| {
        let (key, value) = v.split_once('=').unwrap_or((v, ""));
        insert(&mut d.body.labels, key, value)
    }),
    basic(&["link"], |d, v| push(&mut d.host.links, v)),
    basic(&["log-driver"], |d, v| set(&mut log_config(&mut d.host).typ, v.to_owned())),
    text(&["log-opt"], |d, v| {
        let (key, value) = pair(v)?;
        insert(&mut log_config(&mut d.host).config, key, value)
    }),
    basic(&["memory", "m"], |d, v| set(&mut d.host.memory, bytes(v)?)),
    basic(&["memory-reservation"], |d, v| set(&mut d.host.memory_reservation, bytes(v)?)),
    basic(&["memory-swap"], |d, v| {
        set(&mut d.host.memory_swap, if v == "-1" { -1 } else { bytes(v)? })
    }),
    basic(&["memory-swappiness"], |d, v| set(&mut d.host.memory_swappiness, number(v)?)),
    restricted(
        &["net", "network"],
        |v| v.starts_with("container:"),
        |d, v| set(&mut d.network, v.to_owned()),
    ),
    basic(&["network-alias", "net-alias"], |d, v| push(&mut d.endpoint.aliases, v)),
    restricted(
        &["oom-score-adj"],
        |v| v.starts_with('-'),
        |d, v| set(&mut d.host.oom_score_adj, number(v)?),
    ),
    restricted(&["pid"], |_| true, |d, v| set(&mut d.host.pid_mode, v.to_owned())),
    basic(&["pids-limit"], |d, v| set(&mut d.host.pids_limit, number(v)?)),
    restricted(
        &["privileged"],
        |v| parse_bool(v) != Ok(false),
        |d, v| set(&mut d.host.privileged, parse_bool(v)?),
    ),
    basic(&["publish", "p"], |d, v| {
        d.ports.push(publish(v)?);
        Ok(())
    }),
    basic(&["publish-all", "P"], |d, v| set(&mut d.host.publish_all_ports, parse_bool(v)?)),
    basic(&["read-only"], |d, v| set(&mut d.host.readonly_rootfs, parse_bool(v)?)),
    // Ignored: ended containers are always removed.
    basic(&["rm"], |_, v| parse_bool(v).map(drop)),
    restricted(&["runtime"], |_| true, |d, v| set(&mut d.host.runtime, v.to_owned())),
    restricted(
        &["security-opt"],
        |v| !v.starts_with("no-new-privileges"),
        |d, v| push(&mut d.host.security_opt, v),
    ),
    basic(&["shm-size"], |d, v| set(&mut d.host.shm_size, bytes(v)?)),
    basic(&["stop-signal"], |d, v| set(&mut d.body.stop_signal, v.to_owned())),
    basic(&["storage-opt"], |d, v| {
        let (key, value) = pair(v)?;
        insert(&mut d.host.storage_opt, key, value)
    }),
    basic(&["sysctl"], |d, v| {
        let (key, value) = pair(v)?;
        insert(&mut d.host.sysctls, key, value)
    }),
    basic(&["tmpfs"], |d, v| {
        let (path, options) = v.split_once(':').unwrap_or((v, ""));
        insert(&mut d.host.tmpfs, path, options)
    }),
    basic(&["tty", "t"], |d, v| set(&mut d.body.tty, parse_bool(v)?)),
    basic(&["ulimit"], |d, v| push(&mut d.host.ulimits, ulimit(v)?)),
    basic(&["user", "u"], |d, v| set(&mut d.body.user, v.to_owned())),
    restricted(&["userns"], |_| true, |d, v| set(&mut d.host.userns_mode, v.to_owned())),
    restricted(&["uts"], |_| true, |d, v| set(&mut d.host.uts_mode, v.to_owned())),
    // `HostPathPolicy` decides which paths of the host may be mounted.
    basic(&["volume", "v"], |d, v| {
        if v.starts_with('/') && !v.contains(':') {
            // An anonymous volume, which is removed with the container.
            return push(&mut d.body.volumes, v);
        }
        d.mounts.push(volume(v)?);
        Ok(())
    }),
    // For named volumes.
    basic(&["volume-driver"], |d, v| set(&mut d.host.volume_driver, v.to_owned())),
    restricted(&["volumes-from"], |_| true, |d, v| push(&mut d.host.volumes_from, v)),
    basic(&["workdir", "w"], |d, v| set(&mut d.body.working_dir, v.to_owned())),
];

/// Applies all parameters, and returns all errors. `allow_privileged`: containers may get control of the host.
pub fn apply(
    draft: &mut ContainerDraft,
    parameters: &[Parameter],
    allow_privileged: bool,
) -> Vec<String> {
    parameters
        .iter()
        .filter_map(|parameter| apply_one(draft, parameter, allow_privileged).err())
        .collect()
}

fn apply_one(
    draft: &mut ContainerDraft,
    parameter: &Parameter,
    allow_privileged: bool,
) -> Result<(), String> {
    let name = parameter.key.trim_start_matches('-');
    if let Some((_, reason)) = UNSUPPORTED.iter().find(|(names, _)| names.contains(&name)) {
        return Err(format!("the parameter '{name}' is not supported: {reason}"));
    }
    let Some(option) = OPTIONS.iter().find(|option| option.names.contains(&name)) else {
        let names: Vec<&str> =
            OPTIONS.iter().filter_map(|option| option.names.first().copied()).collect();
        return Err(format!(
            "the parameter '{name}' is unknown; supported are {}",
            names.join(", ")
        ));
    };
    let value = match option.keeps_trailing_spaces && parameter.value.contains('=') {
        true => parameter.value.trim_start(),
        false => parameter.value.trim(),
    };
    if !allow_privileged && (option.gives_control)(value) {
        return Err(format!(
            "the parameter '{name}' gives a container control of the host; set \
             mesoform_container_allow=privileged to allow it"
        ));
    }
    (option.apply)(draft, value)
        .map_err(|cause| format!("the parameter '{name}' is invalid: {cause}"))
}

/// Whether Docker grants this capability by default.
fn is_default_capability(name: &str) -> bool {
    let upper = name.to_ascii_uppercase();
    matches!(
        upper.strip_prefix("CAP_").unwrap_or(&upper),
        "AUDIT_WRITE"
            | "CHOWN"
            | "DAC_OVERRIDE"
            | "FOWNER"
            | "FSETID"
            | "KILL"
            | "MKNOD"
            | "NET_BIND_SERVICE"
            | "NET_RAW"
            | "SETFCAP"
            | "SETGID"
            | "SETPCAP"
            | "SETUID"
            | "SYS_CHROOT"
    )
}

#[allow(clippy::unnecessary_wraps, reason = "the last call of most options")]
fn set<T>(field: &mut Option<T>, value: T) -> Result<(), String> {
    *field = Some(value);
    Ok(())
}

#[allow(clippy::unnecessary_wraps, reason = "the last call of most options")]
fn push<T>(field: &mut Option<Vec<T>>, value: impl Into<T>) -> Result<(), String> {
    field.get_or_insert_default().push(value.into());
    Ok(())
}

#[allow(clippy::unnecessary_wraps, reason = "the last call of most options")]
fn insert(
    field: &mut Option<HashMap<String, String>>,
    key: &str,
    value: &str,
) -> Result<(), String> {
    field.get_or_insert_default().insert(key.to_owned(), value.to_owned());
    Ok(())
}

/// Returns the log settings, inserting the default if there are none.
fn log_config(host: &mut HostConfig) -> &mut HostConfigLogConfig {
    host.log_config.get_or_insert_default()
}

/// Returns the endpoint's IP address management (IPAM) settings, inserting the default if there are none.
fn ipam(draft: &mut ContainerDraft) -> &mut EndpointIpamConfig {
    draft.endpoint.ipam_config.get_or_insert_default()
}

fn pair(value: &str) -> Result<(&str, &str), String> {
    value.split_once('=').ok_or_else(|| "it must be NAME=VALUE".to_owned())
}

fn number(value: &str) -> Result<i64, String> {
    value.parse().map_err(|_| "it must be a whole number".to_owned())
}

/// As for `docker run`, an option without a value is true.
fn parse_bool(value: &str) -> Result<bool, String> {
    match value.to_ascii_lowercase().as_str() {
        "" | "true" | "1" | "t" => Ok(true),
        "false" | "0" | "f" => Ok(false),
        _ => Err("it must be `true` or `false`".into()),
    }
}

/// A size such as `64m`, `1g` or `1024`, optionally followed by `b`.
fn bytes(value: &str) -> Result<i64, String> {
    let invalid = || "it must be a size, such as 64m or 1g".to_owned();
    let lower = value.to_ascii_lowercase();
    let text = lower.strip_suffix("ib").or_else(|| lower.strip_suffix('b')).unwrap_or(&lower);
    let (digits, shift) = match text.chars().last() {
        // The units are powers of 1024, so the number is shifted by multiples of 10 bits.
        Some('k') => (text.strip_suffix('k'), 10),
        Some('m') => (text.strip_suffix('m'), 20),
        Some('g') => (text.strip_suffix('g'), 30),
        Some('t') => (text.strip_suffix('t'), 40),
        _ => (Some(text), 0),
    };
    let size: f64 = digits.and_then(|digits| digits.trim().parse().ok()).ok_or_else(invalid)?;
    if size < 0.0 || !size.is_finite() {
        return Err(invalid());
    }
    Ok((size * (1_u64 << shift) as f64) as i64)
}

/// `PATH[:PATH-IN-CONTAINER[:rwm]]`.
fn device(value: &str) -> DeviceMapping {
    let mut parts = value.split(':');
    let path = parts.next().unwrap_or_default();
    let inside = parts.next().unwrap_or(path);
    DeviceMapping {
        path_on_host: Some(path.to_owned()),
        path_in_container: Some(inside.to_owned()),
        cgroup_permissions: Some(parts.next().unwrap_or("rwm").to_owned()),
    }
}

/// `NAME=SOFT[:HARD]`.
fn ulimit(value: &str) -> Result<ResourcesUlimits, String> {
    let (name, limits) = pair(value)?;
    let (soft, hard) = limits.split_once(':').unwrap_or((limits, limits));
    let (soft, hard) = (number(soft)?, number(hard)?);
    Ok(ResourcesUlimits { name: Some(name.to_owned()), soft: Some(soft), hard: Some(hard) })
}

/// `HOSTPORT:PORT[/PROTOCOL]`.
fn publish(value: &str) -> Result<Port, String> {
    let invalid = || "it must be HOSTPORT:PORT, followed by /udp for UDP".to_owned();
    let (ports, protocol) = value.split_once('/').unwrap_or((value, "tcp"));
    let (host, container) = ports.split_once(':').ok_or_else(invalid)?;
    let port = |text: &str| text.parse::<u16>().ok().filter(|port| *port > 0).ok_or_else(invalid);
    Ok(Port { host: port(host)?, container: port(container)?, protocol: protocol.to_owned() })
}

/// `SOURCE:TARGET[:ro]`.
fn volume(value: &str) -> Result<Mount, String> {
    let parts: Vec<&str> = value.split(':').collect();
    let (source, target, options) = match parts[..] {
        [source, target] => (source, target, ""),
        [source, target, options] => (source, target, options),
        _ => return Err("it must be SOURCE:TARGET, followed by :ro for a read-only mount".into()),
    };
    if !target.starts_with('/') {
        return Err("the path in the container must be absolute".into());
    }
    let source = match source.chars().next() {
        Some('/') => Source::Host(PathBuf::from(source)),
        Some('.') => Source::Sandbox(PathBuf::from(source)),
        _ => Source::Volume(source.to_owned()),
    };
    let read_only = options.split(',').any(|option| option == "ro");
    Ok(Mount { source, target: target.to_owned(), read_only })
}
