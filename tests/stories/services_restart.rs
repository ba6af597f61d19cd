//! Restarts every service by its alternative name, without affecting tasks. A part of the test
//! `certificates_renew_themselves_long`.

use mesoform_tests::{App, Cluster, Task};

/// `tasks` are the running instances of `web`. The cluster has three hosts.
pub fn services_restart(cluster: &Cluster<'_>, web: &App<'_>, tasks: &[Task]) {
    for service in ["mesos-slave", "mesos-master", "marathon", "zookeeper-equivalent"] {
        cluster.restart(service).expect_success().expect_output("was restarted on 3 hosts");
        // `up` checks the cluster and makes no changes.
        cluster.up().expect_success().expect_output("0 changes on 3 hosts");
        assert_eq!(web.expect_responding(3), tasks, "after the restart of {service}");
    }
}
