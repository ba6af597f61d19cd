//! The idle connections to instances. Each thread keeps its own.

use super::upstream::{Protocol, Upstream};
use crate::Limits;
use crate::routing::Member;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::runtime::Handle;
use tokio::time::sleep;

/// All threads together keep one idle connection for this many that clients may have.
const CLIENTS_PER_IDLE: usize = 4;
const MAX_IDLE_TIME: Duration = Duration::from_secs(30);
/// Servers close idle connections after two seconds or more.
const RECENT: Duration = Duration::from_secs(1);
const SWEEP_INTERVAL: Duration = Duration::from_millis(500);

/// Which idle connection a request may use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reuse {
    /// It does no harm if the instance closes the connection at the same moment.
    Any,
    /// Only one that the instance is not about to close.
    Recent,
    Never,
}

#[derive(Default)]
struct IdleConnections {
    /// By the member's place in memory, and whether they speak HTTP/2.
    members: BTreeMap<(usize, bool), MemberConnections>,
    count: usize,
}

struct MemberConnections {
    member: Arc<Member>,
    /// With the time of the last use; the newest is the last.
    connections: Vec<(Upstream, Instant)>,
}

thread_local! {
    static IDLE: RefCell<IdleConnections> = RefCell::default();
}

fn key(member: &Arc<Member>, protocol: Protocol) -> (usize, bool) {
    (Arc::as_ptr(member).addr(), protocol == Protocol::Http2)
}

pub(super) fn take(member: &Arc<Member>, protocol: Protocol, reuse: Reuse) -> Option<Upstream> {
    let is_usable = |(_, used): &mut (_, Instant)| match reuse {
        Reuse::Any => true,
        Reuse::Recent => used.elapsed() < RECENT,
        Reuse::Never => false,
    };
    IDLE.with_borrow_mut(|idle| {
        let connections = &mut idle.members.get_mut(&key(member, protocol))?.connections;
        loop {
            let (upstream, _) = connections.pop_if(is_usable)?;
            idle.count -= 1;
            if upstream.is_ready() {
                return Some(upstream);
            }
        }
    })
}

/// Keeps the connection for the next request, once its exchange has ended properly.
pub(super) fn keep(member: &Arc<Member>, upstream: Upstream, limits: &Limits) {
    let limit = limits.connections / CLIENTS_PER_IDLE / limits.threads.max(1);
    if upstream.is_ready() {
        add(member, upstream, limit);
    } else if let Ok(runtime) = Handle::try_current() {
        let member = member.clone();
        runtime.spawn(async move { upstream.when_ready().await.map(|it| add(&member, it, limit)) });
    }
}

fn add(member: &Arc<Member>, upstream: Upstream, limit: usize) {
    IDLE.with_borrow_mut(|idle| {
        if idle.count < limit && !member.is_retired() {
            idle.count += 1;
            let new = || MemberConnections { member: member.clone(), connections: Vec::new() };
            let of_member = idle.members.entry(key(member, upstream.protocol)).or_insert_with(new);
            of_member.connections.push((upstream, Instant::now()));
        }
    });
}

/// Closes this thread's connections that are old, or whose member is retired. Never returns.
pub(crate) async fn close_idle_connections() {
    loop {
        sleep(SWEEP_INTERVAL).await;
        IDLE.with_borrow_mut(|idle| {
            idle.members.retain(|_, MemberConnections { member, connections }| {
                connections.retain(|(upstream, used)| {
                    !upstream.is_closed() && used.elapsed() < MAX_IDLE_TIME
                });
                !member.is_retired() && !connections.is_empty()
            });
            idle.count = idle.members.values().map(|it| it.connections.len()).sum();
        });
    }
}
