use super::*;
use crate::data_dir::DataDir;
use crate::error::QuorumError;
use proptest::prelude::*;
use std::sync::Mutex;

fn levels(oldest: u32, newest: u32) -> LevelRange {
    LevelRange::from_message(oldest, newest)
}

#[test]
fn highest_common_level_is_chosen() {
    assert_eq!(levels(1, 3).common(levels(2, 5)), Some(3));
    assert_eq!(levels(4, 4).common(levels(1, 4)), Some(4));
    assert_eq!(levels(1, 2).common(levels(3, 4)), None);
    // An invalid range has no level in common with any other.
    assert_eq!(levels(5, 2).common(levels(1, 9)), None);
    assert_eq!(LevelRange::default().to_string(), format!("levels {OLDEST} to {NEWEST}"));
    assert_eq!(LevelRange::up_to(1).to_string(), "level 1");
}

#[test]
fn next_level_is_supported_by_all_members() {
    let up_to = |newest| Some(LevelRange::up_to(newest));
    assert_eq!(next_level(1, [up_to(2), up_to(2), up_to(1)]), None);
    assert_eq!(next_level(1, [up_to(2), up_to(2), None]), None);
    assert_eq!(next_level(1, [up_to(2), up_to(3), up_to(2)]), Some(2));
    assert_eq!(next_level(2, [up_to(2), up_to(3), up_to(2)]), None);
    assert_eq!(next_level(1, [up_to(2)]), Some(2));
    assert_eq!(next_level(1, []), None);
}

proptest! {
    #[test]
    fn level_never_exceeds_any_member(
        level in 1u32..6,
        members in prop::collection::vec(prop::option::weighted(0.9, 1u32..8), 0..7),
    ) {
        let known = members.iter().map(|newest| newest.map(LevelRange::up_to));
        match next_level(level, known) {
            Some(next) => {
                prop_assert!(next > level);
                prop_assert!(members.iter().all(|newest| newest.is_some_and(|n| n >= next)));
            }
            None => prop_assert!(
                members.is_empty() || members.iter().any(|newest| newest.is_none_or(|n| n <= level))
            ),
        }
    }
}

/// The [`ClusterLevel`] of a voter that supports the levels (versions of the data format) `own`,
/// and the data directory in which it stores the level.
fn cluster_level(own: LevelRange) -> (ClusterLevel, tempfile::TempDir) {
    let dir = tempfile::tempdir().unwrap();
    let data_dir = Mutex::new(DataDir::open(dir.path(), "c").unwrap());
    let cluster_level = ClusterLevel::new(own);
    let store = move |level| data_dir.lock().unwrap().remember_format(level);
    cluster_level.set_store_function(move |level| store(level).map_err(|e| e.to_string())).unwrap();
    (cluster_level, dir)
}

#[test]
fn required_level_is_recorded_before_writing() {
    const FUTURE_LEVEL: u32 = NEWEST + 1;
    let (cluster_level, dir) = cluster_level(LevelRange::up_to(FUTURE_LEVEL));
    cluster_level.prepare_for(FUTURE_LEVEL).unwrap();
    drop(cluster_level);
    let error = DataDir::open(dir.path(), "c").unwrap_err();
    let expected =
        matches!(error, QuorumError::NewerFormat { found: FUTURE_LEVEL, known: NEWEST, .. });
    assert!(expected, "{error}");
    let message = error.to_string();
    let names_format = message.contains(&format!("format {FUTURE_LEVEL}"));
    assert!(names_format && message.contains(env!("CARGO_PKG_VERSION")), "{message}");
    DataDir::open_with_levels(dir.path(), "c", LevelRange::up_to(FUTURE_LEVEL)).unwrap();
}

#[test]
fn data_that_are_too_old_for_a_version_are_refused() {
    let dir = tempfile::tempdir().unwrap();
    drop(DataDir::open(dir.path(), "c").unwrap());
    let error = DataDir::open_with_levels(dir.path(), "c", levels(2, 3)).unwrap_err();
    assert!(matches!(error, QuorumError::OlderFormat { found: 1, known: 2, .. }), "{error}");
    assert!(error.to_string().contains("first run an intermediate version"), "{error}");
}

#[test]
fn unknown_level_marks_the_voter_outdated() {
    let (new, _new_dir) = cluster_level(LevelRange::up_to(3));
    let (old, _old_dir) = cluster_level(LevelRange::up_to(2));
    old.check_sender(new.sender_levels()).unwrap();
    new.set_level(3);
    assert_eq!(old.outdated_error(), None);
    let error = old.check_sender(new.sender_levels()).unwrap_err();
    assert_eq!(error, LevelError::VersionTooOld { level: 3, known: LevelRange::up_to(2) });
    assert_eq!(old.outdated_error(), Some(error.clone()));
    assert!(error.to_string().contains("uses format level 3"), "{error}");
    assert!(error.to_string().contains("supports levels 1 to 2"), "{error}");
    let error = new.check_sender(old.sender_levels()).unwrap_err();
    assert!(matches!(error, LevelError::MemberIncompatible { level: 3, .. }), "{error}");
}

#[test]
fn missing_common_level_is_an_error() {
    let (new, _new_dir) = cluster_level(levels(3, 4));
    let (old, _old_dir) = cluster_level(LevelRange::up_to(2));
    let unknown_level = SenderLevels { cluster: 0, ..new.sender_levels() };
    let error = old.check_sender(unknown_level).unwrap_err().to_string();
    assert!(
        error.contains("supports levels 3 to 4, but the cluster uses format level 1"),
        "{error}"
    );
    let old_encoding = SenderLevels { protocol: 1, known: LevelRange::up_to(4), cluster: 3 };
    let error = new.check_sender(old_encoding).unwrap_err().to_string();
    assert!(error.contains("supports level 1, but this voter levels 3 to 4"), "{error}");
    assert!(matches!(
        old.check_sender(new.sender_levels()),
        Err(LevelError::VersionTooOld { level: 3, .. })
    ));
    assert!(matches!(
        new.check_sender(old.sender_levels()),
        Err(LevelError::MemberIncompatible { level: 3, .. })
    ));
}

#[test]
fn voter_may_be_downgraded_until_the_cluster_level_is_raised() {
    let (other, _other_dir) = cluster_level(LevelRange::up_to(2));
    other.record_levels(7, LevelRange::up_to(4));
    let (old, _old_dir) = cluster_level(LevelRange::up_to(1));
    old.check_sender(other.sender_levels()).unwrap();
    other.check_sender(old.sender_levels()).unwrap();
    assert_eq!(old.outdated_error(), None);
    other.set_level(2);
    assert!(matches!(
        old.check_sender(other.sender_levels()),
        Err(LevelError::VersionTooOld { level: 2, .. })
    ));
}
