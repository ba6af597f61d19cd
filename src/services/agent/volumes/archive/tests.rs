//! GNU tar is the reference.

use super::*;
use proptest::prelude::*;
use std::process::Command;
use tempfile::TempDir;

/// No file counts as recent at this time.
pub const LATER: i64 = i64::MAX;
pub const FILES: &str = r"
    mkdir -p base/empty wal && head -c 300001 /dev/urandom >base/table && echo 1 >wal/1 && echo x >$(printf 'n%.0s' $(seq 200))
    ln base/table wal/table && ln -s /etc//passwd outside && ln -s $(printf 'l%.0s' $(seq 200)) long && mkfifo pipe && : >none
    for n in $(seq 30); do echo $n | dd of=holes bs=64k seek=$n status=none; done && truncate -s 20M holes hole
    chown -h 70:71 . wal/1 outside 2>/dev/null; chmod 3770 base && chmod 4500 wal/1 && chmod 700 . && touch -d 2020-02-02 base wal/1";

pub fn run(dir: &TempDir, script: &str) -> Vec<u8> {
    let output = Command::new("sh").args(["-c", script]).current_dir(dir).output().unwrap();
    assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");
    output.stdout
}

pub fn listing(dir: &TempDir) -> String {
    String::from_utf8(run(
        dir,
        r"find . -printf '%p %y %m %U:%G %n %Ts %l\n' -type f -exec cksum {} + | sort; du -m hole*",
    ))
    .unwrap()
}

pub fn folders<const N: usize>() -> [TempDir; N] {
    std::array::from_fn(|_| tempfile::tempdir().unwrap())
}

fn packed(packer: &mut Packer, now: i64) -> Vec<u8> {
    let mut archive = Vec::new();
    packer.pack(&mut archive, now).unwrap();
    archive
}

#[test]
fn owners_modes_links_and_holes_are_kept_also_with_gnu_tar() {
    let [source, ours, from_tar, by_tar, other] = folders();
    run(&source, FILES);
    let archive = packed(&mut Packer::new(source.path().into()), LATER);
    assert!(archive.len() < 1 << 20);
    unpack(&mut &archive[..], ours.path()).unwrap();
    unpack(&mut &run(&source, "tar -cS --format=gnu .")[..], from_tar.path()).unwrap();
    std::fs::write(other.path().join("a.tar"), archive).unwrap();
    run(&by_tar, &format!("tar -xpf {}/a.tar", other.path().display()));
    for copy in [ours, from_tar, by_tar] {
        assert_eq!(listing(&copy), listing(&source));
    }
}

#[test]
fn extended_attributes_are_kept() {
    let [source, copy] = folders();
    for value in [b"one", b"a\n\0"] {
        if rustix::fs::setxattr(source.path(), "user.x", value, rustix::fs::XattrFlags::empty())
            .is_err()
        {
            return mesoform_skip::skip("the temporary folder has no extended attributes");
        }
        unpack(&mut &packed(&mut Packer::new(source.path().into()), LATER)[..], copy.path())
            .unwrap();
        let mut found = [0; 3];
        rustix::fs::getxattr(copy.path(), "user.x", &mut found).unwrap();
        assert_eq!(&found, value);
    }
}

#[test]
fn later_archives_have_only_the_changes() {
    let [source, copy] = folders();
    let mut packer = Packer::new(source.path().into());
    for (change, is_small) in [
        (FILES, false),
        ("echo 2 >wal/2 && rm -f wal/1 && chmod 600 none", true),
        ("rm pipe && mkdir pipe && echo a >pipe/table", true),
        ("rm -r pipe && ln -s base pipe", true),
        ("printf x | dd of=base/table conv=notrunc status=none", false),
        // The path `wal/table` keeps its inode.
        ("mv wal old && mv base wal", true),
        ("rm -r old && mv wal new", false),
    ] {
        run(&source, change);
        let archive = packed(&mut packer, LATER);
        unpack(&mut &archive[..], copy.path()).unwrap();
        assert_eq!(listing(&copy), listing(&source), "{change}");
        assert_eq!(archive.len() < 20_000, is_small, "{change}");
    }
    packed(&mut packer, 0);
    assert!(packed(&mut packer, LATER).len() > 300_000, "recent files are sent again");
}

#[test]
fn nothing_is_written_outside_of_the_volume() {
    let [source, outside] = folders();
    let path = outside.path().display();
    run(
        &source,
        &format!("echo new >file && ln file twin && ln -s {path} link && echo old >{path}/file"),
    );
    for options in [
        "'s,^file,link/file,' link file",
        "'s,^file,../file,' file",
        &format!("'s,^file,{path}/file,' file"),
        "'s,^file,link/file,RS' link file twin",
        "'s,^link,.,' link file",
    ] {
        let (archive, [copy]) =
            (run(&source, &format!("tar -cP --transform {options}")), folders());
        assert!(unpack(&mut &archive[..], copy.path()).is_err(), "{options}");
        assert_eq!(run(&outside, "cat *"), b"old\n");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, failure_persistence: None, ..Default::default() })]

    #[test]
    fn a_cut_or_changed_archive_is_refused(block in 0..7usize, byte in 0..512usize, bit in 0..8) {
        let [source, copy] = folders();
        std::fs::write(source.path().join("file"), [7; 1500]).unwrap();
        let mut archive = packed(&mut Packer::new(source.path().into()), LATER);
        prop_assert!(unpack(&mut &archive[..block * 512], copy.path()).is_err());
        archive[block * 512 + byte] ^= 1u8 << bit;
        prop_assert!(unpack(&mut &archive[..], copy.path()).is_err());
    }
}

#[test]
fn fractions_of_seconds_are_kept() {
    let [source, copy] = folders();
    run(&source, "touch -d @1700000000.012345678 file");
    unpack(&mut &packed(&mut Packer::new(source.path().into()), LATER)[..], copy.path()).unwrap();
    assert_eq!(run(&copy, "date -r file +%N"), run(&source, "date -r file +%N"));
}
