//! A full database, and the recovery that etcd's documentation describes: compact, defragment,
//! disarm the alarm. etcd is full when it reaches its quota; a mesoform voter is full when its disk
//! is full.

use super::engine::Engine;
use super::http::http_request;
use crate::common::{Client, TEST_TIMEOUT, b};
use mesoform_etcd::pb::{
    AlarmAction, AlarmMember, AlarmRequest, AlarmType, CompactionRequest, DefragmentRequest,
    DeleteRangeRequest,
};
use mesoform_quorum::{FreeSpace, Tuning};
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::time::{Instant, sleep};
use tonic::{Code, Status};

const MIB: u64 = 1024 * 1024;
const DISK_SIZE: u64 = 96 * MIB;
/// The quota of etcd in these tests.
const ETCD_QUOTA: u64 = 24 * MIB;

/// A simulated disk for each member, which only contains the member's files.
fn small_disks() -> Tuning {
    let free_space =
        FreeSpace::from_fn(DISK_SIZE, |folder| DISK_SIZE.saturating_sub(disk_usage(folder)));
    Tuning { free_space, ..Tuning::default() }
}

fn disk_usage(folder: &Path) -> u64 {
    let Ok(files) = fs::read_dir(folder) else { return 0 };
    let sizes = files.filter_map(|file| file.ok()?.metadata().ok());
    sizes.map(|file| file.blocks() * 512).sum()
}

async fn alarms(client: &mut Client) -> Vec<AlarmMember> {
    let request = AlarmRequest { action: AlarmAction::Get as i32, ..Default::default() };
    client.maintenance.alarm(request).await.unwrap().into_inner().alarms
}

/// Disarms the alarms of all members, like `etcdctl alarm disarm`.
async fn disarm(client: &mut Client) {
    for AlarmMember { member_id, alarm } in alarms(client).await {
        assert_eq!(alarm, AlarmType::Nospace as i32);
        let action = AlarmAction::Deactivate as i32;
        client.maintenance.alarm(AlarmRequest { action, member_id, alarm }).await.unwrap();
    }
}

/// Writes until a put is refused. Returns the number of accepted puts, and the error.
async fn fill(client: &mut Client) -> (i64, Status) {
    let value = "v".repeat(200 * 1024);
    let start = Instant::now();
    let mut puts = 0;
    loop {
        match client.put(&format!("k{puts}"), &value).await {
            Ok(_) => puts += 1,
            Err(refused) if refused.code() == Code::ResourceExhausted => return (puts, refused),
            // On a busy machine, a put may fail because of an election.
            Err(error) => assert!(start.elapsed() < TEST_TIMEOUT * 4, "{error}"),
        }
        assert!(puts < 5000, "the database does not reach its quota");
    }
}

async fn delete_and_compact_all(client: &mut Client) {
    let all = DeleteRangeRequest { key: b("k"), range_end: b("l"), prev_kv: false };
    client.kv.delete_range(all).await.unwrap();
    let revision = client.status().await.header.unwrap().revision;
    let request = CompactionRequest { revision, physical: true };
    client.kv.compact(request).await.unwrap();
}

/// Counts the keys. Retries on errors, since a mesoform voter refuses reads while its disk is
/// nearly full and the other voters already have disk space again.
async fn count(client: &mut Client) -> i64 {
    let start = Instant::now();
    loop {
        match client.count().await {
            Ok(count) => return count,
            Err(error) => assert!(start.elapsed() < TEST_TIMEOUT, "{error}"),
        }
        sleep(Duration::from_millis(20)).await;
    }
}

async fn wait_until(what: &str, mut done: impl AsyncFnMut() -> bool) {
    let start = Instant::now();
    while !done().await {
        assert!(start.elapsed() < TEST_TIMEOUT * 2, "timed out while waiting for: {what}");
        sleep(Duration::from_millis(50)).await;
    }
}

/// Checks that the status, `/health` and the metrics report the alarms.
async fn check_alarm_reports(engine: &Engine, client: &mut Client) {
    wait_until("the status reports the alarm", async || {
        let alarm_text =
            |alarm: AlarmMember| format!("memberID:{} alarm:NOSPACE ", alarm.member_id);
        let wanted: Vec<String> = alarms(client).await.into_iter().map(alarm_text).collect();
        !wanted.is_empty() && client.status().await.errors == wanted
    })
    .await;
    // mesoform reports a reason, like etcd 3.5 and later. etcd 3.4 reports no reason.
    let reason = if engine.is_etcd() { "" } else { r#""reason":"ALARM NOSPACE""# };
    wait_until("the health check fails", async || {
        let health = http_request(engine, "GET", "/health").await;
        let contains = |text: &str| health.body.contains(text);
        health.status == 503 && contains(r#""health":"false""#) && contains(reason)
    })
    .await;
    wait_until("the health check succeeds except for the alarm", async || {
        http_request(engine, "GET", "/health?exclude=CORRUPT&exclude=NOSPACE").await.status == 200
    })
    .await;
    // etcd 3.4 has no metric for alarms.
    if engine.is_etcd() {
        return;
    }
    wait_until("the metrics report the alarm", async || {
        let metrics = http_request(engine, "GET", "/metrics").await.body;
        let sample = |alarm: &AlarmMember| {
            let labels = format!("alarm_type=\"NOSPACE\",server_id=\"{:x}\"", alarm.member_id);
            format!("\netcd_debugging_server_alarms{{{labels}}} 1\n")
        };
        let alarms = alarms(client).await;
        !alarms.is_empty() && alarms.iter().all(|alarm| metrics.contains(&sample(alarm)))
    })
    .await;
}

async fn fill_and_recover(engine: Engine) {
    let mut client = engine.client();
    let (puts, refused) = fill(&mut client).await;
    assert_eq!(refused.message(), "etcdserver: mvcc: database space exceeded");
    wait_until("an alarm", async || !alarms(&mut client).await.is_empty()).await;
    let stored_keys = count(&mut client).await;
    // etcd notices that it is full only after it has applied a put, so it may have applied the put
    // that it refused.
    assert!(
        stored_keys == puts || engine.is_etcd() && stored_keys == puts + 1,
        "{stored_keys} keys of {puts} puts"
    );
    check_alarm_reports(&engine, &mut client).await;
    // Read the size before anything is deleted, since a mesoform voter may defragment by itself
    // afterwards.
    let full = client.status().await;
    delete_and_compact_all(&mut client).await;
    assert_eq!(count(&mut client).await, 0);
    if !engine.is_etcd() {
        // etcd 3.4 measures the size in use only when it defragments.
        wait_until("little of the file is in use", async || {
            client.status().await.db_size_in_use < full.db_size / 4
        })
        .await;
    }
    client.maintenance.defragment(DefragmentRequest {}).await.unwrap();
    let status = client.status().await;
    assert!(status.db_size < full.db_size / 4, "{} of {}", status.db_size, full.db_size);
    assert!(status.db_size_in_use <= status.db_size);
    disarm(&mut client).await;
    wait_until("no alarm", async || alarms(&mut client).await.is_empty()).await;
    wait_until("the health check succeeds again", async || {
        let health = http_request(&engine, "GET", "/health").await;
        health.status == 200 && client.status().await.errors.is_empty()
    })
    .await;
    client.retry_put("again", "v").await;
    assert_eq!(client.get("again").await.unwrap().as_deref(), Some("v"));
    assert_eq!(client.count().await.unwrap(), 1);
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn etcd_recovers_from_a_full_database() {
    if let Some(etcd) = Engine::etcd_with(ETCD_QUOTA).await {
        fill_and_recover(etcd).await;
    }
}

#[tokio::test]
async fn single_voter_recovers_from_a_full_disk() {
    fill_and_recover(Engine::one_voter_with(small_disks()).await).await;
}

#[tokio::test]
async fn follower_recovers_from_a_full_disk() {
    fill_and_recover(Engine::a_follower_with(small_disks()).await).await;
}

/// Replication to a voter with a full disk is paused while the other voters are a majority. The
/// voter then answers as if it had no leader, so that clients use another voter.
#[tokio::test]
async fn paused_voter_reports_no_leader() {
    let full_member_name = Arc::new(Mutex::new(String::new()));
    let shared_name = full_member_name.clone();
    let free_space = FreeSpace::from_fn(1000 * MIB, move |folder| {
        let name = shared_name.lock().unwrap();
        let is_full = folder.iter().any(|part| part == name.as_str());
        if is_full { 10 * MIB } else { 1000 * MIB }
    });
    let engine = Engine::a_follower_with(Tuning { free_space, ..Tuning::default() }).await;
    let id = engine.member_id().await;
    let members = engine.client().members().await;
    let tested_member = members.into_iter().find(|member| member.id == id).unwrap();
    *full_member_name.lock().unwrap() = tested_member.name;
    wait_until("the health check reports no leader", async || {
        let health = http_request(&engine, "GET", "/health?exclude=NOSPACE").await;
        health.status == 503 && health.body.contains("RAFT NO LEADER")
    })
    .await;
    wait_until("the metrics report no leader during the pause", async || {
        let metrics = http_request(&engine, "GET", "/metrics").await.body;
        let samples = ["\nmesoform_quorum_paused 1\n", "\netcd_server_has_leader 0\n"];
        samples.iter().all(|sample| metrics.contains(sample))
    })
    .await;
}

/// A mesoform voter reuses its free pages, so a compaction is enough to accept writes again,
/// without a defragmentation.
#[tokio::test]
async fn mesoform_accepts_writes_after_compaction() {
    let engine = Engine::one_voter_with(small_disks()).await;
    let mut client = engine.client();
    let (first, _) = fill(&mut client).await;
    delete_and_compact_all(&mut client).await;
    wait_until("no alarm", async || alarms(&mut client).await.is_empty()).await;
    let (second, refused) = fill(&mut client).await;
    assert_eq!(refused.message(), "etcdserver: mvcc: database space exceeded");
    // The second round may fit fewer puts than the first, since the log needs space too.
    assert!(first > 10 && second > 5, "{second} puts after {first}");
}
