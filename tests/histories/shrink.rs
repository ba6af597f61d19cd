//! Finds a shorter history that breaks the same rule.

use crate::history::{History, Step};

/// `fails` plays a history, and returns the number of its steps up to the failure. That takes
/// minutes, so it is called at most `attempts` times.
pub fn shrink(
    mut history: History,
    attempts: usize,
    mut fails: impl FnMut(&History) -> Option<usize>,
) -> History {
    let mut tried = Vec::new();
    while tried.len() < attempts {
        let is_new = |candidate: &History| candidate.is_valid() && !tried.contains(candidate);
        let Some(candidate) = simpler(&history).into_iter().find(is_new) else { break };
        if let Some(step_count) = fails(&candidate) {
            history = candidate.clone();
            history.steps.truncate(step_count);
        }
        tried.push(candidate);
    }
    history
}

/// Those that remove the most come first.
fn simpler(history: &History) -> Vec<History> {
    let mut candidates = Vec::new();
    let mut add = |change: &dyn Fn(&mut History)| {
        let mut candidate = history.clone();
        change(&mut candidate);
        if candidate != *history {
            candidates.push(candidate);
        }
    };
    let last = history.steps.len().saturating_sub(1);
    add(&|history| drop(history.steps.drain(..last)));
    add(&|history| history.features.clear());
    for index in 0..last {
        add(&|history| drop(history.steps.remove(index)));
    }
    for (index, step) in history.steps.iter().enumerate() {
        let Step::Release(release) = step else { continue };
        let mut variants = vec![release.clone(); release.changes.len() + 1];
        variants[0].incident = None;
        for (variant, change) in variants[1..].iter_mut().zip(&release.changes) {
            variant.changes.remove(change);
        }
        for variant in variants {
            add(&|history| history.steps[index] = Step::Release(variant.clone()));
        }
    }
    for feature in &history.features {
        add(&|history| history.features.retain(|other| other != feature));
    }
    candidates
}
