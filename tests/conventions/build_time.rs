//! Rules that keep the build of the tests short.

use super::cargo;
use serde_json::Value;
use std::collections::BTreeSet;

/// Cargo compiles a library again for other features, and then all crates that depend on it.
#[test]
fn tests_reuse_the_libraries_of_cargo_run() {
    let libraries = |selection: &str| -> BTreeSet<String> {
        let line = format!("tree --locked --prefix=none --format={{p}}:{{f}} {selection}");
        let tree = cargo(&line.split(' ').collect::<Vec<_>>());
        tree.lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
    };
    let target = format!("--target={}-unknown-linux-gnu", std::env::consts::ARCH);
    // A library can have other features in macros and build scripts. The first comparison leaves those out.
    for edges in ["normal,no-proc-macro", "normal,build"] {
        let of_run = libraries(&format!("{target} --edges={edges}"));
        let of_tests = libraries(&format!("{target} --edges={edges},dev --workspace"));
        let different: Vec<_> = of_run.difference(&of_tests).collect();
        assert!(
            different.is_empty(),
            "the tests enable more features; enable them in src/mesoform/Cargo.toml, too: {different:#?}"
        );
    }
}

#[test]
fn crates_have_one_integration_program_and_no_doctests() {
    let metadata = cargo(&["metadata", "--format-version=1", "--no-deps"]);
    let metadata: Value = serde_json::from_str(&metadata).unwrap();
    for package in metadata["packages"].as_array().unwrap() {
        let (name, targets) = (&package["name"], package["targets"].as_array().unwrap());
        let programs =
            targets.iter().filter(|it| it["kind"][0] == "test" && it["name"] != "stories");
        assert!(programs.count() <= 1, "{name}: make the files in `tests` modules of one program");
        // nextest would not run them, so neither would CI.
        assert!(targets.iter().all(|it| it["doctest"] == false), "{name}: set `doctest = false`");
    }
}
