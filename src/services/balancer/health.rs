//! Whether a proxy or keepalived in front should send requests to this balancer.

use crate::routing::Router;
use futures::future::select_ok;
use mesoform_endpoints::FeedStatus;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};
use tokio::net::TcpStream;
use tokio::sync::{Mutex, watch};
use tokio::time::timeout;

/// Anyone can ask, so the result of a probe is kept for this time.
const RESULT_LIFETIME: Duration = Duration::from_secs(1);
const PROBE_TIMEOUT: Duration = Duration::from_millis(500);
const MAX_PROBED_HOSTS: usize = 32;
const PROBES_PER_HOST: usize = 3;

#[derive(Debug, Default)]
pub(crate) struct Health {
    feed: Option<watch::Receiver<FeedStatus>>,
    has_http_port: AtomicBool,
    /// Whether an instance was reached, and when.
    last_probe: Mutex<Option<(bool, Instant)>>,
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
            return Ok(());
        }
        let mut last = self.last_probe.lock().await;
        if last.is_none_or(|(_, at)| at.elapsed() > RESULT_LIFETIME) {
            *last = Some((reaches_an_instance(router).await, Instant::now()));
        }
        match *last {
            Some((true, _)) => Ok(()),
            _ => Err("The load balancer reaches neither a scheduler nor an instance."),
        }
    }
}

async fn reaches_an_instance(router: &Router) -> bool {
    let mut by_host = BTreeMap::<_, Vec<_>>::new();
    for address in router.backends().iter().flat_map(|backend| backend.pool.addresses()) {
        by_host.entry(address.ip()).or_default().push(address);
    }
    let hosts = by_host.into_values().take(MAX_PROBED_HOSTS);
    let addresses = hosts.flat_map(|addresses| addresses.into_iter().take(PROBES_PER_HOST));
    let probes: Vec<_> = addresses.map(|address| Box::pin(TcpStream::connect(address))).collect();
    !probes.is_empty() && matches!(timeout(PROBE_TIMEOUT, select_ok(probes)).await, Ok(Ok(_)))
}
