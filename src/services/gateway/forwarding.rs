//! Waits for a leader, and forwards a request to it, also through a change of the leader.

use crate::election::Leader;
use crate::error::ApiError;
use crate::proxy::{Proxy, ProxyRequest};
use axum::response::Response;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

/// The pause before the same leader is asked again. It may still be loading its records.
const RETRY_DELAY: Duration = Duration::from_millis(200);
/// How long a deposed leader may take to finish its responses.
const DEPOSED_GRACE_PERIOD: Duration = Duration::from_secs(1);

/// Where requests go. `L` is what the caller needs to answer them itself.
pub enum Destination<L> {
    Remote(Leader),
    Local(L),
    Unknown,
}

/// Unless it was `Answered`, the request had no effect.
pub enum Forwarded<L> {
    Answered(Response),
    Local(L),
    NoLeader,
    Failed(ApiError),
}

impl Proxy {
    /// Forwards `request` to the leader that `locate` finds in `election`. `wait` limits the attempts
    /// at one leader, and the wait for the next one.
    pub async fn forward_to_leader<E, L>(
        &self,
        own_address: &str,
        request: &ProxyRequest,
        mut election: watch::Receiver<E>,
        locate: impl Fn(&E) -> Destination<L>,
        wait: Duration,
    ) -> Forwarded<L> {
        let deadline = Instant::now() + wait;
        loop {
            let destination = locate(&election.borrow());
            let leader = match destination {
                Destination::Remote(leader) => leader,
                Destination::Local(local) => return Forwarded::Local(local),
                Destination::Unknown => {
                    let is_known = |now: &E| !matches!(locate(now), Destination::Unknown);
                    match timeout(wait, until(&mut election, is_known)).await {
                        Ok(()) => continue,
                        Err(_) => return Forwarded::NoLeader,
                    }
                }
            };
            let is_replaced =
                |now: &E| !matches!(locate(now), Destination::Remote(it) if it == leader);
            // If the leader's host crashes, the TCP connection is not closed, so also watch the election.
            let deposed = async {
                until(&mut election, is_replaced).await;
                sleep(DEPOSED_GRACE_PERIOD).await;
            };
            let error = tokio::select! {
                forwarded = self.forward(own_address, &leader, request) => match forwarded {
                    Ok(response) => return Forwarded::Answered(response),
                    Err(error) => error,
                },
                () = deposed => match request.is_read() {
                    true => continue,
                    false => return Forwarded::Answered(self.unknown_outcome(&leader)),
                },
            };
            if Instant::now() >= deadline && !is_replaced(&election.borrow()) {
                return Forwarded::Failed(error);
            }
            let _ = timeout(RETRY_DELAY, until(&mut election, is_replaced)).await;
        }
    }
}

/// Never returns if the election is no longer followed.
pub(crate) async fn until<E>(election: &mut watch::Receiver<E>, holds: impl Fn(&E) -> bool) {
    let is_closed = election.wait_for(holds).await.is_err();
    if is_closed {
        std::future::pending().await
    }
}
