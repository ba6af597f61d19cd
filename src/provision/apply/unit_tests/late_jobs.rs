//! Jobs that start, or report their first event, after the time limit.

use super::test_host::{TestHost, file, plan};
use crate::journal::Journal;
use crate::runs::RunFolder;
use crate::session::JobLauncher;
use crate::{Host, PlanSecrets, Result, job};
use mesoform_plan::{Failure, Outcome, Reply};
use std::cell::{Cell, RefCell};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::JoinHandle;
use std::time::Duration;

/// A run that creates the file `/etc/ID`.
fn create_run(test_host: &TestHost, id: &str) -> RunFolder {
    let plan = plan(vec![file(&format!("/etc/{id}"), "a")]);
    RunFolder::create(&test_host.state(), id, &plan, &PlanSecrets::default()).unwrap()
}

fn start_job(test_host: &TestHost, run: &RunFolder) -> JoinHandle<()> {
    let (root, fake, dir) =
        (test_host.root.path().to_owned(), test_host.fake.clone(), run.dir.clone());
    std::thread::spawn(move || {
        let mut host = Host::in_folder(&root, Box::new(fake)).unwrap();
        drop(job::run_job(&mut host, None, &dir));
    })
}

fn not_started() -> Failure {
    Failure::new("job", "it has not started", "")
}

#[test]
fn late_job_does_nothing() {
    let test_host = TestHost::new();
    let run = create_run(&test_host, "r1");
    assert!(run.prevent_start(not_started()).unwrap());
    start_job(&test_host, &run).join().unwrap();
    assert!(!test_host.at("/etc/r1").exists());
    let failed = Outcome::Failed { changed: 0, step: None, failure: not_started() };
    assert_eq!(run.outcome(), Some(failed));
}

#[test]
fn outcome_of_started_job_is_kept() {
    let test_host = TestHost::new();
    let run = create_run(&test_host, "r1");
    start_job(&test_host, &run).join().unwrap();
    assert!(!run.prevent_start(not_started()).unwrap());
    assert_eq!(run.outcome(), Some(Outcome::Done { changed: 1 }));
}

#[test]
fn job_that_races_with_the_time_limit_runs_only_if_not_prevented() {
    let test_host = TestHost::new();
    for number in 0..20 {
        let id = format!("r{number}");
        let run = create_run(&test_host, &id);
        let job = start_job(&test_host, &run);
        let is_prevented = run.prevent_start(not_started()).unwrap();
        job.join().unwrap();
        let has_run = test_host.at(&format!("/etc/{id}")).exists();
        assert_eq!(is_prevented, !has_run, "{:?}", run.outcome());
    }
}

/// Starts a job that stays silent until the session has checked the start timeout twice.
struct SlowReports {
    checks: Cell<u32>,
    checked_twice: Sender<()>,
    may_report: RefCell<Option<Receiver<()>>>,
}

impl JobLauncher for SlowReports {
    fn launch(&self, run: &RunFolder) -> Result<()> {
        let job_lock = run.try_lock_job()?;
        let (run, may_report) = (run.clone(), self.may_report.take().unwrap());
        std::thread::spawn(move || {
            may_report.recv().unwrap();
            let outcome = Outcome::Done { changed: 1 };
            run.write_outcome(&outcome).unwrap();
            Journal::open(&run.journal_file(), &run.id).unwrap().record_end(&outcome);
            drop(job_lock);
        });
        Ok(())
    }

    /// The session calls this each time it checks whether the job has started.
    fn start_timeout(&self) -> Duration {
        self.checks.set(self.checks.get() + 1);
        if self.checks.get() == 2 {
            self.checked_twice.send(()).unwrap();
        }
        Duration::ZERO
    }

    fn report(&self) -> Result<serde_json::Value> {
        Ok(serde_json::Value::Null)
    }
}

#[test]
fn session_waits_for_its_job_that_reports_late() {
    let test_host = TestHost::new();
    let (checked_twice, may_report) = channel();
    let may_report = RefCell::new(Some(may_report));
    let mut operator =
        test_host.session_with(SlowReports { checks: Cell::new(0), checked_twice, may_report });
    operator.lock("ann");
    let (_, reply) = operator.apply("r1", &plan(vec![file("/etc/r1", "a")]));
    let outcome = Outcome::Done { changed: 1 };
    assert_eq!(reply, Reply::Applied { run_id: "r1".into(), outcome });
}
