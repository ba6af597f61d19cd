//! Applies one document (a `#cloud-config`) on all hosts.

use super::{apply, connect, reboots};
use crate::hostplan::{BinaryRef, binary_plan};
use crate::run::{HostRun, Run, RunError, RunSummary};
use crate::session::Session;
use async_recursion::async_recursion as boxed;
use mesoform_artifact::Artifact;
use mesoform_plan::{ChangeKind, DocumentRequest, changes};
use mesoform_transport::VERSIONS_DIR;
use std::sync::Arc;

/// The released name of this phase in JSON events.
const UPLOAD_PHASE: &str = "carry";

/// Applies a document on all hosts. With `document.check`, only reports its changes. Uploads the
/// binary in both cases, since the hosts need it to read documents.
///
/// # Errors
/// A host failed. The next run continues where this one stopped.
#[boxed(?Send)]
pub async fn push(run: &mut Run, document: &DocumentRequest) -> Result<RunSummary, RunError> {
    run.phase("connect", "Connect and inspect", inspect).await?;
    run.phase(UPLOAD_PHASE, "Upload the binary", open_sessions).await?;
    if !document.check {
        run.phase("lock", "Lock the hosts", apply::lock).await?;
    }
    apply_and_unlock(run, document).await?;
    run.end()
}

async fn apply_and_unlock(run: &mut Run, document: &DocumentRequest) -> Result<(), RunError> {
    // Selects the message to print if the operator interrupts this phase. A dry run only changes
    // the host by uploading the binary, so it uses the message of the upload phase.
    let message_key = if document.check { UPLOAD_PHASE } else { "document" };
    let work = async |run: &mut Run| {
        let applied = apply_document(run, document).await;
        apply::unlock(run).await;
        applied
    };
    run.phase("apply", "Apply the document", async |run: &mut Run| {
        run.describe_interruptions_as(message_key, work).await
    })
    .await
}

/// Connects to the hosts, and finds out which of them need the binary.
pub(super) async fn inspect(run: &mut Run) -> Result<(), RunError> {
    plan_local_binary(run).await;
    connect::inspect_all_planned(run).await?;
    replan_for_other_architectures(run).await?;
    run.check_reachable_hosts()
}

/// Same as [`inspect`], but the error of a host does not stop the others. Skips the hosts that
/// have a session. `binary` is that of this machine.
///
/// # Errors
/// There is no binary for any host.
pub(super) async fn inspect_despite_errors(
    run: &mut Run,
    binary: Option<Artifact>,
) -> Result<(), RunError> {
    if run.hosts.iter().any(lacks_session) {
        binary.into_iter().for_each(|binary| run.keep_local_artifact(binary));
        plan_local_binary(run).await;
    }
    // Errors are recorded in each host's `failure`, so the combined error is not needed.
    drop(connect::inspect_all_planned(run).await);
    replan_for_other_architectures(run).await
}

async fn plan_local_binary(run: &mut Run) {
    // Until the architecture of a host is known, assume that of this machine, so that one query is
    // usually sufficient.
    if let Some(guess) = run.local_artifact().await {
        run.hosts.iter_mut().for_each(|host| host.artifact = Some(guess.clone()));
    }
    plan_binaries(run);
}

/// Selects the binaries for hosts that cannot run the one of this machine, creates their plans, and
/// inspects them again.
async fn replan_for_other_architectures(run: &mut Run) -> Result<(), RunError> {
    connect::choose_binaries(run).await?;
    plan_binaries(run);
    connect::inspect(run).await;
    Ok(())
}

/// Creates plans that only install the binary, for hosts without a plan.
fn plan_binaries(run: &mut Run) {
    for host in run.hosts.iter_mut().filter(|host| host.plan.is_none()) {
        let Some(artifact) = &host.artifact else { continue };
        let binary =
            BinaryRef { sha256: artifact.binary.sha256().to_owned(), size: artifact.binary.size() };
        host.plan = Some(binary_plan(&run.spec, &host.spec, &binary));
    }
}

fn lacks_session(host: &HostRun) -> bool {
    host.failure.is_none() && host.session.is_none()
}

/// Opens a session with each host that has none, and delivers the binary first if needed.
pub(super) async fn open_sessions(run: &mut Run) -> Result<(), RunError> {
    for host in run.hosts.iter_mut().filter(|host| lacks_session(host)) {
        let Some(plan) = &host.plan else { continue };
        host.changes = changes(plan, &host.observed, host.observed_at);
        // Upload the binary only if it is missing. An existing one is verified when the session opens.
        host.changes.retain(|change| change.kind == ChangeKind::Create);
    }
    let distribution = apply::plan_distribution(run);
    run.for_each_host(move |host| {
        let distribution = Arc::clone(&distribution);
        Box::pin(async move {
            if host.versions_dir == VERSIONS_DIR {
                distribution.start_server_if_needed(host).await;
            }
            let artifact = host.artifact.clone().filter(|_| host.session.is_none());
            let Some(artifact) = artifact else { return Ok(()) };
            host.session = Some(Session::open(distribution.session(host, &artifact).await?).await?);
            // Only changes of the document are reported.
            host.changes.clear();
            Ok(())
        })
    })
    .await;
    run.check_reachable_hosts()
}

async fn apply_document(run: &mut Run, document: &DocumentRequest) -> Result<(), RunError> {
    let (observer, id) = (Arc::clone(&run.observer), run.id.clone());
    let document = Arc::new(document.clone());
    run.for_each_host(move |host| {
        let (observer, id, document) = (Arc::clone(&observer), id.clone(), Arc::clone(&document));
        Box::pin(async move { reboots::apply_document(host, &id, &document, &observer).await })
    })
    .await;
    run.check_reachable_hosts()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::phases::unselected_hosts::tests::limited_run;
    use crate::session::tests::{EVENT, HELLO, session_with_answers};
    use mesoform_plan::Secret;

    #[tokio::test]
    async fn host_with_a_session_needs_no_upload() {
        let mut run = limited_run("[masters]\nh1\n", &["h1"]);
        let file = std::env::current_dir().unwrap().join("Cargo.toml");
        let binary = mesoform_transport::Artifact::load(&file).await.unwrap();
        run.hosts[0].artifact = Some(Artifact { arch: "x86_64".into(), binary });
        run.hosts[0].session = Some(session_with_answers(&[HELLO]).await.unwrap());
        plan_binaries(&mut run);
        // Without a connection, an upload would fail.
        assert_eq!(open_sessions(&mut run).await, Ok(()));
        assert!(run.hosts[0].session.is_some() && run.hosts[0].changes.is_empty());
    }

    #[tokio::test]
    async fn interruption_message_warns_that_a_document_may_start_services() {
        let mut run = limited_run("[masters]\nh1\n", &["h1"]);
        // The host reports an event, and never finishes.
        let session = session_with_answers(&[HELLO, EVENT, EVENT]).await.unwrap();
        run.hosts[0].session = Some(session);
        let text = Secret::new("#cloud-config");
        let name = "web.yaml".to_owned();
        let document = DocumentRequest { name, text, check: false, diff: false };
        tokio::select! {
            biased;
            result = apply_and_unlock(&mut run, &document) => panic!("{result:?}"),
            () = std::future::ready(()) => {}
        }
        let message = run.interruption_message();
        assert!(
            message.contains("completed there, and may start or restart services"),
            "{message}"
        );
    }
}
