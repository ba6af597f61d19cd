//! Tests with a real sshd on 127.0.0.1, compared with OpenSSH's tools. If sshd is not installed,
//! the tests print a notice and pass; with CI=true they fail.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::print_stderr,
    reason = "tests print, and fail by panicking"
)]

mod algorithms;
mod bastion;
mod control_master;
mod downloads;
mod host_keys;
mod jump_hosts;
mod kit;
mod like_openssh;
mod login;
mod login_shells;
mod passwords;
mod streams;
mod uploads;
