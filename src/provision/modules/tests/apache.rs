//! `apache2_module`, with a fake of the programs of Apache.

use super::fakes::{self, APACHE};
use crate::{Call, Worker};
use serde_json::{Value, json};
use std::fs;

#[test]
fn enabling_and_disabling_modules_is_idempotent() {
    let home = tempfile::tempdir().unwrap();
    fakes::write(APACHE, home.path());
    fs::write(home.path().join("modules"), "core_module\n").unwrap();
    let location = home.path().display().to_string();
    let call = |arguments: &Value| {
        let path = format!("{location}:/usr/bin:/bin");
        let environment = vec![("PATH".to_owned(), path), ("HOME".to_owned(), location.clone())];
        let call = Call { environment, ..super::call("apache2_module", arguments.clone()) };
        Worker::default().run(call, None).0
    };
    for arguments in [
        json!({ "name": "rewrite" }),
        json!({ "name": "rewrite", "state": "absent", "force": true }),
    ] {
        assert_eq!(call(&arguments)["changed"], true, "{arguments}");
        assert_eq!(call(&arguments)["changed"], false, "for the second time: {arguments}");
    }
    // The fake `a2enmod` loads `php7.4_module`, but the Ansible module expects `php7_module`.
    let message = call(&json!({ "name": "php7.4" }))["msg"].to_string();
    assert!(message.contains("has not changed php7_module"), "{message}");
}
