//! Makes systemd-resolved send the cluster's zones, and only these, to the service.
//!
//! The settings belong to the service's interface. A server in `resolved.conf` would also get all other names.

use crate::DnsError;
use crate::names::Zones;
use std::net::IpAddr;
use std::path::Path;
use std::time::{Duration, Instant};
use tokio::process::Command;

/// Exists while systemd-resolved runs, and after it has stopped.
const RUNTIME_FILE: &str = "/run/systemd/resolve/resolv.conf";
const COMMAND_TIMEOUT: Duration = Duration::from_secs(10);
/// The time for systemd-resolved to notice a new interface.
const RETRY_TIME: Duration = Duration::from_secs(2);
const RETRY_PAUSE: Duration = Duration::from_millis(100);

pub async fn configure(interface: &str, server: IpAddr, zones: &Zones) -> Result<(), DnsError> {
    if !Path::new(RUNTIME_FILE).exists() {
        return Ok(());
    }
    // With `~`, a domain is not searched for short names, and the interface gets no other names.
    let domains: Vec<String> = zones.all().iter().map(|zone| format!("~{}", zone.name)).collect();
    let no = || vec!["no".to_owned()];
    // The server comes last, since it would get all names without the domains.
    let settings = [
        ("domain", domains),
        ("dnssec", no()),
        ("dnsovertls", no()),
        ("dns", vec![server.to_string()]),
    ];
    let deadline = Instant::now() + RETRY_TIME;
    for (setting, values) in settings {
        while let Err(cause) = resolvectl(setting, interface, &values).await {
            if Instant::now() > deadline {
                let command = format!("{setting} {interface} {}", values.join(" "));
                return Err(DnsError::Resolved { command, cause });
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }
    Ok(())
}

async fn resolvectl(setting: &str, interface: &str, values: &[String]) -> Result<(), String> {
    let mut command = Command::new("resolvectl");
    command.args([setting, interface]).args(values).kill_on_drop(true);
    let output = tokio::time::timeout(COMMAND_TIMEOUT, command.output()).await;
    let output = output.map_err(|_| "it timed out")?.map_err(|error| error.to_string())?;
    match output.status.success() {
        true => Ok(()),
        false => Err(String::from_utf8_lossy(&output.stderr).trim().to_owned()),
    }
}
