//! Files and folders that `copy` and `synchronize` write.

use super::{call, run};
use crate::{Attachment, Call, Worker};
use serde_json::{Value, json};
use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

#[test]
fn a_copy_replaces_a_link_that_it_does_not_follow() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name).display().to_string();
    fs::write(path("target"), "text").unwrap();
    std::os::unix::fs::symlink(path("target"), path("link")).unwrap();
    // Returns whether the module has changed something, and whether `link` is still a link.
    let copy = |follow: bool| {
        let arguments =
            json!({"dest": path("link"), "content": "text", "follow": follow, "mode": "0600"});
        let result = run("copy", arguments);
        (result["changed"] == true, fs::symlink_metadata(path("link")).unwrap().is_symlink())
    };
    assert_eq!(copy(true), (true, true), "the mode of the target changes");
    assert_eq!(copy(true), (false, true));
    assert_eq!(copy(false), (true, false));
    assert_eq!(copy(false), (false, false));
}

#[test]
fn a_copied_folder_replaces_files_only_with_force() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name).display().to_string();
    fs::create_dir_all(path("dest/conf")).unwrap();
    fs::write(path("dest/conf/old"), "old").unwrap();
    // Returns whether the module has changed something, and the content of `old` in `dest`.
    let copy = |force: bool, remote_src: bool| {
        let file = |name: &str| Attachment {
            path: name.to_owned(),
            content: Some(b"new".to_vec()),
            mode: 0o644,
            ..Attachment::default()
        };
        let attachments = if remote_src { Vec::new() } else { vec![file("old"), file("added")] };
        let arguments = json!({
            "src": path("conf"), "dest": path("dest"), "force": force, "remote_src": remote_src,
        });
        let call = Call { attachments, ..call("copy", arguments) };
        let (result, _) = Worker::default().run(call, None);
        (result["changed"] == true, fs::read_to_string(path("dest/conf/old")).unwrap())
    };
    let (keep, force) = (false, true);
    let (from_controller, on_host) = (false, true);
    assert_eq!(copy(keep, from_controller), (true, "old".to_owned()));
    assert_eq!(fs::read_to_string(path("dest/conf/added")).unwrap(), "new");
    assert_eq!(copy(keep, from_controller), (false, "old".to_owned()));
    fs::create_dir(path("conf")).unwrap();
    fs::write(path("conf/old"), "new").unwrap();
    assert_eq!(copy(keep, on_host), (false, "old".to_owned()));
    assert_eq!(copy(force, on_host), (true, "new".to_owned()));
}

#[test]
fn copying_a_folder_returns_dest_with_a_trailing_slash() {
    let folder = tempfile::tempdir().unwrap();
    let dest = folder.path().join("www").display().to_string();
    let content = Some(b"a".to_vec());
    let file =
        Attachment { path: "a.css".to_owned(), content, mode: 0o644, ..Attachment::default() };
    let arguments = json!({ "src": "site", "dest": dest });
    let call = Call { attachments: vec![file], ..call("copy", arguments) };
    let (result, _) = Worker::default().run(call, None);
    assert_eq!(result["dest"], format!("{dest}/"), "{result:?}");
    assert!(folder.path().join("www/site/a.css").exists());
}

#[test]
fn a_folder_that_is_copied_on_the_host_keeps_the_modes_of_its_files() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name).display().to_string();
    fs::create_dir_all(path("app/bin")).unwrap();
    fs::create_dir(path("new")).unwrap();
    fs::write(path("app/bin/run"), "run").unwrap();
    fs::write(path("app/key"), "key").unwrap();
    let modes = [("app/bin/run", 0o755), ("app/key", 0o600), ("app/bin", 0o700)];
    for (name, mode) in modes {
        fs::set_permissions(path(name), fs::Permissions::from_mode(mode)).unwrap();
    }
    let copy = || {
        let arguments = json!({
            "src": path("app"), "dest": path("new"), "remote_src": true, "mode": "0750",
        });
        run("copy", arguments)["changed"] == true
    };
    assert_eq!((copy(), copy()), (true, false));
    for (name, mode) in modes.into_iter().chain([("app", 0o750)]) {
        let found = fs::metadata(path(&format!("new/{name}"))).unwrap().permissions();
        assert_eq!(found.mode() & 0o7777, mode, "{name}");
    }
}

#[test]
fn a_folder_that_is_copied_on_the_host_keeps_its_links() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name);
    fs::create_dir_all(path("app/releases/1")).unwrap();
    fs::write(path("app/releases/1").join(OsStr::from_bytes(b"caf\xe9")), "").unwrap();
    for (target, link) in [
        ("releases/1", "app/current"),
        (".", "app/self"),
        ("missing", "app/broken"),
        ("loop", "app/loop"),
        ("loop/file", "app/below-loop"),
    ] {
        std::os::unix::fs::symlink(target, path(link)).unwrap();
    }
    let copy = |name: &str, more: Value| {
        let mut arguments = json!({ "src": path("app/"), "dest": path(name), "remote_src": true });
        arguments.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        let result = run("copy", arguments);
        assert_eq!(result.get("failed"), None, "{result:?}");
        result["changed"] == true
    };
    // The destination `app/backup` is inside the source folder.
    for name in ["new", "app/backup"] {
        assert!(copy(name, json!({})));
        assert_eq!(fs::read_dir(path(name).join("releases/1")).unwrap().count(), 1);
        assert_eq!(fs::read_link(path(name).join("current")).unwrap(), Path::new("releases/1"));
        assert_eq!(fs::read_link(path(name).join("loop")).unwrap(), Path::new("loop"));
    }
    fs::remove_dir_all(path("app/backup")).unwrap();
    assert!(!copy("new", json!({})));
    assert!(copy("files", json!({ "local_follow": true })));
    assert!(!path("files/current").is_symlink() && path("files/current").is_dir());
    // There is nothing to copy for dangling symlinks.
    for name in ["files/broken", "files/loop", "files/below-loop"] {
        assert!(fs::symlink_metadata(path(name)).is_err(), "{name}");
    }
}

#[test]
fn synchronize_copies_and_deletes_as_rsync_does() {
    let folder = tempfile::tempdir().unwrap();
    let dest = folder.path().join("www");
    fs::create_dir_all(dest.join("cache")).unwrap();
    fs::write(dest.join("old"), "old").unwrap();
    let file = |path: &str, content: Option<&str>, mode| Attachment {
        path: path.to_owned(),
        content: content.map(|text| text.as_bytes().to_vec()),
        mode,
        ..Attachment::default()
    };
    let sync = |source: &str| {
        let arguments = json!({
            "src": source, "dest": dest.display().to_string(), "delete": true, "rsync_opts": ["--exclude=cache", "--exclude=*.log"],
        });
        let attachments = vec![
            file("css", None, 0o755),
            file("css/a.css", Some("a"), 0o640),
            file("css/x.log", Some("x"), 0o644),
        ];
        let arguments = arguments.as_object().cloned().unwrap();
        let selected = crate::synchronized_files(&arguments, folder.path(), attachments);
        let (module, attachments) = ("synchronize".to_owned(), selected.unwrap().unwrap());
        let call = Call { module, arguments, attachments, ..Call::default() };
        Worker::default().run(call, None).0
    };
    let first = sync("site/");
    assert_eq!(first["stdout_lines"], json!(["css", "css/a.css", "deleting old"]), "{first:?}");
    assert!(dest.join("cache").exists() && !dest.join("css/x.log").exists());
    assert_eq!(fs::metadata(dest.join("css/a.css")).unwrap().permissions().mode() & 0o777, 0o640);
    assert_eq!(sync("site/")["changed"], false);
    sync("site");
    assert!(dest.join("site/css/a.css").exists());
}

#[test]
fn synchronize_does_not_delete_through_symlinks() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name);
    fs::create_dir_all(path("shared")).unwrap();
    fs::create_dir(path("www")).unwrap();
    fs::write(path("shared/photo"), "photo").unwrap();
    std::os::unix::fs::symlink(path("shared"), path("www/media")).unwrap();
    let media = Attachment {
        path: "media".to_owned(),
        content: None,
        mode: 0o755,
        ..Attachment::default()
    };
    let arguments = json!({ "src": "site/", "dest": path("www"), "delete": true });
    let call = Call { attachments: vec![media], ..call("synchronize", arguments) };
    let (result, _) = Worker::default().run(call, None);
    assert_eq!(result.get("failed"), None, "{result:?}");
    assert!(path("shared/photo").exists(), "{result:?}");
}

#[test]
fn synchronize_keeps_links_and_times() {
    let folder = tempfile::tempdir().unwrap();
    let own = crate::Origin::of(&folder.path().metadata().unwrap());
    let origin = Some(crate::Origin { modified: (1000, 0), ..own });
    let attachments = vec![
        Attachment {
            path: "file".into(),
            content: Some(Vec::new()),
            mode: 0o644,
            origin,
            ..Attachment::default()
        },
        Attachment { path: "link".into(), link: Some("file".into()), ..Attachment::default() },
    ];
    let arguments = json!({ "src": "site/", "dest": folder.path() });
    let call = Call { attachments, ..call("synchronize", arguments) };
    for changed in [true, false] {
        assert_eq!(Worker::default().run(call.clone(), None).0["changed"], changed);
    }
    let link = folder.path().join("link");
    assert!(link.is_symlink());
    assert_eq!(crate::Origin::of(&link.metadata().unwrap()).modified, (1000, 0));
}
