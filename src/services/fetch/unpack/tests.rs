use super::*;
use crate::Limits;
use proptest::prelude::*;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::Path;
use std::sync::Arc;
use tar::{Builder, EntryType, Header};

/// The same files, packed by GNU tar with different compressors, and by Info-ZIP.
const PACKED: [(&str, &[u8]); 6] = [
    ("gz", include_bytes!("archives/app.tar.gz")),
    ("bz2", include_bytes!("archives/app.tar.bz2")),
    ("xz", include_bytes!("archives/app.tar.xz")),
    ("zst", include_bytes!("archives/app.tar.zst")),
    ("zip", include_bytes!("archives/app.zip")),
    ("pzstd", include_bytes!("archives/app.pzstd.tar.zst")),
];

/// A sandbox, and a file beside it that must not change.
struct TestDir {
    outer: tempfile::TempDir,
    limits: Limits,
}

impl TestDir {
    fn new() -> Self {
        let outer = tempfile::tempdir().unwrap();
        std::fs::create_dir(outer.path().join("sandbox")).unwrap();
        std::fs::write(outer.path().join("mine"), "mine").unwrap();
        Self { outer, limits: Limits::default() }
    }

    fn sandbox(&self) -> std::path::PathBuf {
        self.outer.path().join("sandbox")
    }

    fn unpack_as(&self, archive: &[u8], kind: &Kind) -> Result<(), Cause> {
        let mut file = tempfile::tempfile().unwrap();
        file.write_all(archive).unwrap();
        let mut folder = RootDir::open(&self.sandbox()).unwrap();
        unpack(file, kind, &mut folder, &mut Budget::new(self.limits.clone(), Arc::default()))
    }

    fn unpack(&self, archive: &[u8]) -> Result<(), Cause> {
        self.unpack_as(archive, &Kind::Archive)
    }

    fn failure(&self, archive: &[u8]) -> String {
        let cause = self.unpack(archive).unwrap_err().to_string();
        assert_eq!(names(&self.sandbox()), "", "no unpacked file remains");
        self.assert_nothing_changed_outside();
        cause
    }

    fn assert_nothing_changed_outside(&self) {
        assert_eq!(names(self.outer.path()), "mine sandbox");
        assert_eq!(std::fs::read(self.outer.path().join("mine")).unwrap(), b"mine");
    }

    fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.sandbox().join(name)).unwrap()
    }
}

fn names(dir: &Path) -> String {
    let entries = std::fs::read_dir(dir).unwrap();
    let mut names: Vec<String> =
        entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names.join(" ")
}

/// An archive with these entries. The names may be invalid.
fn tar(entries: &[(EntryType, &str, &str)]) -> Vec<u8> {
    let mut archive = Builder::new(Vec::new());
    for (kind, name, content) in entries {
        let mut header = Header::new_old();
        header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
        header.set_entry_type(*kind);
        header.set_mode(0o4755);
        let content = if matches!(kind, EntryType::Link | EntryType::Symlink) {
            header.as_old_mut().linkname[..content.len()].copy_from_slice(content.as_bytes());
            ""
        } else {
            content
        };
        header.set_size(content.len() as u64);
        header.set_cksum();
        archive.append(&header, content.as_bytes()).unwrap();
    }
    archive.into_inner().unwrap()
}

#[test]
fn all_formats_give_the_same_tree() {
    for (format, archive) in PACKED {
        let fixture = TestDir::new();
        fixture.unpack(archive).unwrap_or_else(|error| panic!("{format}: {error}"));
        assert_eq!(names(&fixture.sandbox().join("app")), "bin conf start", "{format}");
        assert_eq!(fixture.read("app/start"), "#!/bin/sh\necho hi\n");
        assert_eq!(fixture.read("app/conf/same.conf"), "a=b\n");
        let metadata = |path: &str| fixture.sandbox().join("app").join(path).metadata().unwrap();
        let modes = ["bin/run", "conf", "conf/app.conf"].map(|path| metadata(path).mode() & 0o7777);
        assert_eq!(modes, [0o755, 0o750, 0o640], "{format}");
        if format != "zip" {
            assert_eq!(metadata("conf/app.conf").nlink(), 2, "{format}");
            assert_eq!(metadata("bin/run").mtime(), 1_700_000_000, "{format}");
        }
    }
}

#[test]
fn backslashes_separate_folders_in_zip_archives_from_windows() {
    let mut archive = zip::ZipWriter::new(io::Cursor::new(Vec::new()));
    for (system, name) in [(zip::System::Dos, "app\\conf\\a.conf"), (zip::System::Unix, "a\\b")] {
        let options = zip::write::SimpleFileOptions::default().system(system);
        archive.start_file(name, options).unwrap();
        archive.write_all(b"x").unwrap();
    }
    let fixture = TestDir::new();
    fixture.unpack(&archive.finish().unwrap().into_inner()).unwrap();
    assert_eq!(fixture.read("app/conf/a.conf"), "x");
    assert_eq!(names(&fixture.sandbox()), "a\\b app");
}

#[test]
fn files_are_unpacked_by_their_extension() {
    let archives = "a.tar a.tar.gz a.tgz a.tar.bz2 a.tbz2 a.tar.xz a.txz a.tar.zst a.zip";
    assert!(archives.split(' ').all(|name| Kind::of(name) == Some(Kind::Archive)));
    assert_eq!(Kind::of("a.conf.gz"), Some(Kind::Gzip { name: "a.conf".into() }));
    for name in ["a", "a.jar", "a.TGZ", ".gz", "app.tgz?token=x", "a.gz.sig"] {
        assert_eq!(Kind::of(name), None, "{name}");
    }
}

#[test]
fn a_decompressed_file_loses_its_extension() {
    let fixture = TestDir::new();
    let gzip = |text: &str| {
        let mut member = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
        member.write_all(text.as_bytes()).unwrap();
        member.finish().unwrap()
    };
    // Two gzip members, followed by the zero padding of a tape archive.
    let file = [gzip("one "), gzip("two"), vec![0; 100]].concat();
    fixture.unpack_as(&file, &Kind::Gzip { name: "a.conf".into() }).unwrap();
    assert_eq!(fixture.read("a.conf"), "one two");
}

#[test]
fn no_entry_leaves_the_target() {
    use EntryType::{Directory, Link, Regular, Symlink};
    let other = TestDir::new();
    let absolute = other.outer.path().join("mine").display().to_string();
    let escapes = [
        vec![(Regular, "../mine", "x")],
        vec![(Regular, "a/../../mine", "x")],
        vec![(Directory, "..", "")],
        vec![(Symlink, "out", ".."), (Regular, "out/mine", "x")],
        vec![(Symlink, "out", ".."), (Directory, "out/new", "")],
        vec![(Symlink, "out", ".."), (Link, "mine", "out/mine"), (Regular, "mine", "x")],
        vec![(Link, "mine", "../mine"), (Regular, "mine", "x")],
        vec![(Link, "mine", &absolute)],
    ];
    for entries in escapes {
        let cause = TestDir::new().failure(&tar(&entries));
        assert!(
            ["is outside of the sandbox", "is a link or a file", "No such file"]
                .iter()
                .any(|words| cause.contains(words)),
            "{entries:?}: {cause}"
        );
    }
    let fixture = TestDir::new();
    fixture
        .unpack(&tar(&[(Regular, "/mine", "x"), (Symlink, "l", "../mine"), (Regular, "l", "y")]))
        .unwrap();
    assert_eq!(
        [fixture.read("mine"), fixture.read("l")],
        ["x", "y"],
        "a link is replaced, not followed"
    );
    fixture.assert_nothing_changed_outside();
    let mode = fixture.sandbox().join("mine").metadata().unwrap().permissions().mode();
    assert_eq!(mode & 0o7777, 0o755, "no setuid");
}

#[test]
fn devices_are_refused() {
    let cause = TestDir::new()
        .failure(&tar(&[(EntryType::Regular, "dev/x", "x"), (EntryType::Char, "dev/mem", "")]));
    assert!(cause.starts_with("the entry dev/mem is a device"), "{cause}");
    let cause = TestDir::new().failure(&tar(&[(EntryType::Fifo, "a\nb", "")]));
    assert!(cause.starts_with("the entry a\\nb is a named pipe"), "{cause}");
}

#[test]
fn errors_name_the_exceeded_limit() {
    let mut fixture = TestDir::new();
    let archive = tar(&[(EntryType::Regular, "a", "12345"), (EntryType::Regular, "b", "12345")]);
    fixture.limits.unpacked_bytes = 9;
    assert!(fixture.failure(&archive).contains("larger than 9 bytes, the limit for all archives"));
    fixture.limits.unpacked_bytes = 10;
    fixture.unpack(&archive).unwrap();
    let mut fixture = TestDir::new();
    fixture.limits.unpacked_entries = 1;
    assert!(fixture.failure(&archive).contains("more than 1 entries, the limit for all archives"));
    // The xz and the zst archive have a window that is larger than the memory limit, but only ten
    // kilobytes of content.
    for archive in [PACKED[2].1, PACKED[3].1] {
        let mut fixture = TestDir::new();
        fixture.limits.memory_bytes = 100_000;
        fixture.unpack(archive).unwrap();
        let mut fixture = TestDir::new();
        fixture.limits.memory_bytes = 1000;
        assert!(fixture.failure(archive).contains("needs more memory than the task has"));
    }
}

#[test]
fn headers_are_bounded() {
    let mut name = Header::new_gnu();
    name.set_entry_type(EntryType::GNULongName);
    name.set_size(2 * 1024 * 1024);
    name.set_cksum();
    let archive = [name.as_bytes().to_vec(), vec![b'a'; 2 * 1024 * 1024]].concat();
    assert!(TestDir::new().failure(&archive).contains("the headers of an entry are too long"));
}

#[test]
fn invalid_and_incomplete_archives_are_reported() {
    for archive in
        [&b""[..], b"<html>Log in</html>", b"PK not a zip", &[0x1f, 0x8b, 1, 2], b"BZh9x"]
    {
        let cause = TestDir::new().failure(archive);
        assert!(cause.contains("cannot unpack the archive"), "{cause}");
    }
    for (format, archive) in PACKED {
        let fixture = TestDir::new();
        let cause = fixture.failure(&archive[..archive.len() - 20]);
        assert!(cause.contains("cannot unpack the archive"), "{format}: {cause}");
    }
}

#[test]
fn a_failed_archive_does_not_remove_folders_that_existed_before() {
    let fixture = TestDir::new();
    std::fs::create_dir(fixture.sandbox().join("data")).unwrap();
    let archive = tar(&[
        (EntryType::Regular, "data/a", "x"),
        (EntryType::Regular, "new/a", "x"),
        (EntryType::Block, "x", ""),
    ]);
    fixture.unpack(&archive).unwrap_err();
    assert_eq!(names(&fixture.sandbox()), "data");
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..Default::default() })]

    #[test]
    fn no_archive_writes_outside_the_target(
        entries in prop::collection::vec(
            (0..5_usize, "(\\.\\./|\\./|/|a/|b/){0,3}(a|b|mine|\\.\\.)", "(\\.\\./|/|a/|b/){0,3}(a|b|mine)"), 1..12
        )
    ) {
        let kinds = [
            EntryType::Regular, EntryType::Directory, EntryType::Symlink, EntryType::Link, EntryType::Fifo
        ];
        let entries: Vec<_> = entries
            .iter()
            .map(|(kind, name, content)| (kinds[*kind], name.as_str(), content.as_str()))
            .collect();
        let fixture = TestDir::new();
        let _ = fixture.unpack(&tar(&entries));
        fixture.assert_nothing_changed_outside();
    }

    #[test]
    fn corrupted_archives_cause_no_panic_and_no_change_outside_the_sandbox(
        which in 0..PACKED.len(), changes in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 1..6)
    ) {
        let mut archive = PACKED[which].1.to_vec();
        for (at, byte) in changes {
            let at = at.index(archive.len());
            archive[at] = byte;
        }
        let mut fixture = TestDir::new();
        fixture.limits.unpacked_bytes = 1_000_000;
        let _ = fixture.unpack(&archive);
        fixture.assert_nothing_changed_outside();
    }
}
