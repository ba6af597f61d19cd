//! Variables for Equinix Metal.

use super::variables::Variables;
use super::{Account, ProviderKind};
use crate::{Labels, NewDevice, Purchase};

const METADATA_VARIABLE: &str = "mesoform_metal_metadata_url";
/// The metadata service of Equinix Metal, to which machines report their host keys.
const DEFAULT_METADATA_URL: &str = "https://metadata.platformequinix.com";

pub(super) const RESERVATION_VARIABLE: &str = "mesoform_metal_reservation";
/// The reservation id with which the provider selects any unused reserved hardware of the plan.
pub(super) const ANY_RESERVATION: &str = "next-available";

/// Returns the account, the machine, and the URL of the metadata service, if there is one.
pub(super) fn read(variables: &mut Variables<'_>) -> (Account, NewDevice, Option<String>) {
    let kind = ProviderKind::Metal;
    let account = Account {
        kind,
        url: variables.url("mesoform_metal_url", kind.default_url()),
        project: variables.required("mesoform_metal_project", "the UUID of a project"),
        token_file: variables.file("mesoform_metal_token_file"),
    };
    let spot = variables.price("mesoform_metal_spot_price");
    let reservation =
        variables.word(RESERVATION_VARIABLE, "a reservation's UUID or next-available");
    let purchase = match (reservation, spot) {
        (Some(id), _) => Purchase::Reserved(id),
        (None, Some(price)) => Purchase::Spot(price),
        (None, None) => Purchase::OnDemand,
    };
    let metro = variables.word("mesoform_metal_metro", "a metro's code, such as sv, or any");
    let device = NewDevice {
        hostname: variables.host.name().to_owned(),
        plan: variables.required("mesoform_metal_plan", "a plan, such as c3.small.x86"),
        location: metro.unwrap_or_else(|| "any".to_owned()),
        image: variables.required("mesoform_metal_os", "an operating system, such as debian_12"),
        labels: Labels::default(),
        tags: variables.list("mesoform_metal_tags"),
        keys: Vec::new(),
        user_data: String::new(),
        is_master: false,
        purchase,
        terminate_at: variables.termination_time("mesoform_metal_termination_time"),
    };
    let has_metadata = match variables.get(METADATA_VARIABLE) {
        Some(var) => var.as_text().is_none_or(|word| word != "none"),
        // Compatible services may have no metadata service, or one with another URL.
        None => account.url == kind.default_url(),
    };
    let metadata = has_metadata.then(|| variables.url(METADATA_VARIABLE, DEFAULT_METADATA_URL));
    (account, device, metadata)
}
