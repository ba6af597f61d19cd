//! Watches. For each watcher a voter stores only the next revision to send. The voter reads the
//! events from that revision on only when the client has received the earlier ones, so that a slow
//! client needs no memory. The newest events are in a buffer that all watchers share.

mod event_buffer;
mod key_events;
mod read_events;
mod response_stream;
mod stream;
mod watcher;
mod watchers;

pub use event_buffer::EventBuffer;
pub use key_events::KeyEvents;
pub use response_stream::ResponseStream;
pub use stream::WatchStream;

#[cfg(test)]
mod tests;
