//! Prints the progress of files that take long to transfer, on standard error.

use crate::render::printable;
use mesoform_modules::{OfferedFiles, OperatorFiles};
use std::io::{self, Read, Write};
use std::time::{Duration, Instant};

const FIRST_REPORT: Duration = Duration::from_secs(1);
const REPORT_INTERVAL: Duration = Duration::from_secs(5);

/// The files that a host may use during a request.
pub struct Transfers {
    pub host: String,
    pub files: OfferedFiles,
}

impl Transfers {
    fn with_progress<T>(&self, inner: T, title: String, size: u64) -> Progress<T> {
        let title = printable(&format!("[{}] {title}", self.host));
        Progress { inner, title, size, done: 0, next_report: Instant::now() + FIRST_REPORT }
    }
}

impl OperatorFiles for Transfers {
    fn checksum(&self, path: &str, size: u64) -> io::Result<Option<String>> {
        self.files.checksum(path, size)
    }

    fn read(&self, path: &str, size: u64, to: &mut dyn Write) -> io::Result<()> {
        self.files.read(path, size, &mut self.with_progress(to, format!("sending {path}"), size))
    }

    fn write(&self, path: &str, size: u64, from: &mut dyn Read) -> io::Result<()> {
        self.files.write(
            path,
            size,
            &mut self.with_progress(from, format!("fetching {path}"), size),
        )
    }
}

struct Progress<T> {
    inner: T,
    title: String,
    size: u64,
    done: u64,
    next_report: Instant,
}

impl<T> Progress<T> {
    fn advance(&mut self, bytes: usize) {
        self.done += bytes as u64;
        if Instant::now() >= self.next_report {
            self.next_report = Instant::now() + REPORT_INTERVAL;
            let (title, done, size) = (&self.title, self.done >> 20, self.size >> 20);
            drop(writeln!(io::stderr().lock(), "{title}: {done} of {size} MiB"));
        }
    }
}

impl<T: Read> Read for Progress<T> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.inner.read(buffer).inspect(|read| self.advance(*read))
    }
}

impl<T: Write> Write for Progress<T> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.inner.write(bytes).inspect(|written| self.advance(*written))
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}
