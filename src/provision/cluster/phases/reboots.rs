//! Applies a document whose commands may reboot the host.

use crate::run::{HostRun, Run, RunError, event_reporter};
use crate::session::{Session, SessionError};
use crate::{RunEvent, RunObserver};
use mesoform_plan::{DocumentRequest, Event, Outcome};
use mesoform_transport::{Auth, Connection, TransportError, UploadMode};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

const REBOOT_TIMEOUT: Duration = Duration::from_secs(180);
const POLL_INTERVAL: Duration = Duration::from_secs(3);
/// Each script runs once, so it causes at most one.
const MAX_REBOOTS: usize = 5;

/// Waits for the host after each reboot, and applies the rest of the document.
pub(super) async fn apply_document(
    host: &mut HostRun,
    run_id: &str,
    document: &DocumentRequest,
    observer: &Arc<dyn RunObserver>,
) -> Result<(), RunError> {
    let report = event_reporter(&host.spec.name, observer, BTreeMap::new());
    let name = host.spec.name.clone();
    let notice = |text| observer.on_event(RunEvent::Notice { message: format!("{name}: {text}") });
    if document.check || !DocumentRequest::may_reboot(document.text.expose()) {
        return Ok(host
            .session()?
            .apply_document(run_id, document.clone(), &report)
            .await
            .map(drop)?);
    }
    let (is_announced, has_power_state) = (AtomicBool::new(false), AtomicBool::new(false));
    let on_event = |event: &Event| {
        if let Event::ChangeDone { change } = event {
            is_announced
                .fetch_or(change.reasons == [DocumentRequest::REBOOT_REASON], Ordering::Relaxed);
            has_power_state.fetch_or(
                matches!(&*change.subject, "reboot" | "poweroff" | "halt"),
                Ordering::Relaxed,
            );
        }
        report(event);
    };
    let mut id = run_id.to_owned();
    for number in 1..=MAX_REBOOTS {
        let boot = boot_id(host.connection()?).await?;
        let result = host.session()?.apply_document(&id, document.clone(), &on_event).await;
        match result {
            Ok(_) if is_announced.load(Ordering::Relaxed) => {}
            // The result can arrive while the reboot of a script is in progress.
            Ok(_)
                if !has_power_state.load(Ordering::Relaxed)
                    && is_stopping(host.connection()?).await => {}
            Err(SessionError::Lost(_) | SessionError::Incomplete(Outcome::Interrupted { .. })) => {}
            other => return Ok(other.map(drop)?),
        }
        notice(format!("waiting up to {} s for the reboot", REBOOT_TIMEOUT.as_secs()));
        let returned = wait_for_reboot(host, &boot)
            .await
            .map_err(|cause| notice(format!("cannot confirm the reboot: {cause}")));
        // A complete document needs no further login. Many change the port of SSH, or forbid the login as root.
        let (Err(_), Ok(connection), Some(artifact)) = (&result, returned, &host.artifact) else {
            return Ok(result.map(drop)?);
        };
        let channel =
            connection.session(&artifact.binary, UploadMode::IfMissing, &|_, _| ()).await?;
        host.connection = Some(Arc::new(connection));
        // The host has a journal for the old id.
        id = format!("{run_id}-{number}");
        lock_again(host.session.insert(Session::open(channel).await?), run_id, &id).await?;
    }
    Err(RunError::Failed(format!(
        "the document has rebooted the host {MAX_REBOOTS} times; check its commands"
    )))
}

/// A sudden reboot leaves this run's own lock, which must expire first.
async fn lock_again(session: &mut Session, run_id: &str, id: &str) -> Result<(), SessionError> {
    let began = Instant::now();
    loop {
        match session.lock(&Run::owner(), id).await {
            Err(SessionError::Busy { lock, .. })
                if lock.run_id.starts_with(run_id) && began.elapsed() < REBOOT_TIMEOUT => {}
            result => return result,
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

async fn is_stopping(connection: &Connection) -> bool {
    let command =
        "if [ -d /run/systemd/system ]; then systemctl is-system-running; else echo running; fi";
    let answer = connection
        .exec_as_root("sh -s", command.as_bytes())
        .await
        .map(|it| it.stdout)
        .unwrap_or_default();
    answer.is_empty() || answer.ends_with(b"stopping\n")
}

async fn boot_id(connection: &Connection) -> Result<Vec<u8>, TransportError> {
    Ok(connection.exec("cat /proc/sys/kernel/random/boot_id", &[]).await?.stdout)
}

async fn wait_for_reboot(host: &mut HostRun, old_boot: &[u8]) -> Result<Connection, String> {
    let (auth, mut cause) = (Auth::from_environment(), "it has not shut down".to_owned());
    let wait = async {
        if let Some(mut session) = host.session.take() {
            drop(session.unlock().await);
        }
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            let attempt = async {
                let connection =
                    Connection::open(&host.spec.connection.clone().resolve().await?, &auth).await?;
                Ok((boot_id(&connection).await?, connection))
            };
            match attempt.await {
                Ok((boot, connection)) if !boot.is_empty() && boot != old_boot => {
                    return Ok(connection);
                }
                Ok((_, connection)) => connection.close().await,
                // After further attempts, fail2ban would lock the operator out.
                Err(error @ TransportError::Authentication { .. }) => return Err(error.to_string()),
                Err(error) => cause = error.to_string(),
            }
        }
    };
    let result = tokio::time::timeout(REBOOT_TIMEOUT, wait).await;
    result.unwrap_or(Err(cause))
}
