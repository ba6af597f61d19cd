//! A host dies, and its instances move to other hosts. After it has booted again, it runs instances
//! again. Then a host is drained.

use std::collections::BTreeSet;
use std::time::Duration;

use mesoform_tests::{App, Cluster, Host, Rig, Task, eventually};
use serde_json::{Value, json};

use crate::voters::{PowerFailure, leading_host};

const TIMEOUT: Duration = Duration::from_secs(120);

#[test]
fn host_dies() {
    let Some(rig) = Rig::with_binary("host_dies") else { return };
    let hosts = rig.hosts(["h1", "h2", "h3"]);
    let cluster = rig.cluster("[mesos_masters]\nh[1:3]\n\n[mesos_slaves]\nh[1:3]\n");
    cluster.up().expect_success();
    let web = cluster.create_web("/web", 3);
    let before = web.expect_responding(3);

    // Choose a host without the leading master. The test `leaders_die` covers the other case.
    let leading = leading_host(&cluster, &hosts, "leading_master").name();
    let mut others = hosts.iter().filter(|host| leading != host.name());
    let failed = others.find(|host| has_task_on(&before, host.name())).unwrap();
    let bound = cluster.create_app("/bound", &app_bound_to(failed));
    let state = |app: &App<'_>| app.state()["tasks"][0]["state"].take();
    bound.expect_running(1);
    rig.log(&format!("three instances answer; {} loses its power", failed.name()));
    let failure = PowerFailure::of(failed);
    let after = web.expect("the instances of the failed host run elsewhere", |web| {
        let answering = web.answering();
        (answering.len() == 3 && !has_task_on(&answering, failed.name())).then_some(answering)
    });
    // Instances on other hosts are not affected.
    let unaffected = before.iter().filter(|task| task.host != failed.name());
    unaffected.for_each(|task| assert!(after.contains(task), "{task:?} has changed: {after:?}"));
    rig.log("three instances answer on other hosts");
    failure.expect_replaced_in_time(&rig, &after);
    bound.expect("the API shows an instance that is not replaced as unreachable", |app| {
        (state(app) == "TASK_UNREACHABLE").then_some(())
    });
    bound.remove();
    cluster.status().expect_unreachable().expect_output(failed.name());
    change_that_loses_quorum_is_refused(&cluster, &hosts);

    rig.log("the host boots");
    failed.boot();
    // The host's services may not run yet, but they start by themselves, so `status` must not
    // suggest `up`.
    cluster.status().expect_no_output("` starts it").expect_no_output("` starts them");
    cluster.expect_healthy();
    rig.log("the cluster is healthy");
    // Instances from before the power failure do not start again.
    assert_eq!(web.expect_responding(3), after);
    let list_processes = "pgrep -x busybox -a || true";
    assert_eq!(failed.run(list_processes).text(), "", "instances run twice");

    assert_eq!(web.scale(9).status, 200);
    let more = web.expect_responding(9);
    assert!(has_task_on(&more, failed.name()), "{} is not used again: {more:?}", failed.name());
    let ids: BTreeSet<&String> = more.iter().map(|task| &task.id).collect();
    assert_eq!(ids.len(), 9);
    // Draining a host also moves the only instance of an app, without downtime.
    let single = cluster.create_app("/single", &App::web_with_check("/single", 1));
    single.expect_healthy(1);
    let host_name = single.expect_running(1)[0].host.clone();
    rig.log(&format!("ten instances respond; {host_name} is drained"));
    let unaffected: Vec<Task> = more.into_iter().filter(|task| task.host != host_name).collect();
    let prober = web.probe(&unaffected);
    let drained =
        single.expect_no_downtime(|| cluster.run(&["drain", &host_name]).expect_success());
    drained
        .expect_output(" left")
        .expect_output(&format!("{host_name}: no instance runs on this host"))
        .expect_output(&format!("no instances run on {host_name}"));
    let undrain = format!("`mesoform undrain {host_name}` lets instances run there again");
    cluster.expect_healthy().expect_output(&undrain);
    let moved = web.expect_responding(9);
    assert!(!has_task_on(&moved, &host_name), "{moved:?}");
    prober.expect_all_answered();
    let drained = hosts.iter().find(|host| host.name() == host_name).unwrap();
    // The web server forks for each connection, and these children may exit later.
    eventually("no process of an instance is left on the drained host", TIMEOUT, || {
        drained.run(list_processes).text().is_empty()
    });
    cluster.run(&["undrain", &host_name]).expect_success();
    rig.log("ten instances respond on the other hosts");
    cluster.up().expect_success().expect_output("0 changes");
    rig.log("the end");
}

/// A change that would restart the remaining voters (servers of the key-value store), so that they
/// lose their majority, is refused before any file is changed.
fn change_that_loses_quorum_is_refused(cluster: &Cluster<'_>, hosts: &[Host]) {
    let settings = || {
        let left = hosts.iter().filter(|host| host.has_power());
        left.map(|host| host.run("sha256sum /etc/mesoform/*.yml").text().to_owned()).collect()
    };
    let before: Vec<String> = settings();
    let refused = cluster.run(&["up", "-e", "mesoform_heartbeat_ms=120"]).expect_unreachable();
    refused.expect_output("majority would be lost").expect_output("nothing was changed");
    assert_eq!(settings(), before);
}

/// An app whose instance runs on this host, and is not replaced for a while when the host dies.
fn app_bound_to(host: &Host) -> Value {
    json!({
        "cmd": "sleep 10000",
        "constraints": [["hostname", "CLUSTER", host.name()]],
        "unreachableStrategy": { "inactiveAfterSeconds": 300, "expungeAfterSeconds": 600 },
    })
}

fn has_task_on(tasks: &[Task], host: &str) -> bool {
    tasks.iter().any(|task| task.host == host)
}
