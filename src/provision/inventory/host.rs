use crate::draft::GroupId;
use crate::host_vars::HostVars;
use crate::{InventoryError, InventoryErrorKind, Origin, OriginSource, Var, Vars};
use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;

/// A host with its merged variables.
#[derive(Clone, Debug)]
pub struct Host {
    pub(crate) name: String,
    pub(crate) origin: Origin,
    /// Indexes of the host's direct groups. Hosts with the same groups share the list.
    pub(crate) own_groups: Arc<[GroupId]>,
    /// See [`Self::groups`].
    pub(crate) groups: Arc<[String]>,
    /// See [`Self::is_implicit`].
    pub(crate) is_implicit: bool,
    pub(crate) vars: HostVars,
    pub(crate) unrendered: Vec<Unrendered>,
}

/// A variable whose template cannot be rendered, or that cannot be decrypted.
#[derive(Clone, Debug)]
pub(crate) struct Unrendered {
    pub name: Arc<str>,
    pub origin: Origin,
    pub cause: String,
}

/// `inventory_hostname_short`: the name without its domain. Addresses are not shortened.
pub fn short_name(host: &str) -> &str {
    match host.parse::<IpAddr>() {
        Ok(_) => host,
        Err(_) => host.split('.').next().unwrap_or(host),
    }
}

impl Host {
    /// The name in the inventory (`inventory_hostname`).
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Where the inventory first names the host.
    pub fn origin(&self) -> &Origin {
        &self.origin
    }

    /// The file that first declares the host. `None` for a host from a host list (`-i 'h1,h2,'`).
    pub fn inventory_file(&self) -> Option<&Path> {
        match &self.origin.source {
            OriginSource::File(path) => Some(path),
            OriginSource::CommandLine(_) => None,
        }
    }

    /// Whether this is the implicit `localhost`: it is in no inventory, but a playbook has added it to a group. As in
    /// Ansible, it is not in `all`.
    pub fn is_implicit(&self) -> bool {
        self.is_implicit
    }

    /// Names of all groups that contain the host directly or indirectly, sorted, without `all`.
    pub fn groups(&self) -> impl Iterator<Item = &str> {
        self.groups.iter().map(String::as_str)
    }

    /// Whether a group contains the host directly or indirectly.
    pub fn in_group(&self, group: &str) -> bool {
        match group {
            "all" => !self.is_implicit,
            _ => self.groups.binary_search_by(|name| name.as_str().cmp(group)).is_ok(),
        }
    }

    pub fn var(&self, name: &str) -> Option<&Var> {
        self.vars.get(name).map(|var| &**var)
    }

    /// A variable, unless it is null.
    pub fn non_null_var(&self, name: &str) -> Option<&Var> {
        self.var(name).filter(|var| !var.value.is_null())
    }

    pub fn vars(&self) -> impl Iterator<Item = (&str, &Var)> {
        self.vars.iter().map(|(name, var)| (&**name, &**var))
    }

    /// The variables that the host does not share with other hosts.
    pub fn own_vars(&self) -> &Vars {
        &self.vars.own
    }

    /// The variables of the host's groups and of `-e`. Hosts with the same groups share this map.
    pub fn shared_vars(&self) -> &Arc<Vars> {
        &self.vars.shared
    }

    /// Errors in the templates of mesoform's own variables. [`crate::Inventory::connection`] reports
    /// those of connection variables.
    pub fn template_errors(&self) -> impl Iterator<Item = InventoryError> {
        self.unrendered.iter().filter(|var| !var.name.starts_with("ansible_")).map(|var| {
            let (name, cause) = (var.name.to_string(), var.cause.clone());
            let kind = InventoryErrorKind::Template { name, cause };
            InventoryError { origin: var.origin.clone(), kind }
        })
    }

    /// `ansible_port`, or the port after the host name. `None` if it is not set or not valid.
    pub fn port(&self) -> Option<u16> {
        let var = self.var("ansible_ssh_port").or_else(|| self.var("ansible_port"))?;
        var.as_u64().and_then(|port| u16::try_from(port).ok()).filter(|port| *port != 0)
    }
}
