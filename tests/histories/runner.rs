//! Plays many histories at once on one cluster, and prints the results.

use crate::history::{History, all_kinds};
use crate::options::Options;
use crate::play::{Outcome, play};
use crate::restore::{self, Kept};
use crate::rule::describe;
use crate::shrink::shrink;
use crate::site::Site;
use crate::words::Incident;
use mesoform_tests::{Rig, with_background};
use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

/// Returns whether all rules have held.
pub fn run(rig: &Rig, options: &Options) -> bool {
    let Some(weed) = mesoform_skip::installed_by("seaweedfs.sh") else { return false };
    let (_registry, _s3) = (rig.start_registry(), rig.start_s3(&weed));
    let hosts = rig.docker_hosts(["node1", "node2", "node3"]);
    let site = &Site::start(rig, &hosts);
    restore::schedule_backups(site);
    rig.log("the cluster runs");
    let kept = Kept::default();
    let runner = Runner {
        site,
        options,
        kept: &kept,
        played: AtomicUsize::new(0),
        totals: Mutex::default(),
    };
    let queue = Mutex::new(options.histories.iter());
    let next = || queue.lock().unwrap().next();
    let play_all = || {
        std::thread::scope(|scope| {
            for _ in 0..options.parallel {
                scope.spawn(|| {
                    std::iter::from_fn(next)
                        .for_each(|(title, history)| runner.check(title, history))
                });
            }
        });
    };
    with_background(|stopped| site.watch_containers(stopped), play_all);
    let have_held = runner.summarise();
    match restore::check(site, kept) {
        Ok(count) => println!("the restored cluster equals its original, with {count} projects"),
        Err(violation) => {
            print!("{}", describe(&[violation]));
            return false;
        }
    }
    have_held
}

struct Runner<'a> {
    site: &'a Site<'a>,
    options: &'a Options,
    kept: &'a Kept,
    /// Gives each project its own name.
    played: AtomicUsize,
    totals: Mutex<Totals>,
}

#[derive(Default)]
struct Totals {
    kinds: BTreeMap<String, usize>,
    /// The number of histories with a change of the leader during a release.
    with_leader_change: usize,
    /// A line for each failed history.
    failures: Vec<String>,
}

impl Runner<'_> {
    fn check(&self, title: &str, history: &History) {
        let began = Instant::now();
        let outcome = self.play(history);
        if outcome.happened.contains(&Incident::LeaderChange.to_string()) {
            self.totals.lock().unwrap().with_leader_change += 1;
        }
        for kind in outcome.happened {
            *self.totals.lock().unwrap().kinds.entry(kind).or_default() += 1;
        }
        let Some(failure) = outcome.failure else {
            return self.site.rig.log(&format!("{title} holds: {history}"));
        };
        let mut failed = history.clone();
        failed.steps.truncate(failure.step_count);
        self.site.rig.log(&format!(
            "{title} FAILS: {failed}\n{}{}",
            outcome.log,
            describe(&failure.violations)
        ));
        let name = format!("histories-{}-{}", std::process::id(), title.replace([' ', ':'], "-"));
        self.site.rig.keep_logs(&name, began.elapsed());

        let rule = failure.violations[0].rule;
        let shortest = shrink(failed, self.options.shrink_attempts, |candidate| {
            let failure = self.play(candidate).failure?;
            failure
                .violations
                .iter()
                .any(|violation| violation.rule == rule)
                .then_some(failure.step_count)
        });
        self.totals
            .lock()
            .unwrap()
            .failures
            .push(format!("{title}: {rule}\n    --steps '{shortest}'"));
    }

    fn play(&self, history: &History) -> Outcome {
        let project = format!("p{}", self.played.fetch_add(1, Ordering::Relaxed));
        play(self.site, &project, history, self.kept)
    }

    fn summarise(&self) -> bool {
        let Totals { kinds, with_leader_change, failures } = &*self.totals.lock().unwrap();
        let mut missing = Vec::new();
        println!("\nThese steps have happened:");
        for kind in all_kinds() {
            let count = kinds.get(&kind).copied().unwrap_or_default();
            println!("{count:6} {kind}");
            if count == 0 && self.options.needs_all_kinds {
                missing.push(kind);
            }
        }
        for failure in failures {
            println!("{failure}");
        }
        if !missing.is_empty() {
            println!("FAILED, since these kinds of step never happened: {}", missing.join(", "));
        }
        let passed = self.options.histories.len() - failures.len();
        println!(
            "histories: {passed} passed, {} failed; {with_leader_change} had a change of leader in a release",
            failures.len()
        );
        failures.is_empty() && missing.is_empty()
    }
}
