use crate::{ApplyError, Result};
use mesoform_plan::{Event, Reply};
use std::io::Write;

/// Writes replies.
pub struct Output {
    writer: Box<dyn Write + Send>,
}

impl Output {
    pub fn new(writer: impl Write + Send + 'static) -> Self {
        Self { writer: Box::new(writer) }
    }

    /// Writes one line and flushes it.
    pub fn send(&mut self, reply: &Reply) -> Result<()> {
        let mut line = serde_json::to_vec(reply)
            .map_err(|error| ApplyError::Protocol { cause: error.to_string() })?;
        line.push(b'\n');
        self.writer
            .write_all(&line)
            .and_then(|()| self.writer.flush())
            .map_err(|_| ApplyError::Closed)
    }

    /// Sends an event that does not belong to a run.
    pub fn send_event(&mut self, event: Event) -> Result<()> {
        self.send(&Reply::Event { offset: 0, event })
    }
}
