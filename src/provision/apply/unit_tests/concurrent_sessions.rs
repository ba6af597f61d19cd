//! Sessions of several operators at the same time.

use super::test_host::{TestHost, ThreadJobs, file, plan};
use crate::Result;
use crate::runs::RunFolder;
use crate::session::JobLauncher;
use mesoform_plan::{Outcome, Reply, Request};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex};

/// Delays each job until the test signals it, to simulate a slow systemd.
struct DelayedJobs {
    jobs: ThreadJobs,
    launched: Sender<()>,
    start_signal: Arc<Mutex<Receiver<()>>>,
}

impl JobLauncher for DelayedJobs {
    fn launch(&self, run: &RunFolder) -> Result<()> {
        let (jobs, run) = (self.jobs.clone(), run.clone());
        let start_signal = self.start_signal.clone();
        std::thread::spawn(move || {
            start_signal.lock().unwrap().recv().unwrap();
            jobs.launch(&run).unwrap();
        });
        self.launched.send(()).unwrap();
        Ok(())
    }

    fn report(&self) -> Result<serde_json::Value> {
        self.jobs.report()
    }
}

#[test]
fn pending_job_is_not_reported_as_interrupted() {
    let test_host = TestHost::new();
    let (launched, launches) = channel();
    let (start_job, start_signal) = channel();
    let mut ann = test_host.session_with(DelayedJobs {
        jobs: test_host.thread_jobs(),
        launched,
        start_signal: Arc::new(Mutex::new(start_signal)),
    });
    ann.lock("ann");
    let plan = plan(vec![file("/etc/a", "a")]);
    let apply = Request::Apply { run_id: "r1".into(), plan, secrets: Default::default() };
    ann.send(&serde_json::to_string(&apply).unwrap());
    launches.recv().unwrap();

    let mut bob = test_host.session();
    let Reply::Hello { last_run, .. } = bob.request(Request::Hello { protocol: 1 }).1 else {
        panic!()
    };
    assert_eq!(last_run.unwrap().outcome, None);
    assert!(matches!(bob.lock("bob"), Reply::Busy { .. }));

    start_job.send(()).unwrap();
    let (_, reply) = ann.answer();
    let done = Outcome::Done { changed: 1 };
    assert_eq!(reply, Reply::Applied { run_id: "r1".into(), outcome: done });
}
