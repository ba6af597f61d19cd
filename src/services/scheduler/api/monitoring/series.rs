//! The metrics of each problem, app, volume and host.

use super::Monitoring;
use crate::api::task_counts::TaskCounts;
use crate::core::View;
use mesoform_api::monitoring::Load;
use mesoform_exposition::Exposition;
use mesoform_streams::load::AgentLoad;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::timeout;

const MASTER_TIMEOUT: Duration = Duration::from_secs(3);

/// By host; `None` if its agent has not answered.
type Loads = BTreeMap<String, Option<AgentLoad>>;

impl Monitoring {
    pub(in crate::api) async fn add_series(&self, out: &mut Exposition, view: &View) {
        let agents = timeout(MASTER_TIMEOUT, self.gateway.agents().all()).await;
        let loads = self.read_loads(agents.ok().and_then(Result::ok).unwrap_or_default(), "").await;
        out.metric("mesoform_problem", "gauge", "A problem that `mesoform alerts` explains.");
        let (listed, replaced) = (self.problems.borrow().clone(), self.replaced.borrow().clone());
        let all = listed.problems.iter().map(|current| &current.problem).chain(&replaced);
        let all = all.filter(|problem| !problem.warning);
        for (kind, subject) in
            BTreeSet::from_iter(all.map(|problem| (problem.kind, &problem.subject)))
        {
            out.sample(&[("kind", kind.as_str()), ("subject", subject)], 1);
        }
        out.metric("mesoform_app_failures_total", "counter", "Tasks that have failed.");
        for app in view.state.apps.keys() {
            out.sample(&[("app", app.as_str())], self.failures.borrow().get(app).unwrap_or(&0));
        }
        add_instances(out, view);
        add_volumes(out, view, &loads);
        let answers =
            || loads.iter().filter_map(|(host, load)| Some((host.as_str(), load.as_ref()?)));
        let mut sums = BTreeMap::<_, Load>::new();
        answers()
            .flat_map(|(_, load)| &load.now)
            .for_each(|(name, load)| *sums.entry(name).or_default() += *load);
        let of_apps = view
            .state
            .apps
            .keys()
            .filter_map(|app| Some((app.as_str(), *sums.get(&app.safe_path())?)));
        add_loads(out, "app", "used", of_apps.collect());
        add_loads(
            out,
            "host",
            "used",
            answers().filter_map(|(host, load)| Some((host, *load.now.get("")?))).collect(),
        );
        add_loads(
            out,
            "host",
            "capacity",
            answers().map(|(host, load)| (host, load.capacity)).collect(),
        );
    }
}

fn add_instances(out: &mut Exposition, view: &View) {
    out.metric(
        "mesoform_app_instances",
        "gauge",
        "Only instances with health checks are healthy or unhealthy.",
    );
    for app in view.state.apps.values() {
        let TaskCounts { running, healthy, unhealthy, .. } =
            TaskCounts::of(view, view.state.instances_of(&app.id));
        let wanted = view.state.expected_instances(app);
        for (state, count) in [
            ("wanted", wanted),
            ("running", running),
            ("healthy", healthy),
            ("unhealthy", unhealthy),
        ] {
            out.sample(&[("app", app.id.as_str()), ("state", state)], count);
        }
    }
}

fn add_volumes(out: &mut Exposition, view: &View, loads: &Loads) {
    let (instances, mut rows) = (view.state.with_reservation(), Vec::new());
    for (instance, volume) in
        instances.iter().flat_map(|it| it.all_volumes().map(move |volume| (it, volume)))
    {
        // Prometheus sets the label `instance` itself.
        let labels = [
            ("app", instance.app.as_str()),
            ("path", &volume.container_path),
            ("id", instance.id.short_name()),
            ("host", &instance.host),
        ];
        let used = loads
            .get(&instance.host)
            .and_then(|load| load.as_ref()?.volumes.get(&volume.persistence_id));
        rows.push((labels, volume.size.saturating_mul(1 << 20), used));
    }
    out.metric(
        "mesoform_volume_size_bytes",
        "gauge",
        "The size in the definition, which is no limit.",
    );
    rows.iter().for_each(|(labels, size, _)| _ = out.sample(labels, size));
    out.metric("mesoform_volume_used_bytes", "gauge", "The space on the disk.");
    for (labels, used) in rows.iter().filter_map(|(labels, _, used)| Some((labels, (*used)?))) {
        out.sample(labels, used);
    }
}

fn add_loads(out: &mut Exposition, label: &str, figure: &str, loads: Vec<(&str, Load)>) {
    let mut add = |resource, unit, help, value: fn(&Load) -> f64| {
        out.metric(&format!("mesoform_{label}_{resource}_{figure}_{unit}"), "gauge", help);
        loads.iter().for_each(|(name, load)| _ = out.sample(&[(label, name)], value(load)));
    };
    add("cpu", "cores", "The mean of ten seconds.", |load| load.cpus);
    add("memory", "bytes", "The page cache counts as free.", |load| load.memory_bytes as f64);
    add("disk", "bytes", "Of an app, its volumes; of a host, their file system.", |load| {
        load.disk_bytes as f64
    });
}
