//! The DNS server of each host.

use mesoform_endpoints::{Feed, FeedError, Role};
use mesoform_settings::DnsSettings;
use tokio_util::sync::CancellationToken;

/// Runs the service until `shutdown`.
///
/// # Errors
/// The certificate is unusable.
pub async fn run(settings: DnsSettings, shutdown: CancellationToken) -> Result<(), FeedError> {
    let _feed = Feed::start(&settings.feed, Role::Dns, &shutdown).await?;
    mesoform_notify::Notifier::default().ready();
    shutdown.cancelled().await;
    Ok(())
}
