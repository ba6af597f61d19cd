//! `user` on a host with a directory service, with the fakes in `programs/`.

use super::fakes::{self, PROGRAMS};
use crate::{Call, Worker};
use serde_json::{Value, json};
use std::fs;
use std::os::unix::fs::PermissionsExt as _;

/// `getent` on a host whose directory service has the user `ada-ldap`.
const GETENT: &str = "#!/bin/sh
[ \"$*\" = 'passwd ada-ldap' ] && echo 'ada-ldap:x:70000:70000::/home/ada-ldap:/bin/sh'
";

/// Runs the module for the user `ada-ldap`, and returns the commands that change something.
fn commands(mut arguments: Value) -> String {
    let home = tempfile::tempdir().unwrap();
    fakes::write(PROGRAMS, home.path());
    let getent = home.path().join("getent");
    fs::write(&getent, GETENT).unwrap();
    fs::set_permissions(&getent, fs::Permissions::from_mode(0o755)).unwrap();
    let location = home.path().display().to_string();
    let path = format!("{location}:/usr/bin:/bin");
    let environment = vec![("PATH".to_owned(), path), ("HOME".to_owned(), location)];
    arguments["name"] = json!("ada-ldap");
    let call = Call { environment, ..super::call("user", arguments) };
    let result = Worker::default().run(call, None).0;
    assert_ne!(result.get("failed"), Some(&json!(true)), "{result:?}");
    fs::read_to_string(home.path().join("log")).unwrap_or_default()
}

#[test]
fn local_users_can_have_the_names_of_directory_users() {
    assert_eq!(commands(json!({ "state": "absent" })), "userdel ada-ldap\n");
    assert_eq!(commands(json!({ "state": "absent", "local": true })), "");
    let user = json!({ "local": true, "comment": "Ada", "groups": ["bin"], "password": "!" });
    let expected = "luseradd -M -c Ada ada-ldap\nusermod -G bin ada-ldap\nchpasswd -e\n";
    assert_eq!(commands(user), expected);
}
