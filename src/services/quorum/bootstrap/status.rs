use super::PeerDiscovery;
use crate::disk_space::Alarms;
use crate::leadership::Leader;
use crate::read_index::ReadIndex;
use crate::state_machine::{Size, State};
use mesoform_notify::Notifier;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Timeout for one wait for a leader. The wait is repeated until there is one.
const LEADER_WAIT: Duration = Duration::from_secs(5);
/// How often to check whether writes are still accepted: any voter's disk may fill up.
const DISK_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How often to update the size of the state machine in the status.
const STATUS_INTERVAL: Duration = Duration::from_secs(60);

/// Reports READY to systemd once this voter knows a leader and has made a linearizable read. The
/// read is skipped if replication to this voter is paused because its disk is nearly full.
/// Afterwards, keeps the service's status up to date: which voter leads, whether writes are
/// refused, and how large the state machine is.
pub async fn report_status(
    discovery: PeerDiscovery,
    read_index: ReadIndex,
    state: Arc<State>,
    alarms: Alarms,
    status: Notifier,
) {
    let mut leadership = discovery.leadership.clone();
    loop {
        let deadline = Instant::now() + LEADER_WAIT;
        let leader = leadership.wait_for(deadline, |leader| *leader != Leader::None).await;
        let has_leader = leader != Leader::None;
        if has_leader && (alarms.is_paused() || read_index.wait().await.is_ok()) {
            break;
        }
    }
    status.ready();
    loop {
        let (leader, disk_problem) = (leadership.current(), disk_problem(&discovery, &alarms));
        let disk_status =
            disk_problem.as_ref().map_or_else(String::new, |problem| format!("; {problem}"));
        let (role, size) = (describe(&discovery, &leader), size(&state));
        status.set_status(&format!("{role}{disk_status}; {size}"));
        let next_update = Instant::now() + STATUS_INTERVAL;
        while Instant::now() < next_update {
            let deadline = next_update.min(Instant::now() + DISK_CHECK_INTERVAL);
            let new_leader = leadership.wait_for(deadline, |current| *current != leader).await;
            if new_leader != leader || self::disk_problem(&discovery, &alarms) != disk_problem {
                break;
            }
        }
    }
}

/// Describes which voters have nearly full disks, and how that affects the quorum.
fn disk_problem(discovery: &PeerDiscovery, alarms: &Alarms) -> Option<String> {
    let membership = discovery.leadership.metrics().membership_config;
    alarms.disk_problem(|id| Some(membership.membership().get_node(&id)?.name.clone()))
}

fn size(state: &Arc<State>) -> String {
    let Size { on_disk, in_use } = Size::last_measured(state);
    format!("holds {} in {} on disk", mib(in_use), mib(on_disk))
}

fn mib(bytes: u64) -> String {
    const MIB: f64 = 1024.0 * 1024.0;
    format!("{:.1} MiB", bytes as f64 / MIB)
}

fn describe(discovery: &PeerDiscovery, leader: &Leader) -> String {
    let term = discovery.leadership.term();
    match leader {
        Leader::ThisVoter => format!("leads (term {term})"),
        Leader::Other { member, .. } if discovery.leadership.metrics().state.is_learner() => {
            format!("is a learner of {} (term {term}) and does not vote yet", member.name)
        }
        Leader::Other { member, .. } => format!("follows {} (term {term})", member.name),
        Leader::None => "has no leader: too few voters are running".to_owned(),
    }
}
