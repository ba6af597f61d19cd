use super::cluster::{Cluster, get};
use axum::routing::get as on_get;
use axum::{Json, Router};
use mesoform_identity::Role;
use serde_json::json;

#[tokio::test]
async fn without_the_quorum_the_services_that_were_known_are_checked() {
    let cluster = Cluster::new();
    let info = Json(json!({ "version": "1.10.0", "buildref": "mesoform-0.2.0" }));
    let scheduler =
        cluster.serve(Role::Scheduler, Router::new().route("/v2/info", on_get(info))).await;
    let closed = cluster.closed_address();
    cluster.elect(Role::Scheduler, &scheduler, 2);
    cluster.elect(Role::Master, &closed, 3);
    let health = get(&cluster.standby_master(), "/mesoform/health").await;
    let refusing = |host: &str| {
        json!([{ "host": host, "address": closed, "leader": false, "reachable": false, "version": null,
                 "problem": "connection refused" }])
    };
    let expected = json!({
        "cluster": "demo",
        "served_by": { "service": "master", "host": "h1", "version": env!("CARGO_PKG_VERSION") },
        "healthy": false,
        "problems": [
            "the quorum has lost consensus, or this host cannot reach it",
            "no master leads",
            "no scheduler leads",
            "the voter on 127.0.0.1 fails: connection refused",
            "the master on h3 fails: connection refused",
        ],
        "external_etcd": false,
        "quorum": refusing("127.0.0.1"),
        "masters": refusing("h3"),
        "schedulers": [{ "host": "h2", "address": scheduler, "leader": false, "reachable": true,
                         "version": "0.2.0", "problem": null }],
    });
    assert_eq!((health.status, health.json()), (200, expected));
}
