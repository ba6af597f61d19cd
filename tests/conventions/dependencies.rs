//! Checks that CONTRIBUTING.md lists every dependency with a reason.

use super::{cargo, repository};
use std::collections::BTreeSet;

#[test]
fn dependencies_are_listed_once() {
    let mut listed = BTreeSet::new();
    for name in table() {
        assert!(listed.insert(name.clone()), "CONTRIBUTING.md lists {name} twice");
    }
    let used = direct_dependencies();
    let missing: Vec<&String> = used.difference(&listed).collect();
    assert!(missing.is_empty(), "add these to the table in CONTRIBUTING.md: {missing:?}");
    let unused: Vec<&String> = listed.difference(&used).collect();
    assert!(unused.is_empty(), "remove these from the table in CONTRIBUTING.md: {unused:?}");
}

/// The crates in the first column of the table "Dependencies".
fn table() -> Vec<String> {
    let text = std::fs::read_to_string(repository().join("CONTRIBUTING.md")).unwrap();
    let section = text.split("\n## ").find(|section| section.starts_with("Dependencies"));
    let rows = section.unwrap().lines().filter_map(|line| line.strip_prefix("| "));
    let names = rows.skip(1).filter_map(|row| row.split(" | ").next());
    names.flat_map(|names| names.split(", ")).map(str::to_owned).collect()
}

fn direct_dependencies() -> BTreeSet<String> {
    let metadata = cargo(&["metadata", "--format-version=1", "--no-deps"]);
    let metadata: serde_json::Value = serde_json::from_str(&metadata).unwrap();
    let packages = metadata["packages"].as_array().unwrap().iter();
    packages
        .flat_map(|package| package["dependencies"].as_array().unwrap())
        .map(|dependency| dependency["name"].as_str().unwrap().to_owned())
        .filter(|name| !name.starts_with("mesoform"))
        .collect()
}
