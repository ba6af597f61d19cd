//! The part of `play` that runs on hosts: `mesoform apply --play`. One process serves a connection for the whole run, as
//! the user who has logged in.

use super::journal::{self, Journal, JournalPosition};
use mesoform_modules::{Become, Call, ForwardedFiles, Messages, OperatorFiles, Worker};
use mesoform_playbook::run::{LocalRunner, ModuleResult, SegmentUpdate, Target, run_ahead};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::io::{self, Read, Write};
use std::sync::Arc;
use std::time::Duration;

/// Stack size of the interpreter thread in bytes. Templates that refer to each other are rendered recursively.
const STACK_SIZE: usize = 256 * 1024 * 1024;
/// After a lost connection, the process keeps its replies this long for a new one.
const RECONNECT_TIMEOUT: Duration = Duration::from_secs(120);

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HostRequest {
    /// Run the tasks of a play up to the first one that needs the operator's machine or another host.
    Segment { update: Box<SegmentUpdate>, target: Target },
    /// Run one module.
    Call { call: Box<Call>, user: Option<Become> },
    /// Send the remaining replies of a process whose connection was lost.
    Follow(JournalPosition),
    /// Do not try this password, which sudo has refused. There is no reply.
    WrongPassword(String),
    /// Flush the files, and end.
    Close,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HostReply {
    /// The first message of the process. The position is that before its first request.
    Started(JournalPosition),
    /// The result of one module of a segment.
    Module(ModuleResult),
    /// The result of a [`HostRequest::Call`].
    Result(Map<String, Value>),
    /// The host has finished the request.
    End,
    Failed(String),
}

/// Answers the requests on standard input.
///
/// # Errors
/// The connection ends before the first request.
pub fn serve() -> io::Result<()> {
    let messages = Messages::accept_on_stdio()?;
    let thread = std::thread::Builder::new().stack_size(STACK_SIZE);
    let served = thread.spawn(|| answer_requests(messages))?.join();
    served.unwrap_or_else(|_| Err(io::Error::other("the interpreter panicked, which is a bug")))
}

fn answer_requests(messages: Messages) -> io::Result<()> {
    let operator =
        Arc::new(Operator { files: ForwardedFiles::new(messages), journal: Journal::new() });
    operator.files.messages().send_reply(&HostReply::Started(operator.journal.start()))?;
    let worker = Worker::of_host(Arc::clone(&operator) as _);
    // The files as earlier tasks would have left them, for check mode.
    let predicted = Arc::default();
    let mut last_segment = None;
    for number in 1.. {
        let Ok(request) = operator.files.messages().receive() else { break };
        operator.journal.begin_request(number);
        match request {
            HostRequest::Segment { update, target } => {
                last_segment = update.apply(last_segment);
                if let Some(segment) = last_segment.clone() {
                    let runner = LocalRunner { worker: &worker, predicted: Arc::clone(&predicted) };
                    run_ahead(segment, &target, runner, &mut |result| {
                        operator.reply(&HostReply::Module(result))
                    });
                }
                operator.reply(&HostReply::End);
            }
            HostRequest::Call { call, user } => {
                operator.reply(&HostReply::Result(worker.run(*call, user.as_ref()).0));
            }
            HostRequest::Follow(position) => {
                let followed = journal::follow(&position, &mut |reply| {
                    operator.files.messages().send_reply(reply)
                });
                followed
                    .unwrap_or_else(|error| operator.reply(&HostReply::Failed(error.to_string())));
            }
            HostRequest::WrongPassword(password) => {
                if let Some(processes) = &worker.processes {
                    processes.add_wrong_password(password);
                }
            }
            HostRequest::Close => {
                let failure =
                    worker.flush().err().map(|error| HostReply::Failed(error.to_string()));
                operator.reply(&failure.unwrap_or(HostReply::End));
                return Ok(());
            }
        }
    }
    drop(worker);
    std::thread::sleep(RECONNECT_TIMEOUT);
    Ok(())
}

/// The connection to the operator's machine.
struct Operator {
    files: ForwardedFiles,
    journal: Journal,
}

impl Operator {
    /// Ignores a lost connection: the tasks continue, and the journal has their results.
    fn reply(&self, reply: &HostReply) {
        self.journal.add(reply);
        let sent = self.files.messages().send_reply(reply);
        // The reply is too large. Without another one, the operator's machine would wait forever.
        if let Err(error) = sent
            && error.kind() == io::ErrorKind::InvalidInput
        {
            drop(self.files.messages().send_reply(&HostReply::Failed(error.to_string())));
        }
    }

    /// A new connection cannot take over a transfer. The journal says so, since this process may wait for a long time
    /// before it notices the loss.
    fn begin_transfer(&self) -> &ForwardedFiles {
        self.journal.add(&HostReply::Failed("a file was being transferred".to_owned()));
        &self.files
    }
}

impl OperatorFiles for Operator {
    fn checksum(&self, path: &str, size: u64) -> io::Result<Option<String>> {
        self.begin_transfer().checksum(path, size)
    }

    fn read(&self, path: &str, size: u64, to: &mut dyn Write) -> io::Result<()> {
        self.begin_transfer().read(path, size, to)
    }

    fn write(&self, path: &str, size: u64, from: &mut dyn Read) -> io::Result<()> {
        self.begin_transfer().write(path, size, from)
    }
}
