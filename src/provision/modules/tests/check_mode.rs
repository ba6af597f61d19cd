//! What later tasks see in check mode.

use super::{call, check};
use crate::{Attachment, Call, PredictedFiles, Worker};
use serde_json::{Value, json};
use std::fs;

#[test]
fn check_mode_sees_the_files_that_earlier_tasks_would_have_made() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("new/conf").display().to_string();
    let parent = folder.path().join("new").display().to_string();
    let mut predicted = PredictedFiles::default();
    let mut check = |module: &str, arguments| check(module, arguments, &mut predicted);
    assert_eq!(check("file", json!({"path": parent, "state": "directory"}))["changed"], true);
    assert_eq!(check("copy", json!({"dest": path, "content": "a=1\n"}))["changed"], true);
    let line = json!({"path": path, "regexp": "^a=", "line": "a=2"});
    assert_eq!(check("lineinfile", line.clone())["msg"], "line replaced");
    assert_eq!(check("lineinfile", line)["changed"], false);
    assert_eq!(check("stat", json!({"path": path}))["stat"]["exists"], true);
    assert_eq!(check("file", json!({"path": parent, "state": "absent"}))["changed"], true);
    assert_eq!(check("stat", json!({"path": path}))["stat"]["exists"], false);
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0);
}

/// A single task can have `check_mode: no` while the playbook runs in check mode.
#[test]
fn tasks_without_check_mode_see_the_real_files() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("conf");
    let mut predicted = PredictedFiles::default();
    let copy = json!({"dest": path, "content": "a"});
    check("copy", copy.clone(), &mut predicted);
    check("shell", json!({"_raw_params": "install it"}), &mut predicted);
    let run = |module: &str, arguments| {
        let call = Call { predicted: predicted.clone(), ..call(module, arguments) };
        let (result, after) = Worker::default().run(call, None);
        assert_eq!(after, predicted);
        result
    };
    assert_eq!(run("stat", json!({"path": path}))["stat"]["exists"], false);
    assert_eq!(run("copy", copy)["changed"], true);
    assert_eq!(fs::read_to_string(&path).unwrap(), "a");
    assert_eq!(run("lineinfile", json!({"path": "/no/such", "line": "x"}))["failed"], true);
}

#[test]
fn check_mode_lists_folders_as_earlier_tasks_would_have_left_them() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name).display().to_string();
    let mut predicted = PredictedFiles::default();
    let mut check = |module: &str, arguments| check(module, arguments, &mut predicted);
    check("file", json!({"path": path("logs"), "state": "directory"}));
    for name in ["logs/a.log", "logs/b.log"] {
        check("copy", json!({"dest": path(name), "content": name}));
    }
    assert_eq!(check("find", json!({"paths": path("logs"), "patterns": "*.log"}))["matched"], 2);
    check("assemble", json!({"src": path("logs"), "dest": path("all")}));
    // The contents have 10 bytes each, with a line break between them.
    assert_eq!(check("stat", json!({"path": path("all")}))["stat"]["size"], 21);
    let packed = check(
        "archive",
        json!({
            "path": path("logs/*.log"), "dest": path("logs.tgz"), "exclusion_patterns": "b*", "remove": true,
        }),
    );
    assert_eq!(packed["changed"], true, "{packed:?}");
    let mut exists =
        |name: &str| check("stat", json!({"path": path(name)}))["stat"]["exists"] == true;
    assert!(exists("logs.tgz") && !exists("logs/a.log") && exists("logs/b.log"));
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0);
}

#[test]
fn check_mode_tolerates_missing_files_after_an_unpredictable_task() {
    let mut predicted = PredictedFiles::default();
    let line = json!({"path": "/etc/default/no-such", "line": "x"});
    assert_eq!(check("lineinfile", line.clone(), &mut predicted)["failed"], true);
    let skipped = check("shell", json!({"_raw_params": "install it"}), &mut predicted);
    assert_eq!(skipped["skipped"], true, "{skipped:?}");
    let result = check("lineinfile", line, &mut predicted);
    assert!(result["changed"] == true && result["msg"].to_string().contains("does not exist"));
    for path in ["/srv/no-such/*.sql", "/srv/no-such/dump.sql"] {
        let pack = json!({"path": path, "dest": "/tmp/no-such.gz"});
        assert_eq!(check("archive", pack, &mut predicted)["changed"], true, "{path}");
    }
}

#[test]
fn check_mode_predicts_a_change_for_scripts_with_creates_or_removes() {
    let script = |more: Value| {
        let mut arguments = json!({ "_raw_params": "install.sh" });
        arguments.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        let result = check("script", arguments, &mut PredictedFiles::default());
        (result["changed"] == true, result.get("skipped") == Some(&json!(true)))
    };
    assert_eq!(script(json!({ "creates": "/no-such" })), (true, false));
    assert_eq!(script(json!({ "removes": "/etc" })), (true, false));
    assert_eq!(script(json!({ "creates": "/etc" })), (false, true));
    assert_eq!(script(json!({})), (false, true));
}

/// Check mode does not know which files a custom module would create.
#[test]
fn check_mode_tolerates_missing_files_after_a_custom_module() {
    let script = "#!/bin/sh\necho '{\"changed\": true}'\n";
    let content = Some(script.as_bytes().to_vec());
    let file = Attachment { content, mode: 0o755, ..Attachment::default() };
    let module = "own:install".to_owned();
    let call = Call { module, check: true, attachments: vec![file], ..Call::default() };
    let (result, mut predicted) = Worker::default().run(call, None);
    assert_eq!(result["changed"], true, "{result:?}");
    let line = json!({"path": "/etc/default/no-such", "line": "x"});
    assert_eq!(check("lineinfile", line, &mut predicted)["changed"], true);
}
