//! What a follower tells the leader about its host.

use mesoform_api::Timestamp;
use mesoform_identity::Role;
use mesoform_settings::PkiPaths;
use serde::{Deserialize, Serialize};
use std::process::Stdio;
use std::time::Duration;
use tokio::process::Command;
use tokio::time::timeout;

const SYSTEMD_TIMEOUT: Duration = Duration::from_secs(2);
/// Enough hexadecimal digits to tell two boots of a host apart.
const BOOT_DIGITS: usize = 12;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct HostFacts {
    /// The host's clock when the report was sent.
    pub time: Option<Timestamp>,
    /// Changes with each boot.
    pub boot: Option<String>,
    /// When the CA of the host's master expires.
    pub issuer_ends: Option<Timestamp>,
}

impl HostFacts {
    /// Without the time.
    pub(crate) fn read(pki: &PkiPaths) -> Self {
        let issuer = pki.ca.with_file_name(format!("{}.crt", Role::Issuer));
        let issuer = mesoform_identity::inspect_file(&issuer, &pki.ca).ok();
        Self { time: None, boot: boot(), issuer_ends: issuer.map(|info| info.not_after.into()) }
    }
}

/// Only the unit's variable counts. In a container, a service with its own `/proc` would read the id of the outer machine.
fn boot() -> Option<String> {
    let id = std::env::var("BOOT_ID").ok()?;
    Some(id.chars().filter(char::is_ascii_hexdigit).take(BOOT_DIGITS).collect())
}

/// Whether systemd is stopping the whole host, and not only this service.
pub(crate) async fn is_shutting_down() -> bool {
    let mut command = Command::new("systemctl");
    command.arg("is-system-running").stdin(Stdio::null()).kill_on_drop(true);
    let output = timeout(SYSTEMD_TIMEOUT, command.output()).await;
    matches!(output, Ok(Ok(output)) if output.stdout.trim_ascii() == b"stopping")
}
