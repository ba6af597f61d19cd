//! Reads the variables for an external etcd.

use super::endpoints::{self, Endpoints};
use super::{EtcdSpec, EtcdTlsSpec};
use crate::spec::paths::NamedFile;
use crate::spec::reader::Reader;
use mesoform_inventory::{Origin, Var};
use std::path::Path;

const ENDPOINTS: &str = "mesoform_quorum_endpoints";
const CA: &str = "mesoform_quorum_ca_file";
const CERT: &str = "mesoform_quorum_cert_file";
const KEY: &str = "mesoform_quorum_key_file";
const PREFIX: &str = "mesoform_quorum_prefix";
const INSECURE: &str = "mesoform_quorum_insecure";

/// Variables that apply only to the quorum (the bundled key-value store).
const BUNDLED_QUORUM_VARIABLES: [&str; 4] = [
    "mesoform_quorum_client_port",
    "mesoform_quorum_peer_port",
    "mesoform_heartbeat_ms",
    "mesoform_election_timeout_ms",
];

/// The other parts of the inventory that [`read`] needs.
pub(in crate::spec) struct InventoryContext<'a> {
    pub cluster: &'a str,
    /// The base folder for relative paths.
    pub folder: &'a Path,
    /// Hosts in the group `quorum`.
    pub voters: Vec<&'a str>,
}

/// Returns the settings of the external etcd, if the inventory selects one.
pub(in crate::spec) fn read(reader: &mut Reader, inventory: &InventoryContext) -> Option<EtcdSpec> {
    let Some(var) = reader.get(ENDPOINTS) else {
        for name in [CA, CERT, KEY, PREFIX, INSECURE] {
            let set = reader.get(name);
            let cause = format!("{name} is set without {ENDPOINTS}");
            reader.add_error_at(set, cause, "it applies to an external etcd only");
        }
        return None;
    };
    check_contradictions(reader, inventory, &var.origin);
    let endpoints = endpoints::read(var).unwrap_or_else(|problems| {
        let remedy = "write, for example, https://10.0.0.1:2379,https://10.0.0.2:2379";
        let problems = problems.into_iter().map(|message| format!("{ENDPOINTS} {message}"));
        problems.for_each(|cause| reader.spec_errors.add(&var.origin, cause, remedy));
        Endpoints { addresses: Vec::new(), tls: true }
    });
    let prefix = prefix(reader, inventory.cluster);
    let tls = tls(reader, inventory.folder, endpoints.tls, &var.origin);
    Some(EtcdSpec { endpoints: endpoints.addresses, prefix, tls })
}

/// Reports settings of mesoform's own quorum, which conflict with an external etcd.
fn check_contradictions(reader: &mut Reader, inventory: &InventoryContext, origin: &Origin) {
    if !inventory.voters.is_empty() {
        let voters = inventory.voters.join(", ");
        let cause = format!("{ENDPOINTS} is set, but the group [quorum] contains voters: {voters}");
        reader.spec_errors.add(origin, cause, "remove one of the two");
    }
    for name in BUNDLED_QUORUM_VARIABLES {
        let set = reader.get(name);
        let cause = format!(
            "{name} applies to mesoform's quorum, but {ENDPOINTS} selects an external etcd"
        );
        reader.add_error_at(set, cause, "remove one of the two");
    }
}

/// Prefix of the cluster's keys, like `--etcd-prefix` of a Kubernetes API server. Clusters that
/// share an etcd have different prefixes.
fn prefix(reader: &mut Reader, cluster: &str) -> String {
    let Some(var) = reader.get(PREFIX) else { return format!("/{cluster}") };
    let text = var.as_text().unwrap_or_default();
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "/-_.".contains(c);
    let is_valid = text.len() > 1
        && text.len() <= 255
        && text.starts_with('/')
        && !text.ends_with('/')
        && !text.contains("//")
        && text.chars().all(is_allowed);
    if !is_valid {
        let cause = format!("{PREFIX} is {}", var.value);
        reader.spec_errors.add(&var.origin, cause, "set it, for example, to /mesoform/production");
    }
    text
}

fn tls(reader: &mut Reader, folder: &Path, is_tls: bool, origin: &Origin) -> Option<EtcdTlsSpec> {
    let accepts_insecure = accepts_insecure_connection(reader);
    let [ca, cert, key] = [CA, CERT, KEY].map(|name| file(reader, name, folder));
    if !is_tls {
        for (name, file) in [(CA, &ca), (CERT, &cert), (KEY, &key)] {
            let Some(file) = file else { continue };
            let cause = format!("{name} is set, but the endpoints start with http://");
            reader.spec_errors.add(&file.origin, cause, "use https://, or remove this variable");
        }
        if !accepts_insecure {
            let cause = "without TLS, everybody with access to the network or to the etcd \
                machines can read and change the cluster's data";
            let remedy = format!(
                "use https:// with {CA}, {CERT} and {KEY}, or accept this with \
                    {INSECURE}=yes"
            );
            reader.spec_errors.add(origin, cause, remedy);
        }
        return None;
    }
    if ca.is_none() {
        let cause = format!("{CA} is not set");
        reader.spec_errors.add(origin, cause, "set it to the CA that signed etcd's certificates");
    }
    let client = match (cert, key) {
        (Some(cert), Some(key)) => Some((cert, key)),
        (None, None) => {
            if !accepts_insecure {
                let cause = "without a client certificate, etcd cannot distinguish this cluster \
                    from other clients";
                let remedy = format!("set {CERT} and {KEY}, or accept this with {INSECURE}=yes");
                reader.spec_errors.add(origin, cause, remedy);
            }
            None
        }
        (Some(cert), None) => {
            reader.spec_errors.add(
                &cert.origin,
                format!("{CERT} is set without {KEY}"),
                "set both",
            );
            None
        }
        (None, Some(key)) => {
            reader.spec_errors.add(&key.origin, format!("{KEY} is set without {CERT}"), "set both");
            None
        }
    };
    // A missing CA was reported above.
    Some(EtcdTlsSpec { ca: ca?, client })
}

/// Whether the operator accepts a connection without TLS or without a client certificate.
fn accepts_insecure_connection(reader: &mut Reader) -> bool {
    let Some(var) = reader.get(INSECURE) else { return false };
    var.as_bool().unwrap_or_else(|| {
        let cause = format!("{INSECURE} is {}", var.value);
        reader.spec_errors.add(&var.origin, cause, "set it to yes or no");
        // Counts as accepted, so that this mistake is not also reported as an insecure connection.
        true
    })
}

fn file(reader: &mut Reader, name: &str, folder: &Path) -> Option<NamedFile> {
    let var = reader.get(name)?;
    match var.as_text().filter(|text| !text.trim().is_empty()) {
        Some(text) => Some(NamedFile::new(text.trim(), folder, &var.origin)),
        None => {
            let cause = format!("{name} is {}", var.value);
            reader.spec_errors.add(&var.origin, cause, "set it to the path of a PEM file");
            None
        }
    }
}

impl Reader<'_, '_> {
    /// Adds an error at the position of `var`, if it is set.
    fn add_error_at(&mut self, var: Option<&Var>, cause: String, remedy: &str) {
        if let Some(var) = var {
            self.spec_errors.add(&var.origin, cause, remedy);
        }
    }
}
