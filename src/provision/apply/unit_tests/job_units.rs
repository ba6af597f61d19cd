//! Removal of the systemd units in which jobs ran.

use super::test_host::{TestHost, ThreadJobs, file, plan};
use crate::Result;
use crate::runs::RunFolder;
use crate::session::JobLauncher;
use mesoform_plan::Reply;
use std::sync::mpsc::{Sender, channel};

/// A launcher that reports the id of each run whose unit is removed.
struct JobsWithUnits {
    jobs: ThreadJobs,
    removed_units: Sender<String>,
}

impl JobLauncher for JobsWithUnits {
    fn launch(&self, run: &RunFolder) -> Result<()> {
        self.jobs.launch(run)
    }

    fn remove_unit(&self, run: &RunFolder) {
        assert!(run.outcome().is_some(), "the unit is removed after its job has ended");
        self.removed_units.send(run.id.clone()).unwrap();
    }

    fn report(&self) -> Result<serde_json::Value> {
        self.jobs.report()
    }
}

#[test]
fn unit_of_each_job_is_removed_after_its_end() {
    let test_host = TestHost::new();
    let (removed_units, received) = channel();
    let jobs = test_host.thread_jobs();
    let mut ann = test_host.session_with(JobsWithUnits { jobs, removed_units });
    ann.lock("ann");
    for (run, content) in [("r1", "a"), ("r2", "b")] {
        assert!(matches!(
            ann.apply(run, &plan(vec![file("/etc/a", content)])).1,
            Reply::Applied { .. }
        ));
    }
    // A plan without changes starts no job.
    ann.apply("r3", &plan(vec![file("/etc/a", "b")]));
    drop(ann.close());
    assert_eq!(received.iter().collect::<Vec<_>>(), ["r1", "r2"]);
}
