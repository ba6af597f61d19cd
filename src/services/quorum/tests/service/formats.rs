//! The data of all released formats can be read. `tests/fixtures/format-N` contains a member's
//! compressed data in format N. These files must never be changed. The number of a format is the
//! cluster's level (version of the data format) at which the data were written. A cluster raises
//! its level once all members support a newer one.

// Only tests use this code.
#![allow(clippy::unwrap_used, clippy::expect_used)]

use crate::common::{Cluster, TEST_TIMEOUT, b};
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use mesoform_etcd::pb::{LeaseGrantRequest, PutRequest, RangeRequest};
use mesoform_quorum::{LevelRange, NEWEST_LEVEL, QuorumError, Tuning};
use std::fs;
use std::io::{Read, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

const FILES: [&str; 3] = ["voter.json", "log.redb", "state.redb"];
const LEASE: i64 = 7777;

fn fixtures() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures")
}

fn fixture(format: u32) -> PathBuf {
    fixtures().join(format!("format-{format}"))
}

/// Unpacks a fixture into a member's data folder.
fn unpack(fixture: &Path, data: &Path) {
    fs::create_dir_all(data).unwrap();
    for name in FILES {
        let packed = fs::File::open(fixture.join(format!("{name}.gz"))).unwrap();
        let mut bytes = Vec::new();
        GzDecoder::new(packed).read_to_end(&mut bytes).unwrap();
        fs::write(data.join(name), bytes).unwrap();
    }
}

#[tokio::test]
async fn data_of_all_formats_is_read_and_upgraded() {
    for format in 1..=NEWEST_LEVEL {
        check_format(format).await;
    }
}

async fn check_format(format: u32) {
    let mut cluster = Cluster::new(1).await;
    let data = cluster.settings(1).data_dir;
    unpack(&fixture(format), &data);
    cluster.start(1).await;
    let mut client = cluster.client(1);
    client.ready().await;
    assert_eq!(client.get("changed").await.unwrap().as_deref(), Some("29"));
    assert_eq!(client.get("gone").await.unwrap(), None);
    assert_eq!(client.get("leased").await.unwrap().as_deref(), Some("v"));
    assert!(client.time_to_live(LEASE).await.unwrap() > 0);
    // Old revisions can be read, and new ones written.
    let past = RangeRequest { key: b("changed"), revision: 20, ..Default::default() };
    let past = client.kv.range(past).await.unwrap().into_inner();
    assert_eq!(past.kvs[0].mod_revision, 20);
    assert_eq!(client.put("new", "v").await.unwrap(), past.header.unwrap().revision + 1);
    let level_raised = async {
        while client.status().await.level != NEWEST_LEVEL {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, level_raised).await.expect("the level is not raised");
    cluster.stop(1).await;
    let record = fs::read_to_string(data.join("voter.json")).unwrap();
    assert!(record.contains(&format!("\"format\": {NEWEST_LEVEL}")), "{record}");
}

#[tokio::test]
async fn data_of_release_6e12f08e_is_read() {
    let mut cluster = Cluster::new(1).await;
    unpack(&fixtures().join("6e12f08e"), &cluster.settings(1).data_dir);
    cluster.start(1).await;
    let mut client = cluster.client(1);
    client.ready().await;
    let keys = RangeRequest { key: b("story/"), range_end: b("story0"), ..Default::default() };
    let keys = client.kv.range(keys).await.unwrap().into_inner().kvs;
    let found: Vec<_> = keys.iter().map(|key| (&key.value[..], key.version)).collect();
    assert_eq!(found, [(&b"second"[..], 2), (&b"kept"[..], 1)]);
    let app = client.get("/mesoform/scheduler/apps/shop/web").await.unwrap().unwrap();
    assert!(app.contains("example/webapp:v1"), "{app}");
    assert!(client.put("new", "v").await.unwrap() > 26, "the data ends at revision 26");
}

#[tokio::test]
async fn older_version_refuses_newest_format() {
    let cluster = Cluster::new(1).await;
    unpack(&fixture(NEWEST_LEVEL), &cluster.settings(1).data_dir);
    let tuning = Tuning { levels: LevelRange::up_to(NEWEST_LEVEL - 1), ..Tuning::default() };
    let bind = || TcpListener::bind("127.0.0.1:0");
    let (peer, client) = (bind().await.unwrap(), bind().await.unwrap());
    let token = CancellationToken::new();
    let serve_future = mesoform_quorum::serve(cluster.settings(1), tuning, peer, client, token);
    let error = serve_future.await.unwrap_err();
    assert!(matches!(error, QuorumError::NewerFormat { .. }), "{error}");
    assert!(error.to_string().contains("run the version that wrote it ("), "{error}");
}

/// Creates the fixture of a new level. Run this test once, when the level's format is final: `cargo
/// test -p mesoform-quorum --test quorum -- --ignored create_fixture`.
#[tokio::test]
#[ignore = "creates a new fixture"]
async fn create_fixture_not_a_test() {
    let tuning = Tuning { entries_to_snapshot: 20, entries_to_keep: 5, ..Tuning::default() };
    let mut cluster = Cluster::tuned(1, tuning).await;
    cluster.start(1).await;
    let mut client = cluster.client(1);
    client.ready().await;
    let grant = LeaseGrantRequest { ttl: 1_000_000_000, id: LEASE };
    client.lease.lease_grant(grant).await.unwrap();
    let leased = PutRequest { key: b("leased"), value: b("v"), lease: LEASE, ..Default::default() };
    client.put_with(leased).await.unwrap();
    client.put("gone", "v").await.unwrap();
    client.delete("gone").await.unwrap();
    for n in 0..20 {
        client.put("changed", &n.to_string()).await.unwrap();
    }
    while client.status().await.level != NEWEST_LEVEL {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    for n in 20..30 {
        client.put("changed", &n.to_string()).await.unwrap();
    }
    cluster.stop(1).await;
    fs::create_dir_all(fixture(NEWEST_LEVEL)).unwrap();
    for name in FILES {
        let packed =
            fs::File::create_new(fixture(NEWEST_LEVEL).join(format!("{name}.gz"))).unwrap();
        let mut packed = GzEncoder::new(packed, Compression::best());
        packed.write_all(&fs::read(cluster.settings(1).data_dir.join(name)).unwrap()).unwrap();
        packed.finish().unwrap();
    }
}
