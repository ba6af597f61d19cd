//! One host gets a new address, another one a new name. `up` updates the cluster without losing
//! data. A part of the test `two_operators_at_once_long`.

use mesoform_tests::{Cluster, Host, Rig};

/// The new address. The host also keeps its old address, which `mesoform` still uses for SSH.
const NEW_ADDRESS: &str = "10.77.0.72";

/// The three hosts must have all roles, and the app `/web` must have three instances.
pub fn host_address_and_name_change(rig: &Rig, cluster: &Cluster<'_>, hosts: &[Host; 3]) {
    let voters: Vec<&Host> = hosts.iter().collect();
    cluster.etcdctl(&voters, &["put", "story", "kept"]).expect_success();

    let [_, h2, h3] = hosts;
    h2.run(&format!("ip addr add {NEW_ADDRESS}/24 dev host0")).expect_success();
    // In the new inventory, the address is also the name of the host.
    let by_address = h3.address();
    let new_inventory = format!(
        "[masters]\nh1\nh2 mesoform_address={NEW_ADDRESS}\n{by_address}\n\n\
         [agents]\nh1\nh2\n{by_address}\n"
    );
    let cluster = rig.cluster(&new_inventory);
    cluster.check().expect_success().expect_output("its names or addresses differ");
    cluster.up().expect_success();
    rig.log("the hosts have their new address and name");
    cluster.up().expect_success().expect_output("0 changes on 3 hosts");
    cluster.expect_healthy().expect_output("agents: 3 of 3");
    let kept = cluster.etcdctl(&voters, &["get", "story"]).expect_success();
    assert!(kept.text().ends_with("kept"), "{kept}");
    cluster.app("/web").expect_responding(3);
}
