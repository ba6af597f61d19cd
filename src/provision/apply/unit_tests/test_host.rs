use super::fake::FakeCommands;
use crate::runs::RunFolder;
use crate::session::{JobLauncher, OperatorHeartbeat, Session, SessionInput, SessionOutput};
use crate::state::StateDir;
use crate::{Host, Machine, PlanSecrets, Result, job, plan_changes};
use mesoform_plan::{
    Event, HostState, Outcome, Ownership, Plan, Reply, Request, StateQuery, Step, state_query,
};
use std::fs;
use std::io::{BufRead, BufReader, PipeReader, PipeWriter, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread::JoinHandle;

/// A host whose root is a temporary folder.
pub struct TestHost {
    pub root: tempfile::TempDir,
    pub fake: FakeCommands,
}

impl TestHost {
    pub fn new() -> Self {
        let root = tempfile::tempdir().unwrap();
        for folder in ["etc/systemd/system", "var/lib", "opt"] {
            fs::create_dir_all(root.path().join(folder)).unwrap();
        }
        fs::write(root.path().join("etc/passwd"), "root:x:0:0::/root:/bin/sh\n").unwrap();
        fs::write(root.path().join("etc/group"), "root:x:0:\n").unwrap();
        let fake = FakeCommands::new(root.path());
        Self { root, fake }
    }

    pub fn at(&self, path: &str) -> PathBuf {
        self.root.path().join(path.trim_start_matches('/'))
    }

    pub fn text(&self, path: &str) -> String {
        fs::read_to_string(self.at(path)).unwrap()
    }

    pub fn state(&self) -> StateDir {
        StateDir::new(self.root.path())
    }

    pub fn host(&self) -> Host {
        Host::in_folder(self.root.path(), Box::new(self.fake.clone())).unwrap()
    }

    pub fn observe(&self, query: &StateQuery) -> HostState {
        self.host().observe(query).unwrap()
    }

    /// Returns the pending changes, formatted as strings.
    pub fn pending_changes(&self, plan: &Plan) -> Vec<String> {
        let todo = plan_changes::pending_changes(plan, &self.observe(&state_query(plan)));
        todo.iter().map(ToString::to_string).collect()
    }

    pub fn apply(&self, plan: &Plan) -> Outcome {
        apply_on(&mut self.host(), plan, &PlanSecrets::default())
    }

    /// Starts jobs as threads that change this host.
    pub fn thread_jobs(&self) -> ThreadJobs {
        ThreadJobs { root: self.root.path().to_owned(), fake: self.fake.clone() }
    }

    pub fn session(&self) -> Client {
        self.session_with(self.thread_jobs())
    }

    pub fn session_with(&self, launcher: impl JobLauncher + Send + 'static) -> Client {
        self.session_with_heartbeat(OperatorHeartbeat::with_system_clock(), launcher)
    }

    /// A session that uses `heartbeat` to track the operator.
    pub fn session_with_heartbeat(
        &self,
        heartbeat: Arc<OperatorHeartbeat>,
        launcher: impl JobLauncher + Send + 'static,
    ) -> Client {
        let (session_input, requests) = std::io::pipe().unwrap();
        let (replies, session_output) = std::io::pipe().unwrap();
        let (state, root, fake) = (self.state(), self.root.path().to_owned(), self.fake.clone());
        let session = std::thread::spawn(move || {
            let host = Host::in_folder(&root, Box::new(fake)).unwrap();
            let (input, output) =
                (SessionInput::new(session_input, heartbeat), SessionOutput::new(session_output));
            Session::new(Box::new(host), state, Box::new(launcher), input, output).serve()
        });
        let (requests, replies) = (Some(requests), BufReader::new(replies));
        let mut client = Client { requests, replies, session: Some(session) };
        assert!(matches!(client.request(Request::Hello { protocol: 1 }).1, Reply::Hello { .. }));
        client
    }
}

pub fn apply_on(host: &mut Host, plan: &Plan, plan_secrets: &PlanSecrets) -> Outcome {
    let todo = plan_changes::pending_changes(plan, &host.observe(&state_query(plan)).unwrap());
    plan_changes::make_changes(host, plan, &todo, plan_secrets, &mut drop)
}

/// Runs jobs as threads of the test.
#[derive(Clone)]
pub struct ThreadJobs {
    root: PathBuf,
    fake: FakeCommands,
}

impl JobLauncher for ThreadJobs {
    fn launch(&self, run: &RunFolder) -> Result<()> {
        let (root, fake, dir) = (self.root.clone(), self.fake.clone(), run.dir.clone());
        std::thread::spawn(move || {
            let mut host = Host::in_folder(&root, Box::new(fake)).unwrap();
            job::run_job(&mut host, None, &dir).unwrap();
        });
        Ok(())
    }

    fn report(&self) -> Result<serde_json::Value> {
        Ok(serde_json::json!({"version": "x"}))
    }
}

/// The operator's side of a session.
pub struct Client {
    requests: Option<PipeWriter>,
    replies: BufReader<PipeReader>,
    session: Option<JoinHandle<Result<()>>>,
}

impl Client {
    pub fn request(&mut self, request: Request) -> (Vec<Event>, Reply) {
        self.send(&serde_json::to_string(&request).unwrap());
        self.answer()
    }

    /// Takes the lock for `owner`.
    pub fn lock(&mut self, owner: &str) -> Reply {
        self.request(Request::TakeLock { owner: owner.into(), run_id: "up-1".into() }).1
    }

    pub fn apply(&mut self, run_id: &str, plan: &Plan) -> (Vec<Event>, Reply) {
        let secrets = Default::default();
        self.request(Request::Apply { run_id: run_id.into(), plan: plan.clone(), secrets })
    }

    pub fn send(&mut self, line: &str) {
        writeln!(self.requests.as_mut().unwrap(), "{line}").unwrap();
    }

    /// Reads events up to the final reply of a request.
    pub fn answer(&mut self) -> (Vec<Event>, Reply) {
        let mut events = Vec::new();
        loop {
            match self.reply() {
                Reply::Event { event, .. } => events.push(event),
                reply => return (events, reply),
            }
        }
    }

    /// Reads one line, which may be an event.
    pub fn reply(&mut self) -> Reply {
        let mut line = String::new();
        self.replies.read_line(&mut line).unwrap();
        serde_json::from_str(&line).unwrap_or_else(|error| panic!("{error}: {line:?}"))
    }

    /// Closes the connection and waits for the end of the session.
    pub fn close(self) -> Result<()> {
        self.disconnect().join().unwrap()
    }

    /// Stops sending without closing the connection, as when a network fails. The caller must keep
    /// the returned writer, since dropping it closes the connection.
    pub fn stop_sending(mut self) -> (JoinHandle<Result<()>>, Option<PipeWriter>) {
        (self.session.take().unwrap(), self.requests.take())
    }

    /// Closes the connection. The session may continue.
    pub fn disconnect(mut self) -> JoinHandle<Result<()>> {
        drop(self.requests.take());
        self.session.take().unwrap()
    }
}

pub fn plan(steps: Vec<Step>) -> Plan {
    Plan::new("prod", "node1", steps)
}

pub fn small_plan() -> Plan {
    plan(vec![directory("/etc/mesoform"), file("/etc/mesoform/a.yml", "a: 1\n")])
}

pub fn directory(path: &str) -> Step {
    Step::Directory { path: path.into(), ownership: Ownership::current_user(0o755) }
}

pub fn file(path: &str, content: &str) -> Step {
    Step::File {
        path: path.into(),
        ownership: Ownership::current_user(0o640),
        content: content.into(),
    }
}

pub fn link(path: &str, target: &str) -> Step {
    Step::Link { path: path.into(), target: target.into() }
}

pub fn unit(name: &str, inputs: &[&str]) -> Step {
    let inputs = inputs.iter().map(PathBuf::from).collect();
    Step::Unit { name: name.into(), enabled: true, inputs }
}

pub fn user(name: &str) -> Step {
    Step::User { name: name.into(), home: "/var/lib/x".into() }
}

/// The failure in a reply, as text.
pub fn failure(reply: Reply) -> String {
    match reply {
        Reply::Failed { failure } => failure.to_string(),
        other => panic!("{other:?}"),
    }
}

/// The sorted names of the files in a folder.
pub fn names(dir: &Path) -> Vec<String> {
    let mut names: Vec<String> =
        fs::read_dir(dir).unwrap().map(|e| e.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}
