//! The load balancer.

use mesoform_endpoints::{Feed, FeedError, Role};
use mesoform_settings::BalancerSettings;
use tokio_util::sync::CancellationToken;

/// Runs the service until `shutdown`.
///
/// # Errors
/// The certificate is unusable.
pub async fn run(settings: BalancerSettings, shutdown: CancellationToken) -> Result<(), FeedError> {
    let mut feed = Feed::start(&settings.feed, Role::Balancer, &shutdown).await?;
    mesoform_notify::Notifier::default().ready();
    feed.tables.mark_changed();
    while feed.tables.changed().await.is_ok() {
        let position = feed.tables.borrow().as_ref().map(|table| table.position);
        let acknowledge =
            |position| mesoform_endpoints::Acknowledgement { position, ..Default::default() };
        feed.acknowledgement.send_replace(position.map(acknowledge));
    }
    Ok(())
}
