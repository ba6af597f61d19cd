//! `acl`, with fakes of its programs.

use super::fakes::{self, PROGRAMS};
use crate::{Call, Worker};
use serde_json::{Map, Value, json};
use std::path::Path;

/// Runs the module for the folder `home`. `path` is the value of `PATH`.
fn run(home: &Path, path: &str, mut arguments: Value) -> Map<String, Value> {
    let location = home.display().to_string();
    arguments["path"] = json!(location);
    let environment = vec![("PATH".to_owned(), path.to_owned()), ("HOME".to_owned(), location)];
    Worker::default().run(Call { environment, ..super::call("acl", arguments) }, None).0
}

#[test]
fn setting_and_removing_entries_is_idempotent() {
    let home = tempfile::tempdir().unwrap();
    fakes::write(PROGRAMS, home.path());
    let path = format!("{}:/usr/bin:/bin", home.path().display());
    let run = |arguments: Value| run(home.path(), &path, arguments);
    for (arguments, message, acl) in [
        (
            json!({ "state": "present", "etype": "user", "entity": "root", "permissions": "rw" }),
            "user:root:rw is present",
            vec!["user:root:rw"],
        ),
        (
            json!({ "state": "present", "entry": "d:u:root:rwx" }),
            "user:root:rwx is present",
            vec!["default:user:root:rwx", "user:root:rw"],
        ),
        (
            json!({ "state": "absent", "etype": "user", "entity": "root" }),
            "user:root is absent",
            vec!["default:user:root:rwx"],
        ),
    ] {
        for changed in [true, false] {
            let result = run(arguments.clone());
            let found = (&result["changed"], &result["msg"], &result["acl"]);
            assert_eq!(found, (&json!(changed), &json!(message), &json!(acl)), "{result:?}");
        }
    }
    assert_eq!(run(json!({}))["acl"], json!(["default:user:root:rwx"]));
}

#[test]
fn invalid_arguments_and_the_missing_package_are_reported() {
    let home = tempfile::tempdir().unwrap();
    let message = |arguments: Value| run(home.path(), "/nonexistent", arguments)["msg"].clone();
    assert_eq!(message(json!({ "state": "present" })), "'etype' MUST be set when 'state=present'.");
    let entry = json!({ "state": "present", "entry": "user:root" });
    let sections = "'entry' MUST have 3 or 4 sections divided by ':' when 'state=present'.";
    assert_eq!(message(entry), sections);
    let missing = "getfacl is not installed on this host; install the package acl";
    assert_eq!(message(json!({})), missing);
}
