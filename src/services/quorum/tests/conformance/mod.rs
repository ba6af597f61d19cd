//! Compares the responses of the quorum (mesoform's key-value store) with those of Debian's etcd.
//!
//! Each file in `answers/` contains requests with the responses of etcd. Set
//! `MESOFORM_RECORD_ANSWERS=1` and run the tests `by_etcd` to record them again. The tests send the
//! requests to etcd, to a quorum with one member, and to a follower of a quorum with three. Intended
//! differences are marked with a reason, and listed in `answers/differences.txt`. `full` tests the
//! recovery of a full database, and `random` compares random requests. If `etcd` is not installed, the
//! tests that need it are skipped.

// Only tests use this code.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, clippy::print_stdout)]

mod compare;
mod engine;
mod full;
mod http;
mod parser;
mod random;
mod request;
mod script;
mod show;
mod streams;

use engine::Engine;

/// Creates the tests of the files `answers/<subject>.txt`.
macro_rules! subjects {
    ($($subject:ident),*) => {
        $(mod $subject {
            use super::{Engine, script};

            #[tokio::test]
            #[ignore = "needs etcd"]
            async fn by_etcd() {
                if let Some(etcd) = Engine::etcd().await {
                    script::compare(stringify!($subject), &etcd).await;
                }
            }

            #[tokio::test]
            async fn by_one_voter() {
                script::compare(stringify!($subject), &Engine::one_voter().await).await;
            }

            #[tokio::test]
            async fn by_a_follower() {
                script::compare_without_elections(stringify!($subject)).await;
            }
        })*
    };
}

subjects!(
    range,
    put,
    delete,
    txn,
    compact,
    watch,
    lease,
    cluster,
    maintenance,
    election,
    lock,
    fresh,
    unknown,
    differences
);
