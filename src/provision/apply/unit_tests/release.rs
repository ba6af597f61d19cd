//! Reads the folders of two runs on a host, which mesoform wrote at commit c2e32be. Never change these fixtures.

use crate::journal::{JournalReader, count_done_changes};
use crate::runs::{RunFolder, recorded_last_run};
use crate::state::StateDir;
use mesoform_plan::Outcome;
use std::path::Path;

const UP: &str = "20261226-120325-08ac0bb9";
const PUSH: &str = "20261226-120337-e9c2fabb";

#[test]
fn runs_of_the_release_are_read_whole() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("unit_tests/fixtures/c2e32be");
    let state = StateDir::new(&root);
    assert_eq!(recorded_last_run(&state).unwrap().id, PUSH);
    for (id, changed, lines) in [(UP, 34, 70), (PUSH, 5, 12)] {
        let run = RunFolder::of(&state, id).unwrap();
        assert_eq!(run.outcome(), Some(Outcome::Done { changed }));
        assert_eq!(count_done_changes(&run.journal_file()), changed);
        // The reader skips lines that it cannot parse.
        let mut journal = JournalReader::open(&run.journal_file()).unwrap();
        assert_eq!(std::iter::from_fn(|| journal.next().unwrap()).count(), lines);
    }
}
