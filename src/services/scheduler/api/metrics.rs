use super::role::Role;
use super::server::ApiServer;
use super::task_counts::TaskCounts;
use super::{jobs, reply};
use crate::core::{State, View};
use crate::model::GroupId;
use axum::response::Response;
use mesoform_exposition::Exposition;
use serde_json::{Map, Value, json};

/// Pairs of a metric's name in Marathon and its value.
type Metrics = Vec<(&'static str, Value)>;

/// `GET /metrics`, in the format and with the names of Marathon's new metrics.
pub fn show(api: &ApiServer) -> Response {
    let (gauges, counters) = metrics(api);
    let to_json = |metrics: Metrics, field: &str| -> Map<String, Value> {
        let metrics = metrics.into_iter();
        metrics.map(|(name, value)| (name.to_owned(), json!({ field: value }))).collect()
    };
    let mut gauges = to_json(gauges, "value");
    if let Role::Leading(handle) = api.role() {
        gauges.extend(jobs::metrics::gauges(&handle.view()));
    }
    let no_metrics = || Value::Object(Map::new());
    reply::ok(json!({
        // The version of the format, which comes from Dropwizard Metrics.
        "version": "4.0.0",
        "gauges": gauges,
        "counters": to_json(counters, "count"),
        "histograms": no_metrics(),
        "meters": no_metrics(),
        "timers": no_metrics(),
    }))
}

/// `GET /metrics/prometheus`: the same metrics in the text format of Prometheus. The leader adds those of the whole
/// cluster, so that one port and one read-only token suffice.
pub async fn show_as_text(api: &ApiServer) -> Response {
    let (gauges, counters) = metrics(api);
    let mut out = Exposition::default();
    for (kind, metrics) in [("gauge", gauges), ("counter", counters)] {
        for (name, value) in metrics {
            out.metric(name, kind, "").sample(&[], value);
        }
    }
    if let Role::Leading(handle) = api.role() {
        jobs::metrics::add_to(&mut out, &handle.view());
        api.backups.iter().for_each(|it| it.add_metrics(&mut out, &handle.view().state));
        if let (Some(monitoring), Some(balancers), view) =
            (&api.monitoring, &api.balancers, handle.view())
        {
            let ((), texts) =
                tokio::join!(monitoring.add_series(&mut out, &view), balancers.metrics(&api.feed));
            out.merge("host", &texts);
        }
    }
    reply::text(out.into_text())
}

/// The gauges and the counters. Most are only known to the leader.
fn metrics(api: &ApiServer) -> (Metrics, Metrics) {
    let uptime = ("marathon.uptime.gauge.seconds", json!(api.started.elapsed().as_secs_f64()));
    let Role::Leading(handle) = api.role() else { return (vec![uptime], Vec::new()) };
    let view = handle.view();
    let mut gauges = gauges(&view);
    gauges.push(uptime);
    let totals = view.totals;
    let counters = vec![
        ("marathon.deployments.counter", json!(totals.deployments)),
        ("marathon.mesos.offers.declined.counter", json!(totals.declined_offers)),
        ("marathon.mesos.offers.incoming.counter", json!(totals.offers)),
        ("marathon.mesos.offers.used.counter", json!(totals.used_offers)),
        ("marathon.tasks.launched.counter", json!(totals.launches)),
    ];
    (gauges, counters)
}

fn gauges(view: &View) -> Metrics {
    let instances = view.state.app_instances();
    let counts = TaskCounts::of(view, instances);
    vec![
        ("marathon.apps.active.gauge", json!(view.state.apps.len())),
        ("marathon.deployments.active.gauge", json!(view.state.deployments().len())),
        ("marathon.groups.active.gauge", json!(count_groups(&view.state, &GroupId::root()))),
        ("marathon.instances.running.gauge", json!(counts.running)),
        ("marathon.instances.staged.gauge", json!(counts.staged)),
        ("marathon.pods.active.gauge", json!(0)),
    ]
}

/// The number of groups in `group`, including itself.
fn count_groups(state: &State, group: &GroupId) -> usize {
    let subgroups = state.subgroups(group);
    1 + subgroups.iter().map(|group| count_groups(state, group)).sum::<usize>()
}
