//! The replies of a host to its current request, for a new connection if the first one is lost.
//!
//! Results can contain secrets, so the file has no name, and ends with its process. Another process of the same user opens
//! it in `/proc`. Its first line identifies the request, and each further line is a reply.

use super::host::HostReply;
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Seek as _, Write as _};
use std::os::fd::AsRawFd as _;
use std::path::PathBuf;
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// A place in the replies of a process.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct JournalPosition {
    path: PathBuf,
    /// Tells the process apart from a later one with the same process id.
    token: u64,
    /// The number of requests that were sent.
    pub request: u64,
    /// The number of results of this request that were received.
    pub results: usize,
}

pub struct Journal {
    /// `None` on a host without a writable temporary folder. Plays also run there.
    file: Option<File>,
    token: u64,
}

impl Journal {
    pub fn new() -> Self {
        Self { file: tempfile::tempfile().ok(), token: rand::random() }
    }

    pub fn start(&self) -> JournalPosition {
        let descriptor = self.file.as_ref().map_or(-1, File::as_raw_fd);
        let path = format!("/proc/{}/fd/{descriptor}", std::process::id()).into();
        JournalPosition { path, token: self.token, request: 0, results: 0 }
    }

    /// Discards the earlier replies. A new request shows that they have arrived.
    pub fn begin_request(&self, number: u64) {
        if let Some(mut file) = self.file.as_ref() {
            let header = header(self.token, number);
            drop(
                file.set_len(0)
                    .and_then(|()| file.rewind())
                    .and_then(|()| file.write_all(header.as_bytes())),
            );
        }
    }

    /// Ignores errors, such as a full disk: they matter only if the connection is lost, too.
    pub fn add(&self, reply: &HostReply) {
        if let (Some(mut file), Ok(line)) = (self.file.as_ref(), serde_json::to_string(reply)) {
            drop(file.write_all((line + "\n").as_bytes()));
        }
    }
}

fn header(token: u64, request: u64) -> String {
    format!("{token} {request}\n")
}

/// Sends the replies after `position`, up to the last one of that request.
///
/// # Errors
/// The other process has ended, or has not received the request.
pub fn follow(
    position: &JournalPosition,
    send: &mut dyn FnMut(&HostReply) -> io::Result<()>,
) -> io::Result<()> {
    let has_ended = || io::Error::other("the process of the tasks has ended");
    if !position.path.is_file() {
        return Err(has_ended());
    }
    let (mut file, mut line) = (BufReader::new(File::open(&position.path)?), Vec::new());
    file.read_until(b'\n', &mut line)?;
    if line != header(position.token, position.request).as_bytes() {
        return Err(io::Error::other("the host has no results of the task"));
    }
    let mut skipped = 0;
    loop {
        line.clear();
        while !line.ends_with(b"\n") {
            // Check before reading, so that the last reply is not missed.
            let is_running = position.path.exists();
            match file.read_until(b'\n', &mut line)? {
                0 if is_running => std::thread::sleep(POLL_INTERVAL),
                0 => return Err(has_ended()),
                _ => {}
            }
        }
        let reply = serde_json::from_slice(&line)?;
        let is_result = matches!(reply, HostReply::Module(_));
        if skipped < position.results {
            skipped += usize::from(is_result);
            continue;
        }
        send(&reply)?;
        if !is_result {
            return Ok(());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use mesoform_playbook::run::{CallId, ModuleResult};

    #[test]
    fn only_the_missing_replies_of_the_same_request_are_sent() {
        let result = |item| {
            let id = CallId { position: Vec::new(), item, module: "copy".to_owned() };
            HostReply::Module(ModuleResult { id, result: Default::default() })
        };
        let journal = Journal::new();
        journal.begin_request(1);
        journal.add(&HostReply::End);
        journal.begin_request(2);
        for reply in
            [HostReply::Failed("transfer".to_owned()), result(0), result(1), HostReply::End]
        {
            journal.add(&reply);
        }
        let replies = |request, results| {
            let mut replies = Vec::new();
            let followed =
                follow(&JournalPosition { request, results, ..journal.start() }, &mut |reply| {
                    replies.push(match reply {
                        HostReply::Module(result) => result.id.item.to_string(),
                        HostReply::Failed(cause) => cause.clone(),
                        _ => "end".to_owned(),
                    });
                    Ok(())
                });
            followed.map_or_else(|error| error.to_string(), |()| replies.join(" "))
        };
        assert_eq!(replies(2, 1), "1 end");
        assert_eq!(replies(2, 0), "transfer");
        assert_eq!(replies(3, 0), "the host has no results of the task");
    }
}
