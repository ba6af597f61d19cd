//! The server on loopback, with hickory's messages and `dig` as clients. Other names go only to fake resolvers.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "tests")]

mod dig;
mod forwarding;
mod hostile;
mod names;
mod protocol;
mod support;
