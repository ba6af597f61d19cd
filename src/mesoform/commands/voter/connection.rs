use anyhow::Context as _;
use mesoform_coordination::dial;
use mesoform_etcd::client::ClusterClient;
use mesoform_identity::Identity;
use mesoform_settings::QuorumSettings;
use std::time::Duration;
use tonic::transport::Channel;

/// Long enough for membership changes, which are the slowest requests.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// A connection to the local voter.
pub struct VoterConnection {
    pub identity: Identity,
    pub channel: Channel,
}

impl VoterConnection {
    pub fn to(settings: QuorumSettings) -> anyhow::Result<Self> {
        let identity = Identity::load(&settings.pki)?;
        let voter = settings.voters.iter().find(|voter| voter.slot == settings.slot);
        let voter = voter.context("the settings do not contain this voter")?;
        Ok(Self { channel: dial(&voter.client, &identity)?, identity })
    }

    pub fn cluster(&self) -> ClusterClient<Channel> {
        ClusterClient::new(self.channel.clone())
    }
}

/// Awaits a gRPC call with a timeout. An error contains only the voter's message, without the gRPC details.
pub async fn await_response<T>(
    call: impl Future<Output = Result<tonic::Response<T>, tonic::Status>>,
) -> anyhow::Result<T> {
    let result = tokio::time::timeout(REQUEST_TIMEOUT, call).await;
    let result = result.context("the voter does not answer")?;
    Ok(result.map_err(|status| anyhow::anyhow!("{}", status.message()))?.into_inner())
}
