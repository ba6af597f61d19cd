//! Connections for playbooks. They stay open, and run the binary as the user who logs in.
//!
//! If this user can become root, the binary is installed for all users, and a session locks the host. Otherwise the
//! binary is installed in a folder of this user, and the host is not locked.

use super::{apply, connect, push};
use crate::RunEvent;
use crate::run::{HostRun, Run, RunError};
use crate::session::Session;
use async_recursion::async_recursion as boxed;
use mesoform_transport::{
    Channel, Connection, SESSION_ARGUMENTS, Secret, TransportError, UploadMode, VERSIONS_DIR,
    shell_word,
};
use std::sync::Arc;

/// A connected host that has the binary.
pub struct HostConnection {
    /// The user as whom the connection has logged in.
    pub user: String,
    /// The path of the binary.
    program: String,
    /// Holds the lock of the host.
    session: Option<Session>,
    connection: Arc<Connection>,
}

/// Connects to all hosts of a run, and locks them. Returns a result for each host, in the order of the run.
#[boxed(?Send)]
pub async fn connect_hosts(run: &mut Run) -> Vec<Result<HostConnection, RunError>> {
    let binary = connect::start_sessions_with_local_binary(run).await;
    let is_unprivileged: Vec<bool> = run.hosts.iter().map(|host| host.is_unprivileged).collect();
    let (unprivileged, others) = run.hosts.drain(..).partition(|host| host.is_unprivileged);
    run.hosts = others;
    let mut run_error = push::inspect_despite_errors(run, binary).await.err();
    if run_error.is_none() {
        open_sessions_in_other_folders(run).await;
        // Errors are recorded in each host's `failure`, and returned per host below.
        drop(push::open_sessions(run).await);
    }
    if run_error.is_none() && !run.options.check {
        run_error = apply::lock_usable(run).await.err();
    }
    let mut others = std::mem::replace(&mut run.hosts, unprivileged).into_iter();
    install_without_root(run).await;
    let mut unprivileged = run.hosts.drain(..);
    let next_host = |is_unprivileged| match is_unprivileged {
        true => unprivileged.next(),
        false => others.next(),
    };
    let connection = |host: HostRun| {
        let error = host.failure.or_else(|| run_error.clone().filter(|_| !host.is_unprivileged));
        match (error, host.connection, host.artifact) {
            (None, Some(connection), Some(artifact)) => {
                let (folder, version) = (host.versions_dir, artifact.binary.version());
                let (user, program) =
                    (connection.target().user.clone(), format!("{folder}/{version}/mesoform"));
                Ok(HostConnection { user, program, session: host.session, connection })
            }
            (error, ..) => Err(error.unwrap_or_else(|| {
                RunError::Unreachable("there is no connection to this host".into())
            })),
        }
    };
    is_unprivileged.into_iter().filter_map(next_host).map(connection).collect()
}

/// Installs the binary and opens a session on the hosts that cannot use [`VERSIONS_DIR`].
async fn open_sessions_in_other_folders(run: &mut Run) {
    run.for_each_host(|host| {
        Box::pin(async move {
            let artifact = host.artifact.clone().filter(|_| host.session.is_none());
            let Some(artifact) = artifact else { return Ok(()) };
            let (connection, binary) = (host.connection()?, &artifact.binary);
            let folder = connection.find_versions_dir(binary).await?;
            if folder != VERSIONS_DIR {
                let channel = connection
                    .session_in(
                        &folder,
                        SESSION_ARGUMENTS,
                        binary,
                        UploadMode::IfMissing,
                        &|_, _| (),
                    )
                    .await?;
                host.session = Some(Session::open(channel).await?);
                host.versions_dir = folder;
            }
            Ok(())
        })
    })
    .await;
}

/// Uploads the binary to the hosts that lack it.
async fn install_without_root(run: &mut Run) {
    run.for_each_host(|host| {
        Box::pin(async move {
            let output = host.connection()?.exec("echo; uname -m", &[]).await?;
            let output = String::from_utf8_lossy(&output.stdout);
            host.facts.arch = output.lines().last().unwrap_or_default().trim().to_owned();
            Ok(())
        })
    })
    .await;
    let observer = Arc::clone(&run.observer);
    if let Err(error) = connect::choose_binaries(run).await {
        let waiting = run.hosts.iter_mut().filter(|host| host.failure.is_none());
        waiting.for_each(|host| host.fail(error.clone(), &*observer));
    }
    run.for_each_host(|host| {
        let observer = Arc::clone(&observer);
        Box::pin(async move {
            let Some(artifact) = &host.artifact else { return Ok(()) };
            let (connection, name) = (host.connection()?, &host.spec.name);
            let progress = |sent, total| {
                observer.on_event(RunEvent::Bytes { host: name.clone(), sent, total })
            };
            let binary = &artifact.binary;
            let shared = connection.session_in(
                VERSIONS_DIR,
                "--version",
                binary,
                UploadMode::Never,
                &progress,
            );
            match shared.await.map(drop) {
                Err(TransportError::BinaryMissing { .. }) => {}
                result => return result.map_err(RunError::from),
            }
            let folder = connection.find_versions_dir(binary).await?;
            connection
                .session_in(&folder, "--version", binary, UploadMode::IfMissing, &progress)
                .await?;
            host.versions_dir = folder;
            Ok(())
        })
    })
    .await;
}

impl HostConnection {
    /// Starts the binary with these arguments, as the user who has logged in.
    ///
    /// # Errors
    /// The connection is lost.
    pub async fn start(&self, arguments: &str) -> Result<Channel, RunError> {
        let command = format!("exec {} {arguments}", shell_word(&self.program));
        Ok(self.connection.stream_for_sudo(&command).await?)
    }

    /// The password that sudo has refused, if any.
    pub fn wrong_password(&self) -> Option<&Secret> {
        self.connection.wrong_password.as_ref()
    }

    /// Unlocks the host, and ends the connection.
    pub async fn close(self) {
        if let Some(mut session) = self.session {
            // After an error, the host releases the lock when its session ends.
            drop(session.unlock().await);
        }
        self.connection.close().await;
    }
}
