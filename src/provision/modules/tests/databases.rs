//! Modules for MySQL and PostgreSQL, with fakes of their client programs.

use super::fakes::{self, DATABASES};
use crate::{Call, Worker};
use serde_json::{Map, Value, json};
use std::fs;
use std::path::Path;

/// Values for the parameter `check` of `run`.
const CHECK_MODE: bool = true;
const NORMAL_MODE: bool = false;

/// Runs a module. The folder `home` contains the fake programs and their state files.
fn run(home: &Path, module: &str, arguments: &Value, check: bool) -> Map<String, Value> {
    let location = home.display().to_string();
    let path = format!("{location}:/usr/bin:/bin");
    let environment = vec![("PATH".to_owned(), path), ("HOME".to_owned(), location)];
    let call = Call { environment, check, ..super::call(module, arguments.clone()) };
    Worker::default().run(call, None).0
}

/// Asserts that each task reports a change on its first run but not on its second, and that check mode predicts both.
fn assert_idempotent(home: &Path, tasks: Vec<(&str, Value)>) {
    for (module, arguments) in tasks {
        for (check, changed) in [(true, true), (false, true), (false, false), (true, false)] {
            let result = run(home, module, &arguments, check);
            assert_eq!(result.get("failed"), None, "{module} {arguments}: {result:?}");
            assert_eq!(result["changed"], changed, "{module} {arguments}: {result:?}");
        }
    }
}

fn text(home: &Path, name: &str) -> String {
    fs::read_to_string(home.join(name)).unwrap()
}

#[test]
fn mysql_modules_are_idempotent() {
    let home = tempfile::tempdir().unwrap();
    let home = home.path();
    fakes::write(DATABASES, home);
    let added = json!({
        "name": "bob", "priv": { "blog.*": "SELECT" }, "append_privs": true, "update_password": "on_create",
        "password": "third",
    });
    let removed = json!({
        "name": "bob", "host_all": true, "state": "absent", "login_user": "root",
        "login_password": "p\"w#1",
    });
    assert_idempotent(
        home,
        vec![
            ("mysql_db", json!({ "name": ["shop", "blog"], "encoding": "utf8mb4" })),
            ("mysql_user", json!({ "name": "bob", "password": "first", "priv": "shop.*:ALL" })),
            ("mysql_user", json!({ "name": "bob", "priv": "*.*:ALL" })),
            (
                "mysql_user",
                json!({ "name": "bob", "password": "second", "priv": "shop.*:SELECT,GRANT" }),
            ),
            ("mysql_user", added),
            ("mysql_variables", json!({ "variable": "max_connections", "value": 200 })),
            ("mysql_db", json!({ "name": "blog", "state": "absent" })),
            ("mysql_user", removed),
        ],
    );
    // The programs get the password only in a file.
    assert!(text(home, "login").contains("user=\"root\"\npassword=\"p\\\"w#1\"\n"));
    assert!(!text(home, "arguments").contains("w#1"));
}

#[test]
fn an_invalid_privilege_fails_before_anything_is_revoked() {
    let home = tempfile::tempdir().unwrap();
    let home = home.path();
    fakes::write(DATABASES, home);
    let user = |privileges: &str| {
        let arguments = json!({ "name": "bob", "password": "first", "priv": privileges });
        run(home, "mysql_user", &arguments, NORMAL_MODE)
    };
    assert_eq!(user("blog.*:ALL/shop.*:ALL")["changed"], true);
    let before = text(home, "grants");
    let mistake = user("blog.*:SELECT/shop.*:SELEKT");
    assert!(mistake["msg"].as_str().unwrap().starts_with("ERROR 1064"), "{mistake:?}");
    // The module grants privileges before it revokes others, so the file may have more lines.
    assert!(text(home, "grants").starts_with(&before));
}

#[test]
fn databases_are_written_to_files_and_restored() {
    let home = tempfile::tempdir().unwrap();
    let home = home.path();
    fakes::write(DATABASES, home);
    let task = |module: &str, arguments: Value| {
        let result = run(home, module, &arguments, NORMAL_MODE);
        assert_eq!(result["changed"], true, "{module} {arguments}: {result:?}");
    };
    let target = home.join("dump.sql.gz").display().to_string();
    let file = |state: &str| json!({ "name": "shop", "state": state, "target": target });
    task("mysql_db", json!({ "name": "shop" }));
    task("mysql_db", file("dump"));
    assert!(fs::read(&target).unwrap().starts_with(&[0x1f, 0x8b]));
    task("mysql_db", file("import"));
    assert_eq!(text(home, "imported"), "CREATE TABLE t (a INT);\n");
    task("postgresql_db", file("dump"));
    task("postgresql_db", file("restore"));
    assert_eq!(text(home, "restored"), "CREATE TABLE shop (a INT);\n");
}

#[test]
fn errors_of_a_restore_are_shown() {
    let home = tempfile::tempdir().unwrap();
    let home = home.path();
    fakes::write(DATABASES, home);
    let target = home.join("dump.sql.gz");
    let copy = |state: &str| {
        let arguments = json!({ "name": "shop", "state": state, "target": target });
        run(home, "postgresql_db", &arguments, NORMAL_MODE)
    };
    for state in ["dump", "restore"] {
        assert_eq!(copy(state).get("warnings"), None, "{state}");
    }
    let again = copy("restore");
    let warning = again["warnings"][0].as_str().unwrap();
    assert!(warning.ends_with("ERROR:  relation \"shop\" already exists"), "{again:?}");
}

#[test]
fn a_missing_dump_creates_no_database() {
    let home = tempfile::tempdir().unwrap();
    fakes::write(DATABASES, home.path());
    let target = home.path().join("dump.sql");
    let import = json!({ "name": "shop", "state": "import", "target": target });
    for check in [true, false] {
        let result = run(home.path(), "mysql_db", &import, check);
        let message = format!("target {} does not exist on the host", target.display());
        assert_eq!(result["msg"], message, "{result:?}");
    }
    assert!(!home.path().join("databases").exists());
}

#[test]
fn postgresql_modules_are_idempotent() {
    let home = tempfile::tempdir().unwrap();
    let home = home.path();
    fakes::write(DATABASES, home);
    let amy = json!({
        "name": "amy", "password": "first", "role_attr_flags": "CREATEDB,NOSUPERUSER", "comment": "test",
    });
    let login = json!({ "name": "amy", "state": "absent", "login_password": "a:b\\c" });
    assert_idempotent(
        home,
        vec![
            ("postgresql_user", amy.clone()),
            ("postgresql_user", json!({ "name": "amy", "password": "second" })),
            ("postgresql_db", json!({ "name": "shop", "owner": "amy", "encoding": "UTF-8" })),
            ("postgresql_db", json!({ "name": "shop", "owner": "bob" })),
            ("postgresql_ext", json!({ "name": "hstore", "db": "shop", "schema": "public" })),
            (
                "postgresql_privs",
                json!({ "db": "shop", "privs": "SELECT", "objs": "t", "role": "amy" }),
            ),
            ("postgresql_user", json!({ "name": "amy", "db": "shop", "priv": "CONNECT/t:INSERT" })),
            ("postgresql_ext", json!({ "name": "hstore", "db": "shop", "state": "absent" })),
            ("postgresql_db", json!({ "name": "shop", "state": "absent" })),
            ("postgresql_user", login),
        ],
    );
    assert_eq!(text(home, "login"), "*:*:*:*:a\\:b\\\\c\n");
    assert!(!text(home, "arguments").contains("a:b"));
    let queries = &run(home, "postgresql_user", &amy, CHECK_MODE)["queries"];
    let create = "CREATE USER \"amy\" WITH CREATEDB NOSUPERUSER ENCRYPTED PASSWORD ********";
    assert_eq!(queries[0], create);
}

#[test]
fn silent_failure_of_a_client_is_reported_with_its_name_and_exit_status() {
    let home = tempfile::tempdir().unwrap();
    let programs = [("mariadb", "#!/bin/sh\nexit 3\n"), ("psql", "#!/bin/sh\nkill -9 $$\n")];
    fakes::write(&programs, home.path());
    for (module, cause) in [
        ("mysql_db", "mariadb failed with exit code 3"),
        ("postgresql_db", "psql was ended by signal 9"),
    ] {
        let result = run(home.path(), module, &json!({ "name": "shop" }), false);
        assert!(result["msg"].as_str().unwrap().ends_with(cause), "{result:?}");
    }
}

#[test]
fn invalid_arguments_are_reported() {
    let home = tempfile::tempdir().unwrap();
    fakes::write(DATABASES, home.path());
    let error = |module: &str, arguments: Value| {
        let result = run(home.path(), module, &arguments, false);
        assert_eq!(result["failed"], true, "{result:?}");
        result["msg"].as_str().unwrap().to_owned()
    };
    let mistake = json!({ "name": "bob", "host_all": true, "password": "x" });
    let message = "host_all parameter cannot be used when adding a user";
    assert_eq!(error("mysql_user", mistake), message);
    let mistake = json!({ "name": "amy", "role_attr_flags": "ADMIN" });
    assert_eq!(error("postgresql_user", mistake), "Invalid role_attr_flags specified: ADMIN");
    let unsupported = error("mysql_user", json!({ "name": "bob", "attributes": {} }));
    assert!(unsupported.contains("unsupported parameter for (mysql_user) module: attributes"));
}
