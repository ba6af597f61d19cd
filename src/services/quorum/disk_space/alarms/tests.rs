use super::*;
use crate::commands::command::Kind;
use crate::disk_space::own_disk::REMEASURE_BYTES;
use mesoform_etcd::pb::{CompactionRequest, DeleteRangeRequest, PutRequest};
use std::sync::atomic::{AtomicU64, Ordering};

const MIB: u64 = 1024 * 1024;
/// The `can_pause` argument of [`Alarms::connect_raft`].
const CAN_PAUSE: bool = true;

/// Returns the alarms of voter 1, and a handle that sets the free bytes of its disk. Voter 1 is the
/// only voter, and keeps a reserve of 16 MiB free.
fn alarms_with_free_space(free: u64) -> (Alarms, Arc<AtomicU64>) {
    let (alarms, free, _) = alarms_with_reusable_space(free);
    (alarms, free)
}

/// Like [`alarms_with_free_space`]; also returns the reusable bytes, which are 0 at first.
fn alarms_with_reusable_space(free: u64) -> (Alarms, Arc<AtomicU64>, Arc<AtomicU64>) {
    let (free, reusable) = (Arc::new(AtomicU64::new(free)), Arc::new(AtomicU64::new(0)));
    let (disk_bytes, file_bytes) = (free.clone(), reusable.clone());
    let probe = FreeSpace::of_small_disk(move |_| disk_bytes.load(Ordering::Relaxed));
    let reusable_bytes = ReusableBytes::from_fn(move || file_bytes.load(Ordering::Relaxed));
    let alarms = Alarms::new(1, PathBuf::new(), probe, reusable_bytes, Arc::default()).unwrap();
    make_leader(&alarms, &[1]);
    (alarms, free, reusable)
}

/// Makes voter 1 the leader of `voters`.
fn make_leader(alarms: &Alarms, voters: &[u64]) {
    let voters = vec![voters.iter().copied().collect()];
    alarms.connect_raft(Box::new(move || Some(voters.clone())), CAN_PAUSE);
}

/// Tells voter 1 that it does not lead.
fn make_follower(alarms: &Alarms) {
    alarms.connect_raft(Box::new(|| None), CAN_PAUSE);
}

fn member(space: DiskSpace) -> MemberSpace {
    MemberSpace { space, can_pause: true }
}

fn expire_measurement(alarms: &Alarms) {
    alarms.state().disk.last_measurement.0 = None;
}

/// Whether a put, a deletion and a compaction may be proposed.
fn allowed_commands(alarms: &Alarms) -> [bool; 3] {
    let put = Kind::Put(PutRequest::default()).into();
    let delete = Kind::DeleteRange(DeleteRangeRequest::default()).into();
    let compact = Kind::Compact(CompactionRequest::default()).into();
    [put, delete, compact].map(|command| alarms.may_propose(&command))
}

#[test]
fn fewer_commands_are_accepted_as_the_disk_fills() {
    let (alarms, free) = alarms_with_free_space(100 * MIB);
    assert_eq!(allowed_commands(&alarms), [true, true, true]);
    free.store(15 * MIB, Ordering::Relaxed);
    expire_measurement(&alarms);
    assert_eq!(allowed_commands(&alarms), [false, true, true]);
    free.store(7 * MIB, Ordering::Relaxed);
    expire_measurement(&alarms);
    assert_eq!(allowed_commands(&alarms), [false, false, true]);
    free.store(100 * MIB, Ordering::Relaxed);
    expire_measurement(&alarms);
    assert_eq!(allowed_commands(&alarms), [true, true, true]);
}

#[test]
fn reusable_pages_count_as_space_capped_by_free_disk_space() {
    let (alarms, free, reusable) = alarms_with_reusable_space(15 * MIB);
    assert_eq!(allowed_commands(&alarms), [false, true, true]);
    assert!(alarms.is_disk_low());
    // Reusable bytes count only if they are at least as many as the reserve.
    for (bytes, may_propose) in [(15 * MIB, false), (16 * MIB, true)] {
        reusable.store(bytes, Ordering::Relaxed);
        expire_measurement(&alarms);
        assert_eq!(allowed_commands(&alarms), [may_propose, true, true]);
        assert!(!alarms.would_defragmentation_help());
    }
    // However many bytes are reusable, puts need half of the reserve free on the disk itself.
    reusable.store(1000 * MIB, Ordering::Relaxed);
    free.store(7 * MIB, Ordering::Relaxed);
    expire_measurement(&alarms);
    assert_eq!(allowed_commands(&alarms), [false, true, true]);
    assert!(alarms.would_defragmentation_help());
    free.store(3 * MIB, Ordering::Relaxed);
    expire_measurement(&alarms);
    assert_eq!(allowed_commands(&alarms), [false, false, true]);
    free.store(100 * MIB, Ordering::Relaxed);
    expire_measurement(&alarms);
    assert!(!alarms.is_disk_low() && !alarms.would_defragmentation_help());
}

#[test]
fn defragmentation_leaves_part_of_the_reserve_free() {
    let (alarms, free, reusable) = alarms_with_reusable_space(100 * MIB);
    let reserved = |alarms: &Alarms| alarms.headroom_to_defragment().reserved / MIB;
    assert_eq!(reserved(&alarms), 16);
    free.store(15 * MIB, Ordering::Relaxed);
    reusable.store(50 * MIB, Ordering::Relaxed);
    expire_measurement(&alarms);
    assert_eq!(reserved(&alarms), 8, "free pages count as space");
    reusable.store(0, Ordering::Relaxed);
    expire_measurement(&alarms);
    assert_eq!(reserved(&alarms), 4, "writes are refused already");
}

#[test]
fn free_space_is_measured_again_after_many_writes() {
    let (alarms, free) = alarms_with_free_space(100 * MIB);
    assert_eq!(allowed_commands(&alarms), [true, true, true]);
    // A measurement that does not expire during the test.
    alarms.state().disk.last_measurement.0 = Some(Instant::now() + Duration::from_secs(3600));
    free.store(15 * MIB, Ordering::Relaxed);
    let put = PutRequest { value: vec![7; REMEASURE_BYTES].into(), ..Default::default() };
    let put: Command = Kind::Put(put).into();
    assert_eq!([(); 3].map(|()| alarms.may_propose(&put)), [true, false, false]);
}

#[test]
fn reports_of_other_voters_expire() {
    let (alarms, _) = alarms_with_free_space(100 * MIB);
    make_leader(&alarms, &[1, 2, 3]);
    alarms.record_member(3, member(DiskSpace::Plenty));
    alarms.record_member(2, member(DiskSpace::Scarce));
    assert!(
        alarms.is_replication_paused(2) && !alarms.may_have_space(2) && alarms.active().is_empty()
    );
    assert_eq!(allowed_commands(&alarms), [true, true, true]);
    // Once the report of voter 3 has expired, voter 2 is needed for a majority.
    alarms.state().others.get_mut(&3).unwrap().0 -= REPORT_LIFETIME;
    assert!(!alarms.is_replication_paused(2));
    assert_eq!(alarms.active(), BTreeMap::from([(2, DiskSpace::Scarce)]));
    assert_eq!(allowed_commands(&alarms), [false, true, true]);
    alarms.record_member(2, member(DiskSpace::Plenty));
    assert_eq!(allowed_commands(&alarms), [true, true, true]);
}

#[test]
fn voter_pauses_as_told_by_the_leader() {
    let (alarms, _) = alarms_with_free_space(10 * MIB);
    make_follower(&alarms);
    assert_eq!(
        alarms.active(),
        BTreeMap::from([(1, DiskSpace::Scarce)]),
        "there is no leader to decide"
    );
    let paused = BTreeMap::from([(1, DiskSpace::Scarce)]);
    alarms.record_decision(FullDisks { paused: paused.clone(), ..FullDisks::default() });
    assert!(alarms.is_paused());
    assert_eq!(alarms.active(), paused);
    alarms.state().decision.as_mut().unwrap().0 -= REPORT_LIFETIME;
    alarms.update_pause();
    assert!(!alarms.is_paused());
}

#[test]
fn leader_with_full_disk_transfers_if_majority_has_space() {
    let (alarms, free) = alarms_with_free_space(100 * MIB);
    make_leader(&alarms, &[1, 2, 3]);
    (2..4).for_each(|id| alarms.record_member(id, member(DiskSpace::Plenty)));
    assert!(!alarms.should_transfer_leadership());
    free.store(15 * MIB, Ordering::Relaxed);
    expire_measurement(&alarms);
    assert!(alarms.should_transfer_leadership());
    assert_eq!(allowed_commands(&alarms), [true, true, true]);
    alarms.record_member(2, member(DiskSpace::Scarce));
    assert!(!alarms.should_transfer_leadership());
    assert_eq!(allowed_commands(&alarms), [false, true, true]);
}

#[test]
fn only_small_entries_fit_once_half_the_reserve_is_used() {
    let (alarms, free) = alarms_with_free_space(8 * MIB);
    let fits = |bytes: u64| alarms.has_space_for(std::iter::once(bytes as usize));
    assert!(fits(100 * MIB), "half of the reserve is left");
    free.store(3 * MIB, Ordering::Relaxed);
    expire_measurement(&alarms);
    assert!(fits(MIB / 4) && !fits(MIB));
}

#[test]
fn full_disk_message_names_voters_and_fix() {
    let free = Arc::new(AtomicU64::new(100 * MIB));
    let disk_bytes = free.clone();
    let probe = FreeSpace::of_small_disk(move |_| disk_bytes.load(Ordering::Relaxed));
    let folder = PathBuf::from("/data");
    let reusable = ReusableBytes::from_fn(|| 0);
    let alarms = Alarms::new(1, folder, probe, reusable, Arc::default()).unwrap();
    // The message shows voter 2 by its name, and voter 0xab, whose name is unknown, by its id.
    make_leader(&alarms, &[1, 2, 0xab]);
    let problem =
        || alarms.disk_problem(|id| (id == 2).then(|| "h2".to_owned())).unwrap_or_default();
    assert_eq!(problem(), "");
    alarms.record_member(2, member(DiskSpace::Scarce));
    let other_disk_full = "refuses writes, since the disk of h2 is nearly full: free some space there, or \
                   delete and compact";
    assert_eq!(problem(), other_disk_full);
    alarms.record_member(0xab, member(DiskSpace::Plenty));
    assert_eq!(
        problem(),
        "continues without h2, where the disk is nearly full: free some space there"
    );
    free.store(7 * MIB, Ordering::Relaxed);
    expire_measurement(&alarms);
    alarms.record_member(0xab, member(DiskSpace::Scarce));
    let all_disks_full = "refuses writes and deletions, since /data is nearly full, and the disk of h2, ab is \
               nearly full: free some space there, or compact";
    assert_eq!(problem(), all_disks_full);
    make_follower(&alarms);
    let paused = BTreeMap::from([(1, DiskSpace::Critical)]);
    alarms.record_decision(FullDisks { paused, ..FullDisks::default() });
    let own = "accepts no writes, since /data is nearly full: free some space there; the other voters continue";
    assert_eq!(problem(), own);
}
