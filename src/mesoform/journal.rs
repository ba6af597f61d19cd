//! Priorities for the journal, so that `journalctl -p warning` finds warnings and errors. systemd
//! reads the priority from a prefix of each line, such as `<4>`; see sd-daemon(3).

use std::io::{self, Write};
use std::os::fd::AsFd;
use std::os::unix::fs::MetadataExt;
use tracing::{Level, Metadata};
use tracing_subscriber::fmt::MakeWriter;

/// Whether standard error goes to the journal. `JOURNAL_STREAM` alone does not prove this, since
/// processes with another standard error inherit it; see systemd.exec(5).
pub fn receives_stderr() -> bool {
    let Ok(journal) = std::env::var("JOURNAL_STREAM") else { return false };
    let stderr = io::stderr().as_fd().try_clone_to_owned().map(std::fs::File::from);
    let metadata = stderr.and_then(|stderr| stderr.metadata());
    metadata.is_ok_and(|stderr| journal == format!("{}:{}", stderr.dev(), stderr.ino()))
}

/// Adds the priority of `level` to each line.
pub fn with_priority(level: Level, text: &str) -> String {
    let priority = match level {
        Level::ERROR => 3,
        Level::WARN => 4,
        Level::INFO => 6,
        _ => 7,
    };
    text.lines().map(|line| format!("<{priority}>{line}\n")).collect()
}

/// Writes log messages to standard error, with their priorities.
#[derive(Clone, Copy)]
pub struct JournalWriter(pub Level);

impl MakeWriter<'_> for JournalWriter {
    type Writer = Self;

    fn make_writer(&self) -> Self {
        *self
    }

    fn make_writer_for(&self, metadata: &Metadata<'_>) -> Self {
        Self(*metadata.level())
    }
}

impl Write for JournalWriter {
    /// `tracing` passes each message in one call.
    fn write(&mut self, message: &[u8]) -> io::Result<usize> {
        let text = with_priority(self.0, &String::from_utf8_lossy(message));
        io::stderr().write_all(text.as_bytes()).map(|()| message.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_line_has_the_priority_of_its_message() {
        assert_eq!(with_priority(Level::WARN, "a\n<0>b\n"), "<4>a\n<4><0>b\n");
        assert_eq!(with_priority(Level::ERROR, "a"), "<3>a\n");
    }
}
