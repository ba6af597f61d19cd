//! Compares `synchronize` with rsync, for random trees, filter rules and arguments. `MESOFORM_SEED` runs one case.
//!
//! Paths and links are made of [`NAMES`], so neither program can write outside the folder of a case.

use super::harness::Site;
use crate::run::RunOptions;
use rand::prelude::*;
use serde_json::json;
use std::collections::BTreeSet;
use std::fs::{self, File, Permissions};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, lchown, symlink};
use std::path::Path;
use std::process::Command;
use std::time::{Duration, UNIX_EPOCH};

const NAMES: &[&str] = &["app", "data", "uploads", ".env", "a.log", "db.sqlite", "ä"];
const WILDCARDS: &[&str] =
    &["*", "**", "***", "*.log", "*.sqlite", ".*", "d?ta", "??", "[a-d]*", "[!a]*", "a**g"];

/// In these cases, a `.rsync-filter` beside the source matches the source itself.
const KEPT_SEEDS: [u64; 5] = [458, 517, 620, 743, 1162];

fn pick<T: Copy>(rng: &mut StdRng, all: &[T]) -> T {
    *all.choose(rng).unwrap()
}

fn pattern(rng: &mut StdRng) -> String {
    let mut parts = Vec::new();
    for _ in 0..pick(rng, &[1, 1, 1, 2, 2, 3]) {
        let kind = pick(rng, &[NAMES, NAMES, WILDCARDS]);
        parts.push(pick(rng, kind));
    }
    [pick(rng, &["", "", "/", "**/"]), &parts.join("/"), pick(rng, &["", "", "/"])].concat()
}

fn write_file(path: &Path, content: &str, second: u64) {
    fs::write(path, content).unwrap();
    File::open(path).unwrap().set_modified(UNIX_EPOCH + Duration::from_secs(second)).unwrap();
}

fn write_rules(rng: &mut StdRng, folder: &Path, probability: f64) {
    if rng.random_bool(probability) {
        let kinds = ["-", "-", "-", "+", "P", "H", "R", "S", "exclude", "protect", "#"];
        let rules = [(); 3].map(|()| {
            format!("{} {}{}", pick(rng, &kinds), pattern(rng), pick(rng, &["\n", "\r\n"]))
        });
        write_file(&folder.join(".rsync-filter"), &rules.concat(), 1000);
    }
}

fn write_tree(rng: &mut StdRng, folder: &Path, depth: u32) {
    fs::create_dir_all(folder).unwrap();
    write_rules(rng, folder, 0.15);
    let is_root = folder.ancestors().nth(depth as usize).unwrap().metadata().unwrap().uid() == 0;
    for name in NAMES {
        let path = folder.join(name);
        let is_folder = (name.is_ascii() && !name.contains('.')) != rng.random_bool(0.05);
        if rng.random_bool(0.5) || is_folder && depth == 2 {
            continue;
        } else if rng.random_bool(0.08) {
            symlink(pick(rng, NAMES), &path).unwrap();
        } else if is_folder {
            write_tree(rng, &path, depth + 1);
            fs::set_permissions(&path, Permissions::from_mode(pick(rng, &[0o755, 0o700]))).unwrap();
        } else {
            write_file(&path, pick(rng, &["", "one", "two"]), pick(rng, &[1000, 2000]));
            fs::set_permissions(&path, Permissions::from_mode(pick(rng, &[0o644, 0o600, 0o775])))
                .unwrap();
        }
        if rng.random_bool(0.1) && is_root {
            lchown(&path, Some(1), Some(2)).unwrap();
        }
    }
}

/// A line for each file below `folder`.
fn list(folder: &Path, has_owners: bool) -> BTreeSet<String> {
    let mut lines = BTreeSet::new();
    for entry in fs::read_dir(folder).unwrap().map(Result::unwrap) {
        let (path, file, name) = (entry.path(), entry.metadata().unwrap(), entry.file_name());
        let content = file.is_file().then(|| fs::read_to_string(&path).unwrap());
        let (name, link) = (name.display(), path.read_link().ok());
        let owner = has_owners.then(|| (file.uid(), file.gid()));
        lines.insert(format!("{name} {:o} {owner:?} {content:?} {link:?}", file.mode()));
        if file.is_dir() {
            lines.extend(list(&path, has_owners).iter().map(|line| format!("{name}/{line}")));
        }
    }
    lines
}

/// Whether a file of the source has the path of a folder. `synchronize` then refuses to delete the folder's contents.
fn replaces_a_folder(source: &Path, dest: &Path) -> bool {
    let is_folder = |path: &Path| path.is_dir() && !path.is_symlink();
    let is_below =
        || NAMES.iter().any(|name| replaces_a_folder(&source.join(name), &dest.join(name)));
    is_folder(dest) && source.symlink_metadata().is_ok() && (!is_folder(source) || is_below())
}

/// Returns whether the task has succeeded, or the difference.
fn compare(seed: u64) -> Result<bool, String> {
    let (site, rng) = (Site::new(&[]), &mut StdRng::seed_from_u64(seed));
    write_tree(rng, &site.path("from/app"), 0);
    write_rules(rng, &site.path("from"), 0.1);
    for side in ["ours", "theirs"] {
        let rng = &mut StdRng::seed_from_u64(!seed);
        write_tree(rng, &site.path(side).join("app"), 0);
        write_rules(rng, &site.path(side), 0.1);
    }
    write_file(&site.path("from/a.log"), "single", 1000);
    let (source, dest) = pick(
        rng,
        &[
            ("app/", "app"),
            ("app/", "app/"),
            ("app", ""),
            ("app", ""),
            ("app/.", "app"),
            ("app/", "new"),
            ("a.log", "app"),
            ("a.log", "new/"),
        ],
    );
    if dest == "new" {
        fs::set_permissions(site.path("from/app"), Permissions::from_mode(0o700)).unwrap();
    }
    let path = |side: &str, name: &str| format!("{}/{name}", site.path(side).display());
    let excludes =
        Vec::from_iter((0..rng.random_range(0..4)).map(|_| format!("--exclude={}", pattern(rng))));
    let mut task =
        json!({ "src": path("from", source), "dest": path("ours", dest), "rsync_opts": excludes });
    // Ansible's options. The last three stand for the differences that the manual states.
    let mut rsync = Command::new("rsync");
    rsync.args("--delay-updates -F --archive --itemize-changes --checksum --omit-dir-times --omit-link-times".split(' '));
    if rng.random_bool(0.7) {
        task["delete"] = true.into();
        rsync.arg("--delete-after");
    }
    for name in ["perms", "owner", "group", "links", "times"] {
        if rng.random_bool(0.1) {
            task[name] = false.into();
            rsync.arg(format!("--no-{name}"));
        }
    }
    rsync.args(excludes).args([path("from", source), path("theirs", dest)]);
    let play =
        json!([{ "hosts": "all", "gather_facts": false, "tasks": [{ "synchronize": task }] }]);
    fs::write(site.path("site.yml"), play.to_string()).unwrap();
    let run =
        |check| site.run_with("a\n", RunOptions { check, ..RunOptions::default() }).recap.0["a"];
    let differs = |what: String| Err(format!("seed {seed}: {task}\n  {what}"));
    // As the manual states, a replaced file otherwise keeps its owner.
    let has_owners = task["owner"].is_null() && task["group"].is_null();
    let files_of = |side| list(&site.path(side), has_owners);
    let name = if source == "a.log" { source } else { "" };
    let may_refuse =
        replaces_a_folder(&site.path("from").join(source), &site.path("ours/app").join(name));
    for round in 1..=2 {
        let (before, predicted) = (files_of("ours"), run(true));
        if files_of("ours") != before {
            return differs("check mode has changed files".to_owned());
        }
        let (counts, output) = (run(false), rsync.output().unwrap());
        match (counts.failed == 0, output.status.success()) {
            (true, true) => {}
            (false, rsync_succeeds) if may_refuse || !rsync_succeeds => return Ok(false),
            _ => return differs(format!("{counts:?}, but rsync: {output:?}")),
        }
        // For an excluded source, only rsync creates an empty destination.
        if !site.path("ours/new").exists() {
            drop(fs::remove_dir(site.path("theirs/new")));
        }
        let (ours, theirs) = (files_of("ours"), files_of("theirs"));
        if ours != theirs {
            let [extra, missing] = [&ours - &theirs, &theirs - &ours];
            return differs(format!("round {round}: extra {extra:?}\n  missing {missing:?}"));
        }
        let report = String::from_utf8_lossy(&output.stdout);
        let is_change = |line: &str| {
            !["cannot delete", "skipping", "created directory"]
                .iter()
                .any(|it| line.starts_with(it))
        };
        if (counts.changed > 0) != report.lines().any(is_change) || predicted != counts {
            return differs(format!(
                "round {round}: {predicted:?}, then {counts:?}, but rsync: {report}"
            ));
        }
    }
    Ok(true)
}

#[test]
#[ignore = "needs rsync"]
fn synchronize_gives_the_result_of_rsync() {
    if !mesoform_skip::has_program("rsync") {
        return;
    }
    let count = if std::env::var_os("MESOFORM_LONG").is_some() { 1500 } else { 120 };
    let seed = std::env::var("MESOFORM_SEED").map(|seed| seed.parse().unwrap());
    let seeds =
        seed.map_or_else(|_| Vec::from_iter((0..count).chain(KEPT_SEEDS)), |seed| vec![seed]);
    let results = Vec::from_iter(seeds.into_iter().map(compare));
    let differences = Vec::from_iter(results.iter().filter_map(|it| it.clone().err()));
    assert!(
        differences.is_empty(),
        "{}\n{} cases differ",
        differences.join("\n"),
        differences.len()
    );
    let failed = results.iter().filter(|it| **it == Ok(false)).count();
    assert!(failed <= results.len().div_ceil(5), "the task fails in {failed} cases");
}
