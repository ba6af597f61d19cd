//! Modules for hosts with SELinux and firewalld, with the fakes in `redhat/`.

use super::fakes::{self, RED_HAT};
use crate::{Arguments, Outcome, System, find};
use serde_json::{Value, json};
use std::fs;
use std::path::Path;

/// Runs a module on a host with SELinux. `home` has the fakes and their state.
fn outcome(module: &str, arguments: Value, home: &Path) -> Outcome {
    let path = format!("{}:/usr/bin:/bin", home.display());
    let mut system = System::new().unwrap();
    system.has_selinux = true;
    system.environment =
        vec![("PATH".to_owned(), path), ("HOME".to_owned(), home.display().to_string())];
    let module = find(module).unwrap();
    let arguments = arguments.as_object().cloned().unwrap();
    let arguments = Arguments::new(module, arguments, "/").unwrap();
    module.run(&arguments, &mut system).unwrap()
}

/// As [`outcome`]. Returns whether the module has changed something.
fn run(module: &str, arguments: Value, home: &Path) -> bool {
    outcome(module, arguments, home).changed
}

#[test]
fn stat_returns_the_context_of_a_file() {
    let home = tempfile::tempdir().unwrap();
    fakes::write(RED_HAT, home.path());
    let file = home.path().join("context");
    fs::write(&file, "system_u:object_r:tmp_t:s0\n").unwrap();
    let arguments = json!({ "path": file.display().to_string(), "get_selinux_context": true });
    let found = outcome("stat", arguments, home.path());
    assert_eq!(
        found.fields["stat"]["selinux_context"],
        json!(["system_u", "object_r", "tmp_t", "s0"])
    );
}

#[test]
fn selinux_and_firewalld_modules_are_idempotent() {
    let home = tempfile::tempdir().unwrap();
    let home = home.path();
    fakes::write(RED_HAT, home);
    // The state that the fakes read and change. A boolean has a running and a stored value.
    for (file, text) in [
        ("boolean", "off off\n"),
        ("context", "system_u:object_r:tmp_t:s0\n"),
        ("contexts", ""),
        ("rules", "running service=http\n"),
        ("page", ""),
        ("ports", ""),
        ("domains", ""),
    ] {
        fs::write(home.join(file), text).unwrap();
    }
    let page = home.join("page").display().to_string();
    let http = json!({
        "service": "http", "permanent": true, "immediate": true, "state": "enabled",
    });
    for (module, arguments) in [
        ("file", json!({ "path": page, "setype": "httpd_t" })),
        ("firewalld", http),
        ("seboolean", json!({ "name": "httpd_enable_homedirs", "state": true })),
        (
            "seboolean",
            json!({ "name": "httpd_enable_homedirs", "state": true, "persistent": true }),
        ),
        ("sefcontext", json!({ "target": "/srv/web(/.*)?", "setype": "httpd_t" })),
        ("selinux_permissive", json!({ "name": "httpd_t", "permissive": true })),
        ("selinux_permissive", json!({ "name": "httpd_t", "permissive": false })),
        (
            "seport",
            json!({ "ports": [8080, "9000-9010"], "proto": "tcp", "setype": "http_port_t" }),
        ),
        (
            "seport",
            json!({ "ports": "8080", "proto": "tcp", "setype": "http_port_t", "state": "absent" }),
        ),
    ] {
        assert!(run(module, arguments.clone(), home), "{module} {arguments}");
        assert!(!run(module, arguments.clone(), home), "a second time: {module} {arguments}");
    }
    let read = |file: &str| fs::read_to_string(home.join(file)).unwrap();
    assert_eq!(read("context"), "system_u:object_r:httpd_t:s0\n");
    assert_eq!(read("rules"), "running service=http\npermanent service=http\n");
    assert_eq!(read("boolean"), "on on\n");
    assert_eq!(read("ports"), "9000-9010\n");
    assert_eq!(read("contexts"), "/srv/web(/.*)?    all files    system_u:object_r:httpd_t:s0\n");

    assert!(run("copy", json!({ "dest": page, "content": "new" }), home));
    assert_eq!(
        read("context"),
        "system_u:object_r:httpd_t:s0\n",
        "rewriting the file keeps its SELinux type"
    );
    let closed = json!({ "service": "http", "permanent": true, "state": "disabled" });
    assert!(run("firewalld", closed, home));
    assert_eq!(read("rules"), "running service=http\n");
}
