//! Releases that are all or nothing, judged by the rules of `tests/histories`. The expectations come only from the files
//! and the steps, and never from the scheduler. `MESOFORM_SEED` runs one seed.

mod cases;
mod files;
mod team;

use crate::core::random::Random;
use files::{DB, Defect, Files, WEB, WORKER};
use team::Team;

const QUICK_SEEDS: u64 = 40;
const LONG_SEEDS: u64 = 1000;
const STEPS: usize = 10;
/// The generator needs a seed with many set bits.
const SEED_SPREAD: u128 = 0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835;

struct History {
    team: Team,
    random: Random,
    /// The files that run, with the number of instances and the database that the project has.
    expected: Files,
    /// What a rollback leads to; `None` if it must be refused.
    after_rollback: Option<Files>,
    /// Since the last release.
    is_scaled: bool,
    last_build: usize,
}

impl History {
    fn step(&mut self) {
        match self.random.below(10) {
            0..3 => self.release(),
            3..7 => self.fail(),
            7 => self.roll_back(),
            8 => {
                self.expected.replicas = 2 + self.random.below(3);
                println!("scale to {}", self.expected.replicas);
                self.team.scale(self.expected.replicas);
                self.is_scaled = true;
            }
            _ => self.team.crash_web(self.expected.build),
        }
        self.team.settle();
        assert_eq!(self.team.look(), self.expected.look());
        self.team.cluster.expect_stored_state();
    }

    fn next_files(&mut self) -> Files {
        self.last_build += 1;
        let (build, old) = (self.last_build, &self.expected);
        let mut changes = || self.random.below(3) == 0;
        Files {
            build,
            db_version: if changes() { build } else { old.db_version },
            secret: if changes() { build } else { old.secret },
            domain: if changes() { build } else { old.domain },
            has_password: old.has_password != changes(),
            is_public: old.is_public != changes(),
            replicas: if changes() { 1 + build % 3 } else { old.replicas },
            defect: None,
        }
    }

    /// Lets an old instance crash, or the leader fail, during the release. Returns the routes that were seen.
    fn deploy(&mut self, files: &Files) -> Vec<String> {
        let (delay, incident) = (self.random.below(4), self.random.below(4));
        self.team.engine_delay = [0, 8][self.random.below(2)];
        println!(
            "{files:?}, incident {incident} after {delay} s, engine late by {} s",
            self.team.engine_delay
        );
        self.team.deploy(files).unwrap();
        let mut routes = Vec::from_iter((0..delay).map(|_| self.team.run(1).route()));
        match incident {
            0 => self.team.crash_web(self.expected.build),
            1 => _ = self.team.lose_leader(0),
            2 => _ = self.team.lose_leader(4),
            _ => {}
        }
        routes.extend(self.team.settle());
        routes.dedup();
        routes
    }

    fn release(&mut self) {
        let files = self.next_files();
        self.deploy(&files);
        self.is_scaled = false;
        self.after_rollback = Some(std::mem::replace(&mut self.expected, files));
    }

    fn fail(&mut self) {
        use Defect::{Crash, FailingCheck, FailingMigration, LateCrash, NoRoom};
        let app = [WEB, WORKER, DB][self.random.below(3)];
        // A database stays new if it has run and not crashed, or was ready. `cases.rs` has those.
        let defects = [Crash, NoRoom, FailingMigration, FailingCheck, LateCrash];
        let defect = defects[self.random.below(if app == DB { 3 } else { 5 })];
        let mut files = Files { defect: Some((defect, app)), ..self.next_files() };
        if app == DB {
            files.db_version = files.build;
        }
        let routes = self.deploy(&files);
        if app == WEB && defect != LateCrash || defect == FailingMigration {
            assert_eq!(routes, [self.expected.route()], "the old version is in charge");
        }
        if app != DB && defect != FailingMigration {
            self.expected.db_version = files.db_version;
        }
        self.after_rollback = None;
        assert!(self.team.roll_back("/shop").unwrap().already_undone);
    }

    fn roll_back(&mut self) {
        println!("roll back to {:?}", self.after_rollback);
        let result = self.team.roll_back("/shop");
        let Some(earlier) = self.after_rollback.take() else {
            return assert!(result.is_err() || result.is_ok_and(|plan| plan.already_undone));
        };
        assert!(!result.unwrap().already_undone);
        // Either number is right if a user has scaled the service since its release.
        self.team.settle();
        let with_present_number = Files { replicas: self.expected.replicas, ..earlier.clone() };
        let keeps_number = self.team.look() == with_present_number.look() && self.is_scaled;
        self.expected = if keeps_number { with_present_number } else { earlier };
    }
}

fn check(seeds: std::ops::Range<u64>) {
    let only = std::env::var("MESOFORM_SEED").ok().map(|seed| seed.parse::<u64>().unwrap());
    for seed in only.map_or(seeds, |seed| seed..seed + 1) {
        println!("\nseed {seed}");
        let mut history = History {
            team: Team::new(seed.is_multiple_of(2)),
            random: Random::new(u128::from(seed + 1).wrapping_mul(SEED_SPREAD)),
            expected: Files::first(),
            after_rollback: None,
            is_scaled: false,
            last_build: 1,
        };
        (0..STEPS).for_each(|_| history.step());
    }
}

#[test]
fn a_release_succeeds_as_a_whole_or_leaves_no_trace() {
    check(0..QUICK_SEEDS);
}

#[test]
#[ignore = "takes minutes"]
fn a_release_succeeds_as_a_whole_or_leaves_no_trace_long() {
    check(QUICK_SEEDS..LONG_SEEDS);
}
