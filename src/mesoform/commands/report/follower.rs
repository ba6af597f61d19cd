//! The state of the services that follow the table of endpoints.

use mesoform_cluster::report::FeedStatus;
use mesoform_settings::{BalancerSettings, DnsSettings, FeedSettings, load};
use std::io::ErrorKind;
use std::path::Path;

#[derive(Debug, thiserror::Error)]
#[error("nothing listens on its status socket")]
pub struct NotListening;

pub async fn dns(config: &Path) -> anyhow::Result<FeedStatus> {
    query(&load::<DnsSettings>(config)?.feed).await
}

pub async fn balancer(config: &Path) -> anyhow::Result<FeedStatus> {
    query(&load::<BalancerSettings>(config)?.feed).await
}

async fn query(settings: &FeedSettings) -> anyhow::Result<FeedStatus> {
    FeedStatus::query(&settings.data_dir).await.map_err(|error| match error.kind() {
        ErrorKind::NotFound | ErrorKind::ConnectionRefused => NotListening.into(),
        _ => error.into(),
    })
}
