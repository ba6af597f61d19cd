//! The result of `doctor`.

use mesoform_transport::shell_word;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// A subject that `doctor` checks, in the order of its output.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Check {
    Machine,
    Inventory,
    Login,
    System,
    Names,
    Ports,
    Firewall,
    Containers,
    Privacy,
    Mtu,
    Clocks,
    Disks,
    Memory,
    Kernel,
    Selinux,
    Engine,
}

impl Check {
    pub const OF_HOSTS: [Self; 11] = [
        Self::Login,
        Self::System,
        Self::Names,
        Self::Ports,
        Self::Firewall,
        Self::Mtu,
        Self::Clocks,
        Self::Disks,
        Self::Memory,
        Self::Selinux,
        Self::Engine,
    ];

    pub fn title(self) -> &'static str {
        match self {
            Self::Machine => "this machine",
            Self::Inventory => "inventory",
            Self::Login => "SSH and root",
            Self::System => "systems",
            Self::Names => "names",
            Self::Ports => "ports",
            Self::Firewall => "firewalls",
            Self::Containers => "containers",
            Self::Privacy => "private ports",
            Self::Memory => "memory limits",
            Self::Kernel => "kernel settings",
            Self::Mtu => "MTU",
            Self::Clocks => "clocks",
            Self::Disks => "disks",
            Self::Selinux => "SELinux",
            Self::Engine => "container engines",
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// `up` fails, or a part of the cluster does not work.
    Problem,
    Warning,
}

/// The `serde` names are the keys in the JSON output, as for the problems of `status`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Finding {
    pub check: Check,
    pub severity: Severity,
    /// Empty for this machine and the inventory.
    pub hosts: Vec<String>,
    #[serde(rename = "what")]
    pub message: String,
    /// For a POSIX shell.
    #[serde(rename = "cure")]
    pub command: String,
    /// Whether the command runs as root on each of `hosts`, instead of on this machine.
    #[serde(rename = "cure_on_hosts")]
    pub runs_on_hosts: bool,
}

impl Finding {
    pub fn new(
        check: Check,
        severity: Severity,
        message: impl Into<String>,
        command: impl Into<String>,
    ) -> Self {
        Self {
            check,
            severity,
            hosts: Vec::new(),
            message: message.into(),
            command: command.into(),
            runs_on_hosts: false,
        }
    }

    pub(super) fn on_host(self, name: &str) -> Self {
        Self { hosts: vec![name.to_owned()], runs_on_hosts: true, ..self }
    }

    pub(super) fn cured_here(self) -> Self {
        Self { runs_on_hosts: false, ..self }
    }
}

#[derive(Debug, Default)]
pub struct Diagnosis {
    /// The checks that were made, with what they have seen and on how many hosts (0: not about hosts).
    pub checks: BTreeMap<Check, BTreeMap<String, usize>>,
    /// The hosts of each finding. The keys have none, so that equal findings are one.
    findings: BTreeMap<Finding, BTreeSet<String>>,
    pub has_unreachable_hosts: bool,
    /// Whether the cluster's folder on this machine could not be read, so that its CA is not known.
    pub lacks_credentials: bool,
    inventory_file: String,
    options: String,
}

impl Diagnosis {
    /// `options` select the cluster in commands of mesoform, and start with a space.
    pub fn new(inventory_file: &Path, options: String) -> Self {
        Self { inventory_file: shell_word(inventory_file.display()), options, ..Self::default() }
    }

    pub fn mark_as_done(&mut self, check: Check) {
        self.checks.entry(check).or_default();
    }

    /// Records something that needs no cure, on this number of hosts.
    pub fn observe(&mut self, check: Check, text: impl Into<String>, hosts: usize) {
        *self.checks.entry(check).or_default().entry(text.into()).or_default() += hosts;
    }

    pub fn add(&mut self, mut finding: Finding) {
        self.mark_as_done(finding.check);
        let hosts = std::mem::take(&mut finding.hosts);
        self.findings.entry(finding).or_default().extend(hosts);
    }

    /// Adds an error of the kind that ends other commands.
    pub fn add_error(&mut self, check: Check, message: &str) {
        let command = suggested_command(message).unwrap_or_else(|| self.edit_command());
        self.add(Finding::new(check, Severity::Problem, message, command));
    }

    /// Sorted by check, severity and hosts.
    pub fn findings(&self) -> Vec<Finding> {
        let with_hosts = |(finding, hosts): (&Finding, &BTreeSet<String>)| Finding {
            hosts: hosts.iter().cloned().collect(),
            ..finding.clone()
        };
        let mut all: Vec<Finding> = self.findings.iter().map(with_hosts).collect();
        all.sort();
        all
    }

    /// The cure for what only a change of the inventory solves.
    pub fn edit_command(&self) -> String {
        format!("${{EDITOR:-vi}} {}", self.inventory_file)
    }

    /// A command of mesoform for this cluster.
    pub fn mesoform(&self, arguments: &str) -> String {
        format!("mesoform {arguments}{}", self.options)
    }
}

/// The command for this machine that an error message suggests, if any.
pub(super) fn suggested_command(message: &str) -> Option<String> {
    let is_cure = |text: &&str| {
        ["chmod ", "ssh-keyscan ", "ssh-keygen -R ", "ssh-add "]
            .iter()
            .any(|start| text.starts_with(start))
    };
    message.split('`').skip(1).step_by(2).filter(is_cure).last().map(str::to_owned)
}
