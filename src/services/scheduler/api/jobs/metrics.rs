//! The figures of jobs in `/metrics` and `/metrics/prometheus`.

use crate::core::{JobProblemKind, View};
use crate::model::Timestamp;
use crate::model::job::Counters;
use mesoform_exposition::Exposition;
use serde_json::{Value, json};

type Figure = fn(&Counters) -> u64;

/// The name, the type and the value of each metric that all jobs have.
const OF_EACH_JOB: [(&str, &str, Figure); 3] = [
    ("mesoform_job_successes_total", "counter", |it| it.success_count),
    ("mesoform_job_errors_total", "counter", |it| it.error_count),
    ("mesoform_job_last_success_timestamp_seconds", "gauge", |it| {
        it.last_success.map_or(0, |time| time.millis().unsigned_abs() / 1000)
    }),
];

/// The number of jobs with each kind of problem, and a gauge for each of these jobs.
pub fn gauges(view: &View) -> Vec<(String, Value)> {
    let problems: Vec<_> = view.job_problems(Timestamp::now()).collect();
    let gauge =
        |name: String, value: usize| (format!("mesoform.{name}.gauge"), json!({ "value": value }));
    let totals = JobProblemKind::ALL.iter().map(|&kind| {
        gauge(
            format!("jobs.{}", kind.as_str()),
            problems.iter().filter(|it| it.kind == kind).count(),
        )
    });
    let named = problems.iter().map(|it| gauge(format!("job.{}.{}", it.job, it.kind.as_str()), 1));
    totals.chain(named).collect()
}

/// Prometheus sets the label `job` itself.
pub fn add_to(out: &mut Exposition, view: &View) {
    out.metric("mesoform_job_problem", "gauge", "");
    for problem in view.job_problems(Timestamp::now()) {
        out.sample(&[("name", &problem.job), ("kind", problem.kind.as_str())], 1);
    }
    for (metric, kind, value) in OF_EACH_JOB {
        out.metric(metric, kind, "");
        for job in view.state.jobs.all() {
            out.sample(&[("name", job.name().as_str())], value(&job.state.counters));
        }
    }
}
