//! Runs a [`Core`] for one term as leader. A single task owns the core and the streams, and receives
//! commands over a channel.

mod handle;
mod outbox;
mod run;
mod writer;

pub use handle::{EngineError, EngineHandle};
use outbox::Outbox;
pub use outbox::OutboxStream;
pub use run::start;

use crate::core::{Core, Effect, Now, Refusal, StreamId};
use tokio::sync::oneshot;

/// Capacity of the command channel. When it is full, senders wait.
const COMMAND_CAPACITY: usize = 1024;

type CoreChange = Box<dyn FnOnce(&mut Core, Now) -> Result<Vec<Effect>, Refusal> + Send>;

/// A message to the engine.
enum Command {
    /// Change the core and carry out the effects. If the core rejects the change, the new stream is
    /// dropped.
    Apply {
        new_stream: Option<(StreamId, Outbox)>,
        change: CoreChange,
        reply: oneshot::Sender<Result<(), Refusal>>,
    },
    /// Read from the core, for example to clone it for a response.
    Read(Box<dyn FnOnce(&Core) + Send>),
}
