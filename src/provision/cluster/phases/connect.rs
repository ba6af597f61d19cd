//! Connects to each host and collects its facts and the state that its plan needs.

use super::etcd::EtcdQuery;
use super::first_boot::{BootWait, Next};
use super::{host_plans, remove_services};
use crate::run::{HostRun, Run, RunError};
use crate::session::Session;
use crate::{RunEvent, RunObserver, Service};
use futures::FutureExt as _;
use mesoform_artifact::Artifact;
use mesoform_plan::{
    Checksum, PathDetail, StateQuery, Step, UnitState, parse_probe, probe_script, state_query,
};
use mesoform_transport::{Auth, Connection, NewHostKeys, TransportError, UploadMode};
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// Connects to all hosts and collects their state. Fails if too few hosts answer.
pub(super) async fn inspect_all(run: &mut Run) -> Result<(), RunError> {
    inspect_with_plans(run, BootWait::new(run.ssh_wait)).await?;
    continue_if_majority_remains(run)
}

/// Same as [`inspect_all`] for a restart, which only needs the state of the units. Does not require
/// a majority of the voters.
pub(super) async fn inspect_all_for_restart(run: &mut Run) -> Result<(), RunError> {
    host_plans::create_unit_plans(run)?;
    inspect(run).await;
    continue_if_any_host_answers(run)
}

/// Same as [`inspect_all`] for a restore, which works without any voter.
pub(super) async fn inspect_all_for_restore(run: &mut Run) -> Result<(), RunError> {
    inspect_with_plans(run, BootWait::new(run.ssh_wait)).await?;
    continue_if_any_host_answers(run)
}

/// Same as [`inspect_all`] for hosts that already have plans. Does not require a majority of the
/// voters.
pub(super) async fn inspect_all_planned(run: &mut Run) -> Result<(), RunError> {
    inspect(run).await;
    continue_if_any_host_answers(run)
}

/// Collects the same state as [`inspect_all`], but needs no binary, and continues whatever hosts fail.
pub(super) async fn inspect_for_diagnosis(run: &mut Run) {
    let names = central_host_names(run);
    query_hosts(run, &names, BootWait::default()).await;
}

/// Connects to all hosts and collects the state that their plans need, if they have plans.
pub(super) async fn inspect(run: &mut Run) {
    query_hosts(run, &BTreeSet::new(), BootWait::default()).await;
    run.summary.hosts = run.hosts.len();
}

/// Creates the plans of all hosts, connects to them, and collects the state that the plans need.
/// Until the architecture of a host is known, its plan assumes the architecture of this machine.
/// If the assumption is right, one query is sufficient.
async fn inspect_with_plans(run: &mut Run, wait: BootWait) -> Result<(), RunError> {
    let templates = run.spec.templates().map_err(|e| RunError::Refused(e.to_string()))?;
    if let Some(artifact) = run.local_artifact().await {
        run.hosts.iter_mut().for_each(|host| host.artifact = Some(artifact.clone()));
        host_plans::create_missing(run, &templates)?;
    }
    let names = central_host_names(run);
    query_hosts(run, &names, wait).await;
    // Refuse unusable hosts before a binary is built or downloaded for them.
    if run.hosts.iter().any(|host| matches!(host.failure, Some(RunError::Refused(_)))) {
        run.check_hosts()?;
    }
    choose_binaries(run).await?;
    host_plans::create_missing(run, &templates)?;
    query_hosts(run, &names, wait).await;
    run.summary.hosts = run.hosts.len();
    Ok(())
}

/// Host names of the voters, masters and schedulers, which all hosts must be able to resolve.
fn central_host_names(run: &Run) -> BTreeSet<String> {
    let hosts = run.spec.hosts.iter().filter(|host| host.is_central());
    let addresses = hosts.map(|host| host.address.clone());
    addresses.filter(|address| address.parse::<IpAddr>().is_err()).collect()
}

/// Queries the hosts whose plan has changed since the last query. Also checks which of the DNS
/// names in `names` each host cannot resolve.
async fn query_hosts(run: &mut Run, names: &BTreeSet<String>, wait: BootWait) {
    let observer = Arc::clone(&run.observer);
    let names: Arc<BTreeSet<String>> = Arc::new(names.clone());
    let task_user: Arc<str> = run.spec.options.task_user.as_str().into();
    let etcd = EtcdQuery::of(&run.spec);
    let check = run.options.check;
    let auth = Auth::from_environment();
    let new_host_keys = auth.new_host_keys.clone();
    run.for_each_host(move |host| {
        let (observer, names, auth) = (Arc::clone(&observer), Arc::clone(&names), auth.clone());
        let (task_user, etcd) = (Arc::clone(&task_user), etcd.clone());
        Box::pin(async move {
            if host.is_observed() {
                return Ok(());
            }
            let mut query = host.plan.as_ref().map(state_query).unwrap_or_default();
            if let Some([Step::Binary { path, .. }]) =
                host.plan.as_ref().map(|plan| &plan.steps[..])
            {
                // This plan only installs the binary, and opening the session verifies the binary.
                // So ask only whether the file exists: hashing it would take longer than the rest
                // of the query.
                query.paths.insert(path.clone(), PathDetail::Stat);
            }
            // For other plans, the host compares the binary with this checksum. That is faster than
            // computing its SHA-256.
            query.checksums.extend(expected_checksum(host));
            query.names.extend(names.iter().cloned());
            query.users.insert(task_user.to_string());
            etcd.extend_query(&host.spec, &mut query);
            remove_services::extend_query(host, &mut query);
            super::applied::extend_query(host, &mut query);
            observe_when_booted(
                host,
                &query,
                Login { check, observer: &observer, auth: &auth, wait },
            )
            .await
        })
    })
    .await;
    report_new_host_keys(run, &new_host_keys);
}

fn report_new_host_keys(run: &Run, new_host_keys: &NewHostKeys) {
    for message in new_host_keys.take_messages() {
        run.observer.on_event(RunEvent::Notice { message });
    }
}

/// Connects to all hosts, and starts sessions on those that have the same binary as this machine.
/// These hosts need no inspection. Marks the hosts on which the user cannot become root. Returns the binary.
pub(super) async fn start_sessions_with_local_binary(run: &mut Run) -> Option<Artifact> {
    let (observer, check) = (Arc::clone(&run.observer), run.options.check);
    let auth = Auth::from_environment();
    let new_host_keys = auth.new_host_keys.clone();
    let search = run.search_local_artifact().shared();
    let binary = search.clone();
    let starts = run.for_each_host(move |host| {
        let (observer, auth, binary) = (Arc::clone(&observer), auth.clone(), binary.clone());
        Box::pin(async move {
            open_connection(
                host,
                Login { check, observer: &observer, auth: &auth, wait: BootWait::default() },
            )
            .await?;
            let warnings = host.connection()?.target().session.warnings.clone();
            warnings
                .into_iter()
                .for_each(|message| observer.on_event(RunEvent::Notice { message }));
            if let Some(connection) = host.connection.as_mut().and_then(Arc::get_mut)
                && !connection.keep_root_if_allowed().await?
            {
                host.is_unprivileged = true;
                return Ok(());
            }
            match binary.await {
                Some(artifact) => start_session_if_installed(host, artifact).await,
                None => Ok(()),
            }
        })
    });
    // Search for the local binary while the connections are opened: computing its hash takes as
    // long as opening a fast connection.
    let (found, ()) = tokio::join!(search, starts);
    report_new_host_keys(run, &new_host_keys);
    if let Some(found) = &found {
        run.artifacts.0.entry(found.arch.clone()).or_insert_with(|| Ok(found.clone()));
    }
    found
}

/// Starts a session on a connected host if `artifact` is installed there.
async fn start_session_if_installed(
    host: &mut HostRun,
    artifact: Artifact,
) -> Result<(), RunError> {
    use TransportError::{BinaryMissing, BinaryNotInstalled};
    let connection = host.connection()?;
    let started = connection.session(&artifact.binary, UploadMode::Never, &|_, _| ()).await;
    let channel = match started {
        Ok(channel) => channel,
        Err(BinaryMissing { .. } | BinaryNotInstalled { .. }) => return Ok(()),
        Err(error) => return Err(error.into()),
    };
    // A binary for another architecture does not start. The inspection then selects the right
    // binary.
    if let Ok(session) = Session::open(channel).await {
        host.session = Some(session);
        host.facts.arch.clone_from(&artifact.arch);
        host.artifact = Some(artifact);
        host.observed_at = jiff::Timestamp::now();
    }
    Ok(())
}

/// The checksum of the binary that the host's plan installs, and its path.
fn expected_checksum(host: &HostRun) -> Option<(PathBuf, Checksum)> {
    let path = host.plan.as_ref()?.steps.iter().find_map(|step| match step {
        Step::Binary { path, .. } => Some(path.clone()),
        _ => None,
    })?;
    let binary = &host.artifact.as_ref()?.binary;
    let (sha256, cksum, size) = (binary.sha256().to_owned(), binary.cksum(), binary.size());
    Some((path, Checksum { sha256, cksum, size }))
}

/// Returns a callback that explains to the user why sudo may be slow.
fn slow_sudo_reporter(
    host: &str,
    observer: &Arc<dyn RunObserver>,
) -> impl Fn(Duration) + Send + Sync + 'static + use<> {
    let (host, observer) = (host.to_owned(), Arc::clone(observer));
    move |waited| {
        let message = format!(
            "{host}: still waiting for sudo after {} s; the host may be unable to resolve its own \
             name; add it to /etc/hosts there",
            waited.as_secs()
        );
        observer.on_event(RunEvent::Notice { message });
    }
}

/// What all connections of a run share.
#[derive(Clone, Copy)]
struct Login<'a> {
    check: bool,
    observer: &'a Arc<dyn RunObserver>,
    auth: &'a Auth,
    wait: BootWait,
}

async fn open_connection(host: &mut HostRun, login: Login<'_>) -> Result<(), RunError> {
    let Login { check, observer, auth, wait } = login;
    let report =
        |text: String| observer.on_event(RunEvent::Host { host: host.spec.name.clone(), text });
    report("connecting".to_owned());
    let mut target = host.spec.connection.clone().resolve().await?;
    target.record_keys(!check);
    let connection = loop {
        let error = match Connection::open(&target, auth).await {
            Ok(connection) => break connection,
            Err(error) => error,
        };
        let Some(pause) = wait.after_failed_login(&target, &error) else {
            return Err(error.into());
        };
        report(format!("waiting for SSH: {}", RunError::from(error).without_host(&host.spec.name)));
        tokio::time::sleep(pause).await;
    };
    host.connection =
        Some(Arc::new(connection.on_slow_sudo(slow_sudo_reporter(&host.spec.name, observer))));
    Ok(())
}

/// Decisions about packages need the state after the first boot.
async fn observe_when_booted(
    host: &mut HostRun,
    query: &StateQuery,
    mut login: Login<'_>,
) -> Result<(), RunError> {
    let (name, observer) = (host.spec.name.clone(), login.observer);
    let notice =
        |text: &str| observer.on_event(RunEvent::Notice { message: format!("{name}: {text}") });
    let mut is_announced = false;
    loop {
        let result = observe(host, query, login).await;
        match login.wait.after_inspection(host, &result) {
            Next::Done => return result,
            Next::GiveUp => {
                notice(
                    "continuing although cloud-init has not finished; see `cloud-init status --long` there",
                );
                return result;
            }
            Next::Wait(pause) => {
                if !std::mem::replace(&mut is_announced, true) {
                    notice("waiting for the end of its first boot");
                }
                tokio::time::sleep(pause).await;
            }
        }
    }
}

async fn observe(host: &mut HostRun, query: &StateQuery, login: Login<'_>) -> Result<(), RunError> {
    let observer = login.observer;
    if host.connection.is_none() {
        open_connection(host, login).await?;
        host.connection.iter().for_each(Connection::share);
    }
    let report = |text: &str| {
        observer.on_event(RunEvent::Host { host: host.spec.name.clone(), text: text.to_owned() });
    };
    report("inspecting");
    let script = probe_script(query);
    let output = host.connection()?.exec_as_root("sh -s", script.as_bytes()).await?;
    let observed_at = jiff::Timestamp::now();
    let text = String::from_utf8_lossy(&output.stdout);
    let (facts, observed) = parse_probe(&text).map_err(|e| {
        let stderr = output.stderr;
        RunError::Unreachable(format!(
            "the state of the host cannot be read: {e}; its error output: {}",
            stderr.trim()
        ))
    })?;
    if facts.uid != 0 {
        // Without root, the probe misses files and settings, and the comparison would be wrong.
        return Err(RunError::Refused(format!(
            "needs root: set ansible_become=yes, so that {} uses sudo, or connect as \
             root (ansible_user=root)",
            host.connection()?.target().user
        )));
    }
    host.observed_at = observed_at;
    report(&format!("{} {}, {}", facts.os_id, facts.os_version, facts.arch));
    (host.facts, host.observed) = (facts, observed);
    Ok(())
}

/// Selects the binary for the architecture of each host, and discards plans with another binary.
/// Hosts without a binary fail.
///
/// # Errors
/// None of the hosts has a binary.
pub(super) async fn choose_binaries(run: &mut Run) -> Result<(), RunError> {
    let observer = Arc::clone(&run.observer);
    let mut missing = Vec::new();
    for index in 0..run.hosts.len() {
        let host = &run.hosts[index];
        let chosen = host.artifact.as_ref().map(|artifact| artifact.arch.as_str());
        if host.failure.is_some() || chosen == Some(host.facts.arch.as_str()) {
            continue;
        }
        let arch = host.facts.arch.clone();
        let found = run.artifact(&arch).await;
        let host = &mut run.hosts[index];
        match found {
            Ok(artifact) => host.change_binary(artifact),
            Err(error) => missing.push((index, error)),
        }
    }
    if let Some((_, error)) = missing.first()
        && run.hosts.iter().all(|host| host.artifact.is_none())
    {
        return Err(error.clone());
    }
    missing.into_iter().for_each(|(index, error)| run.hosts[index].fail(error, &*observer));
    Ok(())
}

/// Continues without the unreachable hosts if the cluster exists and a majority of its voters can
/// run. The run reports the unreachable hosts, and its exit code says that hosts were unreachable.
fn continue_if_majority_remains(run: &mut Run) -> Result<(), RunError> {
    let unreachable = find_unreachable(run)?;
    let is_voter = |host: &&HostRun| host.spec.runs(Service::Quorum);
    let can_vote = |host: &&HostRun| {
        let unit = host.observed.units.get(&Service::Quorum.unit());
        // Also count starting voters, which may be waiting for peers, and stopped ones, which this
        // run starts. A voter with `inputs_at_last_start` has run before.
        let can_run =
            |unit: &UnitState| unit.is_up() || unit.loaded && unit.inputs_at_last_start.is_some();
        host.failure.is_none() && unit.is_some_and(can_run)
    };
    let usable = run.hosts.iter().filter(is_voter).filter(can_vote).count();
    // --limit excludes these voters. Their state is unknown, so assume that they can vote.
    let excluded = run.spec.voters().len() - run.hosts.iter().filter(is_voter).count();
    if !unreachable.is_empty() && usable + excluded < run.spec.majority() {
        let hosts = if unreachable.len() == 1 {
            "one host".into()
        } else {
            format!("{} hosts", unreachable.len())
        };
        let remedy = if usable > 0 { "; `mesoform status` shows the remedy" } else { "" };
        return Err(RunError::Unreachable(format!(
            "{hosts} cannot be reached (see above); nothing was changed, since without {} running \
             voters there is no consensus{remedy}",
            run.spec.majority()
        )));
    }
    continue_without(run, unreachable);
    Ok(())
}

/// Continues without unreachable hosts if at least one host answers.
fn continue_if_any_host_answers(run: &mut Run) -> Result<(), RunError> {
    let unreachable = find_unreachable(run)?;
    continue_without(run, unreachable);
    Ok(())
}

/// Returns the unreachable hosts. Fails if no host can be reached, or if a host has another error.
fn find_unreachable(run: &Run) -> Result<Vec<String>, RunError> {
    let is_unreachable = |host: &&HostRun| matches!(host.failure, Some(RunError::Unreachable(_)));
    let unreachable = run.hosts.iter().filter(is_unreachable);
    let unreachable: Vec<String> = unreachable.map(|host| host.spec.name.clone()).collect();
    let failed = run.hosts.iter().filter(|host| host.failure.is_some()).count();
    if failed > unreachable.len() || failed == run.hosts.len() {
        run.check_hosts()?;
    }
    Ok(unreachable)
}

fn continue_without(run: &mut Run, names: Vec<String>) {
    if !names.is_empty() {
        let message = format!("continuing without {}", names.join(", "));
        run.observer.on_event(RunEvent::Notice { message });
    }
    run.summary.unreachable = names;
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::phases::unselected_hosts::tests::limited_run;

    /// Whether a run continues if the voter of h1 runs, the voter of h2 has the state `second`, and
    /// h3 cannot be reached.
    fn continues_with(second: UnitState) -> bool {
        let mut run = limited_run("[masters]\nh[1:3]\n", &["h1", "h2", "h3"]);
        let first = UnitState { active: "active".into(), ..UnitState::default() };
        for (host, unit) in run.hosts.iter_mut().zip([first, second]) {
            host.observed.units.insert(Service::Quorum.unit(), unit);
        }
        run.hosts[2].failure = Some(RunError::Unreachable("timed out".into()));
        continue_if_majority_remains(&mut run).is_ok()
    }

    #[test]
    fn stopped_voters_that_ran_before_count_towards_the_majority() {
        let stopped = UnitState {
            active: "inactive".into(),
            loaded: true,
            inputs_at_last_start: Some("1".into()),
            ..UnitState::default()
        };
        assert!(continues_with(stopped.clone()));
        assert!(
            !continues_with(UnitState { inputs_at_last_start: None, ..stopped }),
            "this voter has never run"
        );
        assert!(!continues_with(UnitState::default()));
    }
}
