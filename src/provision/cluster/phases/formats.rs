//! Refuses a binary that cannot read what the cluster has stored.
//!
//! The installed binaries report the formats that are in use, since only they know all their data.
//! So a downgrade is possible for as long as nothing is stored in a newer format.

use super::connect;
use super::status::WithoutFailures;
use crate::run::{HostRun, Run, RunError};
use crate::{FormatReport, HostPaths, HostSpec, RunEvent, StoredFormat};
use futures::StreamExt;
use mesoform_artifact::SupportedFormats;
use mesoform_transport::{Exit, shell_word};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

/// The exit codes of a binary that does not know `--formats`, and of the shell without a binary.
/// The former stores nothing that this version cannot read.
const NO_REPORT: [u32; 2] = [5, 127];

/// The reports by host.
type FormatReports = BTreeMap<String, FormatReport>;

/// Checks the hosts that get another binary.
pub(super) async fn check(run: &mut Run) -> Result<(), RunError> {
    let changing: Vec<&HostRun> = run.hosts.iter().filter(|h| gets_other_binary(h)).collect();
    if changing.is_empty() {
        return Ok(());
    }
    let needs_shared_data = changing.iter().any(|host| shares_data(&host.spec));
    let is_wanted =
        |host: &HostRun| gets_other_binary(host) || needs_shared_data && shares_data(&host.spec);
    let mut reports = query(run, "all", is_wanted).await;
    if needs_shared_data && !run.hosts.iter().any(|h| is_installed(h) && shares_data(&h.spec)) {
        reports.extend(query_unselected(run).await);
    }
    refuse_conflicts(run.hosts.iter().filter(|host| gets_other_binary(host)), &reports, &[])
}

/// Checks all hosts before a restore, which replaces the data of the quorum by that of a backup.
pub(super) async fn check_for_restore(run: &Run, backup: &[StoredFormat]) -> Result<(), RunError> {
    let mut reports = query(run, "files", gets_other_binary).await;
    for report in reports.values_mut() {
        report.stored.retain(|stored| !stored.is_shared());
    }
    refuse_conflicts(run.hosts.iter().filter(|host| host.failure.is_none()), &reports, backup)
}

/// The hosts of the batch whose previous binary cannot read what has been stored since, with the reasons.
pub(super) async fn rollback_conflicts(run: &Run) -> BTreeMap<String, String> {
    let goes_back = |host: &HostRun| host.in_batch && is_installed(host) && gets_other_binary(host);
    if !run.hosts.iter().any(goes_back) {
        return BTreeMap::new();
    }
    let reports = &query(run, "all", |host| goes_back(host) || shares_data(&host.spec)).await;
    let checks = run.hosts.iter().filter(|host| goes_back(host)).map(|host| async move {
        let reason = match formats_of_previous_binary(host).await {
            Ok(supported) => {
                let conflict = stored_conflicts(&[&host.spec], reports, &supported).pop()?;
                format!("the previous binary is too old for the stored data: {conflict}")
            }
            Err(error) => format!("the previous binary cannot be checked: {error}"),
        };
        Some((host.spec.name.clone(), reason))
    });
    let results = futures::stream::iter(checks).buffer_unordered(run.options.forks);
    results.filter_map(std::future::ready).collect().await
}

/// Lets the new binary read the list of the previous one, which may be too old to print it.
async fn formats_of_previous_binary(host: &HostRun) -> Result<SupportedFormats, RunError> {
    let (Some(previous), Some(artifact)) = (installed_binary(host), &host.artifact) else {
        return Err(RunError::Failed("the host had no link to it".into()));
    };
    let program = HostPaths::system().binary(artifact.binary.sha256());
    let command =
        format!("{} report --formats-of {}", program.display(), shell_word(previous.display()));
    let output = host.connection()?.exec_as_root(&command, b"").await?;
    match output.exit.success() {
        true => Ok(SupportedFormats::parse(&output.text())),
        false => Err(RunError::Failed(output.stderr.lines().next().unwrap_or_default().to_owned())),
    }
}

/// Whether a service of the host has its data in the quorum (the key-value store).
fn shares_data(host: &HostSpec) -> bool {
    host.is_central()
}

fn is_installed(host: &HostRun) -> bool {
    host.failure.is_none() && host.facts.cluster.is_some()
}

fn gets_other_binary(host: &HostRun) -> bool {
    let (None, Some(artifact)) = (&host.failure, &host.artifact) else { return false };
    installed_binary(host) != Some(&HostPaths::system().binary(artifact.binary.sha256()))
}

/// The binary that the host had when it was inspected.
fn installed_binary(host: &HostRun) -> Option<&PathBuf> {
    host.observed.paths.get(&HostPaths::system().bin.join("mesoform"))?.target.as_ref()
}

/// Runs `mesoform report --formats SCOPE` on the wanted hosts. A failure causes only a notice,
/// since the run must be able to replace a damaged binary.
async fn query(run: &Run, scope: &str, is_wanted: impl Fn(&HostRun) -> bool) -> FormatReports {
    let hosts = run.hosts.iter().filter(|host| is_installed(host) && is_wanted(host));
    let queries = hosts.map(|host| async move {
        let report = query_host(host, scope).await.unwrap_or_else(|error| {
            let error = error.on_host(&host.spec.name);
            let message = format!("{error}; the formats of its stored data are not checked");
            run.observer.on_event(RunEvent::Notice { message });
            FormatReport::default()
        });
        (host.spec.name.clone(), report)
    });
    futures::stream::iter(queries).buffer_unordered(run.options.forks).collect().await
}

async fn query_host(host: &HostRun, scope: &str) -> Result<FormatReport, RunError> {
    let program = HostPaths::system().bin.join("mesoform");
    let command = format!("{} report --formats {scope}", program.display());
    let output = host.connection()?.exec_as_root(&command, b"").await?;
    if matches!(output.exit, Exit::Code(code) if NO_REPORT.contains(&code)) {
        return Ok(FormatReport::default());
    }
    serde_json::from_slice(&output.stdout).map_err(|error| {
        let cause = output.stderr.lines().next().map_or_else(|| error.to_string(), str::to_owned);
        RunError::Failed(format!("`mesoform report` failed: {cause}"))
    })
}

/// Asks the voters, masters and schedulers that `--limit` excludes, for a run that selects only
/// new ones.
async fn query_unselected(run: &mut Run) -> FormatReports {
    let is_selected = |name: &str| run.hosts.iter().any(|host| host.spec.name == name);
    let others = run.spec.hosts.iter().filter(|h| shares_data(h) && !is_selected(&h.name));
    let others = others.cloned().map(HostRun::new).collect();
    // The functions below operate on `run.hosts`, so swap in the excluded hosts temporarily.
    let selected = std::mem::replace(&mut run.hosts, others);
    let observer = Arc::clone(&run.observer);
    run.observer = Arc::new(WithoutFailures(Arc::clone(&observer)));
    connect::inspect(run).await;
    let is_ours =
        |host: &HostRun| host.facts.cluster.as_ref().is_some_and(|c| c.name == run.spec.name);
    let reports = query(run, "all", is_ours).await;
    (run.hosts, run.observer) = (selected, observer);
    run.summary.hosts = run.hosts.len();
    reports
}

/// Refuses the first binary that lacks a format which one of its hosts needs.
fn refuse_conflicts<'h>(
    hosts: impl Iterator<Item = &'h HostRun>,
    reports: &FormatReports,
    backup: &[StoredFormat],
) -> Result<(), RunError> {
    let mut by_binary = BTreeMap::<_, Vec<&HostSpec>>::new();
    for host in hosts {
        let Some(artifact) = &host.artifact else { continue };
        by_binary.entry(artifact.binary.path()).or_default().push(&host.spec);
    }
    for (path, hosts) in by_binary {
        let supported =
            SupportedFormats::of_binary(path).map_err(|e| RunError::Refused(e.to_string()))?;
        let mut causes = stored_conflicts(&hosts, reports, &supported);
        let in_backup = backup.iter().filter_map(|stored| stored.conflict_with(&supported));
        causes.extend(in_backup.map(|cause| format!("in the backup, {cause}")));
        causes.extend(written_conflict(&supported));
        if !causes.is_empty() {
            return Err(RunError::Refused(format!(
                "{} is too old for this cluster, so nothing was changed; use the version of \
                 mesoform that wrote the following data, or a later one:\n  {}",
                path.display(),
                causes.join("\n  ")
            )));
        }
    }
    Ok(())
}

/// The stored data that a service of `hosts` could not read, with one message for each kind.
fn stored_conflicts(
    hosts: &[&HostSpec],
    reports: &FormatReports,
    supported: &SupportedFormats,
) -> Vec<String> {
    let all = || reports.iter().flat_map(|(name, r)| r.stored.iter().map(move |s| (name, r, s)));
    let was_read: BTreeSet<&str> =
        all().filter(|(.., s)| s.read_error.is_none()).map(|(.., s)| s.kind.as_str()).collect();
    let mut conflicts = BTreeMap::new();
    for (name, report, stored) in all() {
        let Some(cause) = stored.conflict_with(supported) else { continue };
        let is_settled = stored.read_error.is_some() && was_read.contains(stored.kind.as_str());
        let reads_it = |host: &&HostSpec| {
            (stored.is_shared() || host.name == *name)
                && host.services.iter().any(|service| service.name() == stored.service)
        };
        if !is_settled && hosts.iter().any(reads_it) {
            let message = || format!("{name} (mesoform {}): {cause}", report.version);
            conflicts.entry(&stored.kind).or_insert_with(message);
        }
    }
    conflicts.into_values().collect()
}

/// The binary for the hosts may be older than the command line, which writes plans and settings.
fn written_conflict(supported: &SupportedFormats) -> Option<String> {
    let written = [("plan", mesoform_plan::FORMAT), ("settings", mesoform_settings::FORMAT)];
    let (kind, format) = written.into_iter().find(|(kind, f)| *f > supported.newest(kind))?;
    Some(format!(
        "this command line (mesoform {}) writes {kind} format {format}, but this binary reads \
         formats up to {}",
        env!("CARGO_PKG_VERSION"),
        supported.newest(kind)
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::phases::unselected_hosts::tests::limited_run;

    fn stored(kind: &str, service: &str, format: u32) -> StoredFormat {
        let (kind, service, place) = (kind.to_owned(), service.to_owned(), format!("/{kind}"));
        StoredFormat { kind, service, format, place, read_error: None }
    }

    /// The conflicts if `host` gets a binary that supports only format 2 of each kind.
    fn conflicts(host: &str, reported: &[(&str, StoredFormat)]) -> String {
        let run = limited_run("[masters]\nm[1:3]\n[agents]\na[1:2]\n", &[host]);
        let report = |(name, stored): &(&str, StoredFormat)| {
            let (version, stored) = ("9.1.0".to_owned(), vec![stored.clone()]);
            ((*name).to_owned(), FormatReport { version, stored })
        };
        let supported = SupportedFormats::parse("quorum=2 scheduler=2 task.json=2");
        let reports = reported.iter().map(report).collect();
        stored_conflicts(&[&run.hosts[0].spec], &reports, &supported).join("\n")
    }

    #[test]
    fn data_in_the_quorum_concerns_all_hosts_with_its_service() {
        let records = |format| ["m1", "m2"].map(|h| (h, stored("scheduler", "scheduler", format)));
        assert_eq!(conflicts("m3", &records(2)), "");
        assert_eq!(conflicts("a1", &records(3)), "");
        insta::assert_snapshot!(conflicts("m3", &records(3)), @"m1 (mesoform 9.1.0): /scheduler is in format 3, but the scheduler of this binary reads formats up to 2");
    }

    #[test]
    fn files_of_an_agent_concern_only_its_host() {
        let files = [("a1", stored("task.json", "agent", 3))];
        assert!(conflicts("a1", &files).contains("/task.json is in format 3"));
        assert_eq!(conflicts("a2", &files), "");
    }

    #[test]
    fn an_unknown_kind_is_refused_from_format_2() {
        assert_eq!(conflicts("a1", &[("a1", stored("new.json", "agent", 1))]), "");
        assert_ne!(conflicts("a1", &[("a1", stored("new.json", "agent", 2))]), "");
    }

    #[test]
    fn records_that_no_host_can_read_count_as_the_newest_format() {
        let read_error = Some("no leader".to_owned());
        let unread = ("m1", StoredFormat { read_error, ..stored("scheduler", "scheduler", 3) });
        assert!(conflicts("m1", std::slice::from_ref(&unread)).ends_with("(no leader)"));
        assert_eq!(conflicts("m1", &[unread, ("m2", stored("scheduler", "scheduler", 1))]), "");
    }

    #[test]
    fn the_binary_must_read_the_plans_of_the_command_line() {
        let conflict = written_conflict(&SupportedFormats::parse("plan=1")).unwrap();
        assert!(conflict.contains("writes plan format"), "{conflict}");
    }
}
