use super::*;
use crate::volumes::archive::tests::{FILES, LATER, folders, listing, run};
use crate::volumes::archive::unpack;
use proptest::prelude::*;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::MetadataExt as _;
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
    let inode = volume.path().join("table").metadata().unwrap().ino();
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

/// The file that the test has mapped. Scripts may give it further names, but do not change its size.
const MAPPED: &str = "mapped";
const MAPPED_BYTES: usize = 600 << 10;

#[derive(Debug, Clone)]
enum Step {
    Script(String),
    /// At this offset. Only the first write to a page changes the times of the file.
    WriteToMapping(usize),
    /// With `is_late`, all changes count as old, so the pass trusts the times.
    Pass {
        is_late: bool,
    },
}

fn script() -> impl Strategy<Value = String> {
    let name = || prop::sample::select(vec!["one", "two", "folder/one", "other/one"]);
    (0..11, name(), name(), 0..700usize).prop_map(|(kind, one, other, size)| {
        let command = match kind {
            0 => format!("head -c {size}K /dev/urandom >>{one}"),
            1 => format!("truncate -s {size}001 {one}"),
            2 => format!("head -c 5K /dev/urandom | dd of={one} bs=1K seek={size} conv=notrunc"),
            // As `cp -p` and `rsync --inplace` do, this keeps the size and the time of modification.
            3 => format!(
                "touch -r {one} time && head -c 1 /dev/urandom | dd of={one} conv=notrunc && touch -r time {one}"
            ),
            4 => format!("mv {one} {other}"),
            5 => format!("ln {one} {other}"),
            6 => format!("ln -sfn {size} link; ln -f {MAPPED} folder/{MAPPED}"),
            7 => format!("chmod 6{}0 {one}", size % 8),
            8 => "mv folder swap && mv other folder && mv swap other".to_owned(),
            9 => "rm -r folder && mkdir folder".to_owned(),
            _ => format!("rm {one}"),
        };
        // A step fails if its file is missing.
        format!("({command}) 2>/dev/null || true")
    })
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        4 => script().prop_map(Step::Script),
        2 => prop::sample::select(vec![0, MAPPED_BYTES - 1]).prop_map(Step::WriteToMapping),
        3 => any::<bool>().prop_map(|is_late| Step::Pass { is_late }),
    ]
}

/// A file that is mapped for writing, as by SQLite or LMDB.
struct Mapping {
    start: *mut u8,
    inode: u64,
}

impl Mapping {
    fn new(path: &Path) -> Self {
        std::fs::write(path, vec![1; MAPPED_BYTES]).unwrap();
        let file = std::fs::File::options().read(true).write(true).open(path).unwrap();
        let (none, access) = (std::ptr::null_mut(), libc::PROT_READ | libc::PROT_WRITE);
        // SAFETY: the kernel chooses an unused address.
        let start = unsafe {
            libc::mmap(none, MAPPED_BYTES, access, libc::MAP_SHARED, file.as_raw_fd(), 0)
        };
        assert_ne!(start, libc::MAP_FAILED);
        Self { start: start.cast(), inode: file.metadata().unwrap().ino() }
    }

    fn increment(&self, offset: usize) {
        assert!(offset < MAPPED_BYTES);
        // SAFETY: the byte is within the mapping and the file, and nothing has a reference to it.
        unsafe { self.start.add(offset).write_volatile(self.start.add(offset).read_volatile() + 1) }
    }
}

impl Drop for Mapping {
    fn drop(&mut self) {
        // SAFETY: the mapping is not used again.
        unsafe { libc::munmap(self.start.cast(), MAPPED_BYTES) };
    }
}

/// Waits until a further change gets another time than all earlier ones.
fn await_tick() {
    let time = || tempfile::tempfile().unwrap().metadata().unwrap().modified().unwrap();
    let before = time();
    while time() == before {
        std::thread::sleep(std::time::Duration::from_millis(1));
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, failure_persistence: None, ..Default::default() })]

    #[test]
    fn the_copy_equals_the_volume_after_any_changes(steps in prop::collection::vec(step(), 1..24)) {
        let [volume] = folders();
        run(&volume, ": >hole; echo 1 >one; mkdir folder other; echo 2 >folder/one");
        let (mapping, mut copy) = (Mapping::new(&volume.path().join(MAPPED)), copy_of(&volume));
        for step in steps.into_iter().chain([Step::Pass { is_late: true }]) {
            match step {
                Step::Script(script) => drop(run(&volume, &script)),
                Step::WriteToMapping(offset) => mapping.increment(offset),
                Step::Pass { is_late } => {
                    if is_late {
                        await_tick();
                    }
                    let now = if is_late { LATER } else { mesoform_api::Timestamp::now().millis() / 1000 };
                    copy.update(&Pass { now, mapped: [mapping.inode].into(), deadline: None }).unwrap();
                }
            }
        }
        prop_assert_eq!(listing(&unpacked(&copy)), listing(&volume));
    }
}
