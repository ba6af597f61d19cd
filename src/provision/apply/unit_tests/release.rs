//! Reads the folders of runs on a host, which the released commits wrote. Never change these fixtures.

use crate::journal::{JournalReader, count_done_changes};
use crate::runs::{RunFolder, recorded_last_run};
use crate::state::StateDir;
use mesoform_plan::{Outcome, Plan};
use serde_json::Value;
use std::path::Path;

/// The id of a run, its number of changes, and the number of lines in its journal.
type Run = (&'static str, usize, usize);

#[test]
fn runs_of_release_c2e32be_are_read_whole() {
    let (up, push) = (("20261226-120325-08ac0bb9", 34, 70), ("20261226-120337-e9c2fabb", 5, 12));
    assert_eq!(read_runs("c2e32be", up, push).format, 1);
}

/// The plan installs Docker, which needs format 2.
#[test]
fn runs_of_release_6e12f08e_are_read_whole() {
    let (up, push) = (("20261228-013318-b784a3bb", 48, 110), ("20261228-013400-af5c2957", 5, 12));
    assert_eq!(read_runs("6e12f08e", up, push).format, 2);
}

/// Returns the plan of the run `up`.
fn read_runs(commit: &str, up: Run, push: Run) -> Plan {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("unit_tests/fixtures").join(commit);
    let state = StateDir::new(&root);
    assert_eq!(recorded_last_run(&state).unwrap().id, push.0);
    for (id, changed, lines) in [up, push] {
        let run = RunFolder::of(&state, id).unwrap();
        assert_eq!(run.outcome(), Some(Outcome::Done { changed }));
        assert_eq!(count_done_changes(&run.journal_file()), changed);
        // The reader skips lines that it cannot parse.
        let mut journal = JournalReader::open(&run.journal_file()).unwrap();
        assert_eq!(std::iter::from_fn(|| journal.next().unwrap()).count(), lines);
    }
    let stored = std::fs::read_to_string(RunFolder::of(&state, up.0).unwrap().plan_file()).unwrap();
    let plan = Plan::parse(&stored).unwrap();
    assert_eq!(
        serde_json::to_value(&plan).unwrap(),
        serde_json::from_str::<Value>(&stored).unwrap()
    );
    plan
}
