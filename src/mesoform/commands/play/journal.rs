//! The reply of a host to its current request, for a new connection if the first one is lost.
//!
//! Results can contain secrets, so the file has no name, and ends with its process. Another process of the same user opens
//! it in `/proc`. Its first line identifies the request, and the last line is the reply. In a request with several items, an
//! empty line marks the start of each item after the first.

use super::host::HostReply;
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Seek as _, Write as _};
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// The first byte of a journal.
const OPEN: [u8; 1] = *b"+";
/// Another process writes this over [`OPEN`], so that the owner of the journal begins no further request or item.
const CLOSED: [u8; 1] = *b"-";
/// Beyond this size in bytes, no further item of the request begins.
const MAX_SIZE: u64 = 1024 * 1024;

/// Identifies a request to a process.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct JournalPosition {
    path: PathBuf,
    /// Tells the process apart from a later one with the same process id.
    token: u64,
    /// The number of requests that were sent.
    pub request: u64,
    /// The number of items of the request whose replies have arrived.
    pub item: usize,
}

pub struct Journal {
    /// `None` on a host without a writable temporary folder. Plays also run there.
    file: Option<File>,
    token: u64,
    /// A line of the current request could not be written.
    is_incomplete: AtomicBool,
}

impl Journal {
    pub fn new() -> Self {
        let (file, token) = (tempfile::tempfile().ok(), rand::random());
        let journal = Self { file, token, is_incomplete: AtomicBool::new(false) };
        journal.begin_request(0);
        journal
    }

    pub fn start(&self) -> JournalPosition {
        let descriptor = self.file.as_ref().map_or(-1, File::as_raw_fd);
        let path = format!("/proc/{}/fd/{descriptor}", std::process::id()).into();
        JournalPosition { path, token: self.token, request: 0, item: 0 }
    }

    /// Discards the earlier reply, since a new request shows that it has arrived. Returns false if the request must not
    /// run, since it was delayed, and a new connection has repeated it.
    pub fn begin_request(&self, number: u64) -> bool {
        let Some(mut file) = self.file.as_ref() else { return true };
        drop(file.lock());
        let is_closed = is_closed(file);
        if !is_closed {
            let line = [&OPEN[..], header(self.token, number).as_bytes()].concat();
            let emptied = file.set_len(0).and_then(|()| file.rewind());
            let written = emptied.and_then(|()| file.write_all(&line));
            self.is_incomplete.store(written.is_err(), Ordering::Relaxed);
        }
        drop(file.unlock());
        !is_closed
    }

    /// Records the start of a further item. Returns false if the item must not run, since a new connection has taken over,
    /// or could not find out that it has run.
    pub fn begin_item(&self) -> bool {
        let Some(mut file) = self.file.as_ref() else { return true };
        let has_begun = file.lock().is_ok()
            && !is_closed(file)
            && !self.is_incomplete.load(Ordering::Relaxed)
            && file.stream_position().is_ok_and(|size| size <= MAX_SIZE)
            && file.write_all(b"\n").is_ok();
        drop(file.unlock());
        has_begun
    }

    /// Returns no errors, such as a full disk: they matter only if the connection is lost, too.
    pub fn add(&self, reply: &HostReply) {
        let Some(mut file) = self.file.as_ref() else { return };
        let line = serde_json::to_string(reply).map_err(io::Error::from);
        if line.and_then(|line| file.write_all((line + "\n").as_bytes())).is_err() {
            self.is_incomplete.store(true, Ordering::Relaxed);
        }
    }
}

fn is_closed(file: &File) -> bool {
    let mut start = [0];
    file.read_exact_at(&mut start, 0).is_ok() && start == CLOSED
}

fn header(token: u64, request: u64) -> String {
    format!("{token} {request}\n")
}

/// Waits for the reply of another process to the request or item at `position`. That process then begins nothing else.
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
    let has_header =
        |request| line.get(OPEN.len()..) == Some(header(position.token, request).as_bytes());
    let has_begun = has_header(position.request);
    if !has_begun && !has_header(position.request.saturating_sub(1)) {
        return Err(io::Error::other("the host has no results of the task"));
    }
    file.write_all_at(&CLOSED, 0)?;
    file.unlock()?;
    if !has_begun {
        return Ok(HostReply::NotStarted);
    }
    let mut item = 0;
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
        match reader.fill_buf()?.first() {
            None | Some(b'\n') if item == position.item => {
                return Ok(serde_json::from_slice(&line)?);
            }
            None => return Ok(HostReply::NotStarted),
            Some(b'\n') => {
                reader.consume(1);
                item += 1;
            }
            Some(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reply(journal: &Journal, request: u64) -> String {
        reply_to_item(journal, request, 0)
    }

    fn reply_to_item(journal: &Journal, request: u64, item: usize) -> String {
        let reply = follow(&JournalPosition { request, item, ..journal.start() });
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

    #[test]
    fn items_that_have_begun_are_followed_and_no_others_begin() {
        let journal = Journal::new();
        journal.begin_request(1);
        journal.add(&HostReply::Abandoned(Some(0)));
        assert!(journal.begin_item());
        assert_eq!(reply_to_item(&journal, 1, 0), r#"{"abandoned":0}"#);
        journal.add(&HostReply::Abandoned(Some(1)));
        assert!(!journal.begin_item());
        assert_eq!(reply_to_item(&journal, 1, 1), r#"{"abandoned":1}"#);
        assert_eq!(reply_to_item(&journal, 1, 2), r#""not-started""#);
    }

    #[test]
    fn large_replies_end_their_request() {
        let journal = Journal::new();
        journal.begin_request(1);
        journal.add(&HostReply::Failed("x".repeat(MAX_SIZE as usize)));
        assert!(!journal.begin_item());
        assert!(journal.begin_request(2) && journal.begin_item());
    }
}
