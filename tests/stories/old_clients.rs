//! Old clients cannot use TLS, and some cannot use passwords. The inventory disables only the
//! feature that they lack, and `status` warns about this setting.

use mesoform_tests::{App, Cluster, Host, Request, Rig};

use crate::connection_floods::floods_do_not_block_cluster_services;

const SCHEDULER_PORT: u16 = 8080;

#[test]
fn old_clients_with_a_password_long() {
    let Some(rig) = Rig::with_binary("old_clients_with_a_password") else { return };
    let hosts = rig.hosts(["h1", "h2", "h3"]);
    let cluster = rig.cluster(
        "[mesos_masters]\nh[1:3]\n\n[mesos_slaves]\nh[1:3]\n\n[all:vars]\nmesoform_http=plain\n",
    );
    cluster
        .up()
        .expect_success()
        .expect_output("http://")
        .expect_output("(mesoform_http=plain)")
        .expect_no_output("https://10.77.0.11:8080");
    let password = cluster.credentials();
    let send = |request: Request| rig.http(&request.credentials(&password));
    for host in &hosts {
        for (port, path) in [(SCHEDULER_PORT, "/v2/apps"), (5051, "/state")] {
            send(http_request(host, port, path)).expect_status(200);
            rig.http(&http_request(host, port, path)).expect_status(401);
            rig.http(&http_request(host, port, path).credentials("admin:wrong")).expect_status(401);
        }
        rig.http(&http_request(host, 5050, "/state")).expect_status(401);
    }
    serves_an_app(&cluster, &hosts[0], |request| send(request).status);
    cluster
        .expect_healthy()
        .expect_output("mesoform_http=plain")
        .expect_no_output("mesoform_auth=none");
    cluster.up().expect_success().expect_output("0 changes");
    floods_do_not_block_cluster_services(&rig, &cluster, &hosts);
}

#[test]
fn old_clients_without_a_password_long() {
    let Some(rig) = Rig::with_binary("old_clients_without_a_password") else { return };
    let host = rig.host("h1");
    let cluster = rig
        .cluster("[mesos_masters]\nh1\n\n[mesos_slaves]\nh1\n\n[all:vars]\nmesoform_auth=none\n");
    cluster.up().expect_success();
    let ca = cluster.operator_dir().join("ca.crt");
    let get = |path: &str, port| {
        let url = format!("https://{}:{port}{path}", host.address());
        rig.http(&Request::get(&url).ca(&ca))
    };
    for (port, path) in [(SCHEDULER_PORT, "/v2/apps"), (5050, "/state"), (5051, "/state")] {
        get(path, port).expect_status(200);
    }
    cluster
        .expect_healthy()
        .expect_output("mesoform_auth=none")
        .expect_no_output("mesoform_http=plain");
}

fn http_request(host: &Host, port: u16, path: &str) -> Request {
    Request::get(&format!("http://{}:{port}{path}", host.address()))
}

/// Checks that the settings for old clients do not break the scheduler's connection to the masters.
fn serves_an_app(cluster: &Cluster<'_>, host: &Host, status_of: impl Fn(Request) -> u16) {
    let url = format!("http://{}:{SCHEDULER_PORT}/v2/apps", host.address());
    let create = Request::new("POST", &url).body(&App::web("/web", 3).to_string());
    assert_eq!(status_of(create), 201, "{}", cluster.status());
    cluster.app("/web").expect_responding(3);
}
