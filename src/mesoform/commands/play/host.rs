//! The part of `play` that runs on hosts: `mesoform apply --play`. One process serves a connection for the whole run, as
//! the user who has logged in. It runs the modules of each request, and knows nothing else of the play.

use super::abandoned;
use super::journal::{self, Journal, JournalPosition};
use mesoform_modules::{
    Become, Call, ForwardedFiles, Messages, OperatorFiles, PredictedFiles, Worker,
};
use mesoform_playbook::run::{ItemCall, may_end_loop, with_limited_size};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::io::{self, Read, Write};
use std::os::fd::AsFd as _;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// After a lost connection, the process keeps its reply this long for a new one.
const RECONNECT_TIMEOUT: Duration = Duration::from_secs(120);
/// Items begin only for this long after their request. If the network fails, the host cannot notice Ctrl-C.
const ITEMS_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HostRequest {
    /// Run the module of one of this host's tasks. `predicts`: the run has `--check`.
    Task { call: Box<Call>, user: Option<Become>, predicts: bool },
    /// Run the items of a loop, with a reply for each. [`HostReply::NotStarted`] is the last reply if the host stops early.
    Items { calls: Vec<ItemCall>, predicts: bool },
    /// Run another module, such as that of a delegated task.
    Call { call: Box<Call>, user: Option<Become> },
    /// Send the last reply of a process whose connection was lost.
    Follow(JournalPosition),
    /// Do not try this password, which sudo has refused. There is no reply.
    WrongPassword(String),
    /// Send [`HostReply::Abandoned`].
    FindAbandoned,
    /// Flush the files, and end.
    Close,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HostReply {
    /// The first message of the process. The position is that before its first request.
    Started {
        position: JournalPosition,
        abandoned: Option<u32>,
    },
    /// The id of a process that still runs a module for an interrupted play.
    Abandoned(Option<u32>),
    /// The process has not begun the request or its next item, and will not run it any more.
    NotStarted,
    /// The result of a module.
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
    let operator =
        Arc::new(Operator { files: ForwardedFiles::new(messages), journal: Journal::new() });
    let parent = std::os::unix::process::parent_id();
    let started =
        HostReply::Started { position: operator.journal.start(), abandoned: abandoned::find() };
    operator.files.messages().send_reply(&started)?;
    let worker = Worker::of_host(Arc::clone(&operator) as _);
    // The files as earlier tasks would have left them, for check mode.
    let mut predicted = PredictedFiles::default();
    let mut run_task = |mut call: Call, user: Option<Become>, predicts: bool| {
        call.predicted = std::mem::take(&mut predicted);
        let (result, files) = abandoned::marked(parent, || worker.run(call, user.as_ref()));
        if predicts {
            predicted = files;
        }
        with_limited_size(result)
    };
    for number in 1.. {
        let Ok(request) = operator.files.messages().receive() else { break };
        if !operator.journal.begin_request(number) {
            break;
        }
        match request {
            HostRequest::Task { call, user, predicts } => {
                operator.reply(&HostReply::Result(run_task(*call, user, predicts)));
            }
            HostRequest::Items { calls, predicts } => {
                operator.run_items(calls, |item| run_task(item.call, item.user, predicts));
            }
            HostRequest::Call { call, user } => {
                operator.reply(&HostReply::Result(
                    abandoned::marked(parent, || worker.run(*call, user.as_ref())).0,
                ));
            }
            HostRequest::FindAbandoned => operator.reply(&HostReply::Abandoned(abandoned::find())),
            HostRequest::Follow(position) => {
                let reply = journal::follow(&position);
                operator.reply(&reply.unwrap_or_else(|error| HostReply::Failed(error.to_string())));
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
    // There is no connection on which to report an error.
    drop(worker.flush());
    drop(worker);
    std::thread::sleep(RECONNECT_TIMEOUT);
    Ok(())
}

/// The operator's machine sends nothing while items run, so any event on standard input is its end.
fn has_input_ended() -> bool {
    let input = io::stdin();
    poll(&mut [PollFd::new(input.as_fd(), PollFlags::POLLIN)], PollTimeout::ZERO) != Ok(0)
}

/// The connection to the operator's machine.
struct Operator {
    files: ForwardedFiles,
    journal: Journal,
}

impl Operator {
    /// Runs items until the connection or their time has ended.
    fn run_items(&self, calls: Vec<ItemCall>, mut run: impl FnMut(ItemCall) -> Map<String, Value>) {
        let (deadline, mut is_over) = (Instant::now() + ITEMS_TIMEOUT, false);
        for (index, item) in calls.into_iter().enumerate() {
            let must_stop = || is_over || Instant::now() > deadline || has_input_ended();
            if index > 0 && (must_stop() || !self.journal.begin_item()) {
                return drop(self.files.messages().send_reply(&HostReply::NotStarted));
            }
            let result = run(item);
            is_over = may_end_loop(&result);
            self.reply(&HostReply::Result(result));
        }
    }

    /// Ignores a lost connection, since the journal has the reply.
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
