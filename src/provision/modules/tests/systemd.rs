//! `systemd`, with a fake of `systemctl`.

use crate::{Call, Worker};
use serde_json::{Map, Value, json};
use std::fs;
use std::os::unix::fs::PermissionsExt as _;

/// Prints the file `shown` for `show`, and logs commands that change something.
const SYSTEMCTL: &str = "#!/bin/sh
case $1 in
show) cat \"$HOME/shown\" ;;
is-enabled)
    grep -q Id=other \"$HOME/shown\" || { echo disabled; exit 1; }
    echo alias; [ $2 != -l ] || echo '  /etc/systemd/system/web.service' ;;
*) echo \"$*\" >>\"$HOME/log\" ;;
esac
";

/// Runs the module for the unit `web`. Returns its result, and the commands that change something.
fn run(show_output: &str, mut arguments: Value) -> (Map<String, Value>, String) {
    let home = tempfile::tempdir().unwrap();
    let program = home.path().join("systemctl");
    fs::write(&program, SYSTEMCTL).unwrap();
    fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).unwrap();
    fs::write(home.path().join("shown"), show_output).unwrap();
    let location = home.path().display().to_string();
    let path = format!("{location}:/usr/bin:/bin");
    let environment = vec![("PATH".to_owned(), path), ("HOME".to_owned(), location)];
    arguments["name"] = json!("web");
    let call = Call { environment, ..super::call("systemd", arguments) };
    let result = Worker::default().run(call, None).0;
    (result, fs::read_to_string(home.path().join("log")).unwrap_or_default())
}

#[test]
fn units_are_started_and_enabled() {
    let wanted = json!({ "state": "started", "enabled": true });
    let (result, commands) = run("LoadState=loaded\nActiveState=inactive\n", wanted);
    assert_eq!((&result["changed"], &result["state"]), (&json!(true), &json!("started")));
    assert_eq!(commands, "enable -- web.service\nstart -- web.service\n");
}

#[test]
fn units_can_be_enabled_while_an_image_is_built() {
    let wanted = json!({ "state": "started", "enabled": true });
    let (result, commands) = run("Running in chroot, ignoring request: show\n", wanted.clone());
    assert_eq!(result["changed"], true, "{result:?}");
    assert!(result["warnings"][0].to_string().contains("in a chroot"), "{result:?}");
    assert_eq!(commands, "enable -- web.service\n");
    // If systemd does not run, `systemctl show` prints only errors.
    assert_eq!(run("", json!({ "enabled": true })).1, "enable -- web.service\n");
    assert_eq!(run("", wanted).0["failed"], true);
}

#[test]
fn invalid_and_missing_units_are_reported() {
    let show_output =
        "LoadState=bad-setting\nLoadError=BadUnitSetting \"Unit web has a bad setting.\"\n";
    let message = run(show_output, json!({ "state": "started" })).0["msg"].to_string();
    assert!(message.contains("has a bad setting"), "{message}");
    let missing = run("LoadState=not-found\n", json!({ "state": "started" })).0;
    assert_eq!(missing["msg"], "Could not find the requested service web: host");
}

#[test]
fn an_alias_counts_as_enabled() {
    let (result, commands) =
        run("LoadState=loaded\nId=other.service\n", json!({ "enabled": true }));
    assert_eq!((&result["changed"], &result["enabled"]), (&json!(false), &json!(true)));
    assert_eq!(commands, "");
}
