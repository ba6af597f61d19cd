//! Delivers the binary to hosts that lack it. If there are few hosts or the uplink is fast, the
//! operator's machine uploads it to each host. Otherwise that machine uploads it to a few hosts,
//! which serve it to their peers. One [`Swarm`] per binary chooses the source for each host; the
//! rest of this module does the transfers.

mod delivery;
mod relay;
mod swarm;
mod uplink;

#[cfg(test)]
mod tests;

use crate::run::{HostRun, RunError};
use crate::{RunEvent, RunObserver};
use delivery::BinaryDelivery;
use mesoform_artifact::Artifact;
use mesoform_plan::ResourceKind;
use mesoform_transport::{Channel, UploadMode};
use relay::BinaryRelay;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Up to this number of hosts, the operator's machine always uploads the binary to each host.
const MAX_DIRECT_UPLOADS: usize = 3;

/// Sources of the binaries for the hosts of a run. Dropping it stops all servers on the hosts.
pub(crate) struct Distribution {
    observer: Arc<dyn RunObserver>,
    /// Relays by the hash of the binary, for binaries that many hosts lack.
    relays: BTreeMap<String, BinaryRelay>,
}

impl Distribution {
    /// Creates a distribution in which the operator's machine uploads the binary to each host.
    pub fn direct(observer: Arc<dyn RunObserver>) -> Self {
        Self { observer, relays: BTreeMap::new() }
    }

    /// Creates a relay for each binary that many hosts lack. Call this after the hosts were
    /// compared with their plans.
    pub fn for_hosts(hosts: &[HostRun], observer: Arc<dyn RunObserver>) -> Self {
        let mut missing = BTreeMap::<&str, usize>::new();
        let lacking = hosts.iter().filter(|host| host.failure.is_none() && lacks_binary(host));
        for artifact in lacking.filter_map(|host| host.artifact.as_ref()) {
            *missing.entry(artifact.binary.sha256()).or_default() += 1;
        }
        let many = missing.into_iter().filter(|(_, count)| *count > MAX_DIRECT_UPLOADS);
        let relays = many.map(|(sha256, count)| (sha256.to_owned(), BinaryRelay::new(count)));
        Self { observer, relays: relays.collect() }
    }

    pub fn observer(&self) -> &dyn RunObserver {
        &*self.observer
    }

    /// Starts a session with a host, and delivers the binary first if needed.
    pub async fn session(&self, host: &HostRun, artifact: &Artifact) -> Result<Channel, RunError> {
        let missing = lacks_binary(host);
        if let Some(relay) = self.relays.get(artifact.binary.sha256()).filter(|_| missing) {
            return BinaryDelivery::new(relay, host, artifact, &*self.observer).run().await;
        }
        let on_progress = |sent: u64, total: u64| {
            self.observer.on_event(RunEvent::Bytes { host: host.spec.name.clone(), sent, total });
        };
        Ok(host
            .connection()?
            .session(&artifact.binary, UploadMode::IfMissing, &on_progress)
            .await?)
    }

    /// Lets a host that already had the binary serve it, if other hosts are waiting for a source.
    pub async fn start_server_if_needed(&self, host: &HostRun) {
        let Some(artifact) = host.artifact.as_ref().filter(|_| !lacks_binary(host)) else {
            return;
        };
        if let Some(relay) = self.relays.get(artifact.binary.sha256())
            && relay.lock_swarm().0.claim_server_start()
        {
            relay.start_server(host, artifact, &*self.observer).await;
        }
    }
}

fn lacks_binary(host: &HostRun) -> bool {
    host.changes.iter().any(|change| change.resource == ResourceKind::Binary)
}
