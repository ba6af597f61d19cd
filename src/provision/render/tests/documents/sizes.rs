//! Rendered documents (user data) meet the size limits of cloud providers.

use crate::support::{ALL_FORMATS, Cluster, FIVE_MASTERS, LOWEST_LIMIT, ONE_HOST, THREE_MASTERS};
use mesoform_render::Dialect;

#[test]
fn usual_documents_fit_all_limits() {
    for inventory in [ONE_HOST, THREE_MASTERS, FIVE_MASTERS] {
        let cluster = Cluster::of(inventory);
        for host in &cluster.spec.hosts {
            for dialect in ALL_FORMATS {
                let size = cluster.document(dialect, &host.name, Some(LOWEST_LIMIT)).len();
                assert!(size <= LOWEST_LIMIT, "{dialect} of {}: {size}", host.name);
            }
        }
    }
}

/// Documents with a join token and the unit that uses it.
#[test]
fn joining_documents_fit_all_limits() {
    for inventory in [THREE_MASTERS, FIVE_MASTERS] {
        let servers_send_settings = false;
        let cluster = Cluster::joining(inventory, servers_send_settings);
        for host in &cluster.spec.hosts {
            let size = cluster.document(Dialect::CloudConfig, &host.name, Some(LOWEST_LIMIT)).len();
            assert!(size <= LOWEST_LIMIT, "{}: {size}", host.name);
        }
    }
}

/// If the host downloads its settings when it joins, the user data omits them and has space for
/// the operator's files.
#[test]
fn documents_without_settings_are_smaller() {
    const FREE_SPACE: usize = 1024;
    let servers_send_settings = true;
    let cluster = Cluster::joining(FIVE_MASTERS, servers_send_settings);
    for dialect in [Dialect::CloudConfig, Dialect::Ignition] {
        cluster.document(dialect, "m1", Some(LOWEST_LIMIT - FREE_SPACE));
    }
    let boot = cluster.boot_config(cluster.spec.host("m1").unwrap());
    let has = |name: &str| boot.files.iter().any(|file| file.path.ends_with(name));
    assert!(has("join.json") && !has("master.yml"));
}

#[test]
fn documents_with_all_services_fit_all_limits() {
    let variables = "[all:vars]\nmesoform_domain=example.com\nmesoform_overlay=yes\n";
    let cluster = Cluster::joining(&format!("{FIVE_MASTERS}\n{variables}"), false);
    for dialect in ALL_FORMATS {
        assert!(cluster.document(dialect, "m1", Some(LOWEST_LIMIT)).len() <= LOWEST_LIMIT);
    }
}

#[test]
fn documents_contain_no_secrets() {
    let cluster = Cluster::of(ONE_HOST);
    for dialect in ALL_FORMATS {
        let text = cluster.document(dialect, "m1", None);
        assert!(!text.contains("admin:00:11") && !text.contains("PRIVATE"), "{text}");
    }
}
