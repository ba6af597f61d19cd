//! The reply of a host to its current request, for a new connection if the first one is lost.
//!
//! Results can contain secrets, so the file has no name, and ends with its process. Another process of the same user opens
//! it in `/proc`. Its first line identifies the request, and the last line is the reply.

use super::host::HostReply;
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Seek as _, Write as _};
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::PathBuf;
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// Another process writes this over the first line, so that the owner of the journal begins no further request.
const CLOSED: [u8; 1] = *b"-";

/// Identifies a request to a process.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct JournalPosition {
    path: PathBuf,
    /// Tells the process apart from a later one with the same process id.
    token: u64,
    /// The number of requests that were sent.
    pub request: u64,
}

pub struct Journal {
    /// `None` on a host without a writable temporary folder. Plays also run there.
    file: Option<File>,
    token: u64,
}

impl Journal {
    pub fn new() -> Self {
        let journal = Self { file: tempfile::tempfile().ok(), token: rand::random() };
        journal.begin_request(0);
        journal
    }

    pub fn start(&self) -> JournalPosition {
        let descriptor = self.file.as_ref().map_or(-1, File::as_raw_fd);
        let path = format!("/proc/{}/fd/{descriptor}", std::process::id()).into();
        JournalPosition { path, token: self.token, request: 0 }
    }

    /// Discards the earlier reply, since a new request shows that it has arrived. Returns false if the request must not
    /// run, since it was delayed, and a new connection has repeated it.
    pub fn begin_request(&self, number: u64) -> bool {
        let Some(mut file) = self.file.as_ref() else { return true };
        drop(file.lock());
        let mut start = [0];
        let is_closed = file.read_exact_at(&mut start, 0).is_ok() && start == CLOSED;
        if !is_closed {
            let emptied = file.set_len(0).and_then(|()| file.rewind());
            drop(emptied.and_then(|()| file.write_all(header(self.token, number).as_bytes())));
        }
        drop(file.unlock());
        !is_closed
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

/// Waits for the reply of another process to the request at `position`.
///
/// # Errors
/// The other process has ended, or has no journal.
pub fn follow(position: &JournalPosition) -> io::Result<HostReply> {
    let has_ended = || io::Error::other("the process of the tasks has ended");
    if !position.path.is_file() {
        return Err(has_ended());
    }
    let file = File::options().read(true).write(true).open(&position.path)?;
    let (mut reader, mut line) = (BufReader::new(&file), Vec::new());
    // After a reboot, the path can lead to a file of another program, which must not be locked.
    let is_unnamed = file.metadata()?.nlink() == 0;
    if !is_unnamed {
        return Err(has_ended());
    }
    file.lock()?;
    reader.read_until(b'\n', &mut line)?;
    if line == header(position.token, position.request.saturating_sub(1)).as_bytes() {
        file.write_all_at(&CLOSED, 0)?;
        return Ok(HostReply::NotStarted);
    }
    file.unlock()?;
    if line != header(position.token, position.request).as_bytes() {
        return Err(io::Error::other("the host has no results of the task"));
    }
    loop {
        line.clear();
        while !line.ends_with(b"\n") {
            // Check before reading, so that the last reply is not missed.
            let is_running = position.path.exists();
            match reader.read_until(b'\n', &mut line)? {
                0 if is_running => std::thread::sleep(POLL_INTERVAL),
                0 => return Err(has_ended()),
                _ => {}
            }
        }
        if reader.fill_buf()?.is_empty() {
            return Ok(serde_json::from_slice(&line)?);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reply(journal: &Journal, request: u64) -> String {
        let reply = follow(&JournalPosition { request, ..journal.start() });
        reply.map_or_else(|error| error.to_string(), |it| serde_json::to_string(&it).unwrap())
    }

    #[test]
    fn only_the_missing_replies_of_the_same_request_are_sent() {
        let journal = Journal::new();
        journal.begin_request(1);
        journal.add(&HostReply::End);
        journal.begin_request(2);
        journal.add(&HostReply::Failed("transfer".to_owned()));
        assert_eq!(reply(&journal, 2), r#"{"failed":"transfer"}"#);
        journal.add(&HostReply::Result(Default::default()));
        assert_eq!(reply(&journal, 2), r#"{"result":{}}"#);
        assert_eq!(reply(&journal, 1), "the host has no results of the task");
    }

    #[test]
    fn delayed_request_does_not_run_after_it_was_repeated() {
        let journal = Journal::new();
        assert!(journal.begin_request(1));
        assert_eq!(reply(&journal, 2), r#""not-started""#);
        assert!(!journal.begin_request(2));
    }
}
