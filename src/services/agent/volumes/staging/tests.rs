use super::*;
use crate::volumes::archive::tests::{FILES, LATER, folders, listing, run};
use crate::volumes::archive::unpack;
use proptest::prelude::*;
use tempfile::TempDir;

fn pass() -> Pass {
    Pass { now: LATER, mapped: HashSet::new(), deadline: None }
}

fn copy_of(volume: &TempDir) -> StagedCopy {
    StagedCopy::new(&std::env::temp_dir(), volume.path().into()).unwrap()
}

fn unpacked(copy: &StagedCopy) -> TempDir {
    let ([target], mut archive) = (folders(), Vec::new());
    copy.pack(&mut archive).unwrap();
    unpack(&mut &archive[..], target.path()).unwrap();
    target
}

#[test]
fn only_a_pass_without_changes_says_that_the_copy_is_of_one_moment() {
    let [volume] = folders();
    let mut copy = copy_of(&volume);
    let is_current = |copy: &StagedCopy| {
        copy.is_current(Instant::now() + std::time::Duration::from_secs(600)).unwrap()
    };
    for change in
        [FILES, "echo 2 >>none", "mv wal old", "rm pipe", "head -c 40M /dev/urandom >large"]
    {
        run(&volume, change);
        assert!(!is_current(&copy) && copy.update(&pass()).unwrap(), "{change}");
        assert!(is_current(&copy) && !copy.update(&pass()).unwrap(), "{change}");
        assert_eq!(listing(&unpacked(&copy)), listing(&volume), "{change}");
    }
}

#[test]
fn a_recent_or_mapped_file_is_read_again() {
    let [volume] = folders();
    run(&volume, "echo rows >table");
    let inode =
        std::os::unix::fs::MetadataExt::ino(&volume.path().join("table").metadata().unwrap());
    for first in [Pass { now: 0, ..pass() }, Pass { mapped: [inode].into(), ..pass() }] {
        let mut copy = copy_of(&volume);
        copy.update(&first).unwrap();
        assert!(copy.update(&pass()).unwrap());
        assert!(!copy.update(&pass()).unwrap());
    }
}

#[test]
fn a_pass_ends_at_its_deadline() {
    let [volume] = folders();
    let late = Pass { deadline: Some(Instant::now()), ..pass() };
    assert_eq!(copy_of(&volume).update(&late).unwrap_err().kind(), io::ErrorKind::TimedOut);
}

fn change() -> impl Strategy<Value = String> {
    (0..6, 0..3, 0..3, 0..700usize).prop_map(|(kind, one, other, size)| match kind {
        0 => format!("head -c {size}K /dev/urandom >>f{one}"),
        1 => format!("truncate -s {size}001 f{one}"),
        2 => format!(
            "head -c 5K /dev/urandom | dd of=f{one} bs=1K seek={size} conv=notrunc status=none"
        ),
        3 => format!("mv f{one} f{other} 2>/dev/null || true"),
        4 => format!("ln f{one} f{other} 2>/dev/null || true"),
        _ => format!("rm -f f{one}"),
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 12, failure_persistence: None, ..Default::default() })]

    #[test]
    fn the_copy_equals_the_volume_after_any_changes(changes in prop::collection::vec(change(), 1..12)) {
        let [volume] = folders();
        run(&volume, ": >hole");
        let mut copy = copy_of(&volume);
        for change in changes {
            run(&volume, &change);
            copy.update(&Pass { now: mesoform_api::Timestamp::now().millis() / 1000, ..pass() }).unwrap();
        }
        prop_assert_eq!(listing(&unpacked(&copy)), listing(&volume));
    }
}
