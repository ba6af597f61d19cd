//! Clients without credentials open many connections to all ports of a cluster. The cluster's own
//! services and other users can still connect. A part of the test `old_clients_with_a_password_long`.

use mesoform_tests::{Cluster, ConnectionFlood, Host, Rig};

const API_PORTS: [u16; 3] = [8080, 5050, 5051];
/// The port for the cluster's own services.
const INTERNAL_PORT: u16 = 5055;
/// Exceeds the connection limit per client address.
const CONNECTIONS_PER_PORT: usize = 800;
const REQUEST: &str = "GET /ping HTTP/1.1\r\nHost: anyone\r\n\r\n";

/// The APIs of the cluster must speak plain HTTP.
pub fn floods_do_not_block_cluster_services(rig: &Rig, cluster: &Cluster<'_>, hosts: &[Host; 3]) {
    let mut floods: Vec<ConnectionFlood> = Vec::new();
    for host in hosts {
        // These connections send nothing.
        floods.push(rig.flood(host, INTERNAL_PORT, CONNECTIONS_PER_PORT, ""));
        floods.extend(API_PORTS.map(|port| rig.flood(host, port, CONNECTIONS_PER_PORT, REQUEST)));
    }
    floods.iter().for_each(ConnectionFlood::expect_all_connected);
    rig.log("all ports have many connections");
    cluster.expect_healthy();
    // Restarts force the cluster's services to open new connections to each other.
    for service in ["agent", "master", "scheduler"] {
        cluster.restart(service).expect_success();
        rig.log(service);
    }
    cluster.expect_healthy();
    // Clients with another source address than that of the flood can still connect.
    let password = cluster.credentials();
    for (port, path) in [(8080, "/v2/apps"), (5050, "/version"), (5051, "/state")] {
        let url = format!("http://{}:{port}{path}", hosts[0].address());
        let request =
            format!("curl -s -o /dev/null -w '%{{http_code}}' -m 20 -u '{password}' {url}");
        hosts[1].run(&request).expect_success().expect_output("200");
    }
    drop(floods);
    cluster.up().expect_success().expect_output("0 changes");
}
