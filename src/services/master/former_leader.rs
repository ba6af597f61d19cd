//! After an election: detects that the former leader's host has failed, together with the agent on it. This is faster
//! than waiting for the reregistration timeout.

use crate::consensus::{Candidate, Leader};
use crate::core::Core;
use crate::engine::EngineHandle;
use mesoform_mesos::agent_protocol::UNRESPONSIVE_HOST_TIMEOUT;
use std::convert::Infallible;
use std::io::ErrorKind;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout_at};

/// Pause before the next connection attempt, if the last one failed before the deadline.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// Stores the leading master in `former` whenever a master other than `own_candidate` leads. Never returns.
pub async fn track_former_leader(
    mut leaders: watch::Receiver<Option<Leader>>,
    own_candidate: &Candidate,
    former: &mut Option<Candidate>,
) -> Infallible {
    loop {
        let leader = leaders.borrow_and_update().clone().map(|leader| leader.candidate);
        if let Some(other) = leader.filter(|leader| leader != own_candidate) {
            *former = Some(other);
        }
        if leaders.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}

/// Marks the agent on the host of `former` as unreachable if that host does not answer. Never returns.
pub async fn detect_silent_host(former: Option<Candidate>, engine: EngineHandle) -> Infallible {
    if let Some(Candidate { host, agents: agent_api_address, .. }) = former
        && is_silent(&agent_api_address).await
    {
        tracing::info!(host, "the host of the former leading master does not answer");
        let change = move |core: &mut Core, now| Ok(core.handle_silent_host(&host, now));
        // Fails only if the leadership has ended.
        let _ = engine.apply(change).await;
    }
    std::future::pending().await
}

/// Whether the host of `address` does not answer for [`UNRESPONSIVE_HOST_TIMEOUT`]. A refused connection counts as an answer.
async fn is_silent(address: &str) -> bool {
    let deadline = Instant::now() + UNRESPONSIVE_HOST_TIMEOUT;
    loop {
        match timeout_at(deadline, TcpStream::connect(address)).await {
            Err(_) => return true,
            Ok(Err(error))
                if matches!(error.kind(), ErrorKind::HostUnreachable | ErrorKind::TimedOut) =>
            {
                // `timeout_at` does not report the deadline if the connection fails at once.
                if Instant::now() >= deadline {
                    return true;
                }
                sleep(RETRY_PAUSE).await;
            }
            Ok(_) => return false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::TcpListener;

    #[tokio::test]
    async fn a_host_that_accepts_or_refuses_connections_is_not_silent() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        assert!(!is_silent(&address).await);
        drop(listener);
        assert!(!is_silent(&address).await);
    }

    #[tokio::test]
    async fn the_last_other_leader_is_remembered() {
        let candidate = |host: &str| Candidate {
            host: host.to_owned(),
            http: format!("{host}:5050"),
            agents: format!("{host}:5055"),
        };
        let leader = |host: &str| Some(Leader { revision: 1, candidate: candidate(host) });
        let (sender, leaders) = watch::channel(leader("m1"));
        let (own_candidate, mut former) = (candidate("m2"), None);
        {
            let mut following =
                std::pin::pin!(track_former_leader(leaders, &own_candidate, &mut former));
            for next in [leader("m3"), None, leader("m2")] {
                assert!(futures::poll!(following.as_mut()).is_pending());
                sender.send_replace(next);
            }
            assert!(futures::poll!(following.as_mut()).is_pending());
        }
        assert_eq!(former, Some(candidate("m3")));
    }
}
