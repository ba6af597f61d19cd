//! With five voters (servers of the key-value store), the cluster survives the loss of two. A part
//! of the test `first_cluster_of_masters_and_separate_agents_long`.

use mesoform_tests::{Cluster, Host};

/// The inventory must have five masters, which need not run yet, and the app `/web` must run.
/// `lost` are two masters that have no agents.
pub fn five_voters_survive_the_loss_of_two(cluster: &Cluster<'_>, lost: [&Host; 2]) {
    cluster.up().expect_success();
    for host in lost {
        host.kill();
    }
    let web = cluster.app("/web");
    web.expect("the app is scaled with three of five voters", |web| {
        (web.scale(4).status == 200).then_some(())
    });
    web.expect_responding(4);
    cluster.status().expect_unreachable().expect_output(lost[0].name());

    for host in lost {
        host.boot();
    }
    cluster.up().expect_success();
    cluster.expect_healthy();
}
