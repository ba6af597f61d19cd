//! With NTLM and Negotiate, a client logs a connection in, and not a request. Such a connection to an
//! instance serves only that client's connection, and ends with it.

use super::upstream::{Protocol, Upstream};
use crate::routing::{Member, Pool};
use crate::state::lock;
use std::net::IpAddr;
use std::sync::{Arc, Mutex};

const MAX_CONNECTIONS: usize = 8;

/// Each has the address of its sender, since a trusted proxy may speak for several.
#[derive(Debug, Default)]
pub(super) struct PrivateConnections(Mutex<Vec<(Arc<Member>, IpAddr, Upstream)>>);

impl PrivateConnections {
    /// The id of the member of `pool` at which `sender` may have logged in.
    pub fn member_in(&self, pool: &Pool, sender: IpAddr) -> Option<u64> {
        let all = lock(&self.0);
        let own = all.iter().filter(|(_, owner, _)| *owner == sender);
        own.map(|(member, ..)| member.id).find(|id| pool.has_member(*id))
    }

    pub fn take(&self, member: &Member, sender: IpAddr, protocol: Protocol) -> Option<Upstream> {
        let mut all = lock(&self.0);
        let index = all.iter().rposition(|(other, owner, upstream)| {
            (other.id, other.address, *owner) == (member.id, member.address, sender)
                && (upstream.protocol == Protocol::Http2) == (protocol == Protocol::Http2)
        })?;
        Some(all.remove(index).2)
    }

    pub fn keep(&self, member: &Arc<Member>, sender: IpAddr, upstream: Upstream) {
        let mut all = lock(&self.0);
        if all.len() == MAX_CONNECTIONS {
            all.remove(0);
        }
        all.push((member.clone(), sender, upstream));
    }
}
