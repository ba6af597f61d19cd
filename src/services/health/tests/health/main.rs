//! Tests of health checks through the public interface.

#![allow(clippy::unwrap_used, reason = "tests fail by panicking")]

mod probe;
mod tracker;
