//! `archive` and `unarchive`: all formats, symlinks that escape the folder, and options of tar.

use super::run;
use serde_json::{Map, Value, json};
use std::fs;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::Path;
use tar::EntryType::{Directory, Link, Regular, Symlink};
use tar::{Builder, EntryType, Header};

/// A folder with `out`, where archives are unpacked, and the file `etc/shadow`, which they must not reach.
fn folder() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    fs::create_dir(folder.path().join("out")).unwrap();
    fs::create_dir(folder.path().join("etc")).unwrap();
    fs::write(folder.path().join("etc/shadow"), "secret").unwrap();
    folder
}

/// Builds a tar archive and unpacks it into `out`. Each entry has a type, a name, and the file's
/// content or the link's target.
fn unpack(
    folder: &Path,
    entries: &[(EntryType, &str, &str)],
    options: Value,
) -> Map<String, Value> {
    let mut archive = Builder::new(Vec::new());
    for (kind, name, content) in entries {
        let mut header = Header::new_gnu();
        header.set_entry_type(*kind);
        header.set_mode(0o644);
        header.set_mtime(1);
        header.set_uid(1234);
        header.set_gid(1234);
        if *kind == Regular {
            header.set_size(content.len() as u64);
            archive.append_data(&mut header, name, content.as_bytes()).unwrap();
        } else {
            header.set_size(0);
            archive.append_link(&mut header, name, content).unwrap();
        }
    }
    let path = folder.join("archive.tar");
    fs::write(&path, archive.into_inner().unwrap()).unwrap();
    let mut arguments = json!({ "src": path, "dest": folder.join("out"), "remote_src": true });
    for (name, value) in options.as_object().unwrap() {
        arguments[name] = value.clone();
    }
    run("unarchive", arguments)
}

#[test]
fn hard_links_do_not_copy_files_from_outside() {
    let folder = folder();
    let entries = [(Symlink, "a", "../etc"), (Link, "copy", "a/shadow")];
    let result = unpack(folder.path(), &entries, json!({}));
    let message = "the archive is unsafe: a/shadow is inside a symlink from the archive";
    assert_eq!(result["msg"], message, "{result:?}");
    assert!(!folder.path().join("out/copy").exists());
}

#[test]
fn hard_links_share_the_inode_of_their_source() {
    let folder = folder();
    let path = |name: &str| folder.path().join("out").join(name);
    let inode = |name: &str| fs::metadata(path(name)).unwrap().ino();
    // A copy with the same content is replaced, too.
    fs::write(path("b"), "one").unwrap();
    for (content, changed) in [("one", true), ("one", false), ("two", true)] {
        let entries = [(Regular, "a", content), (Link, "b", "a"), (Link, "sub/c", "a")];
        let result = unpack(folder.path(), &entries, json!({}));
        assert_eq!(result["changed"], changed, "{result:?}");
        assert_eq!([inode("b"), inode("sub/c")], [inode("a"); 2]);
        assert_eq!(fs::read_to_string(path("b")).unwrap(), content);
    }
}

#[test]
fn a_hard_link_to_a_symlink_is_a_symlink() {
    let folder = folder();
    let entries =
        [(Symlink, "a", "../etc/shadow"), (Link, "b", "a"), (Regular, "c", "c"), (Link, "d", "c")];
    let result = unpack(folder.path(), &entries, json!({}));
    assert_eq!(result["changed"], true, "{result:?}");
    let out = folder.path().join("out");
    assert_eq!(fs::read_link(out.join("b")).unwrap(), Path::new("../etc/shadow"));
    assert_eq!(fs::read_to_string(out.join("d")).unwrap(), "c");
    let entries = [(Symlink, "e", "../etc"), (Link, "f", "e"), (Regular, "f/new", "x")];
    let result = unpack(folder.path(), &entries, json!({}));
    assert_eq!(result["failed"], true, "{result:?}");
    assert!(!folder.path().join("etc/new").exists());
}

/// In the second run, `keep_newer` skips the link, since it is newer than its entry in the archive.
/// Paths below the link must still be refused.
#[test]
fn files_below_a_newer_link_are_refused() {
    let folder = folder();
    for _ in 0..2 {
        let entries = [(Symlink, "a", "../etc"), (Regular, "a/new", "x")];
        let result = unpack(folder.path(), &entries, json!({ "keep_newer": true }));
        assert_eq!(result["failed"], true, "{result:?}");
        assert!(!folder.path().join("etc/new").exists());
    }
}

/// Only root can create files in a read-only folder, so other users must set its mode last.
#[test]
fn folders_become_read_only_after_their_files_exist() {
    let folder = folder();
    let path = |name: &str| folder.path().join(name);
    let mut archive = Builder::new(fs::File::create(path("archive.tar")).unwrap());
    for (kind, name, mode) in
        [(Directory, "a", 0o500), (Directory, "a/b", 0o500), (Regular, "a/b/c", 0o400)]
    {
        let mut header = Header::new_gnu();
        header.set_entry_type(kind);
        header.set_mode(mode);
        header.set_size(0);
        archive.append_data(&mut header, name, std::io::empty()).unwrap();
    }
    archive.finish().unwrap();
    let unpack = json!({ "src": path("archive.tar"), "dest": path("out"), "remote_src": true });
    for changed in [true, false] {
        let result = run("unarchive", unpack.clone());
        assert_eq!(result["changed"], changed, "{result:?}");
    }
    assert!(path("out/a/b/c").exists());
    for name in ["out/a", "out/a/b"] {
        assert_eq!(fs::metadata(path(name)).unwrap().mode() & 0o777, 0o500);
        // Make the folder writable, so that the temporary folder can be deleted.
        fs::set_permissions(path(name), fs::Permissions::from_mode(0o700)).unwrap();
    }
}

#[test]
fn sparse_files_are_unpacked() {
    let folder = folder();
    let path = |name: &str| folder.path().join(name);
    fs::File::create(path("disk")).unwrap().set_len(1 << 20).unwrap();
    let mut archive = Builder::new(fs::File::create(path("archive.tar")).unwrap());
    archive.append_path_with_name(path("disk"), "disk").unwrap();
    archive.finish().unwrap();
    let unpack = json!({ "src": path("archive.tar"), "dest": path("out"), "remote_src": true });
    run("unarchive", unpack);
    assert_eq!(fs::read(path("out/disk")).unwrap(), vec![0; 1 << 20]);
}

#[test]
fn options_of_tar_exclude_files_and_ignore_owners() {
    // Only root can keep the owner that the archive names.
    let own_id = nix::unistd::geteuid().as_raw();
    let kept_id = if own_id == 0 { 1234 } else { own_id };
    for (options, owner) in [
        (json!({ "exclude": ["docs", "*.md"] }), kept_id),
        (
            json!({ "extra_opts": ["--exclude=docs", "--exclude", "*.md", "--no-same-owner"] }),
            own_id,
        ),
    ] {
        let folder = folder();
        let names = ["top/docs/a", "top/file", "top/src/readme.md"];
        let result = unpack(folder.path(), &names.map(|name| (Regular, name, "x")), options);
        assert_eq!(result["changed"], true, "{result:?}");
        let top = folder.path().join("out/top");
        assert_eq!(fs::metadata(top.join("file")).unwrap().uid(), owner);
        assert!(!top.join("docs").exists() && !top.join("src").exists());
    }
}

#[test]
fn the_number_of_folders_to_strip_is_checked() {
    let folder = folder();
    let strip = |options: Value| {
        let entries = [(Regular, "top/file", "x")];
        unpack(folder.path(), &entries, json!({ "extra_opts": options }))
    };
    let wrong = strip(json!(["--strip-components=one"]));
    assert_eq!(wrong["msg"], "extra_opts: --strip-components needs a number, not 'one'");
    assert_eq!(strip(json!(["--strip-components"]))["failed"], true);
    assert!(!folder.path().join("out/top").exists());
    assert_eq!(strip(json!(["--strip-components", "1"]))["changed"], true);
    assert_eq!(fs::read_to_string(folder.path().join("out/file")).unwrap(), "x");
}

#[test]
fn the_target_folder_stands_for_a_stripped_folder() {
    let folder = folder();
    let entries = [(Directory, "top/", "-"), (Regular, "top/a", ""), (Regular, "top/b", "")];
    let strip = |name: &str, pattern: &str| {
        let options = json!({ "extra_opts": ["--strip=1"], "mode": "0710", "list_files": true, name: [pattern] });
        unpack(folder.path(), &entries, options)
    };
    assert_eq!(strip("exclude", "top/b")["files"], json!(["", "a"]));
    assert_eq!(fs::metadata(folder.path().join("out")).unwrap().mode() & 0o777, 0o710);
    assert_eq!(strip("exclude", "top/b")["changed"], false);
    assert_eq!(strip("include", "top/b")["files"], json!(["b"]));
    assert_eq!(strip("include", "b")["failed"], true);
}

#[test]
fn archives_of_all_formats_can_be_unpacked() {
    for format in ["bz2", "gz", "tar", "xz", "zip"] {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name).display().to_string();
        fs::create_dir_all(path("site/css")).unwrap();
        fs::create_dir(path("out")).unwrap();
        fs::write(path("site/css/a.css"), "a".repeat(100_000)).unwrap();
        fs::write(path("site/index"), "").unwrap();
        fs::set_permissions(path("site/index"), fs::Permissions::from_mode(0o640)).unwrap();
        std::os::unix::fs::symlink("index", path("site/link")).unwrap();
        // The archive is in the folder that it contains.
        let (source, archive) = (path("site"), path("site/archive"));
        let pack = json!({"path": source, "dest": archive, "format": format});
        let first = run("archive", pack.clone());
        assert_eq!((&first["changed"], &first["dest_state"]), (&json!(true), &json!("archive")));
        assert_eq!(run("archive", pack)["changed"], false, "{format}");
        let unpacked =
            run("unarchive", json!({"src": archive, "dest": path("out"), "remote_src": true}));
        assert_eq!(unpacked["changed"], true, "{format}: {unpacked:?}");
        assert_eq!(fs::read(path("out/site/css/a.css")).unwrap().len(), 100_000);
        let index = fs::metadata(path("out/site/index")).unwrap();
        assert_eq!(index.permissions().mode() & 0o777, 0o640, "{format}");
        assert_eq!(fs::read(path("out/site/link")).unwrap(), b"");
        assert!(!folder.path().join("out/site/archive").exists(), "{format}");
    }
}

#[test]
fn an_archive_with_two_frames_is_unpacked_whole_or_not_at_all() {
    let mut archive = Builder::new(Vec::new());
    for name in ["a", "b"] {
        let mut header = Header::new_gnu();
        header.set_mode(0o644);
        header.set_size(4);
        archive.append_data(&mut header, name, &b"text"[..]).unwrap();
    }
    let archive = archive.into_inner().unwrap();
    // The first frame ends between the files.
    let frames = [&archive[..1024], &archive[1024..]].map(|part| {
        ruzstd::encoding::compress_to_vec(part, ruzstd::encoding::CompressionLevel::Fastest)
    });
    for (count, is_complete) in [(1, false), (2, true)] {
        let folder = folder();
        let path = |name: &str| folder.path().join(name);
        fs::write(path("a.tar.zst"), frames[..count].concat()).unwrap();
        let unpack = json!({ "src": path("a.tar.zst"), "dest": path("out"), "remote_src": true });
        let result = run("unarchive", unpack);
        assert_eq!(result.get("failed") != Some(&json!(true)), is_complete, "{result:?}");
        assert_eq!(["out/a", "out/b"].map(|name| path(name).exists()), [is_complete; 2]);
    }
}

#[test]
fn an_exclusion_from_a_zip_names_the_whole_path() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name);
    for name in ["site/css", "out"] {
        fs::create_dir_all(path(name)).unwrap();
    }
    for name in ["site/a", "site/css/a"] {
        fs::write(path(name), "").unwrap();
    }
    run("archive", json!({ "path": path("site/*"), "dest": path("a.zip"), "format": "zip" }));
    let unpack =
        json!({ "src": path("a.zip"), "dest": path("out"), "remote_src": true, "exclude": ["a"] });
    run("unarchive", unpack);
    assert_eq!(["out/a", "out/css/a"].map(|name| path(name).exists()), [false, true]);
}

#[test]
fn check_mode_warns_that_remove_deletes_excluded_files() {
    let (source, dest) = (folder(), folder());
    let arguments = json!({ "path": source.path(), "dest": dest.path().join("a.tgz"), "exclusion_patterns": "*.db", "remove": true });
    let result = super::check("archive", arguments, &mut Default::default());
    assert!(result["warnings"].to_string().contains("deletes whole folders"), "{result:?}");
}
