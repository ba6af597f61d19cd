//! The overlay network between the containers of all hosts.

use mesoform_settings::OverlaySettings;
use tokio_util::sync::CancellationToken;

/// Runs the service until `shutdown`.
pub async fn run(_settings: OverlaySettings, shutdown: CancellationToken) -> std::io::Result<()> {
    mesoform_notify::Notifier::default().ready();
    shutdown.cancelled().await;
    Ok(())
}
