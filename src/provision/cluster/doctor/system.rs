//! Reads the output of `system.sh`.

use super::firewall::Firewall;
use crate::network::Container;
use mesoform_hostfiles::{KERNEL_SETTINGS, SYSCTL_FILES, SYSCTL_FOLDERS};
use std::collections::BTreeMap;
use std::net::IpAddr;

#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct SystemState {
    pub boot_id: String,
    pub package_manager: Option<String>,
    /// The host's own address in the running overlay network.
    pub overlay_address: Option<IpAddr>,
    /// Whether a program keeps the clock right.
    pub has_time_source: bool,
    /// See [`crate::clock::offset`].
    pub clock_offset: Option<i64>,
    pub incoming: Vec<Firewall>,
    pub outgoing: Vec<Firewall>,
    /// The zones of firewalld, by interface.
    pub zones: BTreeMap<String, String>,
    /// Whether ufw keeps containers from the host's DNS service.
    pub is_dns_closed: bool,
    /// `enforcing`, `permissive` or `disabled`.
    pub selinux: String,
    /// The SELinux type of the installed binary, if SELinux is enforcing.
    pub binary_type: Option<String>,
    /// The last access of the past ten minutes that SELinux has denied to mesoform.
    pub denial: Option<String>,
    /// By the folder of mesoform that is on them.
    pub disks: BTreeMap<String, Disk>,
    pub engine: Engine,
    /// Whether the host's agent misses Docker's firewall rules.
    pub has_lost_engine_rules: bool,
    /// Some running containers of the cluster that have their own network.
    pub containers: Vec<Container>,
    pub lacks_memory_controller: bool,
    /// The file with the kernel's arguments, on a Raspberry Pi that lacks that controller.
    pub kernel_arguments: Option<String>,
    pub has_swap: bool,
    /// The values of the kernel settings that we need, by their paths.
    pub kernel: BTreeMap<String, String>,
    /// The paths and assignments of the files with kernel settings.
    pub sysctl_files: Vec<(String, String)>,
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Disk {
    pub mount_point: String,
    pub kind: String,
    pub options: Vec<String>,
    pub total_mib: u64,
    pub free_mib: u64,
    /// `None` if the file system has no fixed number of inodes.
    pub free_inodes: Option<u64>,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) enum Engine {
    #[default]
    Missing,
    /// With the unit that serves its API.
    Stopped(String),
    /// Docker runs, but does not answer.
    Silent,
    /// With name and version.
    Running(String),
}

impl Engine {
    pub fn is_docker(&self) -> bool {
        matches!(self, Self::Running(name) if name.starts_with("Docker"))
    }
}

impl SystemState {
    pub fn script() -> String {
        let settings = KERNEL_SETTINGS.map(|it| it.path()).join(" ");
        let (folders, files) =
            (SYSCTL_FOLDERS.map(|it| format!("{it}/*.conf")).join(" "), SYSCTL_FILES.join(" "));
        format!(
            "settings='{settings}'\nsysctl_files='{folders} {files}'\n{}",
            include_str!("system.sh")
        )
    }

    /// Skips lines that it does not know.
    pub fn parse(output: &str) -> Self {
        let mut state = Self::default();
        for line in output.lines() {
            match line.split_whitespace().collect::<Vec<_>>()[..] {
                ["@boot", id] => state.boot_id = id.to_owned(),
                ["@packages", program @ ("apt-get" | "dnf" | "yum" | "zypper")] => {
                    state.package_manager = Some(program.to_owned())
                }
                ["@overlay", address] => state.overlay_address = address.parse().ok(),
                ["@container", ref words @ ..] => state.containers.extend(Container::parse(words)),
                ["@no-memory-controller", ref file @ ..] => {
                    state.lacks_memory_controller = true;
                    state.kernel_arguments = file.first().map(|it| (*it).to_owned());
                }
                ["@kernel", path, value] => {
                    drop(state.kernel.insert(path.to_owned(), value.to_owned()))
                }
                ["@sysctl", path, ref lines @ ..] => {
                    state.sysctl_files.push((path.to_owned(), lines.join("\n")))
                }
                ["@swap"] => state.has_swap = true,
                ["@time-source"] => state.has_time_source = true,
                ["@incoming", ref words @ ..] => state.incoming.extend(Firewall::parse(words)),
                ["@outgoing", ref words @ ..] => state.outgoing.extend(Firewall::parse(words)),
                ["@zone", device, zone] => {
                    drop(state.zones.insert(device.to_owned(), zone.to_owned()))
                }
                ["@dns-closed"] => state.is_dns_closed = true,
                ["@selinux", mode] => state.selinux = mode.to_lowercase(),
                ["@label", label] => state.binary_type = label.split(':').nth(2).map(str::to_owned),
                ["@denial", ref words @ ..] => state.denial = Some(words.join(" ")),
                ["@disk", folder, ref words @ ..] => {
                    state.disks.extend(Disk::parse(words).map(|disk| (folder.to_owned(), disk)))
                }
                ["@engine", "stopped", unit] => state.engine = Engine::Stopped(unit.to_owned()),
                ["@engine-rules-lost"] => state.has_lost_engine_rules = true,
                ["@engine", "silent"] => state.engine = Engine::Silent,
                ["@engine", "running", ref words @ ..] => {
                    state.engine = Engine::Running(words.join(" "))
                }
                _ => {}
            }
        }
        state
    }
}

impl Disk {
    fn parse(words: &[&str]) -> Option<Self> {
        let [block_size, blocks, free_blocks, inodes, free_inodes, kind, options, mount_point] =
            *words
        else {
            return None;
        };
        let mib = |blocks: &str| {
            Some(blocks.parse::<u64>().ok()?.saturating_mul(block_size.parse().ok()?) >> 20)
        };
        Some(Self {
            mount_point: mount_point.replace("\\x20", " "),
            kind: kind.to_owned(),
            options: options.split(',').map(str::to_owned).collect(),
            total_mib: mib(blocks)?,
            free_mib: mib(free_blocks)?,
            free_inodes: free_inodes.parse().ok().filter(|_| inodes != "0"),
        })
    }

    pub fn has_option(&self, name: &str) -> bool {
        self.options.iter().any(|option| option == name)
    }
}
