//! Starts the user's browser.

use std::process::Stdio;
use tokio::process::Command;

/// The launchers of desktops, and of Windows' subsystem for Linux.
const LAUNCHERS: &[&str] =
    if mesoform_platform::IS_LINUX { &["xdg-open", "wslview"] } else { &["open"] };

/// Tries the commands in `BROWSER`, which colons separate, and then the usual launchers. Returns whether
/// one has succeeded; a browser that was not running returns only when it is closed.
pub async fn open(url: &str) -> bool {
    let preferred = std::env::var("BROWSER").unwrap_or_default();
    for line in preferred.split(':').chain(LAUNCHERS.iter().copied()) {
        let mut words = line.split_whitespace().map(|word| word.replace("%s", url));
        let Some(program) = words.next() else { continue };
        let mut command = Command::new(program);
        command.args(words).args((!line.contains("%s")).then_some(url));
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        // With its own process group, the browser does not get the Ctrl-C that ends the proxy.
        command.env_remove("MESOFORM_TOKEN").process_group(0);
        if command.status().await.is_ok_and(|status| status.success()) {
            return true;
        }
    }
    false
}
