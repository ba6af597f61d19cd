//! The current inventory, with the hosts that have joined by themselves. These hosts get the same
//! plans (setup steps) that `up` would give them.

use super::error::EnrolmentError;
use super::inventory_lines;
use crate::cli::ServeArgs;
use crate::commands::spec::load::{load_options, load_rendered};
use mesoform_cluster::{
    Auth, BinaryRef, ClusterSpec, HostSpec, NewHost, OperatorDir, PlanBuilder, has_masters,
    has_member, new_host_lines, resolve,
};
use mesoform_identity::{JoinedHost, UsedTokens};
use mesoform_inventory::{Inventory, LoadOptions, Source};
use mesoform_plan::Plan;

/// The inventory file, to which hosts are added when they have joined.
pub struct InventoryFile {
    options: LoadOptions,
    /// Generated lines for the hosts of `mesoform_count` and the addresses from cloud providers. They must not be
    /// written to the file, since `up` generates them, too.
    lines: String,
}

/// The hosts of the cluster: those of the inventory, and those that have joined by themselves.
pub struct ClusterMembers {
    inventory: Inventory,
    /// The names of the hosts that have joined and are not in the inventory.
    missing: Vec<String>,
    /// The INI lines for the hosts in `missing`.
    lines: String,
}

impl InventoryFile {
    pub fn new(args: &ServeArgs) -> anyhow::Result<Self> {
        let options = load_options(&args.inventory, &args.extra_vars)?;
        Ok(Self { options, lines: String::new() })
    }

    /// Sets generated lines that are read as if they were at the end of the file.
    pub fn with_lines(self, lines: String) -> Self {
        Self { lines, ..self }
    }

    /// Reads the inventory again for each request, since it may change while the server runs.
    pub fn read(&self, tokens: &UsedTokens) -> Result<ClusterMembers, EnrolmentError> {
        let load = |host_lines: &str| {
            let lines = self.lines.clone() + host_lines;
            load_rendered(&self.options, &lines).map_err(|(errors, _)| inventory_error(&errors))
        };
        let inventory = load("")?;
        let joined = tokens.joined_hosts().into_iter().map(new_host);
        let new: Vec<NewHost> = joined.filter(|host| !has_member(&inventory, &host.name)).collect();
        if new.is_empty() {
            return Ok(ClusterMembers { inventory, missing: Vec::new(), lines: String::new() });
        }
        let lines = new_host_lines(&inventory, &new);
        let missing = new.into_iter().map(|host| host.name).collect();
        Ok(ClusterMembers { inventory: load(&lines)?, missing, lines })
    }

    /// Adds missing hosts to the inventory. Returns whether `tokens` has changed.
    pub fn add_joined_hosts(&self, members: &ClusterMembers, tokens: &mut UsedTokens) -> bool {
        let joined = tokens.joined_hosts();
        if joined.is_empty() {
            return false;
        }
        if members.missing.is_empty() {
            // The operator has already added the joined hosts to the inventory.
            tokens.mark_listed(&joined);
            return true;
        }
        let names = members.missing.join(", ");
        let append_result = match members.inventory.source() {
            Source::File(path) if members.inventory.is_ini() => {
                inventory_lines::append(path, &members.lines)
            }
            _ => Err(std::io::Error::other("it is not a single INI file")),
        };
        let source = self.options.sources.join(", ");
        match append_result {
            Ok(()) => {
                tracing::info!("added {names} to {source}, for `mesoform up` and `status`");
                tokens.mark_listed(&joined);
                true
            }
            // This server still knows the hosts, from the file with the used tokens.
            Err(error) => {
                tracing::warn!(
                    "cannot write to {source} ({error}); add these lines for {names} at its end, \
                     which `mesoform up` and `status` need:\n{}",
                    members.lines.trim()
                );
                false
            }
        }
    }
}

impl ClusterMembers {
    pub fn has(&self, host: &str) -> bool {
        has_member(&self.inventory, host)
    }

    pub fn has_masters(&self) -> bool {
        has_masters(&self.inventory)
    }

    pub fn is_valid_name(&self, name: &str) -> bool {
        NewHost::is_valid_name(name, &self.inventory)
    }

    /// The cluster, and the index of `host` in it.
    pub fn cluster(&self, host: &str) -> Result<(ClusterSpec, usize), EnrolmentError> {
        let spec = resolve(&self.inventory).map_err(|e| inventory_error(&e))?;
        let index = spec.hosts.iter().position(|member| member.hostname.eq_ignore_ascii_case(host));
        Ok((spec, index.ok_or_else(|| EnrolmentError::HostRemoved(host.to_owned()))?))
    }
}

/// The plan of `up` for `host`.
pub fn plan(
    spec: &ClusterSpec,
    operator_dir: &OperatorDir,
    host: &HostSpec,
) -> Result<Plan, EnrolmentError> {
    let templates = spec.templates().map_err(|e| inventory_error(&e))?;
    let etcd = spec.etcd.as_ref().map(|etcd| etcd.read_files()).transpose();
    let etcd = etcd.map_err(|e| inventory_error(&e))?.flatten();
    let credential_line = operator_dir.credential.line();
    let fingerprint = operator_dir.fingerprint();
    let builder = PlanBuilder {
        spec,
        templates: &templates,
        ca_pem: operator_dir.certificate_pem(),
        ca_fingerprint: &fingerprint,
        credentials: (spec.options.auth == Auth::Basic).then_some(credential_line.as_str()),
        etcd: etcd.as_ref(),
        secrets_key: operator_dir.secrets_key(),
    };
    // A placeholder suffices: joining hosts already have the binary, so the step that installs the
    // binary is not sent to them.
    let binary = BinaryRef { sha256: String::new(), size: 0 };
    builder.host(host, &binary).map_err(|e| inventory_error(&e))
}

fn new_host(joined: JoinedHost) -> NewHost {
    let JoinedHost { host, address, is_master, is_agent } = joined;
    NewHost { name: host, address: address.to_string(), is_master, is_agent }
}

/// Puts the message on one line, since it is sent to hosts and logged.
fn inventory_error(error: &dyn std::fmt::Display) -> EnrolmentError {
    let message: Vec<String> = error.to_string().split_whitespace().map(str::to_owned).collect();
    EnrolmentError::Inventory(message.join(" "))
}
