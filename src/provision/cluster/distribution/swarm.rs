//! Decides from which source each host gets the binary.

use super::uplink::Uplink;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Simultaneous downloads from one host.
const FETCHES_PER_SERVER: usize = 4;
/// Downloads that a host attempts before the operator's machine uploads the binary to it.
const FETCH_ATTEMPTS: usize = 2;
/// A host with this many consecutive failures is no longer used as a source.
const MAX_SERVER_FAILURES: usize = 2;
/// If uploading to all hosts takes no longer than this, no host waits to download from a peer.
const FAST_UPLOAD_THRESHOLD: Duration = Duration::from_secs(3);
/// While no host has the binary, an additional upload starts when the latest upload has taken 1.5
/// times as long as expected, since the cause may be that host's connection and not the uplink.
/// These two constants are the lower and upper bound of that delay.
const MIN_EXTRA_UPLOAD_DELAY: Duration = Duration::from_secs(10);
const MAX_EXTRA_UPLOAD_DELAY: Duration = Duration::from_secs(60);
/// Simultaneous uploads while no host has the binary.
const MAX_SEED_UPLOADS: usize = 2;

/// Where a host gets the binary.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum NextSource {
    /// The operator's machine uploads the binary.
    Upload,
    /// The host downloads the binary from the named peer.
    Fetch(String),
    /// Retry after the next event, or at this time (since the start of the swarm).
    Wait(Duration),
}

/// Decides which host gets the binary from which source. Does no IO: it receives events and the
/// time since its start.
#[derive(Debug)]
pub(super) struct Swarm {
    /// Number of hosts that have neither the binary nor a source.
    unserved: usize,
    uplink: Uplink,
    /// Hosts that serve the binary.
    peers: BTreeMap<String, Peer>,
    /// Number of hosts whose server is starting.
    starting_servers: usize,
    /// Maps each downloading host to its source.
    fetching: BTreeMap<String, String>,
    /// Maps a host to the sources from which its downloads have failed.
    failed_sources: BTreeMap<String, BTreeSet<String>>,
    /// Number of hosts whose server could not start.
    failed_servers: usize,
    /// At least one host has downloaded the binary from another host.
    fetch_succeeded: bool,
}

#[derive(Debug, Default)]
struct Peer {
    downloads: usize,
    /// Consecutive failures.
    failures: usize,
}

impl Peer {
    fn free_slots(&self) -> usize {
        if self.failures < MAX_SERVER_FAILURES {
            FETCHES_PER_SERVER.saturating_sub(self.downloads)
        } else {
            0
        }
    }
}

impl Swarm {
    /// `missing`: the number of hosts that lack the binary.
    pub fn new(missing: usize) -> Self {
        Self {
            unserved: missing,
            uplink: Uplink::default(),
            peers: BTreeMap::new(),
            starting_servers: 0,
            fetching: BTreeMap::new(),
            failed_sources: BTreeMap::new(),
            failed_servers: 0,
            fetch_succeeded: false,
        }
    }

    /// Returns the source for a host that lacks the binary, and reserves it.
    pub fn reserve_source(&mut self, host: &str, now: Duration) -> NextSource {
        let source = match (self.best_peer(host), self.retry_at(host, now)) {
            (Some(peer), _) => NextSource::Fetch(peer),
            (None, Some(until)) => NextSource::Wait(until),
            (None, None) => NextSource::Upload,
        };
        match &source {
            NextSource::Wait(_) => return source,
            NextSource::Upload => self.uplink.upload_started(host, now),
            NextSource::Fetch(peer) => self.begin_fetch(host, peer),
        }
        self.unserved = self.unserved.saturating_sub(1);
        source
    }

    /// Records the progress of an upload. Returns whether the uplink has just been found to be
    /// fast, so that waiting hosts should call [`Self::reserve_source`] again.
    pub fn upload_progressed(&mut self, host: &str, sent: u64, total: u64, now: Duration) -> bool {
        let before = self.is_uplink_fast();
        self.uplink.upload_progressed(host, sent, total, now);
        !before && self.is_uplink_fast()
    }

    /// Frees the source of a host that needs no download, since it already has the binary.
    pub fn release_source(&mut self, host: &str) {
        if self.fetching.contains_key(host) {
            self.end_fetch(host);
            self.unserved += 1;
        }
    }

    /// Records that a host has the binary. Returns whether it should serve the binary, as
    /// [`Self::claim_server_start`] does.
    pub fn binary_arrived(&mut self, host: &str, now: Duration) -> bool {
        let uploaded = self.uplink.binary_arrived(host, now);
        if let Some(peer) = self.end_fetch(host) {
            peer.failures = 0;
            self.fetch_succeeded = true;
        } else if !uploaded {
            // The host already had the binary.
            self.unserved = self.unserved.saturating_sub(1);
        }
        self.claim_server_start()
    }

    /// Returns whether the waiting hosts need another server. If so, counts one as starting: the
    /// caller starts it on a host with the binary, and reports the result with
    /// [`Self::serving_started`].
    pub fn claim_server_start(&mut self) -> bool {
        let slots: usize = self.peers.values().map(Peer::free_slots).sum();
        let is_needed = self.unserved > slots + self.starting_servers * FETCHES_PER_SERVER
            && !self.cannot_distribute();
        self.starting_servers += usize::from(is_needed);
        is_needed
    }

    /// Records whether a host has started to serve the binary.
    pub fn serving_started(&mut self, host: &str, succeeded: bool) {
        self.starting_servers = self.starting_servers.saturating_sub(1);
        if succeeded {
            self.peers.insert(host.to_owned(), Peer::default());
        } else {
            self.failed_servers += 1;
        }
    }

    /// Records that a host could not download the binary from its source.
    pub fn fetch_failed(&mut self, host: &str) {
        let Some(name) = self.fetching.get(host).cloned() else { return };
        if let Some(peer) = self.end_fetch(host) {
            peer.failures += 1;
        }
        self.failed_sources.entry(host.to_owned()).or_default().insert(name);
        self.unserved += 1;
    }

    /// Records that a host has left the run without getting the binary.
    pub fn host_failed(&mut self, host: &str) {
        let had_source = self.uplink.host_failed(host) || self.fetching.contains_key(host);
        self.end_fetch(host);
        if !had_source {
            self.unserved = self.unserved.saturating_sub(1);
        }
    }

    /// The source with the fewest downloads.
    fn best_peer(&self, host: &str) -> Option<String> {
        let free = self.peers_for(host).filter(|(_, peer)| peer.free_slots() > 0);
        free.max_by_key(|(_, peer)| peer.free_slots()).map(|(name, _)| name.clone())
    }

    /// Working sources that have not failed for this host.
    fn peers_for(&self, host: &str) -> impl Iterator<Item = (&String, &Peer)> {
        let failed = self.failed_sources.get(host);
        let attempts = failed.map_or(0, BTreeSet::len);
        let may_retry = move |name: &String| {
            attempts < FETCH_ATTEMPTS && !failed.is_some_and(|peers| peers.contains(name))
        };
        self.peers
            .iter()
            .filter(move |(name, peer)| peer.failures < MAX_SERVER_FAILURES && may_retry(name))
    }

    /// When a host without a source should request a source again. `None` if the operator's
    /// machine should upload the binary.
    fn retry_at(&self, host: &str, now: Duration) -> Option<Duration> {
        let attempts = self.failed_sources.get(host).map_or(0, BTreeSet::len);
        if attempts >= FETCH_ATTEMPTS || self.is_uplink_fast() || self.cannot_distribute() {
            return None;
        }
        // Usually, an event ends this wait earlier.
        let retry_time = now + MIN_EXTRA_UPLOAD_DELAY;
        if self.peers_for(host).next().is_some() {
            return Some(retry_time);
        }
        if self.peers.values().any(|peer| peer.failures < MAX_SERVER_FAILURES) {
            // Working sources exist, but all of them have failed for this host.
            return None;
        }
        if self.starting_servers > 0
            || !self.fetching.is_empty()
            || self.uplink.active_uploads() >= MAX_SEED_UPLOADS
        {
            return Some(retry_time);
        }
        let expected = self.uplink.estimated_duration(0).unwrap_or_default();
        let next = self.uplink.latest_start()?
            + (expected + expected / 2).clamp(MIN_EXTRA_UPLOAD_DELAY, MAX_EXTRA_UPLOAD_DELAY);
        (next > now).then_some(next)
    }

    fn is_uplink_fast(&self) -> bool {
        self.uplink
            .estimated_duration(self.unserved)
            .is_some_and(|duration| duration <= FAST_UPLOAD_THRESHOLD)
    }

    /// Whether hosts cannot reach each other, or none can serve the binary.
    fn cannot_distribute(&self) -> bool {
        let faulty =
            self.peers.values().filter(|peer| peer.failures >= MAX_SERVER_FAILURES).count();
        !self.fetch_succeeded && faulty + self.failed_servers >= 2
    }

    fn begin_fetch(&mut self, host: &str, from: &str) {
        self.fetching.insert(host.to_owned(), from.to_owned());
        if let Some(peer) = self.peers.get_mut(from) {
            peer.downloads += 1;
        }
    }

    fn end_fetch(&mut self, host: &str) -> Option<&mut Peer> {
        let from = self.fetching.remove(host)?;
        let peer = self.peers.get_mut(&from)?;
        peer.downloads = peer.downloads.saturating_sub(1);
        Some(peer)
    }
}
