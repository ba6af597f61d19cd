//! `mesoform join`, called by a unit at the first boot of a host that was set up by a boot document
//! (user data).

mod enrolment_client;
pub mod lasting;
mod local_identity;

use crate::exit::Exit;
use crate::{log, render};
use enrolment_client::{EnrolmentAnswer, EnrolmentClient};
use mesoform_apply::{ApplyError, JoiningHost};
use mesoform_backoff::Backoff;
use mesoform_identity::JoinResponse;
use std::time::Duration;

const BACKOFF: Backoff = Backoff::new(Duration::from_secs(2), Duration::from_secs(60));
/// Maximum delay while this host waits for other hosts to join. Retries at this interval stay
/// within the server's rate limit.
const MAX_BACKOFF_WHILE_WAITING: Duration = Duration::from_secs(10);

/// Retries until this host has all its certificates, since the server may start later than this host.
pub async fn run() -> anyhow::Result<Exit> {
    log::start();
    let mut backoff = BACKOFF;
    let mut last_message = String::new();
    loop {
        let pause = match attempt().await {
            Ok(Attempt::NoJoinFile) => {
                render::print_result("nothing is missing\n")?;
                return Ok(Exit::Success);
            }
            Ok(Attempt::Joined) => {
                render::print_result("this host has joined its cluster\n")?;
                return Ok(Exit::Success);
            }
            Ok(Attempt::Waiting(message)) => {
                print_once(&mut last_message, &message);
                backoff.next_pause().min(MAX_BACKOFF_WHILE_WAITING)
            }
            Err(error) => {
                print_once(&mut last_message, &format!("{error:#}"));
                backoff.next_pause()
            }
        };
        tokio::time::sleep(pause).await;
    }
}

/// Logs `message`, unless it equals the previous message.
fn print_once(last_message: &mut String, message: &str) {
    let message = render::one_line(message);
    if message != *last_message {
        tracing::warn!("waiting: {message}");
        *last_message = message;
    }
}

enum Attempt {
    /// The file with the join token does not exist. The host deletes that file when it has joined.
    NoJoinFile,
    Joined,
    /// Other hosts have to join first. Contains the message of the server.
    Waiting(String),
}

async fn attempt() -> anyhow::Result<Attempt> {
    let prepare_task = tokio::task::spawn_blocking(|| {
        let Some(host) =
            JoiningHost::of_this_machine(local_identity::name_and_address).map_err(message_of)?
        else {
            return Ok(None);
        };
        let request = host.request().map_err(message_of)?;
        anyhow::Ok(Some((host, request)))
    });
    let Some((mut host, request)) = prepare_task.await?? else { return Ok(Attempt::NoJoinFile) };
    let answer = match request {
        Some(request) => {
            match EnrolmentClient::new(&host)?.join(host.endpoints(), &request).await? {
                EnrolmentAnswer::Joined(answer) => *answer,
                EnrolmentAnswer::Wait(message) => return Ok(Attempt::Waiting(message)),
            }
        }
        // The host needs no certificates or secrets. Installing an empty answer deletes the token.
        None => JoinResponse::default(),
    };
    let install_task =
        tokio::task::spawn_blocking(move || host.install(answer).map_err(message_of));
    install_task.await??;
    Ok(Attempt::Joined)
}

fn message_of(error: ApplyError) -> anyhow::Error {
    anyhow::anyhow!("{}", error.failure())
}
