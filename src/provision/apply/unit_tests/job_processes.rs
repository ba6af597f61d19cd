//! Jobs that run as processes, so that tests can kill them, or disconnect while they run.

use super::test_host::{TestHost, failure, file, names, plan, user};
use crate::runs::RunFolder;
use crate::session::JobLauncher;
use crate::{CommandLine, CommandResult, CommandRunner, Host, Result, job};
use mesoform_plan::{Event, Outcome, Reply, Request};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// Runs each job as a process that the test can kill.
#[derive(Clone)]
pub struct ProcessJobs {
    root: PathBuf,
    pub process: Arc<Mutex<Option<Child>>>,
}

impl ProcessJobs {
    pub fn new(test_host: &TestHost) -> Self {
        Self { root: test_host.root.path().to_owned(), process: Arc::default() }
    }
}

impl JobLauncher for ProcessJobs {
    fn launch(&self, run: &RunFolder) -> Result<()> {
        let child = Command::new(std::env::current_exe().unwrap())
            .args(["--exact", "unit_tests::job_processes::job_runs_as_process"])
            .env("MESOFORM_TEST_JOB", &run.dir)
            .env("MESOFORM_TEST_ROOT", &self.root)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        *self.process.lock().unwrap() = Some(child);
        Ok(())
    }

    fn report(&self) -> Result<serde_json::Value> {
        Ok(serde_json::Value::Null)
    }
}

/// Each command, such as `useradd`, blocks until the standard input of the job is closed: by the
/// test, or by the end of the test process.
struct HangingCommands;

impl CommandRunner for HangingCommands {
    fn run(&self, _: &CommandLine) -> Result<CommandResult> {
        drop(std::io::read_to_string(std::io::stdin()));
        Ok(CommandResult { code: Some(0), ..CommandResult::default() })
    }
}

/// Not a test: [`ProcessJobs`] calls it as the process of a job.
#[test]
fn job_runs_as_process() {
    let Some(dir) = std::env::var_os("MESOFORM_TEST_JOB") else { return };
    let root = PathBuf::from(std::env::var_os("MESOFORM_TEST_ROOT").unwrap());
    let mut host = Host::in_folder(&root, Box::new(HangingCommands)).unwrap();
    drop(job::run_job(&mut host, None, Path::new(&dir)));
}

#[test]
fn killed_job_is_detected_and_completed() {
    let test_host = TestHost::new();
    let wanted = plan(vec![file("/etc/a", "a"), user("mesoform"), file("/etc/b", "b")]);
    let jobs = ProcessJobs::new(&test_host);
    let mut operator = test_host.session_with(jobs.clone());
    operator.lock("ann");
    let apply =
        Request::Apply { run_id: "r1".into(), plan: wanted.clone(), secrets: Default::default() };
    operator.send(&serde_json::to_string(&apply).unwrap());
    loop {
        let Reply::Event { event, .. } = operator.reply() else { panic!("the job ended early") };
        if matches!(&event, Event::ChangeStarted { change } if change.subject == "mesoform") {
            break;
        }
    }
    // Another session sees that the job is active, and is refused.
    let mut second = test_host.session();
    second.lock("ann");
    assert!(
        failure(second.apply("r2", &wanted).1).contains("a job of an earlier run is still active")
    );
    let run_files = names(&test_host.at("/var/lib/mesoform/runs/r1"));
    assert!(!run_files.contains(&"secrets".to_owned()), "{run_files:?}");

    jobs.process.lock().unwrap().as_mut().unwrap().kill().unwrap();
    let interrupted = Outcome::Interrupted { changed: 1 };
    let (_, reply) = operator.answer();
    assert_eq!(reply, Reply::Applied { run_id: "r1".into(), outcome: interrupted.clone() });
    let Reply::Hello { last_run, .. } = second.request(Request::Hello { protocol: 1 }).1 else {
        panic!()
    };
    assert_eq!(last_run.unwrap().outcome, Some(interrupted));
    let (_, reply) = second.apply("r2", &wanted);
    assert!(matches!(reply, Reply::Applied { outcome: Outcome::Done { changed: 2 }, .. }));
    jobs.process.lock().unwrap().as_mut().unwrap().wait().unwrap();
}

/// Reports the current change again every millisecond instead of every 30 seconds.
struct FrequentReports(ProcessJobs);

impl JobLauncher for FrequentReports {
    fn launch(&self, run: &RunFolder) -> Result<()> {
        self.0.launch(run)
    }

    fn repeat_interval(&self) -> Duration {
        Duration::from_millis(1)
    }

    fn report(&self) -> Result<serde_json::Value> {
        self.0.report()
    }
}

#[test]
fn current_change_of_a_silent_job_is_reported_again() {
    let test_host = TestHost::new();
    let jobs = ProcessJobs::new(&test_host);
    let mut operator = test_host.session_with(FrequentReports(jobs.clone()));
    operator.lock("ann");
    let secrets = Default::default();
    let apply = Request::Apply { run_id: "r1".into(), plan: plan(vec![user("mesoform")]), secrets };
    operator.send(&serde_json::to_string(&apply).unwrap());
    let text = loop {
        let Reply::Event { event, .. } = operator.reply() else { panic!("the job ended early") };
        if let Event::Progress { text } = event {
            break text;
        }
    };
    assert!(text.contains("mesoform"), "{text}");
    let mut job = jobs.process.lock().unwrap().take().unwrap();
    drop(job.stdin.take());
    job.wait().unwrap();
    let (_, reply) = operator.answer();
    assert!(matches!(reply, Reply::Applied { outcome: Outcome::Done { changed: 1 }, .. }));
}

/// Disconnects as soon as the job has started.
#[test]
fn job_survives_lost_connection() {
    let test_host = TestHost::new();
    let wanted = plan(vec![file("/etc/a", "a"), user("mesoform"), file("/etc/b", "b")]);
    let jobs = ProcessJobs::new(&test_host);
    let mut operator = test_host.session_with(jobs.clone());
    operator.lock("ann");
    let apply = Request::Apply { run_id: "r1".into(), plan: wanted, secrets: Default::default() };
    operator.send(&serde_json::to_string(&apply).unwrap());
    assert!(matches!(operator.reply(), Reply::Event { .. }));
    let session = operator.disconnect();
    // The lock stays, since the job is still active.
    assert!(test_host.at("/var/lib/mesoform/lock").exists());
    assert!(!test_host.at("/etc/b").exists());
    let mut job = jobs.process.lock().unwrap().take().unwrap();
    // Closing the job's stdin lets `useradd` continue.
    drop(job.stdin.take());
    let mut next = test_host.session();
    let (events, reply) = next.request(Request::Follow { run_id: "r1".into(), offset: 1 });
    assert!(
        matches!(reply, Reply::Applied { outcome: Outcome::Done { changed: 3 }, .. }),
        "{reply:?}"
    );
    assert!(matches!(events[0], Event::ChangeStarted { .. }));
    assert_eq!(test_host.text("/etc/b"), "b");
    job.wait().unwrap();
    // The session releases the lock after the end of the job.
    assert!(matches!(session.join().unwrap(), Err(crate::ApplyError::Closed)));
    assert!(!test_host.at("/var/lib/mesoform/lock").exists());
}
