//! Watches that continue at another voter (server of the key-value store) after a failure.

mod cursor;
mod event;
mod follow;

pub use event::WatchEvent;
pub(crate) use follow::{wait_until_deleted, watch};
