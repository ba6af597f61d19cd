//! `up` on a running cluster changes nothing. A part of the test `first_cluster`.

use mesoform_tests::{App, Cluster, FileListing, Host, Rig};

/// `web` has three running instances.
pub fn second_run_changes_nothing(
    rig: &Rig,
    cluster: &Cluster<'_>,
    hosts: &[Host; 3],
    web: &App<'_>,
) {
    let tasks = web.expect_responding(3);
    let operator_files = || {
        let find = [".mesoform", "-type", "f", "-printf", "%p\t%m %i %T+\n"];
        FileListing::parse(&rig.run("find", &find).expect_success().stdout)
    };
    let before = hosts.each_ref().map(|host| (host.list_static_files(), running_processes(host)));
    let operator_files_before = operator_files();
    let prober = web.probe(&tasks);

    let up = cluster.up().expect_success();
    println!("the second run took {:.2} s", up.took.as_secs_f32());
    up.expect_output("0 changes on 3 hosts");
    let json = cluster.run(&["up", "--output", "json"]).expect_success();
    assert!(json.changes().is_empty());

    prober.expect_all_answered();
    assert_eq!(web.expect_responding(3), tasks);
    for (host, (files_before, running_before)) in hosts.iter().zip(&before) {
        files_before.expect_same(&host.list_static_files());
        assert_eq!(&running_processes(host), running_before, "{}", host.name());
    }
    // Each run adds a log.
    let changed: Vec<String> = operator_files_before
        .difference(&operator_files())
        .into_iter()
        .filter(|line| !line.contains(": new: "))
        .collect();
    assert_eq!(changed, [""; 0], "the operator's files");
}

/// Services and tasks, with ids that change at each start.
fn running_processes(host: &Host) -> (String, Vec<String>) {
    let show = "systemctl show --property=Id,MainPID,InvocationID,ActiveEnterTimestampMonotonic \
                'mesoform-*.service'";
    (host.run(show).expect_success().stdout, host.web_server_tasks())
}
