//! Prepares a host for the service. These steps need root, so the units run them apart from the server.

mod interface;
mod resolved;

use crate::names::Zones;
use crate::{DnsError, port};
use mesoform_settings::DnsSettings;

/// Gives the host the service's address, and makes systemd-resolved use it for the cluster's zones. Can be repeated.
///
/// The address stays when the service stops: the kernel then refuses queries at once, and containers ask their next
/// server without a time-out.
///
/// # Errors
/// Another program has the port on all addresses, in which case nothing is changed. Or a step fails.
pub async fn set_up_host(settings: &DnsSettings) -> Result<(), DnsError> {
    // systemd may hold the port for the restarting service.
    if !interface::exists() && !port::is_left_to_service(settings) {
        port::check(settings)?;
    }
    interface::create(settings.listen.ip()).await?;
    resolved::configure(interface::NAME, settings.listen.ip(), &Zones::new(&settings.zone)).await
}

/// Removes the address. systemd-resolved forgets its settings together with the interface.
///
/// # Errors
/// The interface exists and cannot be removed.
pub async fn tear_down_host() -> Result<(), DnsError> {
    interface::remove().await
}
