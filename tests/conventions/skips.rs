//! No test is left out without a line in the summary of `tests/run`.

use super::repository;
use std::path::{Path, PathBuf};

/// Code that bypasses the crate `mesoform-skip`, and the function to call instead.
const BYPASSES: &[(&str, &str)] = &[
    ("println!(\"SKIPPED", "skip"),
    ("println!(\"skipped", "skip"),
    ("println!(\"NOT ", "skip"),
    ("var(\"CI\")", "skip_outside_ci"),
    ("../shared", "shared"),
];

#[test]
fn tests_report_skips_and_find_shared_files_with_one_crate() {
    let mut found = Vec::new();
    for (place, line) in lines_of_code() {
        let bypass = BYPASSES.iter().find(|(code, _)| line.contains(code));
        found.extend(bypass.map(|(_, function)| format!("{place}: use mesoform_skip::{function}")));
    }
    assert!(found.is_empty(), "{}", found.join("\n"));
}

/// A name such as `refuses_a_key_that_is_too_long` would move its test to `tests/run --long`.
#[test]
fn no_test_is_long_by_accident() {
    let is_test = |line: &str| line.contains("fn ") && line.contains("too_long() {");
    let lines = lines_of_code().into_iter();
    let found: Vec<String> = lines.filter(|(_, line)| is_test(line)).map(|line| line.0).collect();
    assert!(found.is_empty(), "rename these tests, or they run only with --long: {found:#?}");
}

/// The lines of Rust without those of comments, each with its place.
fn lines_of_code() -> Vec<(String, String)> {
    let mut lines = Vec::new();
    for file in ["src", "tests"].iter().flat_map(|folder| sources(&repository().join(folder))) {
        let path = file.strip_prefix(repository()).unwrap();
        if path.starts_with("tests/skip") || path == Path::new("tests/conventions/skips.rs") {
            continue;
        }
        for (index, line) in std::fs::read_to_string(&file).unwrap().lines().enumerate() {
            if !line.trim_start().starts_with("//") {
                lines.push((format!("{}:{}", path.display(), index + 1), line.to_owned()));
            }
        }
    }
    lines
}

pub fn sources(folder: &Path) -> Vec<PathBuf> {
    let paths = folder.read_dir().unwrap().map(|entry| entry.unwrap().path());
    let paths = paths.flat_map(|path| if path.is_dir() { sources(&path) } else { vec![path] });
    paths.filter(|path| path.extension().is_some_and(|extension| extension == "rs")).collect()
}
