//! Checks the private SSH keys that the inventory names, before any host is contacted.

use super::{ClusterSpec, SpecErrors};
use mesoform_inventory::Inventory;
use mesoform_transport::ConnectionKind;

/// Variables for key files; the first one has priority.
const NAMES: [&str; 2] = ["ansible_ssh_private_key_file", "ansible_private_key_file"];

/// Reads the key files of the hosts that `is_selected` selects. Each error has the position of
/// the inventory variable that names the key file.
pub fn check_keys(
    inventory: &Inventory,
    spec: &ClusterSpec,
    is_selected: impl Fn(&str) -> bool,
) -> SpecErrors {
    let mut spec_errors = SpecErrors::default();
    let by_ssh =
        spec.hosts.iter().filter(|host| host.connection.kind != Some(ConnectionKind::Local));
    for host in by_ssh.filter(|host| is_selected(&host.name)) {
        let Some(error) = host.connection.key_error() else { continue };
        let Some(found) = inventory.host(&host.name) else { continue };
        let var = NAMES.iter().find_map(|name| found.var(name));
        // The message has the form `HOST: CAUSE; REMEDY`.
        let text = error.to_string();
        let prefix = format!("{}: ", host.name);
        let text = text.strip_prefix(&prefix).unwrap_or(&text);
        let (cause, remedy) = text.split_once("; ").unwrap_or((text, ""));
        spec_errors.add(var.map_or(found.origin(), |var| &var.origin), cause, remedy);
    }
    spec_errors.sorted()
}
