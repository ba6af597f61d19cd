//! The figures of jobs in `/metrics` and `/metrics/prometheus`.

use crate::core::{JobProblemKind, View};
use crate::model::Timestamp;
use crate::model::job::Counters;
use serde_json::{Value, json};
use std::fmt::Write as _;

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
    let totals = JobProblemKind::ALL.map(|kind| {
        gauge(
            format!("jobs.{}", kind.as_str()),
            problems.iter().filter(|it| it.kind == kind).count(),
        )
    });
    let named = problems.iter().map(|it| gauge(format!("job.{}.{}", it.job, it.kind.as_str()), 1));
    totals.into_iter().chain(named).collect()
}

/// Names of jobs need no escapes. Prometheus sets the label `job` itself.
pub fn as_text(view: &View) -> String {
    let mut text = "# TYPE mesoform_job_problem gauge\n".to_owned();
    for problem in view.job_problems(Timestamp::now()) {
        let (name, kind) = (problem.job, problem.kind.as_str());
        let _ = writeln!(text, "mesoform_job_problem{{name=\"{name}\",kind=\"{kind}\"}} 1");
    }
    for (metric, kind, value) in OF_EACH_JOB {
        let _ = writeln!(text, "# TYPE {metric} {kind}");
        for job in view.state.jobs.all() {
            let (name, value) = (job.name(), value(&job.state.counters));
            let _ = writeln!(text, "{metric}{{name=\"{name}\"}} {value}");
        }
    }
    text
}
