//! Facts about a host, with Ansible's names and value formats. They are read from `/proc`, `/sys` and
//! `/etc`, which takes milliseconds. Only `programs` and the custom facts in `local` run programs.

mod devices;
mod distribution;
mod hardware;
mod local;
mod network;
mod programs;
mod subsets;
mod time;
mod virtualization;

pub use subsets::Subsets;

use crate::System;
use serde_json::{Map, Value, json};
use std::fs;
use std::path::Path;
use std::time::Duration;

pub type Facts = Map<String, Value>;

/// Distribution family, package manager executable, and the name of its Ansible module.
const PACKAGE_MANAGERS: &[(&str, &str, &str)] = &[
    ("Debian", "apt-get", "apt"),
    ("RedHat", "dnf", "dnf"),
    ("RedHat", "yum", "yum"),
    ("Suse", "zypper", "zypper"),
    ("Alpine", "apk", "apk"),
    ("Archlinux", "pacman", "pacman"),
];

/// The facts of the subsets, each with the prefix `ansible_`. `timeout` limits the time to query file system sizes.
pub fn gather(subsets: &Subsets, fact_path: &Path, timeout: Duration, system: &System) -> Facts {
    // Each source has facts of these subsets. The first is that of facts whose names do not tell.
    let sources: [(&[&str], &dyn Fn() -> Facts); 16] = [
        (&["distribution", "lsb", "platform"], &distribution::facts),
        (&["hardware"], &|| hardware::facts(timeout)),
        (&["hardware"], &|| devices::facts(Path::new("/sys/block"), Path::new("/dev/disk"))),
        (&["hardware"], &|| programs::lvm(system)),
        (&["chroot", "cmdline", "fibre_channel_wwn", "iscsi", "loadavg", "nvme"], &kernel),
        (&["virtual"], &virtualization::facts),
        (&["ssh_pub_keys"], &ssh_host_keys),
        (&["network", "dns", "platform"], &network::facts),
        (&["date_time"], &time::facts),
        (&["pkg_mgr", "service_mgr"], &|| managers(system)),
        (&["apparmor", "fips", "selinux"], &security),
        (&["python", "platform"], &|| programs::python(system)),
        (&["systemd"], &|| programs::systemd(system)),
        (&["caps"], &|| programs::capabilities(system)),
        (&["env", "user"], &|| user_and_environment(system)),
        (&["local"], &|| object(json!({ "local": local::facts(fact_path, system) }))),
    ];
    let mut facts = Facts::new();
    for (own, read) in sources.iter().filter(|(own, _)| own.iter().any(|name| subsets.has(name))) {
        for (name, value) in read() {
            let subset = subsets::subset_of(&name).filter(|subset| own.contains(subset));
            if subsets.has(subset.unwrap_or(own[0])) {
                facts.insert(format!("ansible_{name}"), value);
            }
        }
    }
    facts.insert("module_setup".into(), true.into());
    facts
}

fn object(facts: Value) -> Facts {
    match facts {
        Value::Object(facts) => facts,
        _ => Facts::new(),
    }
}

/// The kernel's command line and load, and the names of the host for network storage.
fn kernel() -> Facts {
    // `cmdline` has the last value of a repeated option, and `proc_cmdline` a list of all.
    let (mut last, mut all) = (Map::new(), Map::new());
    for word in file_text("/proc/cmdline").split_whitespace() {
        let (name, value) =
            word.split_once('=').map_or((word, json!(true)), |(name, value)| (name, json!(value)));
        last.insert(name.to_owned(), value.clone());
        match all.get_mut(name) {
            Some(Value::Array(values)) => values.push(value),
            Some(first) => *first = json!([first, value]),
            None => drop(all.insert(name.to_owned(), value)),
        }
    }
    let load = file_text("/proc/loadavg");
    let load: Vec<f64> = load.split(' ').take(3).filter_map(|text| text.parse().ok()).collect();
    let id = |path: &str| fs::metadata(path).map(|found| crate::system::file_id(&found)).ok();
    let initiator = file_text("/etc/iscsi/initiatorname.iscsi");
    let ports = fs::read_dir("/sys/class/fc_host").into_iter().flatten().flatten();
    let ports = ports.map(|port| file_text(port.path().join("port_name")).replace("0x", ""));
    object(json!({
        "cmdline": last,
        "proc_cmdline": all,
        "loadavg": { "1m": load.first(), "5m": load.get(1), "15m": load.get(2) },
        "is_chroot": id("/proc/1/root/.").is_some_and(|of_init| Some(of_init) != id("/")),
        "iscsi_iqn": initiator.lines().find_map(|line| line.strip_prefix("InitiatorName=")).unwrap_or_default(),
        "hostnqn": file_text("/etc/nvme/hostnqn"),
        "fibre_channel_wwn": ports.collect::<Vec<_>>(),
    }))
}

/// Reads a file and trims whitespace. Returns an empty string if the file cannot be read.
fn file_text(path: impl AsRef<Path>) -> String {
    fs::read_to_string(path).unwrap_or_default().trim().to_owned()
}

/// The name of the Ansible module for this host's package manager, or `unknown`.
pub fn package_manager(system: &System) -> &'static str {
    package_manager_of(distribution::os_family(), |program| system.which(program).is_some())
}

/// Prefers the distribution's own package manager, since other package managers can be installed,
/// too, such as `apt-get` on Fedora.
fn package_manager_of(family: &str, is_installed: impl Fn(&str) -> bool) -> &'static str {
    let family_managers = PACKAGE_MANAGERS.iter().filter(|(known, _, _)| *known == family);
    let mut all = family_managers.chain(PACKAGE_MANAGERS);
    all.find(|(_, program, _)| is_installed(program)).map_or("unknown", |(_, _, module)| module)
}

/// The service manager and the package manager.
fn managers(system: &System) -> Facts {
    let mut facts = Facts::new();
    let init = file_text("/proc/1/comm");
    let is_systemd = init == "systemd" || Path::new("/run/systemd/system").exists();
    let manager = match init.as_str() {
        _ if is_systemd => "systemd".to_owned(),
        "init" if Path::new("/sbin/openrc").exists() => "openrc".to_owned(),
        "init" if Path::new("/etc/init").is_dir() => "upstart".to_owned(),
        "init" => "sysvinit".to_owned(),
        other => other.to_owned(),
    };
    facts.insert("service_mgr".into(), manager.into());
    facts.insert("pkg_mgr".into(), package_manager(system).into());
    facts
}

/// The security modules of the kernel.
fn security() -> Facts {
    let mut facts = Facts::new();
    let selinux = match file_text("/sys/fs/selinux/enforce").as_str() {
        "" => json!({ "status": "disabled" }),
        enforce => json!({
            "status": "enabled",
            "mode": if enforce == "1" { "enforcing" } else { "permissive" },
            "config_mode": selinux_setting("SELINUX"),
            "type": selinux_setting("SELINUXTYPE"),
            "policyvers": file_text("/sys/fs/selinux/policyvers").parse::<u32>().unwrap_or(0),
        }),
    };
    facts.insert("selinux".into(), selinux);
    // Always true: some playbooks install Python's SELinux library if this fact is false, and
    // mesoform's modules do not need that library.
    facts.insert("selinux_python_present".into(), true.into());
    let apparmor = Path::new("/sys/kernel/security/apparmor").exists();
    let apparmor = if apparmor { "enabled" } else { "disabled" };
    facts.insert("apparmor".into(), json!({ "status": apparmor }));
    facts.insert("fips".into(), (file_text("/proc/sys/crypto/fips_enabled") == "1").into());
    facts
}

/// The public SSH host keys.
fn ssh_host_keys() -> Facts {
    let mut facts = Facts::new();
    for name in ["dsa", "ecdsa", "ed25519", "rsa"] {
        let line = file_text(format!("/etc/ssh/ssh_host_{name}_key.pub"));
        let mut words = line.split(' ');
        if let (Some(kind), Some(key)) = (words.next(), words.next()) {
            facts.insert(format!("ssh_host_key_{name}_public"), key.into());
            facts.insert(format!("ssh_host_key_{name}_public_keytype"), kind.into());
        }
    }
    facts
}

fn selinux_setting(name: &str) -> String {
    let config = file_text("/etc/selinux/config");
    let value = config.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('='));
    value.unwrap_or("unknown").to_owned()
}

fn user_and_environment(system: &System) -> Facts {
    let mut facts = Facts::new();
    if let Some(account) = crate::system::current_user() {
        for (name, value) in [
            ("user_id", json!(account.name)),
            ("user_uid", json!(account.uid)),
            ("user_gid", json!(account.gid)),
            ("user_gecos", json!(account.comment)),
            ("user_dir", json!(account.home)),
            ("user_shell", json!(account.shell)),
            ("real_user_id", json!(account.uid)),
            ("effective_user_id", json!(account.uid)),
            ("real_group_id", json!(account.gid)),
            ("effective_group_id", json!(account.gid)),
        ] {
            facts.insert(name.into(), value);
        }
    }
    // `vars` would panic if a value is not UTF-8.
    let mut environment: Map<String, Value> = std::env::vars_os()
        .map(|(name, value)| (name.to_string_lossy().into(), value.to_string_lossy().into()))
        .collect();
    environment.insert("HOME".into(), system.home.clone().into());
    environment.extend(
        system.environment.iter().map(|(name, value)| (name.clone(), value.clone().into())),
    );
    facts.insert("env".into(), environment.into());
    facts
}

#[cfg(test)]
mod tests {
    use super::package_manager_of;

    #[test]
    fn package_manager_of_the_distribution_is_preferred() {
        for (family, installed, module) in [
            ("Debian", &["apt-get", "dnf"][..], "apt"),
            ("RedHat", &["apt-get", "dnf", "yum"], "dnf"),
            ("RedHat", &["apt-get", "yum"], "yum"),
            ("Linux", &["pacman"], "pacman"),
            ("Suse", &["apk"], "apk"),
            ("Debian", &[], "unknown"),
        ] {
            let found = package_manager_of(family, |program| installed.contains(&program));
            assert_eq!(found, module, "{family} {installed:?}");
        }
    }
}
