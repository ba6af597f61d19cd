//! Tests that run whole modules, most of them on files in a temporary folder.

mod acl;
mod apache;
mod archives;
mod certificates;
mod check_mode;
mod copies;
mod databases;
mod docker;
mod expect;
mod fakes;
mod files;
mod oracle;
mod packages;
mod programs;
mod redhat;
mod systemd;
mod users;
pub mod web;

use crate::background::{launch, start_with};
use crate::{Arguments, Attachment, Call, PredictedFiles, Worker, names};
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;

/// Runs a module on this machine, and returns its result.
fn run(module: &str, arguments: Value) -> Map<String, Value> {
    Worker::default().run(call(module, arguments), None).0
}

/// A call of `module` with `arguments`. All other fields have their defaults.
fn call(module: &str, arguments: Value) -> Call {
    let Value::Object(arguments) = arguments else { panic!("no arguments") };
    Call { module: module.to_owned(), arguments, ..Call::default() }
}

/// Runs a module in check mode. `predicted` has the files as earlier calls would have left them.
fn check(module: &str, arguments: Value, predicted: &mut PredictedFiles) -> Map<String, Value> {
    let predicted_before = std::mem::take(predicted);
    let call = Call { check: true, predicted: predicted_before, ..call(module, arguments) };
    let (result, predicted_after) = Worker::default().run(call, None);
    *predicted = predicted_after;
    result
}

#[test]
fn names_of_modules_are_unique() {
    let all: BTreeSet<&str> = names().collect();
    assert_eq!(all.len(), names().count());
    assert!(crate::find("ansible.builtin.copy").is_some() && crate::find("x.y.copy").is_none());
    // The MySQL modules have moved to another collection. Both names must work.
    for name in ["community.mysql.mysql_user", "ansible.mysql.mysql_user"] {
        assert!(crate::find(name).is_some(), "{name}");
    }
}

#[test]
fn a_second_run_changes_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name).display().to_string();
    for (module, arguments) in [
        ("file", json!({"path": path("d"), "state": "directory", "mode": "0750"})),
        ("copy", json!({"dest": path("d/f"), "content": "one\ntwo\n", "mode": "u=rw,go="})),
        ("lineinfile", json!({"path": path("d/f"), "line": "three", "insertafter": "^one"})),
        ("blockinfile", json!({"path": path("d/f"), "block": "x\ny", "insertbefore": "^two"})),
        ("replace", json!({"path": path("d/f"), "regexp": "^tw(.)$", "replace": "TW\\1"})),
        ("file", json!({"path": path("l"), "src": path("d/f"), "state": "link"})),
        ("ini_file", json!({"path": path("i"), "section": "s", "option": "o", "value": "1"})),
    ] {
        let first = run(module, arguments.clone());
        assert_eq!(first["changed"], true, "{module}: {first:?}");
        let second = run(module, arguments);
        assert_eq!(second["changed"], false, "{module}: {second:?}");
    }
    let text = fs::read_to_string(path("d/f")).unwrap();
    let block = "# BEGIN ANSIBLE MANAGED BLOCK\nx\ny\n# END ANSIBLE MANAGED BLOCK\n";
    assert_eq!(text, format!("one\nthree\n{block}TWo\n"));
}

#[test]
fn command_and_shell_return_the_same_fields_as_in_ansible() {
    let result = run("shell", json!({"_raw_params": "printf 'a\\n\\nb\\n\\n'; exit 3"}));
    assert_eq!(result["stdout_lines"], json!(["a", "", "b"]));
    assert_eq!(
        (&result["rc"], &result["failed"], &result["changed"]),
        (&json!(3), &json!(true), &json!(true))
    );
    let result = run("command", json!({"_raw_params": "cat", "stdin": "x"}));
    assert_eq!((&result["stdout"], &result["cmd"]), (&json!("x"), &json!(["cat"])));
    assert_eq!(run("command", json!({"_raw_params": "ls", "creates": "/et?"}))["rc"], 0);
    let relative = json!({"_raw_params": "false", "creates": "hosts", "chdir": "/etc"});
    assert_eq!(run("command", relative)["stdout"], "skipped, since hosts exists");
    let words = run("command", json!({"_raw_params": "printf %s ~/x/"}))["stdout"].to_string();
    assert!(words.ends_with("/x/\"") && !words.contains('~'), "{words}");
    assert!(
        run("command", json!({"_raw_params": "/no/such"}))["msg"]
            .to_string()
            .contains("No such file")
    );
}

#[test]
fn stdout_lines_is_added_to_any_result_with_stdout() {
    let result = run("uri", json!({"url": "http://localhost/", "creates": "/"}));
    assert_eq!(result["stdout_lines"], json!(["skipped, since '/' exists"]));
    let arguments = json!({"argv": ["printf", "a\\r\\nb\\rc\\n\\n"], "strip_empty_ends": false});
    assert_eq!(run("command", arguments)["stdout_lines"], json!(["a", "b", "c", ""]));
}

#[test]
fn custom_modules_read_their_arguments_from_a_file() {
    // `own:` marks custom modules, whose program is the first attachment.
    let script = "#!/bin/sh\n. \"$1\"\nprintf '{\"answer\": \"%s\"}' \"$text\"\n";
    // The file with the arguments must not overwrite a module with the name `args`.
    for name in ["own:greet", "own:args"] {
        let content = Some(script.as_bytes().to_vec());
        let file = Attachment { content, mode: 0o755, ..Attachment::default() };
        let call = Call { attachments: vec![file], ..call(name, json!({ "text": "hello" })) };
        let (result, _) = Worker::default().run(call, None);
        assert_eq!(result["answer"], "hello", "{name}: {result:?}");
    }
}

#[test]
fn arguments_are_checked() {
    let message = |arguments| run("file", arguments)["msg"].as_str().unwrap().to_owned();
    assert!(message(json!({"path": "/x", "stat": "file"})).contains("did you mean 'state'?"));
    assert!(message(json!({"path": "/x", "state": "gone"})).contains("must be one of"));
    assert!(message(json!({"state": "absent"})).contains("missing required arguments: path"));
    assert!(
        message(json!({"path": "/x", "recurse": "perhaps"}))
            .contains("cannot be converted to bool")
    );
}

#[test]
fn list_is_rejected_for_a_string_argument() {
    for module in ["service", "user"] {
        let raw_arguments = Map::from_iter([("name".to_owned(), json!(["a", "b"]))]);
        let error =
            Arguments::new(crate::find(module).unwrap(), raw_arguments, "/root").unwrap_err();
        let message = "argument 'name' is of type list and cannot be converted to str";
        assert_eq!(error.to_string(), message);
    }
}

#[test]
fn facts_have_the_names_that_playbooks_use() {
    let result = run("setup", json!({}));
    let facts = result["ansible_facts"].as_object().unwrap();
    for name in ["os_family", "distribution", "hostname", "interfaces", "service_mgr", "pkg_mgr"] {
        assert!(!facts[&format!("ansible_{name}")].is_null(), "{name}");
    }
    assert_eq!(
        run("setup", json!({"filter": "ansible_os*"}))["ansible_facts"].as_object().unwrap().len(),
        1
    );
}

#[test]
fn the_documentation_lists_all_modules() {
    let page = include_str!("../../../docs/provision/playbooks.md");
    let table = page.lines().skip_while(|line| *line != "| for | modules |").skip(2);
    let rows = table.take_while(|line| line.starts_with('|'));
    let documented: BTreeSet<&str> =
        rows.flat_map(|row| row.split('`').skip(1).step_by(2)).collect();
    assert_eq!(documented, names().collect());
}

#[test]
fn background_tasks_need_the_path_of_the_program() {
    let call = Call { module: "ping".to_owned(), is_detached: true, ..Call::default() };
    let (result, _) = Worker::default().run(call, None);
    assert!(result["msg"].to_string().contains("in the background"), "{result:?}");
    for (id, message) in [("../x", "is not the id of a job"), ("j0.0", "could not find job")] {
        assert!(run("async_status", json!({"jid": id}))["msg"].to_string().contains(message));
    }
}

/// If `start` returned before the task runs, closing the SSH session could kill the task.
#[test]
fn start_returns_only_after_the_background_task_has_begun() {
    let home = tempfile::tempdir().unwrap();
    let program = home.path().join("program");
    let start = |script: &str| {
        fs::write(&program, format!("#!/bin/sh\n{script}\n")).unwrap();
        fs::set_permissions(&program, fs::Permissions::from_mode(0o700)).unwrap();
        let ping = call("ping", json!({}));
        let started = start_with(ping, home.path().to_str().unwrap(), Some(&program), launch);
        let results = fs::read_dir(home.path().join(".ansible_async")).unwrap().count();
        (started.is_ok(), results)
    };
    // The first output of the program means that the task has begun.
    assert_eq!(start("cat >/dev/null; exit 1"), (false, 0));
    assert_eq!(start("cat >$0.call; echo"), (true, 1));
    assert!(fs::read_to_string(home.path().join("program.call")).unwrap().contains("ping"));
}

/// If the module did not check the length, the kernel would refuse the name only after the module
/// has written it to `/etc/hostname`.
#[test]
fn a_host_name_that_is_too_long_is_refused() {
    let mut predicted = PredictedFiles::default();
    let result = check("hostname", json!({ "name": "a".repeat(65) }), &mut predicted);
    assert!(result["msg"].to_string().contains("at most 64 characters"), "{result:?}");
}

#[test]
fn timezone_rejects_paths_outside_the_zoneinfo_folder() {
    let mut predicted = PredictedFiles::default();
    for name in ["/etc/passwd", "../../../etc/passwd"] {
        let result = check("timezone", json!({"name": name}), &mut predicted);
        assert_eq!(result["failed"], true, "{name}: {result:?}");
    }
}

#[test]
fn manual_says_why_each_ignored_argument_is_harmless() {
    let page = include_str!("../../../docs/provision/file-modules.md");
    let table = page.split_once("## Arguments without effect").unwrap().1;
    let arguments = crate::registry::ALL.iter().flat_map(|module| module.arguments().concat());
    for argument in arguments.filter(|argument| argument.is_ignored) {
        assert!(table.contains(&format!("`{}`", argument.name)), "{}", argument.name);
    }
}

#[test]
fn rsync_path_names_a_user_or_needs_the_original() {
    for (command, expected) in [
        ("/usr/local/bin/rsync", Some(None)),
        ("mkdir -p /srv/a && nice -n 19 ionice -c3 rsync", Some(None)),
        ("sudo rsync", Some(Some("root"))),
        ("/usr/bin/sudo -H -u web /usr/bin/rsync", Some(Some("web"))),
        ("docker exec -i web rsync", None),
        ("cd /srv && rsync", None),
        ("rsync --fake-super", None),
    ] {
        let user = crate::user_of_rsync(command).ok();
        assert_eq!(user.as_ref().map(Option::as_deref), expected, "{command}");
    }
}

#[test]
fn edits_keep_what_the_task_does_not_name() {
    let folder = tempfile::tempdir().unwrap();
    let (file, empty) = (folder.path().join("file"), folder.path().join("empty"));
    fs::create_dir(&empty).unwrap();
    fs::write(&file, "/dev/a /data/ xfs defaults 0 0 # disk\nk = 1\n").unwrap();
    for (module, arguments) in [
        (
            "mount",
            json!({ "fstab": file, "path": "/data/", "src": "/dev/a", "fstype": "xfs", "state": "present" }),
        ),
        ("mount", json!({ "fstab": file, "path": empty, "state": "absent" })),
        ("ini_file", json!({ "path": file, "option": "k", "exclusive": false, "state": "absent" })),
    ] {
        let result = run(module, arguments);
        assert_eq!((&result["changed"], result.get("failed")), (&json!(false), None), "{result:?}");
    }
    assert!(empty.exists());
}
