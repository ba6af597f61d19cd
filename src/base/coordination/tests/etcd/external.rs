//! Using an external etcd instead of the quorum (the bundled key-value store). The certificates of
//! such an etcd need not contain the role of the quorum, other programs may use the etcd too, and
//! its version may be too old.

use crate::support::{Etcd, MINUTE, Pki, SECOND, become_leader, put, value_of, with_timeout};
use mesoform_coordination::{Coordination, CoordinationError, Position, WatchEvent};
use mesoform_identity::Role;
use mesoform_settings::{EtcdClient, EtcdSettings, EtcdTls, QuorumClientSettings};
use std::time::Duration;
use tokio_stream::StreamExt;

const TTL: Duration = Duration::from_secs(10);

/// The client settings for an external etcd, with this key prefix.
fn settings(etcd: &Etcd, prefix: &str) -> QuorumClientSettings {
    let files = etcd.pki.paths(Role::Operator);
    let client = EtcdClient { cert: files.cert, key: files.key };
    let tls = Some(EtcdTls { ca: files.ca, client: Some(client) });
    let etcd_settings = EtcdSettings { prefix: prefix.to_owned(), tls };
    QuorumClientSettings { etcd: Some(etcd_settings), ..etcd.settings() }
}

/// The client of a service whose cluster has these certificates.
fn service_client(pki: &Pki, settings: &QuorumClientSettings) -> Coordination {
    Coordination::connect(settings, &pki.identity(Role::Master)).unwrap()
}

async fn wait_for_consensus(client: Coordination) -> Coordination {
    with_timeout(async { while client.check_consensus().await.is_err() {} }).await;
    client
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn external_etcd_keeps_keys_below_the_prefix() {
    let Some(mut etcd) = Etcd::start_without_quorum_role(3).await else { return };
    let cluster = Pki::new();
    let client = wait_for_consensus(service_client(&cluster, &settings(&etcd, "/demo"))).await;
    let leader = become_leader(&client, "master", "h1", 30 * SECOND).await;
    let mut observer = client.observe("master");
    let observed = with_timeout(observer.wait_for(Option::is_some)).await.unwrap().clone().unwrap();
    assert_eq!(observed.revision, leader.revision());
    let first = put(&leader, "/mesoform/master/a", "1").await;
    assert_eq!(value_of(&client, "/mesoform/master/a").await.unwrap().as_deref(), Some("1"));
    let (entries, at) = client.list("/mesoform/master/").await.unwrap();
    assert_eq!(entries.iter().map(|e| e.key.as_str()).collect::<Vec<_>>(), ["/mesoform/master/a"]);
    let mut watch = client.watch("/mesoform/master/", Position { revision: first, ..at });
    let created = with_timeout(watch.next()).await.unwrap();
    assert!(matches!(created, WatchEvent::Put(entry) if entry.key == "/mesoform/master/a"));
    let prefix = "/mesoform/master/".to_owned();
    let removed =
        leader.write(vec![mesoform_coordination::Op::DeletePrefix { prefix }]).await.unwrap();
    let removed = WatchEvent::Delete { key: "/mesoform/master/a".into(), revision: removed };
    assert_eq!(with_timeout(watch.next()).await.unwrap(), removed);
    let keys = etcd.ctl(&["get", "--prefix", "--keys-only", ""]);
    let keys: Vec<&str> = keys.lines().filter(|line| !line.is_empty()).collect();
    assert!(
        keys.len() >= 2 && keys.iter().all(|key| key.starts_with("/demo/mesoform/")),
        "{keys:?}"
    );

    // After one etcd member is killed, new clients use another member. The elected client also
    // switches, unless its lease has expired meanwhile.
    etcd.kill(0);
    with_timeout(async { while leader.write(vec![]).await.is_err() && leader.is_current() {} })
        .await;
    let next = wait_for_consensus(service_client(&cluster, &settings(&etcd, "/demo"))).await;
    assert_eq!(value_of(&next, "/mesoform/master/a").await.unwrap(), None);
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn two_clusters_share_an_etcd_and_do_not_see_each_other() {
    let Some(etcd) = Etcd::start_without_quorum_role(1).await else { return };
    let [one, two] =
        ["/one", "/two"].map(|prefix| service_client(&Pki::new(), &settings(&etcd, prefix)));
    let (one, two) = (wait_for_consensus(one).await, wait_for_consensus(two).await);
    let (first, second) = (
        become_leader(&one, "master", "m1", 30 * SECOND).await,
        become_leader(&two, "master", "m2", 30 * SECOND).await,
    );
    put(&first, "/mesoform/master/a", "1").await;
    assert!(first.is_current() && second.is_current());
    assert!(two.list("/mesoform/master/").await.unwrap().0.is_empty());
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn keys_of_another_cluster_with_the_same_name_are_refused() {
    let Some(etcd) = Etcd::start_without_quorum_role(1).await else { return };
    let (first, second) = (Pki::new(), Pki::new());
    wait_for_consensus(service_client(&first, &settings(&etcd, "/demo"))).await;
    let other_cluster = service_client(&second, &settings(&etcd, "/demo"));
    for refused in [
        other_cluster.check_consensus().await.unwrap_err(),
        with_timeout(other_cluster.campaign("master", b"x".to_vec(), TTL)).await.unwrap_err(),
    ] {
        assert!(matches!(refused, CoordinationError::OwnedByOther { .. }), "{refused}");
        let message = refused.to_string();
        assert!(
            message.contains("/demo/mesoform/") && message.contains("mesoform_quorum_prefix"),
            "{message}"
        );
    }
    assert_eq!(etcd.ctl(&["get", "--prefix", "--keys-only", "/demo/mesoform/election/"]), "");
    // The first cluster can connect again.
    wait_for_consensus(service_client(&first, &settings(&etcd, "/demo"))).await;
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn external_etcd_requires_the_client_certificate() {
    let Some(etcd) = Etcd::start_without_quorum_role(1).await else { return };
    with_timeout(async { while etcd.try_ctl(&["endpoint", "health"]).is_err() {} }).await;
    let mut settings = settings(&etcd, "/demo");
    if let Some(tls) = settings.etcd.as_mut().and_then(|etcd| etcd.tls.as_mut()) {
        tls.client = None;
    }
    let refused = service_client(&Pki::new(), &settings).check_consensus().await.unwrap_err();
    assert!(matches!(refused, CoordinationError::Unavailable { .. }), "{refused}");
    // Clients of the quorum refuse a server without the quorum role.
    let refused = etcd.client(Role::Master).check_consensus().await.unwrap_err().to_string();
    assert!(refused.contains("certificate"), "{refused}");
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn plain_http_is_used_without_tls_settings() {
    let Some(etcd) = Etcd::start_plain(1).await else { return };
    let plain = EtcdSettings { prefix: "/demo".into(), tls: None };
    let settings = QuorumClientSettings { etcd: Some(plain), ..etcd.settings() };
    let client = wait_for_consensus(service_client(&Pki::new(), &settings)).await;
    let leader = become_leader(&client, "master", "h1", MINUTE).await;
    put(&leader, "/mesoform/master/a", "1").await;
}

#[tokio::test]
async fn an_etcd_that_is_too_old_is_refused() {
    let endpoint = crate::old_etcd::serve("3.3.27").await;
    let old = EtcdSettings { prefix: "/demo".into(), tls: None };
    let settings = QuorumClientSettings { endpoints: vec![endpoint.clone()], etcd: Some(old) };
    let client = service_client(&Pki::new(), &settings);
    for refused in [
        client.check_consensus().await.unwrap_err(),
        with_timeout(client.campaign("master", b"x".to_vec(), TTL)).await.unwrap_err(),
    ] {
        let message = format!("{endpoint} is an etcd 3.3.27, and mesoform needs 3.4 or later");
        assert!(refused.to_string().starts_with(&message), "{refused}");
    }
}
