//! Tests of the parts that need no cluster.

use crate::faults::history::FaultHistory;
use crate::history::{History, Step, all_kinds};
use crate::joining::history::JoinHistory;
use crate::shrink::shrink;
use crate::words::{Defect, FaultKind, JoinKind};
use crate::{generate, options};
use std::collections::BTreeSet;

#[test]
fn printed_history_is_read_back() {
    for history in (0..200).map(generate::history) {
        assert_eq!(History::parse(&history.to_string()), Ok(history));
    }
}

#[test]
fn each_fault_seed_has_each_kind_and_is_read_back() {
    for history in (0..50).map(FaultHistory::of_seed) {
        let kinds = BTreeSet::from_iter(history.steps.iter().map(|step| step.kind));
        assert_eq!(Vec::from_iter(kinds), FaultKind::ALL);
        assert_eq!(FaultHistory::parse(&history.to_string()), Ok(history));
    }
}

#[test]
fn each_joining_seed_has_each_kind_and_is_read_back() {
    for history in (0..200).map(JoinHistory::of_seed) {
        let kinds = BTreeSet::from_iter(history.0.iter().map(|step| step.kind));
        assert_eq!(Vec::from_iter(kinds), JoinKind::ALL);
        assert_eq!(JoinHistory::parse(&history.to_string()), Ok(history));
    }
}

#[test]
fn cases_are_valid() {
    assert!(!options::cases().unwrap().is_empty());
}

#[test]
fn twenty_seeds_have_each_kind_of_step() {
    let mut kinds = BTreeSet::new();
    for step in (0..20).flat_map(|seed| generate::history(seed).steps) {
        kinds.insert(step.kind());
        if let Step::Release(release) = step {
            kinds.extend(release.incident.map(|incident| incident.to_string()));
        }
    }
    assert_eq!(kinds, BTreeSet::from_iter(all_kinds()));
}

#[test]
fn shrinking_keeps_only_what_the_failure_needs() {
    let text =
        "worker db job: scale web 3; release +domain +db crash=worker ctrl-c; restart; rollback";
    // A rollback fails after a release that has crashed.
    let fails = |history: &History| {
        let crashes = |step: &Step| step.kind() == Defect::Crash.to_string();
        let crash = history.steps.iter().position(crashes)?;
        let rollback = history.steps[crash..].iter().position(|step| *step == Step::Rollback)?;
        Some(crash + rollback + 1)
    };
    let shortest = shrink(History::parse(text).unwrap(), 100, fails);
    assert_eq!(shortest.to_string(), "worker: release crash=worker; rollback");
}
