//! Collects the state of a cluster.

use super::{connect, host_plans, host_reports};
use crate::health::InspectedHost;
use crate::preflight::clock_skew;
use crate::run::{Run, RunError};
use crate::{Health, Reports, RunEvent, RunObserver};
use async_recursion::async_recursion as boxed;
use jiff::Timestamp;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Asks all hosts for their state.
///
/// # Errors
/// None: unreachable hosts are part of the result.
#[boxed(?Send)]
pub async fn status(run: &mut Run) -> Result<(Health, Reports), RunError> {
    run.phase("ask", "Ask all hosts", async |run: &mut Run| {
        // Do not report unreachable hosts as failures, since the result contains them.
        let observer = Arc::clone(&run.observer);
        run.observer = Arc::new(WithoutFailures(Arc::clone(&observer)));
        // Without plans, only the warning of an unfinished change is missing. `up` reports the cause.
        let _ = host_plans::create_unit_plans(run);
        connect::inspect(run).await;
        run.observer = observer;
        super::applied::read(run).await;

        let reports = host_reports::diagnose_all(run).await;
        let health = Health::of(&run.spec, &reports).with_diagnosis(&run.spec, &reports);
        let operator_certs = run.operator_dir.certificates();
        let health = health.with_certificates(&reports, &operator_certs, Timestamp::now());
        let health = health.with_clocks(&clock_skews(run));
        let health = match super::trust::has_other_rotation(run) {
            true => health.with_other_rotation(),
            false => health.with_unfinished_change(&inspected_hosts(run)),
        };
        let has_key = run.operator_dir.authority.has_key();
        Ok((if has_key { health } else { health.without_ca_key() }, reports))
    })
    .await
}

fn inspected_hosts(run: &Run) -> Vec<InspectedHost<'_>> {
    let hosts = run.hosts.iter().filter_map(|host| {
        let plan = host.plan.as_ref()?;
        Some(InspectedHost { arch: &host.facts.arch, plan, observed: &host.observed })
    });
    hosts.collect()
}

/// Maps each host with a wrong clock to its skew in seconds (positive if ahead).
fn clock_skews(run: &Run) -> BTreeMap<String, i64> {
    let observed = run.hosts.iter().filter(|host| host.is_observed());
    let skews = observed.filter_map(|host| {
        let seconds = clock_skew(&host.facts, host.observed_at.as_millisecond())?;
        Some((host.spec.name.clone(), seconds))
    });
    skews.collect()
}

/// Forwards all events except the failures of hosts.
pub(super) struct WithoutFailures(pub Arc<dyn RunObserver>);

impl RunObserver for WithoutFailures {
    fn on_event(&self, event: RunEvent) {
        if !matches!(event, RunEvent::Failure { .. }) {
            self.0.on_event(event);
        }
    }
}
