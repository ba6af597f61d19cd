//! Whether a proxy or keepalived in front should send requests to this balancer.

use crate::routing::{Backend, Router};
use futures::future::select_ok;
use mesoform_endpoints::FeedStatus;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};
use tokio::net::TcpStream;
use tokio::sync::{Mutex, Notify, watch};
use tokio::time::timeout;

/// Anyone can ask, so the result of a probe is kept for this time.
const RESULT_LIFETIME: Duration = Duration::from_secs(1);
const PROBE_TIMEOUT: Duration = Duration::from_millis(500);
const MAX_PROBED_HOSTS: usize = 32;
const PROBES_PER_HOST: usize = 3;

#[derive(Debug, Default)]
pub(crate) struct Health {
    feed: Option<watch::Receiver<FeedStatus>>,
    pub has_http_port: AtomicBool,
    /// The instance that was reached, if any, and when.
    last_probe: Mutex<Option<(Option<SocketAddr>, Instant)>>,
    /// Starts a comparison with the other balancers. Without requests for the health, there is none.
    pub is_asked: Notify,
    pub is_cut_off: AtomicBool,
}

impl Health {
    pub fn new(feed: watch::Receiver<FeedStatus>) -> Self {
        Self { feed: Some(feed), ..Self::default() }
    }

    pub fn set_has_http_port(&self, is_open: bool) {
        self.has_http_port.store(is_open, Relaxed);
    }

    /// Without masters, all balancers go on serving. One that reaches no instance either is cut off.
    pub async fn check(&self, router: Option<&Router>) -> Result<(), &'static str> {
        let router = router.ok_or("The load balancer has not received the list of apps yet.")?;
        if !self.has_http_port.load(Relaxed) {
            return Err("The load balancer cannot open its HTTP port.");
        }
        if self.feed.as_ref().is_some_and(|feed| feed.borrow().scheduler.is_some()) {
            self.is_asked.notify_one();
            if self.is_cut_off.load(Relaxed) {
                return Err("The load balancer reaches no instance, unlike the other balancers.");
            }
        } else if !self.reaches_an_instance(router).await {
            return Err("The load balancer reaches neither a scheduler nor an instance.");
        }
        Ok(())
    }

    pub async fn reaches_an_instance(&self, router: &Router) -> bool {
        let mut last = self.last_probe.lock().await;
        if last.is_none_or(|(_, at)| at.elapsed() > RESULT_LIFETIME) {
            let favorite = last.and_then(|(reached, _)| reached);
            *last = Some((find_reachable(router, favorite).await, Instant::now()));
        }
        last.is_some_and(|(reached, _)| reached.is_some())
    }
}

/// Usually opens one connection, to `favorite`. Servers for HTTP come before databases, which log such connections.
async fn find_reachable(router: &Router, favorite: Option<SocketAddr>) -> Option<SocketAddr> {
    let all = addresses_of(router.backends().iter());
    if let Some(reached) = connect_to_any(favorite.filter(|address| all.contains(address))).await {
        return Some(reached);
    }
    let of_http = addresses_of(router.http_backends());
    match connect_to_any(of_http.iter().copied()).await {
        None => connect_to_any(all.difference(&of_http).copied()).await,
        reached => reached,
    }
}

fn addresses_of<'a>(backends: impl Iterator<Item = &'a Arc<Backend>>) -> BTreeSet<SocketAddr> {
    backends.flat_map(|backend| backend.pool.addresses()).collect()
}

async fn connect_to_any(addresses: impl IntoIterator<Item = SocketAddr>) -> Option<SocketAddr> {
    let mut by_host = BTreeMap::<_, Vec<_>>::new();
    for address in addresses {
        by_host.entry(address.ip()).or_default().push(address);
    }
    let hosts = by_host.into_values().take(MAX_PROBED_HOSTS);
    let addresses = hosts.flat_map(|addresses| addresses.into_iter().take(PROBES_PER_HOST));
    let connect =
        |address| Box::pin(async move { TcpStream::connect(address).await.map(|_| address) });
    let probes = Vec::from_iter(addresses.map(connect));
    if probes.is_empty() {
        return None;
    }
    let (reached, _) = timeout(PROBE_TIMEOUT, select_ok(probes)).await.ok()?.ok()?;
    Some(reached)
}
