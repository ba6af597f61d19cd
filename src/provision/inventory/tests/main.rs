//! Tests of inventories through the public interface.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::print_stderr,
    reason = "a test, with helpers outside of test functions"
)]

mod formats;
mod oracle;
mod properties;
