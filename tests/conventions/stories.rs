//! CI runs few stories, and `tests/README.md` says when to run the others.

use super::markdown::Document;
use super::repository;
use super::skips::sources;
use std::collections::BTreeSet;

/// On a slow machine, each story takes CI about half a minute.
const MAX_STORIES_IN_CI: usize = 40;

#[test]
fn ci_runs_few_stories() {
    let names = stories().into_iter().map(|story| story.name);
    let in_ci: Vec<String> =
        names.filter(|name| !name.ends_with("_long") && !name.ends_with("_not_a_test")).collect();
    assert!(
        (1..=MAX_STORIES_IN_CI).contains(&in_ci.len()),
        "merge some of these stories, or end their names in `_long`: {in_ci:#?}"
    );
}

#[test]
fn readme_assigns_each_long_story_to_crates() {
    let readme = Document::read("tests/README.md").text;
    let (_, table) = readme.split_once("| after a change of |").unwrap();
    let rows = table.lines().skip(2).take_while(|line| line.starts_with('|'));
    let cells = rows.map(|row| row.split('|').nth(2).unwrap());
    let listed: BTreeSet<String> =
        cells.flat_map(|cell| cell.split('`').skip(1).step_by(2)).map(str::to_owned).collect();

    let long = stories().into_iter().filter(|story| story.name.ends_with("_long"));
    let existing: BTreeSet<String> = long.map(|story| story.module).collect();
    let different: Vec<_> = existing.symmetric_difference(&listed).collect();
    assert!(
        different.is_empty(),
        "add these to the table of long stories, or remove them: {different:?}"
    );
}

struct Story {
    /// The file or folder in `tests/stories`, without `.rs`.
    module: String,
    name: String,
}

fn stories() -> Vec<Story> {
    let folder = repository().join("tests/stories");
    let mut stories = Vec::new();
    for file in sources(&folder) {
        let first = file.strip_prefix(&folder).unwrap().iter().next().unwrap();
        let module = first.to_str().unwrap().trim_end_matches(".rs");
        for test in std::fs::read_to_string(&file).unwrap().split("#[test]").skip(1) {
            let (name, _) = test.split_once("\nfn ").unwrap().1.split_once('(').unwrap();
            stories.push(Story { module: module.to_owned(), name: name.to_owned() });
        }
    }
    stories
}
