use mesoform_benches::{Sample, Table, runs};
use mesoform_tests::{Cluster, Rig};
use std::time::Duration;

const HOSTS: usize = 20;
const UPLINK: &str = "20mbit";

/// Measures the upload of the binary over a slow uplink: to one host, and to twenty hosts with and without host-to-host
/// forwarding.
pub fn measure(table: &mut Table) {
    let (mut to_one, mut forwarded, mut to_each) =
        (Sample::default(), Sample::default(), Sample::default());
    for _ in 0..runs(1) {
        let Some(rig) = Rig::new("bench bundle") else { return };
        let names: [String; HOSTS] = std::array::from_fn(|n| format!("h{}", n + 1));
        let _hosts = rig.hosts(names.each_ref().map(String::as_str));
        rig.slow_uplink(UPLINK);
        let one_host = rig.cluster("[masters]\nh1\n\n[agents]\nh1\n");
        to_one.add(upload(&one_host, "yes"));
        let all = rig.cluster(&format!("[masters]\nh1\n\n[agents]\nh[1:{HOSTS}]\n"));
        forwarded.add(upload(&all, "yes"));
        to_each.add(upload(&all, "no"));
    }
    let ratio = |sample: &Sample| format!("{:.1} times as long as one host", sample.ratio(&to_one));
    table.row(format!("the binary over {UPLINK}/s to one host"), &to_one, "");
    let goal = format!("{}; goal: at most 3", ratio(&forwarded));
    table.row(format!("  to {HOSTS} hosts, from host to host"), &forwarded, goal);
    table.row(format!("  to {HOSTS} hosts, to each directly"), &to_each, ratio(&to_each));
}

/// Returns the time to copy the binary to all hosts, then removes the cluster. `forwarding`
/// (`yes` or `no`) sets whether hosts forward the binary to each other.
fn upload(cluster: &Cluster<'_>, forwarding: &str) -> Duration {
    let variable = format!("mesoform_pass_on={forwarding}");
    let up = cluster.run(&["up", "--output", "json", "-e", &variable]).expect_success();
    let events = up.events();
    // In JSON events, the phase "Upload the binary" is named `carry`.
    let is_upload =
        |event: &&serde_json::Value| event["event"] == "phase-done" && event["phase"] == "carry";
    let upload = events.iter().find(is_upload).expect("the binary was copied");
    cluster.down().expect_success();
    Duration::from_millis(upload["millis"].as_u64().unwrap())
}
