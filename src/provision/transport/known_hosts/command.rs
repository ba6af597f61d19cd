//! `KnownHostsCommand`: a program that prints lines for known_hosts.

use std::process::Stdio;
use std::time::Duration;

use russh::keys::PublicKey;
use tokio::process::Command;

use super::check::fingerprint;

/// Timeout for `KnownHostsCommand` and `ssh-keygen`.
pub(super) const COMMAND_TIMEOUT: Duration = Duration::from_secs(15);

/// Runs a `KnownHostsCommand`, and returns the lines that it prints. `key` is `None` before the host has presented its key.
pub(crate) async fn known_hosts_of_command(
    command: &[String],
    name: &str,
    key: Option<&PublicKey>,
) -> Result<String, String> {
    let Some((program, arguments)) = command.split_first() else { return Ok(String::new()) };
    let none = || "NONE".to_owned();
    let line = key.and_then(|key| key.to_openssh().ok()).unwrap_or_default();
    let mut fields = line.split(' ').map(str::to_owned);
    let kind = fields.next().filter(|kind| !kind.is_empty()).unwrap_or_else(none);
    let tokens = [
        ("%H", name.to_owned()),
        ("%I", if key.is_some() { "HOSTNAME" } else { "ORDER" }.to_owned()),
        ("%t", kind),
        ("%K", fields.next().unwrap_or_else(none)),
        ("%f", key.map_or_else(none, |key| fingerprint(key.key_data()))),
    ];
    let expand = |argument: &String| {
        tokens.iter().fold(argument.clone(), |text, (token, value)| text.replace(token, value))
    };
    let mut process = Command::new(program);
    process.args(arguments.iter().map(expand)).stdin(Stdio::null()).kill_on_drop(true);
    let output = tokio::time::timeout(COMMAND_TIMEOUT, process.output()).await;
    let output = output.map_err(|_| format!("no answer within {} s", COMMAND_TIMEOUT.as_secs()))?;
    let output = output.map_err(|error| error.to_string())?;
    if !output.status.success() {
        let stderr = String::from_utf8_lossy(&output.stderr);
        return Err(format!("{} {}", output.status, stderr.trim()));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
