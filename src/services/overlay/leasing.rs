//! Keeps this host's lease, and follows those of the other hosts. A copy on disk serves after a reboot.

use crate::masters::{ClaimError, Masters};
use mesoform_settings::OverlaySettings;
use mesoform_subnets::{Claim, Leases, OverlayRange, Tunnel, is_private};
use std::convert::Infallible;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::sleep;

/// Pause after a change, in which the changes of other hosts accumulate.
const CHANGE_PAUSE: Duration = Duration::from_millis(200);
const RETRY_PAUSE: Duration = Duration::from_millis(500);
/// Pause after a refusal, which lasts until the operator acts.
const REFUSAL_PAUSE: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LeaseState {
    /// The last response of a master, with the tunnels that it has lost.
    pub leases: Leases,
    /// Why the last claim has failed.
    pub error: Option<ClaimError>,
}

pub struct Leasing {
    pub masters: Masters,
    pub host: String,
    pub address: IpAddr,
    pub range: OverlayRange,
    /// The copy of the leases.
    pub file: PathBuf,
    /// Set if the network is encrypted.
    pub tunnel: watch::Receiver<Option<Tunnel>>,
}

pub fn leases_file(settings: &OverlaySettings) -> PathBuf {
    settings.data_dir.join("leases.json")
}

/// The tunnel that `host` offers. After a switch back, it keeps its last one while another host requires that.
pub fn own_tunnel(configured: Option<&Tunnel>, leases: &Leases, host: &str) -> Option<Tunnel> {
    configured.cloned().or_else(|| {
        let last = leases.get(host)?.tunnel.clone()?;
        let is_needed = leases.others(host).flat_map(|(_, it)| &it.tunnel).any(|it| it.is_required);
        is_needed.then_some(Tunnel { is_required: false, ..last })
    })
}

impl LeaseState {
    /// The copy on disk. Without one, the masters still know this host's subnet.
    pub fn load(file: &Path) -> Self {
        let leases = std::fs::read(file).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok());
        Self { leases: leases.unwrap_or_default(), error: None }
    }
}

impl Leasing {
    pub async fn run(mut self, state: watch::Sender<LeaseState>) -> Infallible {
        let (mut digest, mut tunnel) = (None, self.tunnel.clone());
        loop {
            let mut leases = state.borrow().leases.clone();
            let result = tokio::select! {
                result = self.claim(&leases, digest) => result,
                Ok(()) = tunnel.changed() => continue,
            };
            let pause = match &result {
                Ok(_) => CHANGE_PAUSE,
                Err(ClaimError::NoLeader(_)) => RETRY_PAUSE,
                Err(ClaimError::Refused(_)) => REFUSAL_PAUSE,
            };
            match &result {
                Ok(Some(newer)) => {
                    digest = Some(newer.digest());
                    let previous = std::mem::replace(&mut leases, newer.clone());
                    if self.tunnel.borrow().is_some() {
                        leases.keep_tunnels_of(&previous);
                    }
                    if leases != previous {
                        self.store(&leases, &previous);
                    }
                }
                Ok(None) => {}
                // The master then answers at once, which ends the error.
                Err(_) => digest = None,
            }
            let next = LeaseState { leases, error: result.err() };
            if *state.borrow() != next {
                state.send_replace(next);
            }
            sleep(pause).await;
        }
    }

    /// Returns the current leases, or `None` if they are still those of `digest`.
    async fn claim(
        &mut self,
        known: &Leases,
        digest: Option<u64>,
    ) -> Result<Option<Leases>, ClaimError> {
        let (range, address) = (self.range, Some(self.address));
        let subnet = known.get(&self.host).map(|lease| lease.subnet);
        let mut tunnel = own_tunnel(self.tunnel.borrow().as_ref(), known, &self.host);
        if let Some(tunnel) = tunnel.as_mut().filter(|_| self.address.is_ipv4()) {
            tunnel.other_addresses = mesoform_endpoints::own_addresses().unwrap_or_default();
            tunnel.other_addresses.retain(|it| it.is_ipv6() && !is_private(*it));
        }
        let claim = Claim { range, address, subnet, tunnel, digest, missing: Leases::default() };
        let Some(mut leases) = self.masters.claim(&claim).await? else { return Ok(None) };
        let missing = known.missing_in(&leases);
        if !missing.is_empty() {
            let claim = Claim { missing, digest: None, ..claim };
            leases = self.masters.claim(&claim).await?.unwrap_or(leases);
        }
        match leases.get(&self.host).and_then(|lease| lease.address) {
            Some(other) if other != self.address => Err(ClaimError::Refused(format!(
                "the machine at {other} also uses the name {}; remove one of them",
                self.host
            ))),
            _ => Ok(Some(leases)),
        }
    }

    fn store(&self, leases: &Leases, previous: &Leases) {
        let subnet = |leases: &Leases| leases.get(&self.host).map(|lease| lease.subnet);
        if let (Some(old), Some(new)) = (subnet(previous), subnet(leases))
            && old != new
        {
            tracing::warn!(%old, %new, "this host has a new subnet; restart the containers in the old one");
        }
        let json = serde_json::to_vec(leases).map_err(std::io::Error::from);
        let stored = json.and_then(|json| mesoform_files::write_durable(&self.file, &json, 0o644));
        if let Err(error) = stored {
            tracing::warn!(file = %self.file.display(), %error, "cannot store the leases");
        }
    }
}
