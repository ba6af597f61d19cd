//! The cloud-init modules that apply a cloud-config document. Each module has its own file, and
//! the same name as in cloud-init.
//!
//! To add a module, create a file that reads its keys ([`Fields`] collects errors) and implements
//! [`Module`], and add a line to [`read`] at its position in cloud-init's order.

mod account_plan;
mod apt;
mod boot_unit;
mod bootcmd;
mod ca_certs;
mod cloud_init_per;
mod devices;
mod disk;
mod disk_setup;
mod distro;
mod file_system;
mod final_message;
mod growpart;
mod host_keys;
mod hostname;
mod hosts;
mod incomplete_users;
mod key_owner;
mod keys;
mod layout;
mod locale;
mod mkfs;
mod mounts;
mod ntp;
mod package_manager;
mod packages;
mod partitions;
mod passwords;
mod placeholders;
mod power_state;
mod reboot;
mod resizefs;
mod runcmd;
mod script;
mod script_parts;
mod shutdown;
mod ssh;
mod ssh_import_id;
mod sshd;
mod sudo;
mod swap;
mod system_info;
mod templates;
mod timezone;
mod user;
mod users;
mod write_files;
mod yum_repos;

use crate::fields::Fields;
use crate::host::{HostReader, STATE_DIR};
use crate::user_data::Script;
use crate::{Action, Result};

pub use distro::{Distro, Family};

/// A cloud-init module, with its settings from the document.
pub trait Module: Send + Sync {
    /// The name in cloud-init, or that of a script. `record.json` lists completed modules by this name.
    fn name(&self) -> &str;

    /// The actions for this host, in order. Each is compared with the host again before it is
    /// performed.
    ///
    /// # Errors
    /// The state of the host cannot be read, or the host does not support the request.
    fn actions(&self, reader: &dyn HostReader) -> Result<Vec<Action>>;

    /// Additional steps that run after `actions`.
    fn deferred_steps(&self) -> Vec<&dyn DeferredStep> {
        Vec::new()
    }

    /// Whether the last action runs the user's own commands. They do not run again when a host returns to a document.
    fn ends_with_user_commands(&self) -> bool {
        false
    }

    /// Whether the module may switch the host off or restart it, so that nothing can run after it.
    fn ends_run(&self) -> bool {
        false
    }

    /// Whether package lists from before this module are outdated.
    fn changes_package_sources(&self) -> bool {
        false
    }

    /// Whether the module is skipped if an earlier one has failed.
    fn needs_success(&self) -> bool {
        self.ends_run()
    }
}

/// A step whose actions depend on the results of previous steps.
pub trait DeferredStep {
    /// Identifies the resource. If a step fails, later steps for the same resource are skipped.
    fn resource_name(&self) -> &str;

    /// The actions of this step. During a dry run, previous steps have changed nothing.
    ///
    /// # Errors
    /// The state of the host cannot be read, or the host does not support the request.
    fn actions(&self, reader: &dyn HostReader, is_check: bool) -> Result<Vec<Action>>;
}

/// Remedy for keys of modules that only cloud-init has.
const UNSUPPORTED_REMEDY: &str = "remove it, or use cloud-init itself for this part";

/// Reads all modules, in the order of Debian's `cloud.cfg`: the stages init, config and final.
pub fn read(fields: &mut Fields<'_>, scripts: Vec<Script>) -> Vec<Box<dyn Module>> {
    let system = system_info::read(fields);
    let files = write_files::read(fields);
    let (write_script, run_script) = runcmd::read(fields);
    let accounts = users::read(fields, system.default_user);
    let scripts = script_parts::modules(scripts, run_script, fields.errors);
    let mut all = scripts.boothooks;
    all.extend(bootcmd::read(fields));
    all.extend(files.early);
    let grow_partitions = growpart::read(fields);
    let resize_file_system = resizefs::read(fields, grow_partitions.is_some());
    all.extend(grow_partitions.into_iter().chain(resize_file_system));
    all.extend(disk_setup::read(fields));
    all.extend(mounts::read(fields));
    let names = hostname::Names::read(fields);
    all.extend(hostname::read(fields, &names));
    all.extend(hosts::read(fields, &names));
    all.extend(ca_certs::read(fields));
    all.extend(accounts.modules());
    all.extend(host_keys::read(fields));
    all.extend(ssh::read(fields, &accounts));
    all.extend(ssh_import_id::read(fields, &accounts));
    all.extend(locale::read(fields));
    all.extend(passwords::read(fields, &accounts));
    all.extend(apt::read(fields));
    all.extend(yum_repos::read(fields));
    all.extend(ntp::read(fields, system.ntp_client));
    all.extend(timezone::read(fields));
    all.extend(write_script);
    let (install_packages, reboot) = packages::read(fields).unzip();
    all.extend(install_packages);
    all.extend(files.deferred);
    all.extend(scripts.last);
    all.extend(final_message::read(fields));
    // Only one module may restart the host; `power_state` has priority.
    all.extend(power_state::read(fields).or(reboot.flatten()));
    for key in ["output", "debug"] {
        fields.ignored(key, &format!("commands write to {STATE_DIR}/output.log"));
    }
    fields.ignored("keyboard", "it only matters at the console; set it with `localectl` in runcmd");
    for key in CONSOLE_KEYS {
        fields.ignored(key, CONSOLE_REMEDY);
    }
    if let Some(mut ssh) = fields.mapping("ssh") {
        ssh.ignored("emit_keys_to_console", CONSOLE_REMEDY);
        ssh.finish();
    }
    for (key, supported) in FIXED_FLAGS {
        fields.fixed_flag(key, supported, UNSUPPORTED_REMEDY);
    }
    for key in UNSUPPORTED {
        fields.unsupported(key, UNSUPPORTED_REMEDY);
    }
    fields.unsupported(
        "cloud_final_modules",
        "remove it; for a script at each boot, use a part of the type text/x-shellscript-per-boot",
    );
    for (key, remedy) in OTHER_SYSTEMS {
        fields.unsupported(key, remedy);
    }
    all
}

/// Keys that only affect what cloud-init prints on the console.
const CONSOLE_KEYS: [&str; 5] = [
    "authkey_hash",
    "no_ssh_fingerprints",
    "ssh_fp_console_blacklist",
    "ssh_key_console_blacklist",
    "ssh_quiet_keygen",
];

const CONSOLE_REMEDY: &str = "no keys are printed on the console";

/// Flags of which only cloud-init's default is supported.
const FIXED_FLAGS: [(&str, bool); 3] = [
    ("allow_public_ssh_keys", true),
    ("disable_ec2_metadata", false),
    ("manage_resolv_conf", false),
];

/// Keys from the `#cloud-config` dialects of other operating systems, each with its remedy.
const OTHER_SYSTEMS: [(&str, &str); 2] = [
    (
        "coreos",
        "it is for CoreOS Container Linux; write its units with write_files, and start them in runcmd",
    ),
    (
        "rancher",
        "it is for RancherOS; write its services with write_files, and start them in runcmd",
    ),
];

/// Keys of cloud-init that are not supported here. They get a specific message instead of
/// "unknown".
const UNSUPPORTED: [&str; 35] = [
    "ansible",
    "apk_repos",
    "apt_pipelining",
    "autoinstall",
    "byobu_by_default",
    "chef",
    "cloud_config_modules",
    "cloud_init_modules",
    "drivers",
    "fan",
    "grub-dpkg",
    "grub_dpkg",
    "landscape",
    "launch-index",
    "lxd",
    "mcollective",
    "migrate",
    "phone_home",
    "puppet",
    "random_seed",
    "reporting",
    "resolv_conf",
    "rh_subscription",
    "rpi",
    "rsyslog",
    "salt_minion",
    "snap",
    "spacewalk",
    "ssh_publish_hostkeys",
    "ubuntu_advantage",
    "ubuntu_pro",
    "updates",
    "vendor_data",
    "wireguard",
    "zypper",
];
