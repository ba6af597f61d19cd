//! Writes the metrics in the text format of Prometheus.

use crate::metrics::BUCKETS_MS;
use crate::routing::Backend;
use crate::state::State;
use mesoform_exposition::Exposition;

pub(super) fn render(state: &State) -> String {
    let router = state.router.load_full().unwrap_or_default();
    // The ports of an app share its metrics.
    let mut apps: Vec<_> = router.backends().iter().collect();
    apps.dedup_by(|next, previous| next.app == previous.app);
    let mut out = Exposition::default();
    out.metric("balancer_requests_total", "counter", "Requests by the class of their status.");
    for Backend { app, metrics, .. } in apps.iter().map(|backend| &***backend) {
        for (code, count) in ["1xx", "2xx", "3xx", "4xx", "5xx"].into_iter().zip(&metrics.responses)
        {
            out.sample(&[("app", app), ("code", code)], count.get());
        }
    }
    out.metric("balancer_response_seconds", "histogram", "Time until the head of the response.");
    for Backend { app, metrics, .. } in apps.iter().map(|backend| &***backend) {
        let bounds = BUCKETS_MS.iter().map(|bound| *bound as f64 / 1e3);
        let totals = metrics.durations.iter().scan(0, |total, bucket| {
            *total += bucket.get();
            Some(*total)
        });
        let sum = metrics.microseconds.get() as f64 / 1e6;
        out.buckets(&[("app", app)], bounds, &totals.collect::<Vec<_>>(), sum);
    }
    let mut per_app = |name: &str, kind, help, value: fn(&Backend) -> u64| {
        out.metric(&format!("balancer_{name}"), kind, help);
        for backend in &apps {
            out.sample(&[("app", &backend.app)], value(backend));
        }
    };
    per_app("in_flight", "gauge", "Open requests, WebSockets and TCP connections.", |it| {
        it.metrics.in_flight.get()
    });
    per_app("retries_total", "counter", "Attempts after an instance has failed.", |it| {
        it.metrics.retries.get()
    });
    per_app(
        "tcp_connections_total",
        "counter",
        "Connections to service ports in TCP mode.",
        |it| it.metrics.tcp_connections.get(),
    );
    per_app("instances", "gauge", "Instances that get requests.", |it| it.pool.size() as u64);
    let totals = &state.totals;
    out.gauge(
        "balancer_open_connections",
        "Connections of clients.",
        totals.open_connections.get(),
    );
    let (refused, unrouted) = (totals.refused_connections.get(), totals.unrouted_requests.get());
    out.counter("balancer_refused_connections_total", "Connections above a limit.", refused);
    out.counter(
        "balancer_unrouted_requests_total",
        "Requests that are invalid, or for no app.",
        unrouted,
    );
    let dropped = state.access_log.dropped.get();
    out.counter("balancer_unlogged_requests_total", "Requests that the access log lacks.", dropped);
    out.metric(
        "balancer_certificate_expiry_seconds",
        "gauge",
        "Unix time at which a certificate expires.",
    );
    for (name, expiry) in state.certificates.expiries() {
        out.sample(&[("name", &name)], expiry.as_second());
    }
    out.into_text()
}
