//! Variables for Hetzner Cloud.

use super::variables::Variables;
use super::{Account, ProviderKind};
use crate::{Labels, NewDevice, Purchase};
use mesoform_cluster::SpecError;

/// Returns the account, the machine, and the URL to which the machine reports its host key. The URL
/// is always `None`, since Hetzner has no such service.
pub(super) fn read(
    variables: &mut Variables<'_>,
    cluster: &str,
) -> (Account, NewDevice, Option<String>) {
    let kind = ProviderKind::Hetzner;
    let account = Account {
        kind,
        url: variables.url("mesoform_hetzner_url", kind.default_url()),
        project: String::new(),
        token_file: variables.file("mesoform_hetzner_token_file"),
    };
    let host = variables.host.name();
    let hostname = hostname(cluster, host);
    let is_refused = |name: &&str| !is_valid(name);
    if let Some(name) = [cluster, host].into_iter().chain(hostname.split('.')).find(is_refused) {
        let cause = format!("Hetzner Cloud does not accept the name {name:?}");
        let remedy = "rename the host, or set mesoform_cluster_name; the server's name (CLUSTER-HOST) may have 63 \
                    letters, digits, - and _, and both parts must begin and end with a letter or digit";
        let origin = variables.host.origin().clone();
        variables.errors.push(SpecError { origin, cause, remedy: remedy.to_owned() });
    }
    let device = NewDevice {
        hostname,
        plan: variables.required("mesoform_hetzner_type", "a server type, such as cx23"),
        location: variables.required("mesoform_hetzner_location", "a location, such as fsn1"),
        image: variables.required("mesoform_hetzner_image", "an image, such as debian-12"),
        // `labels` are mesoform's own. The user's labels are kept in `tags`.
        labels: Labels::default(),
        tags: variables.list("mesoform_hetzner_labels"),
        keys: Vec::new(),
        user_data: String::new(),
        is_master: false,
        purchase: Purchase::OnDemand,
        terminate_at: None,
    };
    (account, device, None)
}

/// The name of the host's server. It includes the cluster's name, since server names must be unique
/// in a project, which may contain several clusters. Server names cannot contain underscores.
fn hostname(cluster: &str, host: &str) -> String {
    format!("{cluster}-{host}").replace('_', "-")
}

/// Whether the API accepts a label's value, or a part of a host name between dots.
fn is_valid(name: &str) -> bool {
    let is_edge = |c: char| c.is_ascii_alphanumeric();
    name.len() <= 63
        && name.starts_with(is_edge)
        && name.ends_with(is_edge)
        && name.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c))
}
