//! Copies a backup of the quorum (the key-value store) from one of its servers (voters) to the
//! operator's machine.

use super::copy::{IncompleteCopy, copy_stream};
use super::host_reports::query_voters;
use super::{connect, voter};
use crate::RunEvent;
use crate::report::{QuorumView, quorum_views};
use crate::run::{Run, RunError};
use async_recursion::async_recursion as boxed;
use mesoform_transport::{Channel, Exit};
use std::io;
use tokio::io::AsyncWrite;

/// Copies a backup from the most up-to-date voter to `sink`, and returns the name of its host.
///
/// # Errors
/// No voter with data can be reached, the copy is incomplete, or `sink` cannot be written to.
#[boxed(?Send)]
pub async fn backup(
    run: &mut Run,
    sink: &mut (impl AsyncWrite + Unpin),
) -> Result<String, RunError> {
    run.spec.require_bundled_quorum(
        "use `etcdctl snapshot save` there, which includes the data of all its users",
    )?;
    run.phase("connect", "Connect and inspect", async |run: &mut Run| {
        connect::inspect(run).await;
        Ok(())
    })
    .await?;
    let name = choose_voter(run).await?;
    run.phase("copy", "Copy the quorum's data", async |run: &mut Run| copy(run, &name, sink).await)
        .await?;
    Ok(name)
}

/// Returns the host of the most up-to-date voter: one that knows a leader, if possible, and has
/// applied the most entries. If no voter knows a leader, other voters may have more data.
async fn choose_voter(run: &mut Run) -> Result<String, RunError> {
    let reports = query_voters(run).await;
    let rank =
        |(_, view): &(&String, &QuorumView)| (view.leader_id != 0, view.applied, view.raft_index);
    let no_voter = || {
        RunError::Unreachable(
            "no running voter with data can be reached, and no backup was written; `mesoform \
             status` shows the reason, and `mesoform restart quorum` starts stopped voters"
                .into(),
        )
    };
    let views = quorum_views(&reports).filter(|(_, view)| view.raft_index > 0);
    let (host, view) = views.max_by_key(rank).ok_or_else(no_voter)?;
    if view.leader_id == 0 {
        let message = format!(
            "the quorum has no consensus: the backup has the data of {host}, and other voters may \
             have more"
        );
        run.observer.on_event(RunEvent::Notice { message });
    }
    Ok(host.clone())
}

async fn copy(run: &Run, name: &str, sink: &mut (impl AsyncWrite + Unpin)) -> Result<(), RunError> {
    let host = run.hosts.iter().find(|host| host.spec.name == name);
    let host =
        host.ok_or_else(|| RunError::Unreachable(format!("the connection to {name} is closed")))?;
    let channel = host.connection()?.stream_as_root(&voter::command("backup")).await?;
    let Channel { stdin, mut stdout, mut end } = channel;
    // The command reads no input.
    drop(stdin);
    let copied = copy_stream(&mut stdout, sink).await;
    match copied {
        Ok(()) => {}
        Err(IncompleteCopy::Source(e)) => {
            return Err(RunError::Unreachable(format!(
                "{name}: the backup is incomplete: {e}; it was not saved; run the command again"
            )));
        }
        // The fault is on the operator's machine, not on a host.
        Err(IncompleteCopy::Sink(e)) => return Err(RunError::Refused(write_error_message(&e))),
    }
    match end.wait().await? {
        Exit::Code(0) => Ok(()),
        exit => Err(RunError::Failed(voter::failure_message(&exit, &end.stderr())).on_host(name)),
    }
}

fn write_error_message(error: &io::Error) -> String {
    format!(
        "cannot write the backup: {error}; it was not saved; free some space, or choose another \
         file"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_disk_is_reported_with_a_remedy() {
        let message = write_error_message(&io::ErrorKind::StorageFull.into());
        assert!(
            message.contains("no storage space") && message.contains("free some space"),
            "{message}"
        );
    }
}
