//! A member is killed at random times, and must keep all acknowledged writes. `MESOFORM_SEED`
//! repeats the random kill times of a run, and `MESOFORM_LONG` makes the test run longer.

// Only tests use this code.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, clippy::print_stderr)]

use crate::common::{Client, Cluster, TEST_TIMEOUT, b};
use mesoform_etcd::pb::{DefragmentRequest, RangeRequest};
use mesoform_quorum::Tuning;
use mesoform_settings::QuorumSettings;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

const WRITERS: u64 = 8;
const SETTINGS_VAR: &str = "MESOFORM_CRASH_SETTINGS";

/// With these settings, the log is purged and the state machine is flushed many times a second.
fn low_limits() -> Tuning {
    Tuning { entries_to_snapshot: 40, entries_to_keep: 5, ..Tuning::default() }
}

#[test]
#[ignore = "not a test, but the process that is killed"]
fn voter_process_not_a_test() {
    let Some(file) = std::env::var_os(SETTINGS_VAR) else { return };
    let settings: QuorumSettings = serde_json::from_slice(&std::fs::read(file).unwrap()).unwrap();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let result: Result<(), mesoform_quorum::QuorumError> = runtime.block_on(async {
        let peer = TcpListener::bind(settings.listen_peer).await.unwrap();
        let client = TcpListener::bind(settings.listen_client).await.unwrap();
        mesoform_quorum::serve(settings, low_limits(), peer, client, CancellationToken::new()).await
    });
    result.unwrap();
}

struct Voter(Child);

impl Voter {
    fn start(settings: &std::path::Path) -> Self {
        let mut command = Command::new(std::env::current_exe().unwrap());
        command.args([
            "--exact",
            "service::crash::voter_process_not_a_test",
            "--ignored",
            "--nocapture",
        ]);
        command.env(SETTINGS_VAR, settings).stdout(Stdio::null());
        Self(command.spawn().unwrap())
    }
}

impl Drop for Voter {
    /// Sends SIGKILL.
    fn drop(&mut self) {
        self.0.kill().unwrap();
        self.0.wait().unwrap();
    }
}

/// The last number that a writer has sent for its key, and the last acknowledged one.
#[derive(Default)]
struct Key {
    last_sent: AtomicU64,
    acknowledged: AtomicU64,
}

struct Random(u64);

impl Random {
    fn up_to(&mut self, max: u64) -> u64 {
        // Marsaglia's xorshift.
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0 % (max + 1)
    }
}

#[tokio::test]
async fn acknowledged_writes_survive_sigkill() {
    let budget = Duration::from_secs(if std::env::var("MESOFORM_LONG").is_ok() { 300 } else { 15 });
    let seed = std::env::var("MESOFORM_SEED").ok().and_then(|seed| seed.parse().ok());
    let seed: u64 = seed.unwrap_or_else(|| rand::random::<u64>().max(1));
    eprintln!("MESOFORM_SEED={seed}");
    let cluster = Cluster::new(1).await;
    let file = cluster.settings(1).data_dir.with_file_name("settings.json");
    std::fs::write(&file, serde_json::to_vec(&cluster.settings(1)).unwrap()).unwrap();
    let (mut random, begin) = (Random(seed), Instant::now());
    let keys: Vec<Arc<Key>> = (0..WRITERS).map(|_| Arc::default()).collect();
    let newest = Arc::new(AtomicI64::new(0));
    let mut restarts = 0;
    let acknowledged_writes =
        || keys.iter().map(|key| key.acknowledged.load(Ordering::SeqCst)).sum::<u64>();
    // On a slow machine, the test is extended until there are enough restarts and writes.
    let has_enough = |restarts| restarts > 3 && acknowledged_writes() > 50;
    while begin.elapsed() < budget || (!has_enough(restarts) && begin.elapsed() < budget * 10) {
        let voter = Voter::start(&file);
        restarts += 1;
        if random.up_to(4) == 0 {
            // Sometimes the member is killed while it starts.
            tokio::time::sleep(Duration::from_millis(random.up_to(150))).await;
            continue;
        }
        let mut client = cluster.client(1);
        tokio::time::timeout(TEST_TIMEOUT, client.ready())
            .await
            .expect("the member does not start");
        check_keys(&mut client, &keys, newest.load(Ordering::SeqCst)).await;
        let length = Duration::from_millis(random.up_to(700));
        write_then_kill(length, voter, &cluster, &keys, &newest).await;
    }
    eprintln!("{restarts} restarts, {} writes acknowledged", acknowledged_writes());
    assert!(has_enough(restarts), "{restarts} restarts, {} writes", acknowledged_writes());
}

/// Checks that each key has its last acknowledged value, or a later one that was sent.
async fn check_keys(client: &mut Client, keys: &[Arc<Key>], newest: i64) {
    for (number, key) in keys.iter().enumerate() {
        let request = RangeRequest { key: b(&format!("w{number}")), ..Default::default() };
        let response = client.kv.range(request).await.unwrap().into_inner();
        let revision = response.header.unwrap().revision;
        assert!(
            revision >= newest,
            "the last acknowledged revision is {newest}, but the member has {revision}"
        );
        let found = response.kvs.first().map_or(0, |kv| {
            let text = std::str::from_utf8(&kv.value).unwrap();
            text.split(' ').next().unwrap().parse().unwrap()
        });
        let acknowledged = key.acknowledged.load(Ordering::SeqCst);
        let sent = key.last_sent.load(Ordering::SeqCst);
        assert!(
            (acknowledged..=sent).contains(&found),
            "key {number}: {acknowledged} was acknowledged, {sent} was sent, but the value is {found}"
        );
        key.acknowledged.store(found, Ordering::SeqCst);
    }
}

/// Writes for the duration `length`, and kills the member while writes are in progress.
async fn write_then_kill(
    length: Duration,
    voter: Voter,
    cluster: &Cluster,
    keys: &[Arc<Key>],
    newest: &Arc<AtomicI64>,
) {
    let stopped = Arc::new(AtomicBool::new(false));
    let mut writing = tokio::task::JoinSet::new();
    for (number, key) in keys.iter().enumerate() {
        let (mut client, stopped) = (cluster.client(1), stopped.clone());
        let (key, newest) = (key.clone(), newest.clone());
        writing.spawn(async move {
            while !stopped.load(Ordering::SeqCst) {
                let next = key.last_sent.load(Ordering::SeqCst) + 1;
                key.last_sent.store(next, Ordering::SeqCst);
                let size = usize::try_from(next % 7 * 3000).unwrap();
                let (name, value) = (format!("w{number}"), format!("{next} {}", "v".repeat(size)));
                let Ok(revision) = client.put(&name, &value).await else { return };
                key.acknowledged.store(next, Ordering::SeqCst);
                newest.fetch_max(revision, Ordering::SeqCst);
            }
        });
    }
    // The database is defragmented continuously.
    let mut client = cluster.client(1);
    writing.spawn(async move {
        while client.maintenance.defragment(DefragmentRequest {}).await.is_ok() {}
    });
    tokio::time::sleep(length).await;
    drop(voter);
    stopped.store(true, Ordering::SeqCst);
    writing.join_all().await;
}
