//! Reads server-sent events.

use anyhow::{anyhow, bail};
use axum::body::{Body, BodyDataStream};
use futures::StreamExt as _;
use std::time::Duration;

/// Servers send a keep-alive at least every 10 s.
const MAX_SILENCE: Duration = Duration::from_secs(25);
const MAX_EVENT_BYTES: usize = 32 << 20;

#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct ServerEvent {
    /// Empty if the event has no name.
    pub name: String,
    pub data: String,
}

pub struct EventStream {
    body: BodyDataStream,
    parser: Parser,
}

impl EventStream {
    pub fn new(body: Body) -> Self {
        Self { body: body.into_data_stream(), parser: Parser::default() }
    }

    /// The next event; `None` at the end of the stream. Cancelling the call loses no event.
    ///
    /// # Errors
    /// The connection was lost.
    pub async fn next(&mut self) -> anyhow::Result<Option<ServerEvent>> {
        loop {
            if let Some(event) = self.parser.next() {
                return Ok(Some(event));
            }
            if self.parser.buffer.len() + self.parser.event.data.len() > MAX_EVENT_BYTES {
                bail!("an event has more than {MAX_EVENT_BYTES} bytes");
            }
            let Ok(chunk) = tokio::time::timeout(MAX_SILENCE, self.body.next()).await else {
                bail!("the scheduler has sent nothing for {} s", MAX_SILENCE.as_secs());
            };
            let Some(chunk) = chunk else { return Ok(None) };
            self.parser.push(&chunk.map_err(|error| anyhow!(mesoform_errors::cause(&error)))?);
        }
    }
}

#[derive(Default)]
struct Parser {
    buffer: Vec<u8>,
    /// The start of the unread lines in `buffer`.
    start: usize,
    /// The fields of the event that has begun.
    event: ServerEvent,
}

impl Parser {
    fn push(&mut self, bytes: &[u8]) {
        self.buffer.drain(..std::mem::take(&mut self.start));
        self.buffer.extend_from_slice(bytes);
    }

    fn next(&mut self) -> Option<ServerEvent> {
        loop {
            let unread = &self.buffer[self.start..];
            let length = unread.iter().position(|byte| *byte == b'\n')?;
            let line = String::from_utf8_lossy(&unread[..length]);
            let line = line.strip_suffix('\r').unwrap_or(&line);
            self.start += length + 1;
            let (field, value) = line.split_once(':').unwrap_or((line, ""));
            let value = value.strip_prefix(' ').unwrap_or(value);
            match field {
                "event" => value.clone_into(&mut self.event.name),
                "data" => self.event.data.extend([value, "\n"]),
                "" if line.is_empty() => {
                    let mut event = std::mem::take(&mut self.event);
                    // An event without data is a keep-alive.
                    if event.data.pop().is_some() {
                        return Some(event);
                    }
                }
                _ => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn parse(text: &[u8], chunk_size: usize) -> Vec<ServerEvent> {
        let (mut parser, mut events) = (Parser::default(), Vec::new());
        for chunk in text.chunks(chunk_size) {
            parser.push(chunk);
            events.extend(std::iter::from_fn(|| parser.next()));
        }
        events
    }

    proptest! {
        #[test]
        fn events_do_not_depend_on_chunks(data in "[a-zé: \n]{0,30}", chunk_size in 1..40_usize) {
            let lines: String = data.split('\n').map(|line| format!("data: {line}\r\n")).collect();
            let text = format!("\n: comment\nevent: first\n{lines}\r\ndata:x\n\ndata: cut");
            let event = |name: &str, data: &str| ServerEvent { name: name.into(), data: data.into() };
            prop_assert_eq!(parse(text.as_bytes(), chunk_size), [event("first", &data), event("", "x")]);
        }
    }
}
