//! Runs plays whose meaning depends on the version of Ansible. Both mesoform and the matching
//! Ansible versions must give the results in `ansible/dialects/cases.yml`.

use super::ansible::{Line, Version, is_long_run, lines_of};
use super::harness::Site;
use crate::run::RunOptions;
use crate::{Dialect, LoadOptions, Tags, load, yaml};
use mesoform_modules::text_of;
use serde_json::{Value, json};
use std::path::Path;

const FILES: [(&str, &str); 7] = [
    ("braces.txt", include_str!("ansible/dialects/braces.txt")),
    ("part.yml", include_str!("ansible/dialects/part.yml")),
    ("play.yml", include_str!("ansible/dialects/play.yml")),
    ("roles/once/handlers/main.yml", include_str!("ansible/dialects/roles/once/handlers/main.yml")),
    ("roles/once/tasks/main.yml", include_str!("ansible/dialects/roles/once/tasks/main.yml")),
    ("steps.yml", include_str!("ansible/dialects/steps.yml")),
    ("templates/managed.j2", include_str!("ansible/dialects/templates/managed.j2")),
];

const SKIPPED_TAG: &str = "skip";

struct Case {
    /// The name of the case, which is also the name of its host.
    name: String,
    fields: Value,
}

impl Case {
    fn all() -> Vec<Self> {
        let cases = parse(include_str!("ansible/dialects/cases.yml"));
        let cases = cases.as_object().unwrap().clone();
        cases.into_iter().map(|(name, fields)| Self { name, fields }).collect()
    }

    fn play(&self) -> Value {
        let tasks = || json!({ "tasks": self.fields["tasks"] });
        let mut play = self.fields.get("play").cloned().unwrap_or_else(tasks);
        if play.get("include").is_none() {
            play["hosts"] = json!(self.name);
            play["gather_facts"] = json!(false);
            play["vars"] = parse(include_str!("ansible/dialects/vars.yml"));
        }
        play
    }

    /// The expected results, or `None` if the dialect refuses the play.
    fn expected(&self, dialect: Dialect) -> Option<Vec<Line>> {
        let results = &self.fields[dialect.to_string()];
        if results == "refused" {
            return None;
        }
        let pairs = results.as_array().unwrap().iter().flat_map(|pair| pair.as_object().unwrap());
        Some(
            pairs
                .map(|(task, status)| (task.clone(), self.name.clone(), text_of(status)))
                .collect(),
        )
    }

    fn applies_to(&self, version: Version) -> bool {
        let number = match version {
            Version::V1_9 => 1.9,
            Version::V2_7 => 2.7,
            Version::Current => 2.19,
        };
        let except_versions = self.fields["except_versions"].as_array();
        except_versions.is_none_or(|versions| !versions.contains(&json!(number)))
    }
}

fn parse(text: &str) -> Value {
    yaml::document(text, &Path::new("cases").into()).unwrap().unwrap().top.value()
}

fn site(plays: &[Value]) -> Site {
    Site::new(&[&[("site.yml", json!(plays).to_string().as_str())], &FILES[..]].concat())
}

#[test]
fn dialects_have_the_results_of_their_versions() {
    let mut wrong = Vec::new();
    for case in Case::all() {
        for dialect in [Dialect::Legacy, Dialect::Modern] {
            let site = site(&[case.play()]);
            let tags = Tags { skip: vec![SKIPPED_TAG.to_owned()], ..Tags::default() };
            let options = LoadOptions { dialect: Some(dialect), tags, ..LoadOptions::default() };
            let lines = load(&[site.path("site.yml")], &options).ok().map(|_| {
                let options = RunOptions { load: options, ..RunOptions::default() };
                lines_of(&site.run_with(&case.name, options).normalized())
            });
            if lines != case.expected(dialect) {
                wrong.push(format!("{}, {dialect}: {lines:?}", case.name));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

fn compare_with(version: Version) {
    let Some(ansible) = is_long_run().then(|| version.install()).flatten() else { return };
    let mut cases = Case::all();
    cases.retain(|case| case.applies_to(version) && case.expected(version.dialect()).is_some());
    let site = site(&cases.iter().map(Case::play).collect::<Vec<_>>());
    let hosts: String = cases.iter().map(|case| format!("{}\n", case.name)).collect();
    let log = ansible.run(&site, &hosts, &["--skip-tags", SKIPPED_TAG]);
    for case in cases {
        let lines = log.lines.iter().filter(|(_, host, _)| *host == case.name).cloned().collect();
        assert_eq!(Some(lines), case.expected(version.dialect()), "Ansible on the left");
    }
}

#[test]
#[ignore = "needs ansible"]
fn ansible_1_9_has_the_legacy_results() {
    compare_with(Version::V1_9);
}

#[test]
#[ignore = "needs ansible"]
fn ansible_2_7_has_the_legacy_results() {
    compare_with(Version::V2_7);
}

#[test]
#[ignore = "needs ansible"]
fn current_ansible_has_the_modern_results() {
    compare_with(Version::Current);
}
