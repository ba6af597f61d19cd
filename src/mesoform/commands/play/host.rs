//! The part of `play` that runs on hosts.

use mesoform_modules::{Become, Call, PredictedFiles, UnflushedFiles, Worker};
use mesoform_plan::{DocumentRequest, Event, Failure, Outcome};
use mesoform_playbook::run::{LocalRunner, ModuleResult, Segment, run_ahead};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use std::iter::once;
use std::sync::mpsc::channel;
use std::sync::{Arc, Mutex, PoisonError};

/// Stack size of the interpreter thread in bytes. Templates that refer to each other are rendered recursively.
const STACK_SIZE: usize = 256 * 1024 * 1024;

/// A request to a host. The receiving process runs as root, so each request names the user who runs its tasks.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HostRequest {
    /// Run a segment: the tasks of a play up to the first task that needs the operator's machine or another host.
    Segment {
        segment: Box<Segment>,
        /// The SSH login user. Tasks without `become` run as this user.
        login: String,
        /// The files as earlier tasks would have left them, for check mode.
        predicted: PredictedFiles,
    },
    /// Run one module. `with` names the user who runs it.
    Call { call: Box<Call>, with: Become },
}

/// A reply from the host.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HostReply {
    /// The result of one module of a segment.
    Module(ModuleResult),
    /// The host has finished the segment.
    End { predicted: PredictedFiles },
    /// The result of a [`HostRequest::Call`].
    Result(Map<String, Value>),
}

/// Runs a request of `play` on a host.
pub fn execute_request(request: &DocumentRequest, on_event: &mut dyn FnMut(Event)) -> Outcome {
    let fail = |cause: &str, remedy: &str| {
        let failure = Failure::new(&request.name, cause, remedy);
        Outcome::Failed { changed: 0, step: None, failure }
    };
    let host_request: HostRequest = match serde_json::from_str(request.text.expose()) {
        Ok(host_request) => host_request,
        Err(error) => return fail(&error.to_string(), "use one version of mesoform"),
    };
    let unflushed = Some(UnflushedFiles::default());
    let worker = Worker { program: std::env::current_exe().ok(), unflushed };
    let mut flush_result = Ok(());
    let mut reply = |reply: &HostReply| on_event(Event::Report { report: json!(reply) });
    match host_request {
        HostRequest::Segment { segment, login, predicted } => {
            let predicted = Arc::new(Mutex::new(predicted));
            let runner = LocalRunner { worker: &worker, predicted: Arc::clone(&predicted) };
            let (send, results) = channel();
            let finished = std::thread::scope(|scope| {
                let work = move || {
                    run_ahead(*segment, login, runner, &mut |result| send.send(result).is_ok());
                };
                let thread =
                    std::thread::Builder::new().stack_size(STACK_SIZE).spawn_scoped(scope, work);
                // The interpreter runs the next tasks while this thread flushes the files of
                // earlier tasks to disk.
                while flush_result.is_ok()
                    && let Ok(first) = results.recv()
                {
                    let ready: Vec<ModuleResult> = once(first).chain(results.try_iter()).collect();
                    flush_result = worker.flush();
                    if flush_result.is_ok() {
                        ready.into_iter().for_each(|result| reply(&HostReply::Module(result)));
                    }
                }
                // After a failed flush, dropping the receiver ends the interpreter.
                drop(results);
                thread.ok().and_then(|thread| thread.join().ok())
            });
            if finished.is_none() {
                return fail("the interpreter panicked, which is a bug", "report it");
            }
            if flush_result.is_ok() {
                let predicted = predicted.lock().unwrap_or_else(PoisonError::into_inner).clone();
                reply(&HostReply::End { predicted });
            }
        }
        HostRequest::Call { call, with } => {
            let (result, _) = worker.run(*call, Some(&with));
            flush_result = worker.flush();
            if flush_result.is_ok() {
                reply(&HostReply::Result(result));
            }
        }
    }
    match flush_result {
        Ok(()) => Outcome::Done { changed: 0 },
        Err(error) => fail(&error.to_string(), "check the disk of the host"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use mesoform_plan::{Language, Secret};
    use mesoform_playbook::run::{HostState, Permit, PlayContext};
    use mesoform_playbook::{LoadOptions, load};
    use mesoform_tests::eventually;
    use nix::unistd::{User, geteuid};
    use std::os::unix::net::UnixListener;
    use std::path::Path;
    use std::time::Duration;

    fn document(request: String) -> DocumentRequest {
        DocumentRequest {
            language: Language::Play,
            name: "playbook".to_owned(),
            text: Secret::new(request),
            check: false,
            diff: false,
        }
    }

    /// A request to run the first play of a playbook.
    fn segment(playbook: &Path) -> DocumentRequest {
        let playbook = load(&[playbook.to_owned()], &LoadOptions::default()).unwrap();
        let program = Arc::clone(&playbook.plays[0].program);
        let mut state = HostState::default();
        state.reset_for_play(&program);
        let segment = Segment {
            host: "a".to_owned(),
            program,
            state,
            common: Arc::new(PlayContext::default()),
            inventory: Arc::default(),
            answers: Arc::default(),
            permit: Permit::UntilBarrier,
        };
        let login = User::from_uid(geteuid()).unwrap().unwrap().name;
        let predicted = PredictedFiles::default();
        let request = HostRequest::Segment { segment: Box::new(segment), login, predicted };
        document(serde_json::to_string(&request).unwrap())
    }

    /// The test makes the flush fail, as a full disk would, by replacing a file with a socket.
    #[test]
    fn no_task_runs_after_a_failed_flush() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name);
        let playbook = "\
- hosts: all
  gather_facts: false
  tasks:
    - {stat: {path: DIR/go}, register: go, until: go.stat.exists, retries: 3000, delay: 0.01}
    - {copy: {content: a, dest: DIR/unflushed}}
    - {copy: {content: a, dest: DIR/written}}
    - {stat: {path: DIR/gone}, register: gone, until: gone.stat.exists, retries: 500, delay: 0.01, ignore_errors: true}
    - {copy: {content: a, dest: DIR/later}}
";
        let playbook = playbook.replace("DIR", folder.path().to_str().unwrap());
        std::fs::write(path("site.yml"), playbook).unwrap();
        // Files are flushed only between reports, so no flush runs during this callback.
        let outcome = execute_request(&segment(&path("site.yml")), &mut |_| {
            if !path("go").exists() {
                std::fs::write(path("go"), "").unwrap();
                let limit = Duration::from_secs(30);
                eventually("the files are written", limit, || path("written").exists());
                std::fs::remove_file(path("unflushed")).unwrap();
                drop(UnixListener::bind(path("unflushed")).unwrap());
            }
        });
        let Outcome::Failed { failure, .. } = outcome else { panic!("{outcome:?}") };
        assert!(failure.to_string().contains("unflushed"), "{failure}");
        assert!(!path("later").exists());
    }

    /// Calls without a user would run as root.
    #[test]
    fn calls_without_a_user_are_refused() {
        let call = Call { module: "ping".to_owned(), ..Call::default() };
        for user in [json!({}), json!({ "with": null })] {
            let mut request = json!({ "call": { "call": call } });
            request["call"].as_object_mut().unwrap().extend(user.as_object().cloned().unwrap());
            let mut replies = 0;
            let outcome = execute_request(&document(request.to_string()), &mut |_| replies += 1);
            assert!(matches!(outcome, Outcome::Failed { .. }), "{user}");
            assert_eq!(replies, 0, "{user}");
        }
    }
}
