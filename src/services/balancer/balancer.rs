use crate::certificates::OperatorFile;
use crate::health::Health;
use crate::ports::{Acceptor, Ipv6, Ports, WantedPort};
use crate::proxy::{HttpProtocols, PortKind, close_idle_connections};
use crate::routing::Routing;
use crate::state::{State, lock};
use crate::workers::Workers;
use crate::{BalancerError, Limits, acme};
use mesoform_api::monitoring::Kind;
use mesoform_endpoints::{Acknowledgement, Feed, Position};
use mesoform_settings::BalancerSettings;
use std::collections::BTreeMap;
use std::net::TcpListener;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use tokio::runtime::Handle;
use tokio::time::{MissedTickBehavior, interval, sleep};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

/// How often the balancer checks whether draining instances, or its own connections, are done.
const DRAIN_INTERVAL: Duration = Duration::from_millis(20);
const MAX_FAILING_APPS: usize = 10;

/// A balancer that follows a feed. Dropping it aborts all its connections.
#[derive(Debug)]
pub struct Balancer {
    pub(crate) state: Arc<State>,
    settings: BalancerSettings,
    pub(crate) feed: Feed,
    /// Of the threads that serve connections.
    pub(crate) runtimes: Vec<Handle>,
    routing: Routing,
    position: Option<Position>,
    is_new_cluster: bool,
    ports: Ports,
    certificates: Option<OperatorFile>,
}

impl Balancer {
    /// Starts to serve the feed's current table. `inherited` are the previous process's sockets.
    ///
    /// # Errors
    /// The threads cannot be started.
    pub fn start(
        settings: BalancerSettings,
        limits: Limits,
        feed: Feed,
        inherited: Vec<TcpListener>,
    ) -> Result<Self, BalancerError> {
        let workers = Workers::start(limits.threads, close_idle_connections);
        let workers = workers.map_err(BalancerError::Threads)?;
        let state = Arc::new(State {
            limits,
            https_port: settings.routes.https_port,
            trusted_proxies: settings.trusted_proxies.clone(),
            proxy_protocol: settings.proxy_protocol,
            health: Health::new(feed.status.clone()),
            ..State::default()
        });
        if let Some(store) = acme::Store::of(&settings) {
            state.certificates.add_issued(store.load());
        }
        let runtimes = workers.runtimes().to_vec();
        let acceptor = Acceptor::new(state.clone(), HttpProtocols::new(&state)?, workers);
        let mut balancer = Self {
            state,
            feed,
            runtimes,
            routing: Routing::new(settings.routes.clone()),
            position: None,
            is_new_cluster: false,
            ports: Ports::new(settings.bind, settings.reserved_ports.clone(), acceptor, inherited),
            certificates: settings.certificates.clone().map(OperatorFile::new),
            settings,
        };
        balancer.apply_table();
        balancer.maintain();
        balancer.acknowledge();
        Ok(balancer)
    }

    /// Follows the feed until `stop`. Then it accepts no more connections, and returns when the
    /// open ones have ended.
    pub async fn serve(mut self, stop: CancellationToken) {
        let mut ticks = interval(self.state.limits.tick);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let (state, mut is_stopping) = (self.state.clone(), false);
        let collector = state.clone();
        let _collecting = AbortOnDropHandle::new(tokio::spawn(async move {
            collector.access_log.keep_collecting().await
        }));
        while !is_stopping || self.state.totals.open_connections.get() > 0 {
            tokio::select! {
                Ok(()) = self.feed.tables.changed() => {
                    if self.apply_table() && !is_stopping {
                        self.maintain();
                    }
                }
                () = sleep(DRAIN_INTERVAL), if is_stopping || self.routing.is_draining() => {}
                _ = ticks.tick() => {
                    self.routing.read_meters(Instant::now());
                    self.report_failing_apps();
                    self.report_traffic();
                    if !is_stopping {
                        self.maintain();
                    }
                }
                () = state.request_is_held.notified() => self.report_traffic(),
                () = stop.cancelled(), if !is_stopping => {
                    self.ports.leave().await;
                    self.state.stopping.store(true, Ordering::Relaxed);
                    is_stopping = true;
                }
            }
            self.acknowledge();
        }
    }

    /// Returns whether the routes may have changed.
    fn apply_table(&mut self) -> bool {
        let Some(table) = self.feed.tables.borrow_and_update().clone() else { return false };
        self.position = Some(table.position);
        self.is_new_cluster = table.is_new_cluster;
        let Some(router) = self.routing.apply(&table) else { return false };
        self.state.access_log.follow(&table);
        self.state.router.store(Some(Arc::new(router)));
        self.routing.finish();
        true
    }

    /// Tells the scheduler which of the instances that get no new requests still have some.
    fn acknowledge(&mut self) {
        let Some(position) = self.position else { return };
        let new = Some(Acknowledgement { position, busy: self.routing.busy_tasks() });
        self.feed.acknowledgement.send_if_modified(|sent| std::mem::replace(sent, new) != *sent);
    }

    fn report_failing_apps(&self) {
        self.feed.findings.send_modify(|all| {
            all.retain(|it| it.kind != Kind::Responses);
            all.extend(self.routing.failing_apps().take(MAX_FAILING_APPS));
        });
    }

    fn report_traffic(&self) {
        let new = self.routing.traffic();
        self.feed.traffic.send_if_modified(|sent| std::mem::replace(sent, new) != *sent);
    }

    /// Reloads the certificates, opens and closes ports, and publishes the problems.
    fn maintain(&mut self) {
        let file = self.certificates.as_mut();
        let mut problems =
            file.map(|file| file.refresh(&self.state.certificates)).unwrap_or_default();
        problems.extend(self.ports.update(&self.wanted_ports(), self.ipv6()));
        self.state.health.set_has_http_port(self.ports.is_open(self.settings.routes.http_port));
        problems.extend(lock(&self.state.problems).values().cloned());
        self.feed.problems.send_if_modified(|known| {
            for new in problems.iter().filter(|new| !known.contains(new)) {
                tracing::warn!("{}; {}", new.cause, new.cure);
            }
            std::mem::replace(known, problems) != *known
        });
    }

    /// The firewalls of an upgraded cluster may cover only IPv4.
    fn ipv6(&self) -> Ipv6 {
        match self.settings.ipv6 {
            Some(true) => Ipv6::Required,
            None if self.is_new_cluster && self.settings.bind.is_unspecified() => Ipv6::IfAvailable,
            Some(false) | None => Ipv6::Off,
        }
    }

    fn wanted_ports(&self) -> BTreeMap<u16, WantedPort> {
        let port = |kind, purpose, setting| WantedPort { kind, purpose, setting };
        let mut ports = BTreeMap::new();
        for (number, app) in
            self.state.router.load().iter().flat_map(|router| router.service_ports())
        {
            ports.insert(
                number,
                port(PortKind::Service, format!("the app {app}"), "its servicePort"),
            );
        }
        let routes = &self.settings.routes;
        ports.insert(
            routes.http_port,
            port(PortKind::Http, "HTTP".into(), "mesoform_balancer_http_port"),
        );
        if let Some(number) = routes.https_port {
            ports.insert(
                number,
                port(PortKind::Https, "HTTPS".into(), "mesoform_balancer_https_port"),
            );
        }
        ports
    }
}
