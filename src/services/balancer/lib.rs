//! The load balancer.

use mesoform_endpoints::{Feed, FeedError, Role};
use mesoform_settings::BalancerSettings;
use tokio_util::sync::CancellationToken;

/// Runs the service until `shutdown`.
///
/// # Errors
/// The certificate is unusable.
pub async fn run(settings: BalancerSettings, shutdown: CancellationToken) -> Result<(), FeedError> {
    let _feed = Feed::start(&settings.feed, Role::Balancer, &shutdown).await?;
    mesoform_notify::Notifier::default().ready();
    shutdown.cancelled().await;
    Ok(())
}
