//! Leaves port 53 to another program that has it on all addresses, such as dnsmasq.

use crate::DnsError;
use crate::server::Server;
use mesoform_settings::DnsSettings;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;

/// Reserved for documentation.
const FOREIGN_ADDRESS: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 53);

/// Checks that the service may use its port, even if the host does not have the address yet.
///
/// # Errors
/// The port is in use. Or it was in use before the host booted: the other program may not have started yet.
pub fn check(settings: &DnsSettings) -> Result<(), DnsError> {
    let conflict = std::fs::read_to_string(conflict_file(settings));
    if conflict.is_ok_and(|boot| boot != boot_id()) {
        let cause =
            io::Error::new(io::ErrorKind::AddrInUse, "it was in use before the host booted");
        return Err(DnsError::Listen { address: settings.listen, cause });
    }
    Server::check_port(settings.listen)
}

/// Whether no program has the port on all addresses. The service may still have it at its own, deleted address.
pub fn is_left_to_service(settings: &DnsSettings) -> bool {
    let elsewhere = SocketAddr::from((FOREIGN_ADDRESS, settings.listen.port()));
    settings.listen.is_ipv4()
        && !conflict_file(settings).exists()
        && Server::check_port(elsewhere).is_ok()
}

/// Binds the port if [`check`] allows it, and records a conflict. A restart within the same boot tries again.
pub fn bind(settings: &DnsSettings) -> Result<Server, DnsError> {
    let checked = check(settings);
    let file = conflict_file(settings);
    let is_in_use = |cause: &io::Error| cause.kind() == io::ErrorKind::AddrInUse;
    match &checked {
        // A local cluster does not start at boot.
        Err(DnsError::Listen { cause, address })
            if is_in_use(cause) && !address.ip().is_loopback() =>
        {
            if let Err(error) = std::fs::write(&file, boot_id()) {
                tracing::warn!(%error, "{} cannot be written", file.display());
            }
        }
        _ => _ = std::fs::remove_file(&file),
    }
    checked.and_then(|()| Server::bind(settings.listen))
}

/// Contains the id of the boot in which the service last left the port to another program.
fn conflict_file(settings: &DnsSettings) -> PathBuf {
    settings.feed.data_dir.join("port-in-use")
}

/// The service's unit sets the variable: on hosts that are containers, its own `/proc` has the id of the machine.
fn boot_id() -> String {
    let of_kernel = |_| std::fs::read_to_string("/proc/sys/kernel/random/boot_id");
    std::env::var("BOOT_ID").or_else(of_kernel).unwrap_or_default().trim().replace('-', "")
}
