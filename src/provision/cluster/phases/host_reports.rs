//! Collects the reports of all hosts.

use crate::health::NOT_INSTALLED;
use crate::report::HostReport;
use crate::run::{HostRun, Run, RunError};
use crate::session::SessionError;
use crate::{HostPaths, Reports, Service};
use futures::StreamExt;
use mesoform_transport::{Connection, Exit};
use std::time::{Duration, Instant};

/// The shell's exit code for "command not found".
const COMMAND_NOT_FOUND: u32 = 127;
/// The exit code of mesoform for an unknown option.
const USAGE_ERROR: u32 = 5;
/// Bounds of the pause between two queries of all hosts.
const MIN_PAUSE: Duration = Duration::from_millis(100);
const MAX_PAUSE: Duration = Duration::from_secs(1);

/// Sleeps for as long as the last query took, so that polling does not keep slow hosts busy.
pub(super) async fn pause_after(query_start: Instant) {
    tokio::time::sleep(query_start.elapsed().clamp(MIN_PAUSE, MAX_PAUSE)).await;
}

/// Returns the report of each host of the run, or the reason why there is none.
pub(super) async fn query_all(run: &Run) -> Reports {
    query_where(run, |_| true).await
}

/// Like [`query_all`], with the slower checks that only `status` needs.
pub(super) async fn diagnose_all(run: &Run) -> Reports {
    query(run, |_| true, &["--diagnose"]).await
}

/// Like [`query_all`], for the hosts that `wanted` selects.
pub(super) async fn query_where(run: &Run, wanted: impl Fn(&HostRun) -> bool) -> Reports {
    query(run, wanted, &[]).await
}

/// `options` are those of `mesoform report`. An open session ignores them.
async fn query(run: &Run, wanted: impl Fn(&HostRun) -> bool, options: &[&str]) -> Reports {
    let queried = run.hosts.iter().filter(|host| wanted(host)).map(|host| async move {
        let report = query_host(host, options).await;
        (host.spec.name.clone(), report.map_err(|error| error.without_host(&host.spec.name)))
    });
    futures::stream::iter(queried).buffer_unordered(run.options.forks).collect().await
}

/// Returns the reports of the hosts whose voters (servers of the key-value store) are not stopped.
/// If the run has no such host, queries all hosts on which mesoform is installed, since a voter may
/// run on a host that the inventory does not list as a voter.
pub(super) async fn query_voters(run: &mut Run) -> Reports {
    let unit = Service::Quorum.unit();
    let voter_may_run =
        |host: &HostRun| host.observed.units.get(&unit).is_some_and(|u| u.active != "inactive");
    let has_active_voter = run.hosts.iter().any(voter_may_run);
    let has_mesoform = |host: &HostRun| host.facts.cluster.is_some();
    query_where(run, |host| if has_active_voter { voter_may_run(host) } else { has_mesoform(host) })
        .await
}

/// Queries a host's report. Prefers an open session, since a new command may call sudo again.
pub(super) async fn query_host(host: &HostRun, options: &[&str]) -> Result<HostReport, RunError> {
    if let (None, Some(session)) = (&host.failure, &host.session) {
        match session.report().await {
            Ok(Some(report)) => return Ok(report.received()),
            // The session may have ended while the host still answers.
            Ok(None) | Err(SessionError::Lost(_) | SessionError::TimedOut(_)) => {}
            Err(error) => return Err(error.into()),
        }
    }
    match (&host.connection, &host.failure) {
        // The first command on the host failed. Another command would fail in the same way, and
        // could send a wrong password again.
        (Some(_), Some(failure)) if !host.is_observed() => Err(failure.clone()),
        (Some(connection), _) => query_by_command(connection, options).await,
        (None, Some(failure)) => Err(failure.clone()),
        (None, None) => Err(RunError::Unreachable("there is no connection to this host".into())),
    }
}

async fn query_by_command(
    connection: &Connection,
    options: &[&str],
) -> Result<HostReport, RunError> {
    let command = format!("{} report", HostPaths::system().bin.join("mesoform").display());
    let with_options = [&[command.as_str()][..], options].concat().join(" ");
    let mut output = connection.exec_as_root(&with_options, b"").await?;
    // An older version does not know the options.
    if !options.is_empty() && matches!(output.exit, Exit::Code(USAGE_ERROR)) {
        output = connection.exec_as_root(&command, b"").await?;
    }
    serde_json::from_slice(&output.stdout).map(HostReport::received).map_err(|error| {
        RunError::Failed(match (&output.exit, output.stderr.trim()) {
            (Exit::Code(COMMAND_NOT_FOUND), _) => NOT_INSTALLED.to_owned(),
            (_, "") => format!("the output of `mesoform report` is not valid: {error}"),
            (_, stderr) => format!("`mesoform report` failed: {stderr}"),
        })
    })
}
