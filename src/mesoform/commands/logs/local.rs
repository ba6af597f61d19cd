//! The logs of the cluster on this machine: a file for each service, which the supervisor rotates once at 16 MiB.

use crate::commands::local::data_dir;
use anyhow::{Context as _, bail};
use jiff::Timestamp;
use mesoform_cluster::journal::{LogEntry, LogQuery};
use mesoform_cluster::{HostPaths, Service};
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, ErrorKind};
use std::ops::ControlFlow;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(200);

pub async fn print(
    dir: Option<&Path>,
    query: &LogQuery,
    mut print: impl FnMut(&LogEntry) -> ControlFlow<()>,
) -> anyhow::Result<()> {
    let folder = HostPaths::under(&data_dir(dir)?).var.join("log");
    let mut files: Vec<LogFile> =
        query.services.iter().map(|service| LogFile::new(&folder, *service)).collect();
    if !files.iter().any(|file| file.path.exists()) {
        bail!(
            "{} has no log of this service; name a cluster with -i or --data-dir",
            folder.display()
        );
    }
    let mut tail = query.tail;
    loop {
        let mut entries = Vec::new();
        for file in &mut files {
            file.read_new(&mut entries)
                .with_context(|| format!("cannot read {}", file.path.display()))?;
        }
        entries.retain(|entry| query.includes(entry.time));
        entries.sort_by_key(|entry| entry.time);
        let skipped = tail.take().map_or(0, |lines| entries.len().saturating_sub(lines));
        if entries.iter().skip(skipped).try_for_each(&mut print).is_break() || !query.follow {
            return Ok(());
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

struct LogFile {
    service: Service,
    path: PathBuf,
    /// At first the rotated file.
    open: Option<BufReader<File>>,
    /// The start of a line that is being written.
    line: Vec<u8>,
    /// For lines without a time of their own, such as the last error of a process.
    last_time: Timestamp,
}

impl LogFile {
    fn new(folder: &Path, service: Service) -> Self {
        let path = folder.join(format!("{service}.log"));
        let open = File::open(path.with_extension("log.1")).ok().map(BufReader::new);
        Self { service, path, open, line: Vec::new(), last_time: Timestamp::UNIX_EPOCH }
    }

    fn read_new(&mut self, entries: &mut Vec<LogEntry>) -> io::Result<()> {
        // Opened first, so that a file that was rotated is complete when it is read.
        let current = match File::open(&self.path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
            current => current?,
        };
        self.read_open(entries)?;
        let open = self.open.as_ref().map(|open| open.get_ref().metadata()).transpose()?;
        if open.map(|open| open.ino()) != Some(current.metadata()?.ino()) {
            self.open = Some(BufReader::new(current));
            self.read_open(entries)?;
        }
        Ok(())
    }

    fn read_open(&mut self, entries: &mut Vec<LogEntry>) -> io::Result<()> {
        let Some(file) = &mut self.open else { return Ok(()) };
        while file.read_until(b'\n', &mut self.line)? > 0 && self.line.ends_with(b"\n") {
            let line = String::from_utf8_lossy(&self.line);
            let timed =
                line.split_once(' ').and_then(|(time, rest)| Some((time.parse().ok()?, rest)));
            let (time, message) = timed.unwrap_or((self.last_time, &line));
            let priority = match message.split_whitespace().next() {
                Some("ERROR" | "mesoform:") => 3,
                Some("WARN") => 4,
                _ => 6,
            };
            let (host, message) = ("localhost".to_owned(), message.trim_end().to_owned());
            entries.push(LogEntry { time, host, service: Some(self.service), priority, message });
            self.last_time = time;
            self.line.clear();
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write as _;

    #[test]
    fn each_line_is_read_once_across_a_rotation() {
        let folder = tempfile::tempdir().unwrap();
        let [current, rotated] = ["dns.log", "dns.log.1"].map(|name| folder.path().join(name));
        let append = |path: &Path, text: &str| {
            write!(File::options().create(true).append(true).open(path).unwrap(), "{text}").unwrap()
        };
        append(&rotated, "1970-01-01T00:00:01Z one\n");
        append(&current, "two\n1970-01-01T00:00:03Z th");
        let (mut file, mut entries) = (LogFile::new(folder.path(), Service::Dns), Vec::new());
        file.read_new(&mut entries).unwrap();
        append(&current, "ree\n");
        std::fs::rename(&current, &rotated).unwrap();
        append(&current, "four\n");
        file.read_new(&mut entries).unwrap();
        file.read_new(&mut entries).unwrap();
        let read: Vec<_> =
            entries.iter().map(|entry| (entry.time.as_second(), &*entry.message)).collect();
        assert_eq!(read, [(1, "one"), (1, "two"), (3, "three"), (3, "four")]);
    }
}
