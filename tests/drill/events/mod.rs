//! Runs ordinary events on a cluster with a web app, a database and a job, and counts what each costs.

mod clients;
mod scenarios;
mod site;
mod slow_hosts;

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::ExitCode;
use std::time::Instant;

use clients::Clients;
use mesoform_tests::Rig;
use scenarios::{SCENARIOS, Scenario};
use site::Site;

const COLUMNS: [&str; 7] =
    ["seconds", "requests", "failed", "writes", "failed", "lost records", "repeated runs"];

pub fn names() -> Vec<&'static str> {
    SCENARIOS.iter().map(|scenario| scenario.name).collect()
}

/// The named events in their fixed order; without names, all. `None` if a name is unknown.
pub fn select(wanted: &[String]) -> Option<VecDeque<&'static Scenario>> {
    let is_wanted = |it: &&Scenario| wanted.is_empty() || wanted.iter().any(|name| name == it.name);
    let are_known = wanted.iter().all(|name| names().contains(&name.as_str()));
    are_known.then(|| SCENARIOS.iter().filter(is_wanted).collect())
}

pub fn run(mut queue: VecDeque<&Scenario>) -> ExitCode {
    let (mut table, mut has_failed) = (format!("{:20}  {}", "event", COLUMNS.join("  ")), false);
    while let Some(&&Scenario { has_three_masters, .. }) = queue.front() {
        let Some(rig) = Rig::with_binary("drill") else { return ExitCode::FAILURE };
        let _registry = rig.start_registry();
        let mut site = Site::start(&rig, has_three_masters);
        while let Some(scenario) =
            queue.front().copied().filter(|it| it.has_three_masters == has_three_masters)
        {
            queue.pop_front();
            rig.log(scenario.name);
            let outcome = measure(&mut site, scenario);
            rig.log(&outcome.row);
            table += &format!("\n{}", outcome.row);
            has_failed |= outcome.has_failed;
            if outcome.is_aborted {
                break;
            }
        }
    }
    println!("\n{table}");
    if has_failed { ExitCode::FAILURE } else { ExitCode::SUCCESS }
}

struct Outcome {
    row: String,
    has_failed: bool,
    /// The event's fault may remain, so the next event needs a new cluster.
    is_aborted: bool,
}

/// Runs the clients from before the event until the cluster has recovered.
fn measure(site: &mut Site<'_>, scenario: &Scenario) -> Outcome {
    let (began, repeated_before) = (Instant::now(), site.repeated_runs());
    let clients = Clients::start(site.rig, site.balancer(), scenario.name);
    let event = || {
        (scenario.run)(site);
        site.wait_until_well();
    };
    let is_aborted = catch_unwind(AssertUnwindSafe(event)).is_err();
    let (requests, writes) = clients.stop();
    let sent_writes = writes.sent();
    site.acknowledged.extend(writes.answers);
    let (lost, repeated) =
        (site.take_lost_records(), site.repeated_runs().saturating_sub(repeated_before));

    let limits = &scenario.limits;
    let verdicts = [
        (is_aborted, "aborted"),
        (requests.failures.len() > limits.failed_requests, "requests"),
        (writes.failures.len() > limits.failed_writes && !limits.stops_database, "writes"),
        (lost.is_none(), "the database cannot be read"),
        (lost.is_some_and(|lost| lost > 0), "records"),
        (repeated > limits.repeated_runs, "runs"),
    ];
    let failed: Vec<&str> = verdicts.iter().filter(|it| it.0).map(|it| it.1).collect();
    let numbers = [
        began.elapsed().as_secs() as usize,
        requests.sent(),
        requests.failures.len(),
        sent_writes,
        writes.failures.len(),
        lost.unwrap_or(0),
        repeated,
    ];
    let mut row = format!("{:20}", scenario.name);
    row.extend(
        numbers.iter().zip(COLUMNS).map(|(number, title)| format!("  {number:0$}", title.len())),
    );
    row.extend(site.remark.take().map(|remark| format!("  {remark}")));
    if !failed.is_empty() {
        row += &format!("  FAILED: {}", failed.join(", "));
        for failures in [&requests.failures, &writes.failures] {
            let first_and_last = failures.iter().min().into_iter().chain(failures.iter().max());
            first_and_last.for_each(|failure| site.rig.log(&format!("   {failure}")));
        }
        site.rig.keep_logs(&format!("drill-{}", scenario.name), began.elapsed());
    }
    Outcome { row, has_failed: !failed.is_empty(), is_aborted }
}
