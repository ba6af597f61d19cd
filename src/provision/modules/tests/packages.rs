//! Modules for packages, with the fakes in `packages/`.

use super::fakes::{self, PACKAGES};
use super::web::{response, serve, serve_untrusted};
use crate::{Call, Worker, find, static_argument_errors};
use serde_json::{Map, Value, json};
use std::fs;

/// The name, architecture, version and state of each installed package, and the virtual packages that it provides.
const INSTALLED: &str = "jq\tamd64\t1.9-1\tinstalled\t\n\
                         libc6\tamd64\t2.36\tinstalled\t\n\
                         tzdata\tall\t2024a\tinstalled\tgit (= 1), timezones\n";

/// The version of each package that apt can install.
const AVAILABLE: &str = "git 2.39.5\njq 1.10-1\n";

/// Runs a module, and returns the commands that change packages.
fn changes(module: &str, arguments: Value) -> String {
    let (result, commands) = run(module, arguments);
    assert_ne!(result.get("failed"), Some(&json!(true)), "{result:?}");
    commands
}

/// The result of a module, and the commands that change packages.
fn run(module: &str, arguments: Value) -> (Map<String, Value>, String) {
    run_call(super::call(module, arguments))
}

fn run_call(call: Call) -> (Map<String, Value>, String) {
    run_with_errors(call, &[])
}

/// The first calls of the package manager fail, each with one of `errors`.
fn run_with_errors(call: Call, errors: &[&str]) -> (Map<String, Value>, String) {
    let home = tempfile::tempdir().unwrap();
    fs::write(home.path().join("errors"), errors.join("\n")).unwrap();
    fakes::write(PACKAGES, home.path());
    fs::write(home.path().join("installed"), INSTALLED).unwrap();
    fs::write(home.path().join("available"), AVAILABLE).unwrap();
    let location = home.path().display().to_string();
    let path = format!("{location}:/usr/bin:/bin");
    // The test servers are on this machine, and need no proxy.
    let proxies = ["http_proxy", "https_proxy"].map(|name| (name, String::new()));
    let environment = [("PATH", path), ("HOME", location)].into_iter().chain(proxies);
    let environment = environment.map(|(name, value)| (name.to_owned(), value)).collect();
    let call = Call { environment, ..call };
    let result = Worker::default().run(call, None).0;
    (result, fs::read_to_string(home.path().join("log")).unwrap_or_default())
}

/// `tzdata` provides both names.
#[test]
fn apt_installs_a_real_package_that_another_one_provides() {
    assert_eq!(changes("apt", json!({ "name": "git" })), "apt-get install git\n");
    assert_eq!(changes("apt", json!({ "name": "timezones" })), "");
}

#[test]
fn apt_compares_versions_and_architectures() {
    for (name, commands) in [
        ("jq>=1.6", ""),
        ("jq>=1.10", "apt-get install jq\n"),
        ("git>=2.39", "apt-get install git\n"),
        ("git==2.39", "apt-get install git=2.39\n"),
        ("jq=1.9*", ""),
        ("jq=1.10*", "apt-get install jq=1.10*\n"),
        ("libc6:amd64", ""),
        ("libc6:i386", "apt-get install libc6:i386\n"),
        ("tzdata:amd64", ""),
    ] {
        assert_eq!(changes("apt", json!({ "name": name })), commands, "{name}");
    }
}

/// This crate keeps at most 64 MiB of a response in memory, so it must write the package to a file.
#[test]
fn apt_installs_large_packages_from_urls() {
    let address = serve(|_| response("200 OK", "", &"x".repeat(65 << 20)));
    let commands = changes("apt", json!({ "deb": format!("http://{address}/web.deb") }));
    let name = commands.strip_prefix("apt-get install ").unwrap().trim_end();
    assert!(name.ends_with("/package.deb"), "{commands}");
}

#[test]
fn apt_refuses_versions_that_are_not_available() {
    for name in ["jq>=1.11", "git>=3", "nosuch>=1"] {
        for state in ["present", "latest"] {
            let (result, commands) = run("apt", json!({ "name": ["git", name], "state": state }));
            let message = format!("no available installation candidate for {name}");
            assert_eq!((&result["msg"], &commands[..]), (&json!(message), ""), "{state}");
        }
    }
    let newer_than_available = json!({ "name": "libc6>=2.30", "state": "latest" });
    assert_eq!(changes("apt", newer_than_available), "");
}

#[test]
fn apt_removes_only_the_version_that_a_task_names() {
    for (name, commands) in [
        ("jq", "apt-get remove jq\n"),
        ("jq=1.9-1", "apt-get remove jq\n"),
        ("jq=1.6*", ""),
        ("git", ""),
    ] {
        let arguments = json!({ "name": name, "state": "absent" });
        assert_eq!(changes("apt", arguments), commands, "{name}");
    }
}

#[test]
fn dnf_installs_older_versions_only_if_the_task_allows_it() {
    for (name, allows, commands) in [
        ("jq-1.8", false, ""),
        ("jq-1.8", true, "dnf install jq-1.8\n"),
        ("jq-1.10", false, "dnf install jq-1.10\n"),
        ("http://example.com/jq-1.8-1.noarch.rpm", false, ""),
    ] {
        let arguments = json!({ "name": name, "allow_downgrade": allows });
        assert_eq!(changes("dnf", arguments), commands, "{name} {allows}");
    }
}

#[test]
fn dnf_lists_packages_and_repositories() {
    for (what, commands) in [
        ("installed", "dnf list --installed\n"),
        ("updates", "dnf list --upgrades\n"),
        ("nginx", "dnf list nginx\n"),
        ("repos", "dnf repolist\n"),
    ] {
        let (result, log) = run("dnf", json!({ "list": what }));
        assert_eq!((&result["changed"], &log[..]), (&json!(false), commands), "{result:?}");
        assert!(result["results"].is_array(), "{result:?}");
    }
}

#[test]
fn dnf_removes_groups_and_packages_that_match_a_pattern() {
    for (name, state, commands) in [
        ("j*", "absent", "dnf remove j*\n"),
        ("j*", "present", ""),
        ("git*", "absent", ""),
        ("@web", "absent", "dnf remove @web\n"),
    ] {
        let arguments = json!({ "name": name, "state": state });
        assert_eq!(changes("dnf", arguments), commands, "{name} {state}");
    }
}

#[test]
fn check_mode_asks_dnf_whether_a_group_would_change() {
    for state in ["present", "latest", "absent"] {
        let arguments = json!({ "name": "@web", "state": state });
        let call = Call { check: true, ..super::call("dnf", arguments) };
        let (result, _) = run_call(call);
        assert_eq!(result["changed"], false, "{state}: {result:?}");
    }
}

#[test]
fn dnf_installs_packages_of_servers_with_untrusted_certificates() {
    let address = serve_untrusted(|_| response("200 OK", "", "package"));
    let name = format!("https://{address}/web-1-1.noarch.rpm");
    let commands = changes("dnf", json!({ "name": name, "validate_certs": false }));
    assert!(commands.starts_with("dnf install /") && commands.ends_with(".rpm\n"), "{commands}");
}

#[test]
fn zypper_changes_nothing_if_the_version_is_installed() {
    for (name, changed) in [("jq=1.9", false), ("git=2.39", true)] {
        assert_eq!(run("zypper", json!({ "name": name })).0["changed"], changed, "{name}");
    }
}

#[test]
fn zypper_installs_older_versions_if_the_task_names_one() {
    let install = "zypper install --auto-agree-with-licenses --no-recommends";
    for (arguments, options) in [
        (json!({ "name": "git" }), "git"),
        (json!({ "name": "git=2.39" }), "--oldpackage git=2.39"),
        (json!({ "name": "git", "oldpackage": true }), "--oldpackage git"),
    ] {
        assert_eq!(changes("zypper", arguments), format!("{install} {options}\n"));
    }
}

#[test]
fn pacman_forces_removals_and_refreshes() {
    for (arguments, options) in [
        (json!({ "name": "jq", "state": "absent" }), "--remove jq"),
        (
            json!({ "name": "jq", "state": "absent", "force": true }),
            "--remove --nodeps --nodeps jq",
        ),
        (json!({ "update_cache": true }), "--sync --refresh"),
        (json!({ "update_cache": true, "force": true }), "--sync --refresh --refresh"),
        (json!({ "name": "git", "force": true }), "--sync --needed git"),
    ] {
        let command = format!("pacman --noconfirm --noprogressbar {options}\n");
        assert_eq!(changes("pacman", arguments), command);
    }
}

#[test]
fn package_accepts_all_arguments_of_the_package_managers() {
    for (mut arguments, commands) in [
        (
            json!({ "name": "jq-1.8", "allow_downgrade": true, "disable_plugin": ["x"] }),
            "dnf install jq-1.8\n",
        ),
        (json!({ "update_cache": true, "cache_valid_time": 60 }), "dnf makecache\n"),
        (json!({ "list": "jq" }), "dnf list jq\n"),
    ] {
        arguments["use"] = json!("dnf");
        let errors =
            static_argument_errors(find("package").unwrap(), arguments.as_object().unwrap());
        assert!(errors.is_empty(), "{errors:?}");
        assert_eq!(changes("package", arguments), commands);
    }
    assert_eq!(run("package", json!({ "use": "dnf" })).0["failed"], true);
}

#[test]
fn wildcard_name_upgrades_packages_but_never_installs_all() {
    for (module, name, state, commands) in [
        ("dnf", json!("*"), "present", ""),
        ("dnf", json!("*"), "absent", ""),
        ("dnf", json!("*"), "latest", "dnf upgrade\n"),
        ("dnf", json!(["*", "git"]), "present", "dnf install git\n"),
        ("dnf", json!(["*", "git"]), "latest", "dnf install git\ndnf upgrade\n"),
        ("dnf", json!("jq"), "latest", "dnf install jq\ndnf upgrade jq\n"),
        ("dnf", json!("jq"), "absent", "dnf remove jq\n"),
        ("zypper", json!("*"), "present", ""),
        ("zypper", json!("*"), "absent", ""),
        ("zypper", json!("*"), "latest", "zypper update --auto-agree-with-licenses\n"),
        (
            "zypper",
            json!(["*", "git"]),
            "latest",
            "zypper update --auto-agree-with-licenses\n\
             zypper install --auto-agree-with-licenses --no-recommends git\n",
        ),
        ("zypper", json!(["*", "jq"]), "absent", "zypper remove jq\n"),
    ] {
        let arguments = json!({ "name": name, "state": state });
        assert_eq!(changes(module, arguments.clone()), commands, "{module} {arguments}");
    }
}

/// The fake `apt-get` leaves the package lists as they are.
#[test]
fn apt_reports_no_change_if_an_update_finds_nothing_new() {
    let call = || super::call("apt", json!({ "update_cache": true }));
    let (result, log) = run_call(call());
    assert!(log.contains("apt-get update"), "{log}");
    assert_eq!((&result["changed"], &result["cache_updated"]), (&json!(false), &json!(false)));
    assert_eq!(run_call(Call { check: true, ..call() }).0["changed"], true);
}

const LOCKED: &str = "E: Could not get lock /var/lib/apt/lists/lock. It is held by process 7 (apt)";
const INTERRUPTED: &str = "E: dpkg was interrupted, you must manually run 'dpkg --configure -a'";

#[test]
fn package_managers_wait_for_locks_and_repair_dpkg() {
    let zypper_locked = "System management is locked by the application with pid 7 (zypper).";
    for (module, arguments, error, commands) in [
        ("apt", json!({ "update_cache": true }), LOCKED, "apt-get update"),
        ("zypper", json!({ "name": "jq", "state": "absent" }), zypper_locked, "zypper"),
    ] {
        let (result, log) = run_with_errors(super::call(module, arguments), &[error, error]);
        assert_ne!(result.get("failed"), Some(&json!(true)), "{result:?}");
        assert_eq!(log.matches(commands).count(), 3, "{log}");
    }
    let call = super::call("apt", json!({ "name": "git" }));
    let (result, log) = run_with_errors(call, &[INTERRUPTED]);
    assert_eq!(result["changed"], true, "{result:?}");
    let repair = "dpkg --force-confold --configure -a";
    assert_eq!(log, format!("apt-get install git\n{repair}\napt-get install git\n"));
}

#[test]
fn apt_fails_at_once_if_it_may_not_wait_or_repair() {
    let not_root = "E: Unable to acquire the dpkg frontend lock (/var/lib/dpkg/lock-frontend), \
                    are you root?";
    for (error, lock_timeout, check) in
        [(LOCKED, 0, false), (not_root, 60, false), (INTERRUPTED, 60, true)]
    {
        let call = super::call("apt", json!({ "name": "git", "lock_timeout": lock_timeout }));
        let (result, log) = run_with_errors(Call { check, ..call }, &[error]);
        assert_eq!((&result["failed"], &log[..]), (&json!(true), "apt-get install git\n"));
    }
}
