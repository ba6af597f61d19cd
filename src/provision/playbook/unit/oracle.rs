//! Runs the same plays with mesoform and with Ansible, and compares task lines, results and files.

use super::ansible::{Line, Version, is_long_run, lines_of};
use super::harness::Site;
use crate::run::RunOptions;
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

const PLAYS: [(&str, &str); 4] = [
    ("templates", include_str!("ansible/templates.yml")),
    ("flow", include_str!("ansible/flow.yml")),
    ("files", include_str!("ansible/files.yml")),
    ("roles", include_str!("ansible/roles.yml")),
];

const ROLES: [(&str, &str); 9] = [
    ("roles/base/defaults/main.yml", include_str!("ansible/roles/base/defaults/main.yml")),
    ("roles/base/tasks/main.yml", include_str!("ansible/roles/base/tasks/main.yml")),
    ("roles/web/defaults/main.yml", include_str!("ansible/roles/web/defaults/main.yml")),
    ("roles/web/handlers/main.yml", include_str!("ansible/roles/web/handlers/main.yml")),
    (
        "roles/web/meta/argument_specs.yml",
        include_str!("ansible/roles/web/meta/argument_specs.yml"),
    ),
    ("roles/web/meta/main.yml", include_str!("ansible/roles/web/meta/main.yml")),
    ("roles/web/tasks/main.yml", include_str!("ansible/roles/web/tasks/main.yml")),
    ("roles/web/tasks/other.yml", include_str!("ansible/roles/web/tasks/other.yml")),
    ("roles/web/vars/main.yml", include_str!("ansible/roles/web/vars/main.yml")),
];

/// A site with all plays. Each play runs on its own host, which is named after the play. In the
/// plays, `HOST` is replaced by that name, and `OUT` by the folder for the results.
fn site(out: &Path) -> Site {
    let text = |name: &str, text: &str| {
        text.replace("HOST", name).replace("OUT", &out.display().to_string())
    };
    let all: String = PLAYS.iter().map(|(name, play)| text(name, play)).collect();
    Site::new(&[&[("site.yml", &all[..])], &ROLES[..]].concat())
}

/// All files below a folder: their modes and contents.
fn tree(folder: &Path) -> BTreeMap<PathBuf, String> {
    use std::os::unix::fs::PermissionsExt as _;
    let mut files = BTreeMap::new();
    let mut pending = vec![folder.to_owned()];
    while let Some(current_folder) = pending.pop() {
        for entry in std::fs::read_dir(&current_folder).unwrap() {
            let path = entry.unwrap().path();
            let found = std::fs::symlink_metadata(&path).unwrap();
            let mode = found.permissions().mode();
            let content = if found.is_dir() {
                pending.push(path.clone());
                String::new()
            } else {
                std::fs::read_to_string(&path).unwrap()
            };
            files.insert(
                path.strip_prefix(folder).unwrap().to_owned(),
                format!("{mode:o}\n{content}"),
            );
        }
    }
    files
}

/// The results of a run.
#[derive(Debug, PartialEq, serde::Serialize, serde::Deserialize)]
struct RunResults {
    lines: Vec<Line>,
    /// The JSON that each play writes at its end.
    results: BTreeMap<String, Value>,
    tree: BTreeMap<PathBuf, String>,
}

impl RunResults {
    fn new(lines: Vec<Line>, out: &Path) -> Self {
        let read = |name: &str| {
            let text = std::fs::read_to_string(out.join(format!("{name}.json")));
            text.map_or(Value::Null, |text| serde_json::from_str(&text).unwrap())
        };
        let results = PLAYS.iter().map(|(name, _)| ((*name).to_owned(), read(name))).collect();
        Self { lines, results, tree: tree(&out.join("tree")) }
    }

    fn assert_matches(&self, expected: &Self) {
        let mut wrong = Vec::new();
        for (name, expected) in &expected.results {
            for (key, expected) in expected.as_object().into_iter().flatten() {
                let actual = &self.results[name][key];
                if actual != expected {
                    wrong.push(format!("{name}: {key}\n  ansible {expected}\n  actual  {actual}"));
                }
            }
        }
        assert!(wrong.is_empty(), "{}", wrong.join("\n"));
        let lines = |results: &Self| -> String {
            results
                .lines
                .iter()
                .map(|(task, host, status)| format!("{host}: {task}: {status}\n"))
                .collect()
        };
        assert_same_lines(&lines(expected), &lines(self));
        assert_eq!(self, expected);
    }
}

/// Asserts that the texts are equal. The failure message lists the lines that only one text has.
fn assert_same_lines(expected: &str, actual: &str) {
    let only = |one: &str, other: &str| -> String {
        one.lines()
            .filter(|line| !other.lines().any(|o| o == *line))
            .map(|l| format!("\n  {l}"))
            .collect()
    };
    let (missing, more) = (only(expected, actual), only(actual, expected));
    assert!(
        expected == actual,
        "only in Ansible:{missing}\nonly in the actual output:{more}\ncomplete actual output:\n{actual}"
    );
}

fn recorded_results_path() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("unit/ansible/answers.json")
}

#[test]
fn plays_do_the_same_as_in_ansible() {
    let out = tempfile::tempdir().unwrap();
    let hosts: String = PLAYS.iter().map(|(name, _)| format!("{name}\n")).collect();
    let log = site(out.path()).run_with(&hosts, RunOptions::default()).normalized();
    let expected = std::fs::read_to_string(recorded_results_path()).unwrap();
    RunResults::new(lines_of(&log), out.path())
        .assert_matches(&serde_json::from_str(&expected).unwrap());
}

/// Checks that Ansible still gives the results recorded in `answers.json`. Ansible takes a minute,
/// so this test needs `MESOFORM_LONG`. With `MESOFORM_RECORD_ANSWERS`, it rewrites that file.
#[test]
#[ignore = "needs ansible"]
fn recorded_results_match_ansible() {
    let records = std::env::var_os("MESOFORM_RECORD_ANSWERS").is_some();
    if !records && !is_long_run() {
        return;
    }
    let Some(ansible) = Version::Current.install() else { return };
    let out = tempfile::tempdir().unwrap();
    let site = site(out.path());
    let hosts: String = PLAYS.iter().map(|(name, _)| format!("{name}\n")).collect();
    let results = RunResults::new(ansible.run(&site, &hosts, &[]).lines, out.path());
    if records {
        let text = serde_json::to_string_pretty(&results).unwrap();
        return std::fs::write(recorded_results_path(), text + "\n").unwrap();
    }
    let known = std::fs::read_to_string(recorded_results_path()).unwrap();
    results.assert_matches(&serde_json::from_str(&known).unwrap());
}
