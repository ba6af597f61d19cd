//! Tests with fakes of the providers' APIs on loopback.

#![allow(clippy::unwrap_used, clippy::panic, reason = "tests fail by panicking")]

mod hetzner;
mod kit;
mod lost_orders;
mod metal;
mod orders;
mod user_states;
