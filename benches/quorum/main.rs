//! Compares `mesoform-quorum`, mesoform's key-value store with the etcd v3 API, with Debian's etcd
//! and ZooKeeper. Each runs as a cluster of three members. The clusters run one after the other,
//! with the same clients on the same disk, in several rounds.
//!
//! `ROWS=put,txn` measures only these groups of rows; the others are `linearizable`, `serializable`, `watch`, `lease`
//! and `failover`. `SECONDS=5` sets the duration of each load. `BASELINE=FILE` compares with another binary of
//! mesoform instead of etcd and ZooKeeper.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::print_stdout,
    reason = "benches print their results and stop at the first error"
)]

mod cluster;
mod disk;
mod failover;
mod launch;
mod lease;
mod load;
mod member;
// The clients use the same `memcpy` as the release binary.
#[cfg(all(target_arch = "x86_64", target_env = "musl"))]
#[allow(dead_code, reason = "only the module's tests use its other items")]
#[path = "../../src/mesoform/memory.rs"]
mod memory;
mod rows;
mod score;
mod watch;
mod zookeeper;

use cluster::Cluster;
use launch::MemberCommand;
use mesoform_benches::runs;
use score::{Score, ServerKind};
use std::path::Path;
use zookeeper::Ensemble;

/// The clients use the allocator of the published binary, so that they are not the bottleneck.
#[cfg(target_env = "musl")]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
    runtime.block_on(compare());
}

async fn compare() {
    let folder = tempfile::tempdir_in(data_dir()).unwrap();
    let mut score = Score::default();
    score.set_flush_times(disk::flush_times(folder.path()));
    let mut servers = match std::env::var_os(launch::BASELINE) {
        Some(_) => vec![ServerKind::Mesoform, ServerKind::Baseline],
        None => vec![ServerKind::Mesoform, ServerKind::Etcd, ServerKind::ZooKeeper],
    };
    for round in 0..runs(3) {
        for &kind in &servers {
            measure(kind, &folder.path().join(format!("{kind}-{round}")), &mut score).await;
        }
        // Another server begins each round, so that the order favours none of them.
        servers.rotate_left(1);
    }
    score.print();
}

async fn measure(kind: ServerKind, dir: &Path, score: &mut Score) {
    match kind {
        ServerKind::Mesoform => measure_cluster(kind, launch::mesoform, dir, score).await,
        ServerKind::Baseline => measure_cluster(kind, launch::baseline, dir, score).await,
        ServerKind::Etcd => measure_cluster(kind, launch::etcd, dir, score).await,
        ServerKind::ZooKeeper => measure_ensemble(dir, score).await,
    }
    std::fs::remove_dir_all(dir).unwrap();
}

async fn measure_cluster(
    kind: ServerKind,
    member_command: MemberCommand,
    dir: &Path,
    score: &mut Score,
) {
    match Cluster::start(kind, member_command, dir).await {
        Some(cluster) => rows::measure(cluster, score).await,
        None => println!("{kind} is not installed, and is skipped"),
    }
}

async fn measure_ensemble(dir: &Path, score: &mut Score) {
    match Ensemble::start(dir).await {
        Some(ensemble) => zookeeper::measure(ensemble, score).await,
        None => println!("ZooKeeper is not installed, and is skipped"),
    }
}

/// The folder for the data. It is in the build folder, since `/tmp` may be in memory.
fn data_dir() -> std::path::PathBuf {
    let folder = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../target/tmp");
    std::fs::create_dir_all(&folder).unwrap();
    folder
}
