//! Compares plans with hosts, uploads the binary, locks the hosts and applies the plans.

use super::connect;
use crate::distribution::Distribution;
use crate::run::{HostRun, Run, RunError, event_reporter};
use crate::session::{EventHandler, Session};
use crate::signing::sign_request;
use crate::{RunEvent, RunObserver, Secrets};
use mesoform_identity::Authority;
use mesoform_plan::{
    Change, ChangeKind, Failure, Plan, ResourceKind, SigningRequest, changes, paths,
};
use mesoform_settings::SchedulerSettings;
use mesoform_transport::VERSIONS_DIR;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

/// Compares each plan with its host. With `check`, reports the differences.
pub(super) async fn compare(run: &mut Run) -> Result<(), RunError> {
    for host in run.hosts.iter_mut().filter(|h| h.failure.is_none()) {
        let Some(plan) = &mut host.plan else { continue };
        host.changes = changes(plan, &host.observed, host.observed_at);
        if let [change] = &host.changes[..]
            && renames_inventory(change)
        {
            plan.steps.remove(change.step);
            host.changes.clear();
        }
        // Without `check`, each change is reported when it is made.
        if !run.options.check {
            continue;
        }
        for change in &host.changes {
            let diff = run.options.diff.then(|| change.unified_diff()).flatten();
            let (host, change) = (host.spec.name.clone(), change.to_string());
            run.observer.on_event(RunEvent::Change { host, change, diff });
        }
    }
    Ok(())
}

/// Alerts name the inventory's file. Colleagues may have other names for it, so the name changes only with something else.
fn renames_inventory(change: &Change) -> bool {
    change.kind == ChangeKind::Update
        && Path::new(&change.subject).ends_with(SchedulerSettings::INVENTORY_FILE)
}

/// Opens a session with every host that needs changes, and delivers the binary if needed.
pub(super) async fn open_sessions(run: &mut Run) -> Result<(), RunError> {
    let distribution = plan_distribution(run);
    run.for_each_host(move |host| {
        let distribution = Arc::clone(&distribution);
        Box::pin(async move {
            distribution.start_server_if_needed(host).await;
            if !host.needs_changes() {
                return Ok(());
            }
            open_session_with(host, &distribution).await
        })
    })
    .await;
    run.check_reachable_hosts()
}

/// Plans the delivery of binaries after the hosts were compared with their plans.
pub(super) fn plan_distribution(run: &Run) -> Arc<Distribution> {
    let observer = Arc::clone(&run.observer);
    Arc::new(match run.spec.options.peer_distribution {
        true => Distribution::for_hosts(&run.hosts, observer),
        false => Distribution::direct(observer),
    })
}

/// Opens a session with one host, and delivers the binary if needed.
pub(super) async fn open_session(
    host: &mut HostRun,
    observer: Arc<dyn RunObserver>,
) -> Result<(), RunError> {
    open_session_with(host, &Distribution::direct(observer)).await
}

async fn open_session_with(
    host: &mut HostRun,
    distribution: &Distribution,
) -> Result<(), RunError> {
    let Some(artifact) = host.artifact.clone() else {
        return open_installed_session(host).await;
    };
    let channel = distribution.session(host, &artifact).await?;
    host.session = Some(Session::open(channel).await?);
    report_changes(host, distribution.observer(), is_done_by_session);
    Ok(())
}

/// Opens a session with the binary that is installed on the host, for runs that upload none.
async fn open_installed_session(host: &mut HostRun) -> Result<(), RunError> {
    match host.connection()?.installed_session().await? {
        Some(channel) => host.session = Some(Session::open(channel).await?),
        None => {
            return Err(RunError::Failed(
                "mesoform is not installed on this host; run `mesoform up`".into(),
            ));
        }
    }
    Ok(())
}

/// Opens a session with every host that has something to remove. Uses the installed binary, or
/// uploads one if it is gone.
pub(super) async fn open_sessions_for_removal(run: &mut Run) -> Result<(), RunError> {
    run.for_each_host(move |host| {
        Box::pin(async move {
            if !host.changes.is_empty()
                && let Some(channel) = host.connection()?.installed_session().await?
            {
                host.session = Some(Session::open(channel).await?);
            }
            Ok(())
        })
    })
    .await;
    run.check_reachable_hosts()?;
    let needs_session = |host: &HostRun| host.session.is_none() && !host.changes.is_empty();
    if !run.hosts.iter().any(|host| host.failure.is_none() && needs_session(host)) {
        return Ok(());
    }
    connect::choose_binaries(run).await?;
    let observer = Arc::clone(&run.observer);
    run.for_each_host(move |host| {
        let observer = Arc::clone(&observer);
        Box::pin(async move {
            if needs_session(host) { open_session(host, observer).await } else { Ok(()) }
        })
    })
    .await;
    run.check_reachable_hosts()
}

/// Reports the changes that `is_done` selects. These changes were made before the job that applies
/// the plan started, so the job does not report them.
fn report_changes(host: &HostRun, observer: &dyn RunObserver, is_done: fn(&Change) -> bool) {
    for change in host.changes.iter().filter(|change| is_done(change)) {
        let (host, change) = (host.spec.name.clone(), change.to_string());
        observer.on_event(RunEvent::Change { host, change, diff: None });
    }
}

/// Whether opening a session has already made the change: installing the binary and creating its folders.
fn is_done_by_session(change: &Change) -> bool {
    let is_parent_folder = || Path::new(VERSIONS_DIR).starts_with(&change.subject);
    match change.resource {
        ResourceKind::Binary => change.changes_content(),
        ResourceKind::Directory => change.kind == ChangeKind::Create && is_parent_folder(),
        _ => false,
    }
}

/// Whether locking the host has already made the change: creating the lock file's folder.
fn is_done_by_lock(change: &Change) -> bool {
    let is_new_folder =
        change.resource == ResourceKind::Directory && change.kind == ChangeKind::Create;
    is_new_folder && change.subject == paths::STATE_DIR
}

/// Locks all hosts. Fails if a host has failed.
pub(super) async fn lock(run: &mut Run) -> Result<(), RunError> {
    // The error is also recorded as the host's failure, which `check_reachable_hosts` reports.
    drop(lock_usable(run).await);
    run.check_reachable_hosts()
}

/// Locks all hosts that have not failed. The first host is locked before the others, so that only
/// one of two simultaneous runs continues. Otherwise each run could lock some of the hosts.
///
/// # Errors
/// Another run has locked the first host. No host is locked.
pub(super) async fn lock_usable(run: &mut Run) -> Result<(), RunError> {
    let is_usable = |host: &HostRun| host.failure.is_none() && host.session.is_some();
    // If the first host fails for any reason other than another run's lock, the next host becomes
    // the first.
    while let Some(first) = run.hosts.iter().position(is_usable) {
        let first_name = run.hosts[first].spec.name.clone();
        lock_selected(run, |name| name == first_name).await;
        match &run.hosts[first].failure {
            None => {
                lock_selected(run, |name| name != first_name).await;
                break;
            }
            Some(busy @ RunError::Refused(_)) => return Err(busy.clone().on_host(&first_name)),
            Some(_) => {}
        }
    }
    Ok(())
}

/// Locks the hosts whose names `wanted` selects.
async fn lock_selected(run: &mut Run, wanted: impl Fn(&str) -> bool) {
    let (owner, id, observer) = (Run::owner(), run.id.clone(), Arc::clone(&run.observer));
    let wanted = &wanted;
    run.for_each_host(move |host| {
        let (owner, id, observer) = (owner.clone(), id.clone(), Arc::clone(&observer));
        let wanted = wanted(&host.spec.name);
        Box::pin(async move {
            let Some(session) = host.session.as_mut().filter(|_| wanted) else { return Ok(()) };
            session.lock(&owner, &id).await?;
            report_changes(host, &*observer, is_done_by_lock);
            Ok(())
        })
    })
    .await;
}

/// Releases the locks. An unreachable host releases its lock itself when its session ends.
pub(super) async fn unlock(run: &mut Run) {
    let sessions = run.hosts.iter_mut().filter_map(|host| host.session.as_mut());
    futures::future::join_all(sessions.map(Session::unlock)).await;
}

/// Applies the plans on all hosts of the batch in parallel.
pub(super) async fn apply(run: &mut Run) -> Result<(), RunError> {
    let observer = Arc::clone(&run.observer);
    let id = run.id.clone();
    let secrets = Secrets::of_cluster(&run.spec, &run.operator_dir, run.etcd.as_ref());
    let secrets = Arc::new(secrets);
    let authority = Arc::clone(&run.operator_dir.authority);
    let diff = run.options.diff;
    run.for_each_host(move |host| {
        let (observer, id) = (Arc::clone(&observer), id.clone());
        let secrets = Arc::clone(&secrets);
        let authority = Arc::clone(&authority);
        Box::pin(async move {
            let diffs = if diff { diffs(&host.changes) } else { BTreeMap::new() };
            let on_event = event_reporter(&host.spec.name, &observer, diffs);
            apply_to(host, &id, &secrets, &authority, &on_event).await
        })
    })
    .await;
    run.check_reachable_hosts()
}

/// Applies a plan with neither certificates nor secrets to one host. `run_id` is unique for each
/// plan.
pub(super) async fn apply_without_certificates(
    host: &mut HostRun,
    run_id: &str,
    plan: Plan,
    on_event: EventHandler<'_>,
) -> Result<(), RunError> {
    let refuse_to_sign = |request: &SigningRequest| {
        let certificate = format!("certificate {}", request.role);
        Err(Failure::new(certificate, "the plan has no certificates", "run `mesoform up`"))
    };
    host.session()?.apply(run_id, plan, BTreeMap::new(), refuse_to_sign, on_event).await?;
    Ok(())
}

fn diffs(changes: &[Change]) -> BTreeMap<usize, String> {
    changes.iter().filter_map(|change| Some((change.step, change.unified_diff()?))).collect()
}

async fn apply_to(
    host: &mut HostRun,
    run_id: &str,
    secrets: &Secrets,
    authority: &Authority,
    on_event: EventHandler<'_>,
) -> Result<(), RunError> {
    let Some(plan) = host.plan.as_ref().filter(|_| host.in_batch).cloned() else { return Ok(()) };
    let Some(session) = host.session.as_mut() else { return Ok(()) };
    let steps = plan.steps.clone();
    let secrets = secrets.of_steps(&steps)?;
    let sign_one = |request: &SigningRequest| sign_request(authority, &steps, request);
    session.apply(run_id, plan, secrets, sign_one, on_event).await?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::phases::unselected_hosts::tests::limited_run;
    use crate::session::tests::{HELLO, session_with_answers};

    const LOCKED: &str =
        r#"{"reply":"locked","lock":{"owner":"me","run_id":"r1","since_ms":1,"expires_ms":2}}"#;
    const BUSY: &str = r#"{"reply":"busy","now_ms":1,"lock":{"owner":"ann","run_id":"r2","since_ms":1,"expires_ms":2}}"#;

    /// A run over three hosts with these answers to the request for a lock. A host without an answer
    /// has already failed.
    async fn run_with_answers(answers: [Option<&str>; 3]) -> Run {
        let mut run = limited_run("[masters]\nh[1:3]\n", &["h1", "h2", "h3"]);
        for (host_run, answer) in run.hosts.iter_mut().zip(answers) {
            match answer {
                Some(answer) => {
                    host_run.session = Some(session_with_answers(&[HELLO, answer]).await.unwrap())
                }
                None => host_run.failure = Some(RunError::Refused("needs root".into())),
            }
        }
        run
    }

    fn is_busy(host: &HostRun) -> bool {
        host.failure.as_ref().is_some_and(|error| error.to_string().starts_with("ann is changing"))
    }

    #[tokio::test]
    async fn all_usable_hosts_are_locked() {
        let mut run = run_with_answers([None, Some(LOCKED), Some(BUSY)]).await;
        assert_eq!(lock_usable(&mut run).await, Ok(()));
        assert!(run.hosts[1].failure.is_none());
        assert!(is_busy(&run.hosts[2]), "the run did not try to lock h3");
    }

    #[tokio::test]
    async fn no_host_is_locked_if_another_run_has_locked_the_first_host() {
        let mut run = run_with_answers([Some(BUSY), Some(BUSY), Some(BUSY)]).await;
        let error = lock_usable(&mut run).await.unwrap_err().to_string();
        assert!(error.starts_with("h1: ann is changing this host"), "{error}");
        assert!(!run.hosts.iter().skip(1).any(is_busy), "the run tried to lock another host");
    }
}
