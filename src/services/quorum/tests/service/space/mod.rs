//! Members with full or nearly full disks.

// Only tests use this code.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, clippy::print_stderr)]

mod defragmentation;
mod full_voters;
mod small_disks;

use crate::common::{self, Client, TEST_TIMEOUT};
use mesoform_etcd::pb::{
    AlarmAction, AlarmRequest, AlarmType, CompactionRequest, DeleteRangeRequest,
};
use std::time::Duration;
use tokio::time::Instant;
use tonic::{Code, Status};

const MIB: u64 = 1024 * 1024;

fn assert_no_space(refused: &Status) {
    let error = (refused.code(), refused.message());
    assert_eq!(error, (Code::ResourceExhausted, "etcdserver: mvcc: database space exceeded"));
}

/// The members with a NOSPACE alarm, according to the member of `client`.
async fn alarms(client: &mut Client) -> Vec<u64> {
    let request = AlarmRequest { action: AlarmAction::Get as i32, ..Default::default() };
    let alarms = client.maintenance.alarm(request).await.unwrap().into_inner().alarms;
    assert!(alarms.iter().all(|member| member.alarm == AlarmType::Nospace as i32));
    alarms.iter().map(|member| member.member_id).collect()
}

async fn put_until_accepted(client: &mut Client) {
    let start = Instant::now();
    while let Err(refused) = client.put("again", "v").await {
        assert!(start.elapsed() < TEST_TIMEOUT, "{refused}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// Deletes all keys with this prefix, and compacts.
async fn delete_and_compact(client: &mut Client, prefix: &str) {
    let range_end = common::b(&format!("{prefix}\u{7f}"));
    let all = DeleteRangeRequest { key: common::b(prefix), range_end, ..Default::default() };
    client.kv.delete_range(all).await.unwrap();
    let revision = client.status().await.header.unwrap().revision;
    client.kv.compact(CompactionRequest { revision, physical: true }).await.unwrap();
}
