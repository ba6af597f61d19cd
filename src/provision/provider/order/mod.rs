//! Reads from the variables of an inventory which machines its hosts need.

mod account;
mod counted;
mod hetzner;
mod keys;
mod metal;
mod variables;

pub use account::{Account, ProviderKind};
pub use counted::counted_hosts;

use crate::{NewDevice, Purchase};
use mesoform_cluster::{ClusterSpec, Service, SpecError, SpecErrors, inventory_folder};
use mesoform_inventory::Inventory;
use serde_json::Value;
use std::collections::BTreeSet;
use variables::Variables;

/// The machine that a host needs.
#[derive(Debug, Clone, PartialEq)]
pub struct Order {
    /// The host's name in the inventory.
    pub host: String,
    pub account: Account,
    /// The machine to create. It has no user-data yet, and its labels only name the cluster and the
    /// host.
    pub device: NewDevice,
    /// The user that mesoform logs in as.
    pub user: String,
    /// URL of the metadata service to which the machine reports its host key.
    pub metadata: Option<String>,
    /// Whether the user-data also installs mesoform on the host (`mesoform_bootstrap=user-data`).
    /// The user-data never contains mesoform's secrets and settings.
    pub sets_itself_up: bool,
    /// `mesoform_network=public`.
    pub is_public: bool,
    /// `mesoform_extra_cloud_config`, which is merged into the user-data.
    pub extra_cloud_config: Option<Value>,
}

/// The login user for inventories without `ansible_user`.
const DEFAULT_USER: &str = "root";
const BOOTSTRAP: &str = "mesoform_bootstrap";

/// Returns an order for each host of the cluster with a provider and without an address.
///
/// # Errors
/// Contains all errors in the variables.
pub fn orders(inventory: &Inventory, spec: &ClusterSpec) -> Result<Vec<Order>, SpecErrors> {
    let mut errors: Vec<SpecError> = Vec::new();
    let mut orders = Vec::new();
    let mut reservations = BTreeSet::new();
    let folder = inventory_folder(inventory);
    for host in inventory.hosts() {
        let has_address =
            ["ansible_host", "ansible_ssh_host"].iter().any(|name| host.var(name).is_some());
        let (Some(host_spec), false) = (spec.host(host.name()), has_address) else { continue };
        let mut variables = Variables { host, folder: &folder, errors: &mut errors };
        let Some(kind) = variables.provider() else { continue };
        let is_public = variables
            .choice("mesoform_network", &["public", "private"])
            .is_some_and(|it| it == "public");
        let bootstrap = variables.choice(BOOTSTRAP, &["ssh", "user-data"]);
        let sets_itself_up = bootstrap.is_some_and(|word| word == "user-data");
        if sets_itself_up && spec.options.artifact_url.is_none() {
            let cause = format!("{BOOTSTRAP} is user-data, but mesoform_artifact_url is not set");
            let remedy =
                "set mesoform_artifact_url to a URL from which the hosts can download the binary";
            variables.add_error_at(BOOTSTRAP, cause, remedy);
        }
        let keys = keys::read(&mut variables, &host_spec.connection);
        let (account, mut device, metadata) = match kind {
            ProviderKind::Metal => metal::read(&mut variables),
            ProviderKind::Hetzner => hetzner::read(&mut variables, &spec.name),
        };
        if let Purchase::Reserved(id) = &device.purchase
            && id != metal::ANY_RESERVATION
            && !reservations.insert(id.clone())
        {
            let cause = format!("several hosts have the reservation {id}");
            let remedy = "set it to next-available, or to another UUID for each host";
            variables.add_error_at(metal::RESERVATION_VARIABLE, cause, remedy);
        }
        device.keys = keys;
        device.is_master = host_spec.runs(Service::Master);
        device.labels.cluster.clone_from(&spec.name);
        host.name().clone_into(&mut device.labels.host);
        let user = host_spec.connection.user.clone().unwrap_or_else(|| DEFAULT_USER.to_owned());
        let (host, extra_cloud_config) =
            (host.name().to_owned(), host_spec.extra_cloud_config.clone());
        orders.push(Order {
            host,
            account,
            device,
            user,
            metadata,
            sets_itself_up,
            is_public,
            extra_cloud_config,
        });
    }
    errors.sort();
    errors.dedup();
    if errors.is_empty() { Ok(orders) } else { Err(errors.into()) }
}
