//! The state of all connection slots, without IO.

use super::limits::SlotLimits;
use mesoform_identity::ClientNetwork;
use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

/// Minimum age of a handshake before it is evicted, unless its network has more than half of all
/// handshakes.
pub(crate) const EVICTION_AGE: Duration = Duration::from_secs(1);
/// Replaces [`EVICTION_AGE`] if no network has more than one handshake: then the clients are
/// probably slow rather than malicious.
pub(crate) const EVICTION_AGE_ONE_PER_NETWORK: Duration = Duration::from_secs(5);

/// The id of a connection.
pub(crate) type SlotId = u64;

/// The kind of client, by its certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ClientKind {
    /// The client has no certificate, or one that gives no access.
    Anonymous,
    /// The client has a certificate of the cluster. `agent_host` is the host of an agent's
    /// certificate.
    ClusterMember { agent_host: Option<String> },
}

/// The limit that a new connection would exceed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SlotsFull {
    /// The limit on connections without a certificate.
    Uncertified,
    /// The limit on connections from one network, or of one agent.
    PerClient,
    /// The limit on all connections of the server.
    Total,
}

impl SlotsFull {
    /// The limit, for log messages.
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Uncertified => "connections without a certificate",
            Self::PerClient => "connections of one client",
            Self::Total => "all connections",
        }
    }
}

/// The result of a request for a handshake slot.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Admission {
    /// The connection has a slot. `evicted` is the connection that was evicted to free it.
    Admitted { id: SlotId, evicted: Option<SlotId> },
    /// No handshake may be evicted yet. Retry at `until`, or when a slot is released.
    Wait { until: Instant },
}

/// The client that holds a slot after its handshake.
#[derive(Debug)]
enum Holder {
    Anonymous(ClientNetwork),
    User,
    ClusterMember { agent_host: Option<String> },
}

/// All connections that have a slot.
#[derive(Debug)]
pub(crate) struct SlotTable {
    limits: SlotLimits,
    next_id: SlotId,
    /// Connections in the handshake, and when they got their slot.
    handshaking: BTreeMap<SlotId, (ClientNetwork, Instant)>,
    /// The same connections by network, oldest first. Networks without connections are removed.
    by_network: HashMap<ClientNetwork, VecDeque<SlotId>>,
    /// Connections that have finished the handshake, but got no connection slot. They stay in `handshaking` until they
    /// have got a response with status 503.
    rejected: BTreeSet<SlotId>,
    assigned: HashMap<SlotId, (Holder, Option<OwnedSemaphorePermit>)>,
    /// Limits the assigned slots of this table and another one together.
    pub(super) shared: Option<Arc<Semaphore>>,
    /// Number of assigned slots of clients without a certificate.
    without_certificate: usize,
    /// Number of unauthenticated connections of each network, without networks that have none.
    anonymous: HashMap<ClientNetwork, usize>,
    /// Number of connections of each host's agent, without agents that have none.
    agents: HashMap<String, usize>,
}

impl SlotTable {
    pub(crate) fn new(limits: SlotLimits) -> Self {
        Self {
            limits,
            next_id: 0,
            handshaking: BTreeMap::new(),
            by_network: HashMap::new(),
            rejected: BTreeSet::new(),
            assigned: HashMap::new(),
            shared: None,
            without_certificate: 0,
            anonymous: HashMap::new(),
            agents: HashMap::new(),
        }
    }

    /// Requests a handshake slot for a new connection. If all are taken, the oldest handshake of
    /// the client network with the most handshakes is evicted, so idle connections from one network
    /// cannot block the others.
    pub(crate) fn acquire(&mut self, network: ClientNetwork, now: Instant) -> Admission {
        let mut evicted = None;
        if self.handshaking.len() >= self.limits.handshaking {
            match self.eviction_candidate(now) {
                Ok(id) => {
                    self.release(id);
                    evicted = Some(id);
                }
                Err(until) => return Admission::Wait { until },
            }
        }
        let id = self.next_id;
        self.next_id += 1;
        self.handshaking.insert(id, (network, now));
        self.by_network.entry(network).or_default().push_back(id);
        Admission::Admitted { id, evicted }
    }

    /// The handshake to evict. The error is the time at which to retry.
    fn eviction_candidate(&self, now: Instant) -> Result<SlotId, Instant> {
        if let Some(rejected) = self.rejected.first() {
            return Ok(*rejected);
        }
        // The lower id is the older one.
        let by_length = |queue: &&VecDeque<SlotId>| (queue.len(), std::cmp::Reverse(queue[0]));
        let largest = self.by_network.values().max_by_key(by_length);
        let Some((oldest, eviction_age)) =
            largest.and_then(|queue| Some((queue.front()?, self.eviction_age(queue.len()))))
        else {
            return Err(now + EVICTION_AGE);
        };
        let until = self.handshaking.get(oldest).map_or(now, |(_, since)| *since) + eviction_age;
        if now >= until { Ok(*oldest) } else { Err(until) }
    }

    /// The minimum age for evicting a handshake from a network with `largest` pending handshakes.
    fn eviction_age(&self, largest: usize) -> Duration {
        match largest {
            0 | 1 => EVICTION_AGE_ONE_PER_NETWORK,
            max if max > self.limits.handshaking / 2 => Duration::ZERO,
            _ => EVICTION_AGE,
        }
    }

    /// Assigns a connection slot after the handshake. If none is free, the connection keeps its handshake
    /// slot, and is the first to be evicted.
    pub(crate) fn assign(&mut self, id: SlotId, client_kind: ClientKind) -> Result<(), SlotsFull> {
        let Some((network, _)) = self.handshaking.get(&id).copied() else {
            // The connection was evicted.
            return Err(SlotsFull::Total);
        };
        let permit = self.shared.clone().map(Semaphore::try_acquire_owned).transpose();
        let reserved = permit
            .map_err(|_| SlotsFull::Total)
            .and_then(|permit| Ok((self.reserve(network, client_kind)?, permit)));
        let holder = reserved.inspect_err(|_| {
            self.rejected.insert(id);
        })?;
        self.release(id);
        self.assigned.insert(id, holder);
        Ok(())
    }

    fn reserve(
        &mut self,
        network: ClientNetwork,
        client_kind: ClientKind,
    ) -> Result<Holder, SlotsFull> {
        if self.assigned.len() >= self.limits.assigned {
            return Err(SlotsFull::Total);
        }
        Ok(match client_kind {
            ClientKind::Anonymous => {
                if self.without_certificate >= self.limits.without_certificate {
                    return Err(SlotsFull::Uncertified);
                }
                increment(&mut self.anonymous, network, self.limits.per_network)?;
                self.without_certificate += 1;
                Holder::Anonymous(network)
            }
            ClientKind::ClusterMember { agent_host } => {
                if let Some(host) = &agent_host {
                    increment(&mut self.agents, host.clone(), self.limits.per_agent)?;
                }
                Holder::ClusterMember { agent_host }
            }
        })
    }

    /// The client has authenticated with a password, so it no longer counts towards the limit of
    /// its network.
    pub(crate) fn set_authenticated(&mut self, id: SlotId) {
        if let Some((holder @ Holder::Anonymous(_), _)) = self.assigned.get_mut(&id)
            && let Holder::Anonymous(network) = std::mem::replace(holder, Holder::User)
        {
            decrement(&mut self.anonymous, &network);
        }
    }

    /// Frees the slot of a connection, if it has one.
    pub(crate) fn release(&mut self, id: SlotId) {
        self.rejected.remove(&id);
        if let Some((network, _)) = self.handshaking.remove(&id)
            && let Some(queue) = self.by_network.get_mut(&network)
        {
            queue.retain(|other| *other != id);
            if queue.is_empty() {
                self.by_network.remove(&network);
            }
        }
        match self.assigned.remove(&id).map(|(holder, _)| holder) {
            Some(Holder::Anonymous(network)) => {
                self.without_certificate -= 1;
                decrement(&mut self.anonymous, &network);
            }
            Some(Holder::User) => self.without_certificate -= 1,
            Some(Holder::ClusterMember { agent_host: Some(host) }) => {
                decrement(&mut self.agents, &host)
            }
            Some(Holder::ClusterMember { agent_host: None }) | None => {}
        }
    }
}

fn increment<K: std::hash::Hash + Eq>(
    counts: &mut HashMap<K, usize>,
    key: K,
    cap: usize,
) -> Result<(), SlotsFull> {
    let count = counts.entry(key).or_default();
    if *count >= cap {
        return Err(SlotsFull::PerClient);
    }
    *count += 1;
    Ok(())
}

fn decrement<K: std::hash::Hash + Eq>(counts: &mut HashMap<K, usize>, key: &K) {
    if let Some(count) = counts.get_mut(key) {
        *count -= 1;
        if *count == 0 {
            counts.remove(key);
        }
    }
}

#[cfg(test)]
impl SlotTable {
    /// The number of connections, and the total size of all other maps and counters.
    pub(crate) fn sizes(&self) -> (usize, usize) {
        let tables = self.by_network.len()
            + self.rejected.len()
            + self.anonymous.len()
            + self.agents.len()
            + self.without_certificate;
        (self.handshaking.len() + self.assigned.len(), tables)
    }
}
