use super::demand::SpaceDemand;
use super::own_disk::OwnDisk;
use super::problem;
use super::{
    DiskSpace, FreeSpace, FullDisks, Headroom, MemberSpace, ReusableBytes, majority_has_space,
};
use crate::commands::Command;
use prost::Message;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// How long another voter's disk report is valid. Reports must expire, so that a voter that is down
/// does not count towards the majority of voters with disk space.
const REPORT_LIFETIME: Duration = Duration::from_secs(2);

/// Tracks the members whose disks are nearly full, and decides which commands may be proposed. The
/// rules are in [`super`]. The *reserve* is the disk space that each member tries to keep free. A
/// member is *paused* while the leader sends it no log entries, since its disk is nearly full.
#[derive(Clone)]
pub struct Alarms {
    state: Arc<Mutex<AlarmState>>,
    paused: watch::Receiver<bool>,
}

/// Returns the joint configuration of the voters if this voter leads.
pub type VoterListSource = Box<dyn Fn() -> Option<Vec<BTreeSet<u64>>> + Send>;

struct AlarmState {
    own_id: u64,
    disk: OwnDisk,
    /// Whether this version of mesoform supports pausing; tests set it to false to simulate older
    /// versions.
    can_pause: bool,
    voters_if_leader: VoterListSource,
    /// The disk reports that this voter has received as the leader, with their times of arrival.
    others: BTreeMap<u64, (Instant, MemberSpace)>,
    /// The leader's last decision on the members with full disks, and when this voter received it.
    decision: Option<(Instant, FullDisks)>,
    /// Whether this voter is paused.
    paused: watch::Sender<bool>,
}

impl Alarms {
    /// Creates the alarms of the voter `own_id`, whose data are in `folder`. `disk_is_low` is set
    /// while less than twice the reserve is free.
    ///
    /// # Errors
    /// The free space cannot be determined.
    pub fn new(
        own_id: u64,
        folder: PathBuf,
        probe: FreeSpace,
        reusable: ReusableBytes,
        disk_is_low: Arc<AtomicBool>,
    ) -> std::io::Result<Self> {
        let disk = OwnDisk::new(folder, probe, reusable, disk_is_low)?;
        let (paused_sender, paused) = watch::channel(false);
        let state = AlarmState {
            own_id,
            disk,
            can_pause: true,
            voters_if_leader: Box::new(|| None),
            others: BTreeMap::new(),
            decision: None,
            paused: paused_sender,
        };
        Ok(Self { state: Arc::new(Mutex::new(state)), paused })
    }

    /// Sets the function that tells whether this voter leads. [`Self::new`] cannot take it, since
    /// Raft is not running yet at that time.
    pub fn connect_raft(&self, voters_if_leader: VoterListSource, can_pause: bool) {
        let mut state = self.state();
        state.voters_if_leader = voters_if_leader;
        state.can_pause = can_pause;
    }

    /// Whether less than twice the reserve is free on this voter's disk, not counting reusable
    /// pages.
    pub fn is_disk_low(&self) -> bool {
        self.state().disk.is_low(Instant::now())
    }

    /// Whether this voter's disk is nearly full although much of its database file is unused.
    pub fn would_defragmentation_help(&self) -> bool {
        self.state().disk.would_defragmentation_help(Instant::now())
    }

    /// The free-space check for data received from other voters: half of the reserve stays free.
    pub fn headroom(&self) -> Headroom {
        self.state().disk.headroom()
    }

    /// The free-space check for writing a defragmented copy of the state machine.
    pub fn headroom_to_defragment(&self) -> Headroom {
        self.state().disk.headroom_to_defragment(Instant::now())
    }

    /// How much space this voter's disk has.
    pub fn own_space(&self) -> DiskSpace {
        self.state().disk.space(Instant::now())
    }

    /// Whether this version supports pausing a voter whose disk is nearly full.
    pub fn can_pause(&self) -> bool {
        self.state().can_pause
    }

    /// Whether the disk has space for entries of these sizes, in bytes.
    pub fn has_space_for(&self, entries: impl Iterator<Item = usize>) -> bool {
        self.state().disk.has_space_for(entries, Instant::now())
    }

    /// Records the disk report that the member `id` has sent to this voter, which leads.
    pub fn record_member(&self, id: u64, member: MemberSpace) {
        self.state().others.insert(id, (Instant::now(), member));
    }

    /// Records the leader's decision on which members block writes and which are paused.
    pub fn record_decision(&self, full: FullDisks) {
        let mut state = self.state();
        state.decision = Some((Instant::now(), full));
        state.update_pause(Instant::now());
    }

    /// Ends the pause of this voter if no leader has confirmed it recently.
    pub fn update_pause(&self) {
        self.state().update_pause(Instant::now());
    }

    /// Whether this voter is paused: the leader sends it no entries, since its disk is nearly full.
    pub fn is_paused(&self) -> bool {
        *self.paused.borrow()
    }

    /// Waits until this voter is paused.
    pub async fn wait_until_paused(&self) {
        let mut paused = self.paused.clone();
        if paused.wait_for(|paused| *paused).await.is_err() {
            std::future::pending().await
        }
    }

    /// Whether this voter, which must lead, may send entries to the member `id`. `None`: the member has
    /// not reported its space recently.
    pub fn may_send_to(&self, id: u64) -> Option<bool> {
        let (mut state, now) = (self.state(), Instant::now());
        let (received, _) = state.others.get(&id)?;
        let is_recent = now.saturating_duration_since(*received) < REPORT_LIFETIME;
        is_recent.then(|| !state.full_disks(now).paused.contains_key(&id))
    }

    /// Whether the leader, which may be this voter, has paused replication to the member `id`.
    pub fn is_replication_paused(&self, id: u64) -> bool {
        self.state().full_disks(Instant::now()).paused.contains_key(&id)
    }

    /// Whether this voter leads with a nearly full disk although the voters with space are a
    /// majority.
    pub fn should_transfer_leadership(&self) -> bool {
        let (mut state, now) = (self.state(), Instant::now());
        let own = state.disk.space(now);
        if own == DiskSpace::Plenty {
            return false;
        }
        let others = state.others(now);
        let voters = (state.voters_if_leader)();
        voters.is_some_and(|voters| majority_has_space(&voters, state.own_id, own, &others))
    }

    /// False only if this voter knows that the disk of the member `id` is nearly full.
    pub fn may_have_space(&self, id: u64) -> bool {
        let (mut state, now) = (self.state(), Instant::now());
        let full = state.full_disks(now);
        !full.blocking_writes.contains_key(&id) && !full.paused.contains_key(&id)
    }

    /// The members whose disks are nearly full.
    pub fn full_disks(&self) -> FullDisks {
        self.state().full_disks(Instant::now())
    }

    /// The members for which this voter raises an alarm: those whose full disks block writes, and this
    /// voter while it is paused.
    pub fn active(&self) -> BTreeMap<u64, DiskSpace> {
        let (mut state, now) = (self.state(), Instant::now());
        let FullDisks { blocking_writes: mut alarms, paused } = state.full_disks(now);
        alarms.extend(paused.get_key_value(&state.own_id).map(|(id, space)| (*id, *space)));
        alarms
    }

    /// Returns a message for the operator: what the full disks prevent, and what to do. `None` if
    /// no disk is full. `name` returns a member's name.
    pub fn disk_problem(&self, name: impl Fn(u64) -> Option<String>) -> Option<String> {
        let (mut state, now) = (self.state(), Instant::now());
        let full = state.full_disks(now);
        let (own_id, folder) = (state.own_id, state.disk.folder().to_owned());
        drop(state);
        problem::disk_problem(&full, own_id, &folder, name)
    }

    /// Whether a command may be proposed. This depends on the fullest disk that blocks writes.
    pub fn may_propose(&self, command: &Command) -> bool {
        let mut state = self.state();
        let fullest = state.full_disks(Instant::now()).fullest_blocking_disk();
        let admitted = match SpaceDemand::of(command) {
            SpaceDemand::NeedsSpace => fullest == DiskSpace::Plenty,
            SpaceDemand::NeedsLittle => fullest != DiskSpace::Critical,
            SpaceDemand::FreesSpace => true,
        };
        if admitted {
            state.disk.count_admitted(command.encoded_len());
        }
        admitted
    }

    fn state(&self) -> MutexGuard<'_, AlarmState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl AlarmState {
    /// The recent disk reports that this voter has received as the leader.
    fn others(&mut self, now: Instant) -> BTreeMap<u64, MemberSpace> {
        self.others
            .retain(|_, (received, _)| now.saturating_duration_since(*received) < REPORT_LIFETIME);
        self.others.iter().map(|(id, (_, member))| (*id, *member)).collect()
    }

    /// The leader's last decision, unless it has expired.
    fn decision(&self, now: Instant) -> Option<&FullDisks> {
        let (received, decision) = self.decision.as_ref()?;
        (now.saturating_duration_since(*received) < REPORT_LIFETIME).then_some(decision)
    }

    fn full_disks(&mut self, now: Instant) -> FullDisks {
        let own = self.disk.space(now);
        let has_space = |member: &MemberSpace| member.space == DiskSpace::Plenty;
        let is_empty = |full: &FullDisks| *full == FullDisks::default();
        // Fast path for the usual case that no disk is full, since this runs for each write.
        if own == DiskSpace::Plenty
            && self.others.values().all(|(_, member)| has_space(member))
            && self.decision(now).is_none_or(is_empty)
        {
            return FullDisks::default();
        }
        if let Some(voters) = (self.voters_if_leader)() {
            let mut others = self.others(now);
            if !self.can_pause {
                others.values_mut().for_each(|member| member.can_pause = false);
            }
            return FullDisks::decide(&voters, self.own_id, own, &others);
        }
        self.decision(now).cloned().unwrap_or_else(|| {
            let own_if_full = (own != DiskSpace::Plenty).then_some((self.own_id, own));
            FullDisks {
                blocking_writes: own_if_full.into_iter().collect(),
                paused: BTreeMap::new(),
            }
        })
    }

    fn update_pause(&mut self, now: Instant) {
        let must_pause =
            self.decision(now).is_some_and(|decision| decision.paused.contains_key(&self.own_id));
        let paused = must_pause && (self.voters_if_leader)().is_none();
        let changed = self.paused.send_if_modified(|old| std::mem::replace(old, paused) != paused);
        if changed {
            let folder = self.disk.folder().display();
            match paused {
                true => {
                    tracing::warn!(
                        %folder,
                        "the disk is nearly full: replication to this voter is paused, and the others continue"
                    )
                }
                false => tracing::info!(%folder, "this voter has disk space again and continues"),
            }
        }
    }
}

#[cfg(test)]
mod tests;
