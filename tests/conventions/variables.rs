//! Checks that `docs/reference/configuration.md` lists exactly the variables that the code reads.

use super::documents::MANUAL;
use super::markdown::{Document, code};
use super::repository;
use std::collections::BTreeSet;

/// Words that only look like variables: the bare prefix, metrics, log targets, names in an agent's state,
/// and an `ansible.cfg` setting.
const EXCEPTIONS: [&str; 11] = [
    "mesoform_",
    "mesoform_dialect",
    "mesoform_job_errors_total",
    "mesoform_job_last_success_timestamp_seconds",
    "mesoform_job_problem",
    "mesoform_job_successes_total",
    "mesoform_joined",
    "mesoform_master",
    "mesoform_obstacles",
    "mesoform_quorum_level",
    "mesoform_quorum_newest_level",
];

#[test]
fn every_variable_is_documented() {
    let known = constants("src/provision/cluster/spec/variables.rs", "KNOWN_VARIABLES");
    let known: BTreeSet<String> = known.iter().map(|name| format!("mesoform_{name}")).collect();
    compare(&known, &listed("mesoform_"));
    compare(&constants("src/provision/inventory/connection/mod.rs", "NAMES"), &listed("ansible_"));
}

#[test]
fn documents_use_variables_that_exist() {
    let known = listed("mesoform_");
    // The names on this page are those of metrics.
    let pages = MANUAL
        .into_iter()
        .flat_map(Document::pages)
        .filter(|page| !page.path.ends_with("monitoring.md"));
    for document in pages.chain([Document::read("README.md")]) {
        for name in words(&document.text).filter(|word| word.starts_with("mesoform_")) {
            let exists = known.contains(name) || EXCEPTIONS.contains(&name);
            assert!(exists, "{}: the variable {name} does not exist", document.path.display());
        }
    }
}

fn compare(known: &BTreeSet<String>, listed: &BTreeSet<String>) {
    let missing: Vec<&String> = known.difference(listed).collect();
    assert!(missing.is_empty(), "docs/reference/configuration.md does not list {missing:?}");
    let unknown: Vec<&String> = listed.difference(known).collect();
    assert!(
        unknown.is_empty(),
        "docs/reference/configuration.md lists {unknown:?}, which the code does not read"
    );
}

/// Names in the first two columns of the tables. The second column has alternative names.
fn listed(prefix: &str) -> BTreeSet<String> {
    let page = Document::read("docs/reference/configuration.md");
    let rows = page.rows();
    let cells = rows.iter().filter(|row| row[0].starts_with(&format!("`{prefix}")));
    let names = cells.flat_map(|row| row.iter().take(2)).flat_map(|cell| code(cell));
    names.filter(|name| name.starts_with(prefix)).map(str::to_owned).collect()
}

/// The strings of a constant array in a source file.
pub fn constants(file: &str, name: &str) -> BTreeSet<String> {
    let source = std::fs::read_to_string(repository().join(file)).unwrap();
    let list = source.split_once(&format!("const {name}: &[&str] = &["));
    let (_, list) = list.unwrap_or_else(|| panic!("{file} has no list {name}"));
    let list = list.split("];").next().unwrap();
    list.split('"').skip(1).step_by(2).map(str::to_owned).collect()
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_')
}
