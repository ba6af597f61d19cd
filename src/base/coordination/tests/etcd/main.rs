//! Tests the client with Debian's etcd, over TLS with generated certificates.
//!
//! Needs `etcd` and `etcdctl` in PATH (`apt-get install etcd-server etcd-client`). Without them, the tests fail in CI
//! (`CI=true`), and otherwise print that they did not run.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "tests print, and fail by panicking"
)]
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "tests print what they measure")]

mod elections;
mod external;
mod old_etcd;
mod outages;
mod reads;
mod support;
