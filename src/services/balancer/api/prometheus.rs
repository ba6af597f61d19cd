//! Writes the metrics in the text format of Prometheus.

use crate::metrics::{AppMetrics, BUCKETS_MS};
use crate::routing::Backend;
use crate::state::State;
use std::fmt::Display;
use std::sync::Arc;

#[derive(Default)]
struct Text {
    text: String,
    family: &'static str,
}

impl Text {
    fn family(&mut self, name: &'static str, kind: &str, help: &str) -> &mut Self {
        self.text += &format!("# HELP balancer_{name} {help}\n# TYPE balancer_{name} {kind}\n");
        self.family = name;
        self
    }

    fn sample(&mut self, suffix: &str, labels: &[(&str, &str)], value: impl Display) {
        let escape =
            |text: &str| text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
        let labels: Vec<_> =
            labels.iter().map(|(name, text)| format!("{name}=\"{}\"", escape(text))).collect();
        let labels =
            if labels.is_empty() { String::new() } else { format!("{{{}}}", labels.join(",")) };
        self.text += &format!("balancer_{}{suffix}{labels} {value}\n", self.family);
    }

    fn per_app(&mut self, apps: &[&Arc<Backend>], value: fn(&Backend) -> u64) {
        apps.iter().for_each(|backend| self.sample("", &[("app", &backend.app)], value(backend)));
    }

    fn histogram(&mut self, app: &str, metrics: &AppMetrics) {
        let bounds = BUCKETS_MS.iter().map(|bound| (*bound as f64 / 1e3).to_string());
        let mut count = 0;
        for (bound, bucket) in bounds.chain(["+Inf".into()]).zip(&metrics.durations) {
            count += bucket.get();
            self.sample("_bucket", &[("app", app), ("le", &bound)], count);
        }
        self.sample("_sum", &[("app", app)], metrics.microseconds.get() as f64 / 1e6);
        self.sample("_count", &[("app", app)], count);
    }
}

pub(super) fn render(state: &State) -> String {
    let router = state.router.load_full().unwrap_or_default();
    // The ports of an app share its metrics.
    let mut apps: Vec<_> = router.backends().iter().collect();
    apps.dedup_by(|next, previous| next.app == previous.app);
    let mut text = Text::default();
    text.family("requests_total", "counter", "Requests by the class of their status.");
    for Backend { app, metrics, .. } in apps.iter().map(|backend| &***backend) {
        for (code, count) in ["1xx", "2xx", "3xx", "4xx", "5xx"].into_iter().zip(&metrics.responses)
        {
            text.sample("", &[("app", app), ("code", code)], count.get());
        }
    }
    text.family("response_seconds", "histogram", "Time until the head of the response.");
    apps.iter().for_each(|backend| text.histogram(&backend.app, &backend.metrics));
    text.family("in_flight", "gauge", "Open requests, WebSockets and TCP connections.")
        .per_app(&apps, |backend| backend.metrics.in_flight.get());
    text.family("retries_total", "counter", "Attempts after an instance has failed.")
        .per_app(&apps, |backend| backend.metrics.retries.get());
    text.family("tcp_connections_total", "counter", "Connections to service ports in TCP mode.")
        .per_app(&apps, |backend| backend.metrics.tcp_connections.get());
    text.family("instances", "gauge", "Instances that get requests.")
        .per_app(&apps, |backend| backend.pool.size() as u64);
    let totals = &state.totals;
    text.family("open_connections", "gauge", "Connections of clients.").sample(
        "",
        &[],
        totals.open_connections.get(),
    );
    text.family("refused_connections_total", "counter", "Connections above a limit.").sample(
        "",
        &[],
        totals.refused_connections.get(),
    );
    text.family("unrouted_requests_total", "counter", "Requests that are invalid, or for no app.")
        .sample("", &[], totals.unrouted_requests.get());
    text.family("certificate_expiry_seconds", "gauge", "Unix time at which a certificate expires.");
    for (name, expiry) in state.certificates.expiries() {
        text.sample("", &[("name", &name)], expiry.as_second());
    }
    text.text
}
