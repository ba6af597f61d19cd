//! Modules that find, link and edit files.

use super::{call, check, run};
use crate::{Call, PredictedFiles, Worker};
use nix::mount::{MsFlags, mount, umount};
use nix::sched::{CloneFlags, unshare};
use nix::sys::stat::Mode;
use nix::unistd::mkfifo;
use serde_json::{Value, json};
use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};

#[test]
fn symlink_loops_can_be_replaced_and_removed() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name);
    fs::write(path("target"), "text").unwrap();
    for name in ["copied", "linked", "removed"] {
        std::os::unix::fs::symlink(name, path(name)).unwrap();
    }
    assert_eq!(run("stat", json!({ "path": path("copied") }))["stat"]["islnk"], true);
    for (module, arguments) in [
        ("copy", json!({ "dest": path("copied"), "content": "text" })),
        ("file", json!({ "path": path("linked"), "src": "target", "state": "link" })),
        ("file", json!({ "path": path("removed"), "state": "absent" })),
    ] {
        let result = run(module, arguments);
        assert_eq!(result["changed"], true, "{module}: {result:?}");
    }
    assert_eq!(fs::read_to_string(path("copied")).unwrap(), "text");
    assert_eq!(fs::read_to_string(path("linked")).unwrap(), "text");
    assert!(!path("removed").is_symlink());
}

/// In containers, `/etc/hosts` is a mount point, which no other file can replace.
#[test]
#[ignore = "needs root"]
fn unsafe_writes_change_files_that_cannot_be_replaced() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("hosts");
    fs::write(&path, "one\n").unwrap();
    let none = None::<&str>;
    // Only this thread sees the mount.
    let mounted = unshare(CloneFlags::CLONE_NEWNS)
        .and_then(|()| mount(none, "/", none, MsFlags::MS_REC | MsFlags::MS_PRIVATE, none))
        .and_then(|()| mount(Some(&path), &path, none, MsFlags::MS_BIND, none));
    if mounted.is_err() {
        return mesoform_skip::skip("this needs the right to mount");
    }
    let add = |line: &str, unsafe_writes: bool| {
        run("lineinfile", json!({ "path": path, "line": line, "unsafe_writes": unsafe_writes }))
    };
    assert_eq!(add("two", false)["failed"], true);
    assert_eq!(add("three", true)["changed"], true);
    assert_eq!(fs::read_to_string(&path).unwrap(), "one\nthree\n");
    umount(&path).unwrap();
}

#[test]
fn find_handles_symlink_cycles() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name);
    fs::create_dir_all(path("search/sub")).unwrap();
    fs::create_dir(path("other")).unwrap();
    fs::write(path("other/big"), "12345").unwrap();
    fs::set_permissions(path("other/big"), fs::Permissions::from_mode(0o620)).unwrap();
    for (target, link) in [("other", "search/sub/other"), ("search", "other/back")] {
        std::os::unix::fs::symlink(path(target), path(link)).unwrap();
    }
    let find = |more: Value| {
        // As in Ansible, a `depth` of 0 is no limit.
        let mut arguments =
            json!({ "paths": path("search"), "recurse": true, "follow": true, "depth": 0 });
        arguments.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        let result = run("find", arguments);
        let files = result["files"].as_array().unwrap().iter();
        let names = files.map(|file| file["path"].as_str().unwrap().rsplit('/').next().unwrap());
        names.map(str::to_owned).collect::<Vec<String>>().join(" ")
    };
    assert_eq!(find(json!({})), "big");
    assert_eq!(find(json!({ "follow": false })), "");
    // `size` excludes only files, and `contains` excludes files only with `file_type: file`.
    assert_eq!(
        find(json!({ "file_type": "any", "size": "1g", "contains": "x" })),
        "sub other back"
    );
    // Without `exact_mode`, one of the permissions is enough.
    assert_eq!(find(json!({ "mode": "g+w,o+w", "exact_mode": false })), "big");
    assert_eq!(find(json!({ "mode": "g=w" })), "");
    assert_eq!(find(json!({ "mode": "u=rw,g=w" })), "big");
}

#[test]
fn cron_and_authorized_key_return_diffs() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("file");
    for (module, arguments) in [
        ("cron", json!({ "cron_file": path, "name": "x", "job": "ls", "user": "root" })),
        ("authorized_key", json!({ "path": path, "user": "root", "key": "ssh-rsa A" })),
    ] {
        let call = Call { check: true, diff: true, ..call(module, arguments) };
        let (result, _) = Worker::default().run(call, None);
        assert_eq!(result["diff"][0]["before"], "", "{module}: {result:?}");
        assert_ne!(result["diff"][0]["after"], "", "{module}: {result:?}");
    }
}

/// The module searches a file in parts of 16 MiB. The file of this test has 18 MiB.
#[test]
fn wait_for_finds_a_line_at_the_end_of_a_large_file() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("log");
    fs::write(&path, "not ready 1\n".repeat(3 << 19) + "ready 2\n").unwrap();
    let wait =
        |regex: &str| run("wait_for", json!({ "path": path, "search_regex": regex, "timeout": 0 }));
    let result = wait(r"^ready (\d)$");
    assert_eq!(result["match_groups"], json!(["2"]), "{result:?}");
    assert_eq!(wait(r"^ready 1")["failed"], true);
}

/// The module must set the times without opening the file: opening a pipe blocks until it has a
/// writer.
#[test]
fn the_times_of_pipes_and_unreadable_files_can_be_set() {
    let folder = tempfile::tempdir().unwrap();
    let pipe = folder.path().join("pipe");
    mkfifo(&pipe, Mode::S_IWUSR).unwrap();
    for (time, seconds) in [("200001010000.00", 946_684_800), ("196912310000.01", -86_399)] {
        let arguments = json!({ "path": pipe, "state": "touch", "modification_time": time });
        let result = run("file", arguments);
        assert_eq!(result["changed"], true, "{result:?}");
        // The time is local.
        let difference = fs::metadata(&pipe).unwrap().mtime() - seconds;
        assert!(difference.abs() <= 14 * 3600, "{difference}");
    }
}

#[test]
fn a_hard_link_replaces_a_file_only_with_force() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name).display().to_string();
    fs::write(path("source"), "new").unwrap();
    fs::write(path("dest"), "old").unwrap();
    let link = |force: bool| {
        let arguments =
            json!({"src": path("source"), "path": path("dest"), "state": "hard", "force": force});
        run("file", arguments);
        fs::read_to_string(path("dest")).unwrap()
    };
    assert_eq!((link(false), link(true)), ("old".to_owned(), "new".to_owned()));
}

#[test]
fn a_failed_hard_link_keeps_the_old_file() {
    let folder = tempfile::tempdir().unwrap();
    let dest = folder.path().join("dest");
    fs::write(&dest, "old").unwrap();
    // The source is on another file system.
    let link = json!({"src": "/proc/version", "path": dest, "state": "hard", "force": true});
    let result = run("file", link);
    assert_eq!(result["failed"], true, "{result:?}");
    assert_eq!(fs::read_to_string(&dest).unwrap(), "old");
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
}

#[test]
fn each_change_creates_a_backup() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("conf").display().to_string();
    fs::write(&path, "one\n").unwrap();
    let change = |line: &str| {
        let result = run("lineinfile", json!({"path": path, "line": line, "backup": true}));
        fs::read_to_string(result["backup"].as_str().unwrap()).unwrap()
    };
    assert_eq!(change("two"), "one\n");
    assert_eq!(change("three"), "one\ntwo\n");
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 3);
}

/// Also checks that a file with a non-UTF-8 name makes its folder non-empty, so that a symlink does
/// not replace the folder, even with `force`.
#[test]
fn recursive_changes_include_files_with_non_utf8_names() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &[u8]| folder.path().join(OsStr::from_bytes(name));
    fs::create_dir(path(b"docs")).unwrap();
    let file = path(b"docs/caf\xe9");
    fs::write(&file, "").unwrap();
    std::os::unix::fs::symlink(&file, path(b"docs/link")).unwrap();
    let group =
        json!({ "path": path(b"docs"), "state": "directory", "recurse": true, "group": "12345" });
    let mut predicted = PredictedFiles::default();
    assert_eq!(check("file", group, &mut predicted)["changed"], true);
    // The prediction must be serializable, since it is sent with the next task.
    serde_json::to_string(&predicted).unwrap();
    let mode =
        json!({ "path": path(b"docs"), "state": "directory", "recurse": true, "mode": "0750" });
    assert_eq!(run("file", mode)["changed"], true);
    assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o750);
    let link = json!({ "path": path(b"docs"), "src": "/etc", "state": "link", "force": true });
    assert_eq!(run("file", link)["failed"], true);
    assert!(file.exists());
}

/// The module validates a temporary copy, whose name ends with the extension of the file.
#[test]
fn files_with_blanks_and_quotes_in_their_names_are_validated() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("site.it's mine");
    let copy = |command: &str| {
        run("copy", json!({ "dest": path, "content": "text", "validate": command }))["changed"]
            .clone()
    };
    assert_eq!((copy("test ! -s %s"), copy("test -s '%s'")), (json!(false), json!(true)));
}

#[test]
fn bytes_pass_through_commands_contents_and_paths() {
    let folder = tempfile::tempdir().unwrap();
    let word = run("shell", json!({ "cmd": r"printf 'caf\351'" }))["stdout"].clone();
    let dest = folder.path().join(word.as_str().unwrap());
    run("copy", json!({ "dest": dest, "content": word }));
    let found = run("find", json!({ "paths": folder.path() }))["files"][0]["path"].clone();
    run("command", json!({ "argv": ["tee", "-a", found], "stdin": word }));
    assert_eq!(
        fs::read(folder.path().join(OsStr::from_bytes(b"caf\xe9"))).unwrap(),
        b"caf\xe9caf\xe9\n"
    );
}

#[test]
fn typed_values_are_written_without_tags() {
    let folder = tempfile::tempdir().unwrap();
    let (dest, json) = (folder.path().join("file"), r#"{"a": 123456789012345678901234567890}"#);
    run("copy", json!({ "dest": dest, "content": crate::read_json(json).unwrap() }));
    run("lineinfile", json!({ "path": dest, "line": "\u{10ff00}d2024-01-02" }));
    assert_eq!(fs::read_to_string(dest).unwrap(), format!("{json}\n2024-01-02\n"));
}

#[test]
fn edits_keep_bytes_that_are_not_utf8() {
    let user = crate::user_name(nix::unistd::geteuid().as_raw());
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("text.repo");
    let content = b"# caf\xe9\n";
    for (module, arguments) in [
        ("authorized_key", json!({ "path": path, "user": user, "key": "ssh-rsa A" })),
        (
            "cron",
            json!({ "cron_file": path, "name": "x", "job": "x", "user": "root", "state": "present" }),
        ),
        ("htpasswd", json!({ "path": path, "name": "joe", "password": "x" })),
        ("ini_file", json!({ "path": path, "section": "a", "option": "b", "value": "c" })),
        ("known_hosts", json!({ "path": path, "name": "h", "key": "h ssh-rsa A" })),
        ("lineinfile", json!({ "path": path, "line": "x" })),
        ("blockinfile", json!({ "path": path, "block": "x" })),
        ("replace", json!({ "path": path, "regexp": "^#", "replace": "##" })),
        (
            "mount",
            json!({ "fstab": path, "path": "/x", "src": "x", "fstype": "ext4", "state": "present" }),
        ),
        (
            "pam_limits",
            json!({
                "dest": path, "domain": "*", "limit_type": "-", "limit_item": "nproc", "value": 9,
            }),
        ),
        ("sysctl", json!({ "sysctl_file": path, "name": "a", "value": "1", "reload": false })),
        (
            "yum_repository",
            json!({
                "reposdir": folder.path(), "file": "text", "name": "x", "description": "x", "baseurl": "x",
            }),
        ),
    ] {
        fs::write(&path, content).unwrap();
        let result = run(module, arguments);
        assert_eq!(result["changed"], true, "{module}: {result:?}");
        assert!(
            fs::read(&path).unwrap().windows(content.len()).any(|it| it == content),
            "{module}"
        );
    }
}

/// As in Ansible, if a task sets only `before`, the section ends at the last match of `before`. If
/// the task also sets `after`, the section ends at the first match of `before` behind `after`.
#[test]
fn replace_changes_the_section_that_ansible_changes() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("file");
    let replace = |limits: Value| {
        fs::write(&path, "a\nm\na\nm\na\n").unwrap();
        let mut arguments = json!({"path": path, "regexp": "a", "replace": "b"});
        arguments.as_object_mut().unwrap().extend(limits.as_object().unwrap().clone());
        run("replace", arguments);
        fs::read_to_string(&path).unwrap()
    };
    assert_eq!(replace(json!({"before": "m"})), "b\nm\nb\nm\na\n");
    assert_eq!(replace(json!({"after": "a", "before": "m"})), "a\nm\na\nm\na\n");
    assert_eq!(replace(json!({"after": "m", "before": "m"})), "a\nm\nb\nm\na\n");
    assert_eq!(replace(json!({"after": "m", "before": ""})), "a\nm\nb\nm\nb\n");
}

#[test]
fn relative_symlinks_in_a_symlinked_folder_are_followed() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name);
    fs::create_dir_all(path("usr/lib")).unwrap();
    fs::write(path("usr/target"), "a\n").unwrap();
    std::os::unix::fs::symlink("usr/lib", path("lib")).unwrap();
    std::os::unix::fs::symlink("../target", path("usr/lib/link")).unwrap();
    run("lineinfile", json!({ "path": path("lib/link"), "line": "b" }));
    assert_eq!(fs::read_to_string(path("usr/target")).unwrap(), "a\nb\n");
}
