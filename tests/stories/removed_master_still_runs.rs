//! The host of the leading master is removed from the inventory while the master still runs. `up
//! --prune` explains the problem. Both solutions that it suggests work.

use mesoform_tests::Rig;

use crate::suggested_commands::{commands_for, run_mesoform};
use crate::voters::leading_host;

#[test]
fn removed_master_still_runs_long() {
    let Some(rig) = Rig::with_binary("removed_master_still_runs") else { return };
    let hosts = rig.hosts(["h1", "h2", "h3", "h4"]);
    let cluster_of = |hosts: &str| rig.cluster(&format!("[mesos_masters]\n{hosts}\n"));
    let all = cluster_of("h1\nh2\nh3");
    all.up().expect_success();
    let leader = leading_host(&all, &hosts, "leading_master").name();
    let (removed, remaining): (Vec<_>, Vec<_>) =
        hosts.iter().partition(|host| host.name() == leader);
    let remaining: Vec<&str> = remaining.iter().map(|host| host.name()).collect();
    rig.log(&format!("{leader} leads, and leaves the inventory"));

    let others = cluster_of(&remaining.join("\n"));
    let up = others.run(&["up", "--prune"]).expect_problem();
    assert!(
        up.has_output(&format!("the master on {leader} leads, but it is not in the inventory")),
        "{up}"
    );
    assert!(up.has_output("waiting does not help"), "{up}");

    let stop = "systemctl disable --now mesoform-master.service";
    assert!(up.has_output(&format!("stop it there (`{stop}`)")), "{up}");
    removed[0].run(stop).expect_success();
    removed[0].run("systemctl disable --now mesoform-scheduler mesoform-quorum").expect_success();
    others.run(&["up", "--prune"]).expect_success();
    others.expect_healthy();

    // The other suggestion: add the host to the inventory again, and remove it with `down`.
    let leader = leading_host(&others, &hosts, "leading_master").name();
    let standby = remaining.iter().find(|name| **name != leader).unwrap();
    // List only the standby: an inventory needs an odd number of voters (servers of the key-value
    // store).
    let commands =
        commands_for(&cluster_of(standby), &format!("the master on {leader} leads, but"));
    let others = cluster_of(&remaining.join("\n"));
    let down = run_mesoform(&others, &commands[1]).expect_success();
    // `down` reports the removal of the host, even though the host had no agent.
    down.expect_output(&format!("{leader} was removed from the cluster"));
    assert_ne!(leading_host(&others, &hosts, "leading_master").name(), leader);
}
