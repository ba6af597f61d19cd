//! Compares results and files with those of Ansible's own modules, which `answers.json` contains. `ask_ansible.py` runs
//! the same calls with Ansible. `programs/` has fakes of the programs that would change the machine.

use super::fakes::{self, PROGRAMS};
use crate::{Call, Pattern, Worker};
use serde::Deserialize;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

#[derive(Deserialize)]
struct Case {
    name: String,
    module: String,
    args: Value,
    /// The files before the first call, with their contents. `null`: a folder.
    #[serde(default)]
    files: BTreeMap<String, Option<String>>,
    /// A shell script that runs before the first call.
    setup: Option<String>,
    /// Fields, files and phases (`check`, `first`, `second`, `tree`) in which mesoform differs from
    /// Ansible on purpose, with the reasons. `answers.json` does not contain them.
    #[serde(default)]
    ignore: BTreeMap<String, String>,
}

/// Patterns for names and contents that differ in each run, with their placeholders.
static NONDETERMINISTIC: LazyLock<[(Pattern, &str); 3]> = LazyLock::new(|| {
    [
        (r"\.\d+\.\d{4}-\d\d-\d\d@\d\d:\d\d:\d\d~", ".BACKUP"),
        (r"\$apr1\$[./0-9A-Za-z]{8}\$[./0-9A-Za-z]{22}", "$apr1$HASH"),
        (r"DIR/(\w+/)?ansible\.\w{8}", r"DIR/\1ansible.RANDOM"),
    ]
    .map(|(pattern, placeholder)| (Pattern::new(pattern).unwrap(), placeholder))
});

/// The folder with the cases and Ansible's recorded results, which this file calls answers.
fn data_folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests")
}

/// Creates the files of a case, and runs its script.
fn prepare(case: &Case, folder: &Path) {
    for (name, text) in &case.files {
        let path = folder.join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        match text {
            Some(text) => fs::write(path, text).unwrap(),
            None => fs::create_dir(path).unwrap(),
        }
    }
    if let Some(script) = &case.setup {
        let mut shell = Command::new("sh");
        shell.args(["-ec", script]).current_dir(folder).env("HOME", folder);
        let output = shell.output().unwrap();
        assert!(output.status.success(), "{}: {output:?}", case.name);
    }
}

/// Runs the module of a case. `programs` is the folder of the fakes.
fn call(case: &Case, folder: &Path, programs: &str, check: bool) -> Value {
    let location = folder.display().to_string();
    let arguments = case.args.to_string().replace("DIR", &location);
    let path = format!("{programs}:/usr/sbin:/usr/bin:/sbin:/bin");
    let call = Call {
        module: case.module.clone(),
        arguments: serde_json::from_str(&arguments).unwrap(),
        check,
        environment: vec![("PATH".to_owned(), path), ("HOME".to_owned(), location)],
        ..Call::default()
    };
    Worker::default().run(call, None).0.into()
}

/// Adds the files in `below` to `found`, recursively. The keys are paths relative to `folder`. The
/// values have the mode, the owner unless it is root, and the content.
fn tree(folder: &Path, below: &Path, found: &mut Map<String, Value>) {
    for entry in fs::read_dir(below).unwrap() {
        let path = entry.unwrap().path();
        let name = path.strip_prefix(folder).unwrap().display().to_string();
        let status = fs::symlink_metadata(&path).unwrap();
        let mut text = format!("{:04o}", status.permissions().mode() & 0o7777);
        if (status.uid(), status.gid()) != (0, 0) {
            text += &format!(" {}:{}", status.uid(), status.gid());
        }
        if path.ends_with(".git") {
            continue;
        }
        let text = if status.is_symlink() {
            format!("-> {}", fs::read_link(&path).unwrap().display())
        } else if status.is_dir() {
            tree(folder, &path, found);
            text + "/"
        } else {
            let content = String::from_utf8(fs::read(&path).unwrap());
            let content = content.ok().filter(|content| !content.contains('\0'));
            format!("{text} {}", content.unwrap_or_else(|| "(binary)".to_owned()))
        };
        found.insert(name, text.into());
    }
}

/// Runs a case in three phases: in check mode, and then twice in normal mode. Returns the three
/// results, and the files afterwards.
fn answers(case: &Case, programs: &str) -> Value {
    let folder = tempfile::tempdir().unwrap();
    prepare(case, folder.path());
    let (check_mode, normal_mode) = (true, false);
    let check = call(case, folder.path(), programs, check_mode);
    let first = call(case, folder.path(), programs, normal_mode);
    let second = call(case, folder.path(), programs, normal_mode);
    let mut files = Map::new();
    tree(folder.path(), folder.path(), &mut files);
    let answers = json!({ "check": check, "first": first, "second": second, "tree": files });
    let text = answers.to_string().replace(&folder.path().display().to_string(), "DIR");
    let mut text = text.replace(programs, "PROGRAMS");
    for (pattern, name) in &*NONDETERMINISTIC {
        text = pattern.replace(&text, name, 0).0;
    }
    serde_json::from_str(&text).unwrap()
}

/// Compares a result of Ansible (`expected`) with that of this crate (`actual`), and appends to `differences`.
/// This crate may return more fields than Ansible.
fn compare(location: &str, expected: &Value, actual: &Value, differences: &mut Vec<String>) {
    match (expected, actual) {
        (Value::Object(expected), Value::Object(actual)) => {
            for (name, value) in expected {
                let actual = actual.get(name).unwrap_or(&Value::Null);
                compare(&format!("{location} {name}"), value, actual, differences);
            }
        }
        (Value::Array(expected), Value::Array(actual)) if expected.len() == actual.len() => {
            // `find` returns files in the order of the file system. `answers.json` has them sorted.
            let mut actual: Vec<&Value> = actual.iter().collect();
            actual.sort_by_key(|value| value.get("path").map(Value::to_string));
            for (expected, actual) in expected.iter().zip(actual) {
                compare(location, expected, actual, differences);
            }
        }
        // Playbooks treat a missing field as false.
        (Value::Bool(false), Value::Null) => {}
        _ if expected == actual => {}
        _ => differences.push(format!("{location}:\n  Ansible  {expected}\n  mesoform {actual}")),
    }
}

/// The recorded results of Ansible, by the names of the cases.
fn recorded() -> BTreeMap<String, Value> {
    serde_json::from_str(include_str!("answers.json")).unwrap()
}

#[test]
#[ignore = "needs root"]
fn results_match_the_recorded_results_of_ansible() {
    if !nix::unistd::geteuid().is_root() {
        return mesoform_skip::skip("the recorded owners of files are root");
    }
    let programs = tempfile::tempdir().unwrap();
    fakes::write(PROGRAMS, programs.path());
    let programs = programs.path().display().to_string();
    let known = recorded();
    let cases: Vec<Case> = serde_json::from_str(include_str!("cases.json")).unwrap();
    let mut differences = Vec::new();
    for case in cases {
        let expected =
            known.get(&case.name).unwrap_or_else(|| panic!("{} is not recorded", case.name));
        let actual = answers(&case, &programs);
        for (phase, expected) in expected.as_object().unwrap() {
            let actual = &actual[phase];
            let location = format!("{} ({phase})", case.name);
            compare(&location, expected, actual, &mut differences);
            if phase == "tree" {
                let files = actual.as_object().unwrap().keys();
                let is_extra = |name: &&String| {
                    expected.get(name).is_none() && !case.ignore.contains_key(*name)
                };
                let extra = files.filter(is_extra);
                differences
                    .extend(extra.map(|name| format!("{location}: only mesoform creates {name}")));
            }
        }
    }
    let count = differences.len();
    assert!(differences.is_empty(), "{}\n{count} differences", differences.join("\n"));
}

/// Runs Ansible only if one of two environment variables is set. With `MESOFORM_LONG`, the test
/// compares Ansible's results with `answers.json`. With `MESOFORM_RECORD_ANSWERS`, it writes them
/// to that file.
#[test]
#[ignore = "needs ansible"]
fn recorded_results_match_ansible() {
    let records = std::env::var_os("MESOFORM_RECORD_ANSWERS").is_some();
    if !records && std::env::var_os("MESOFORM_LONG").is_none() {
        return mesoform_skip::skip("run only with --long");
    }
    let Some(ansible_folder) = mesoform_skip::installed_by("ansible.sh") else { return };
    let mut python = Command::new(ansible_folder.join("python"));
    let output =
        python.arg(data_folder().join("ask_ansible.py")).arg(data_folder().join("cases.json"));
    let output = output.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let answers: BTreeMap<String, Value> = serde_json::from_slice(&output.stdout).unwrap();
    let mut known = recorded();
    if records {
        known.extend(answers);
        let line = |(name, answer): (&String, &Value)| format!("{}: {answer}", json!(name));
        let lines: Vec<String> = known.iter().map(line).collect();
        let text = format!("{{\n{}\n}}\n", lines.join(",\n"));
        return fs::write(data_folder().join("answers.json"), text).unwrap();
    }
    for (name, answer) in answers {
        assert_eq!(known.get(&name), Some(&answer), "{name}");
    }
}
