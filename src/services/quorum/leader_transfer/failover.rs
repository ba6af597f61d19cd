use super::successor::other_voters;
use crate::leadership::Leader;
use crate::peer::Peers;
use crate::raft::{Member, Vote, support_candidate};
use std::io::ErrorKind;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

/// Timeout of a connection attempt to the leader's address.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(500);
/// Number of connection attempts. One is not enough, since a dying process may close its
/// connections before its listening port.
const MAX_ATTEMPTS: usize = 6;
/// Pause between two attempts.
const RETRY_INTERVAL: Duration = Duration::from_millis(20);
/// Delay before the successor starts the election, so that the other voters have time to notice
/// the leader's death and to promise their votes.
const ELECTION_DELAY: Duration = Duration::from_millis(25);

/// Replaces a leader whose process has died, without waiting for the election timeout.
///
/// The host of a dead process refuses connections to its port. A timeout, a network failure or a
/// dead host do not prove that the leader has died, so the usual election handles these cases. All
/// voters choose the successor by the same rule and promise it their votes, so that the election
/// need not wait until the old leader's lease in Raft expires. The successor still needs a log that
/// is recent enough to win.
pub struct Failover {
    pub peers: Peers,
    pub stop_token: CancellationToken,
    /// The name of the host whose connection has ended. The voter on that host was the leader when
    /// the connection was opened.
    pub host: String,
}

/// A guard that starts the [`Failover`] on drop. The guard is dropped when the stream of entries
/// from a leader ends.
pub struct FailoverOnDrop(pub Option<Failover>);

impl Drop for FailoverOnDrop {
    fn drop(&mut self) {
        let Some(failover) = self.0.take() else { return };
        if let Ok(runtime) = tokio::runtime::Handle::try_current() {
            runtime.spawn(failover.run());
        }
    }
}

impl Failover {
    /// Does nothing if another voter leads by now, or if the leader's process still runs.
    async fn run(self) {
        let Leader::Other { id, member } = self.peers.leadership.current() else { return };
        let term = self.peers.leadership.term();
        if member.name != self.host
            || self.stop_token.is_cancelled()
            || !self.refuses_connections(&member).await
        {
            return;
        }
        let metrics = self.peers.leadership.metrics();
        if metrics.current_term != term || metrics.current_leader != Some(id) {
            return;
        }
        let voters = other_voters(&metrics.membership_config, id);
        let has_space = |id: &&u64| self.peers.alarms.may_have_space(**id);
        let successor = voters.iter().filter(has_space).max().or_else(|| voters.iter().max());
        let Some(successor) = successor.copied() else { return };
        if !voters.contains(&self.peers.own_id) {
            return;
        }
        tracing::info!(
            leader = member.name,
            "the leader's process has ended; electing a new leader"
        );
        if successor == self.peers.own_id {
            sleep(ELECTION_DELAY).await;
        }
        let vote = Vote::new(term + 1, successor);
        if let Err(cause) = support_candidate(&self.peers.raft, self.peers.own_id, vote).await {
            tracing::warn!(cause, "the election of a new leader could not be started");
        }
    }

    /// Whether the leader's host refuses connections to its port twice in a row.
    async fn refuses_connections(&self, member: &Member) -> bool {
        let address = self.peers.address(member);
        let mut refused = 0;
        for _ in 0..MAX_ATTEMPTS {
            refused = match timeout(CONNECT_TIMEOUT, TcpStream::connect(&address)).await {
                Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => refused + 1,
                Ok(Ok(_)) => 0,
                _ => return false,
            };
            if refused == 2 {
                return true;
            }
            sleep(RETRY_INTERVAL).await;
        }
        false
    }
}
