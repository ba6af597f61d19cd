//! An upgrade stops at a host whose service does not start, and that host goes back. The app keeps answering.

use mesoform_tests::{Host, Rig};

/// On a busy machine, an agent may need more than the usual 12 s to fail and to come back.
const THREE: &str =
    "[masters]\nh[1:3]\n[agents]\nh[1:3]\n[all:vars]\nmesoform_agent_ping_misses=15\n";
const NEW_SETTING: [&str; 2] = ["-e", "mesoform_task_log_size=20"];
const RESTORED: &str = "rolled back to the previous binary and settings, and healthy again";

/// The links, settings, certificates and units of a host, and the binaries that its services run.
fn state(host: &Host) -> String {
    let script = "readlink /opt/mesoform/bin/*; cd /etc; find mesoform systemd/system/mesoform-*.service -type f | sort |
        xargs sha256sum; for link in /opt/mesoform/bin/mesoform-*; do
        readlink /proc/$(systemctl show --value -p MainPID ${link##*/})/exe; done";
    host.run(script).expect_success().stdout
}

/// Runs `command` before each start of the service with another binary than the present one.
fn before_new_binary(host: &Host, service: &str, command: &str) {
    let (folder, link) = (
        format!("/run/systemd/system/mesoform-{service}.service.d"),
        format!("/opt/mesoform/bin/mesoform-{service}"),
    );
    let old = host.run(&format!("readlink {link}")).expect_success();
    host.run(&format!(
        "mkdir -p {folder} && cat >{folder}/fault.sh <<'END' && cat >{folder}/fault.conf <<END && systemctl daemon-reload\n\
         [ {link} -ef {} ] || {{ {command}; }}\nEND\n[Service]\nExecStartPre=+/bin/sh {folder}/fault.sh\nEND",
        old.text()
    ))
    .expect_success();
}

/// Makes systemd cancel the first stop job of the unit, by queueing a start job from `ExecStop`. `mkdir` succeeds only
/// once, and `sleep` keeps the unit stopping while mesoform retries.
fn cancel_first_stop(host: &Host, unit: &str) {
    let folder = format!("/run/systemd/system/{unit}.d");
    host.run(&format!(
        "mkdir -p {folder} && cat >{folder}/fault.conf <<END\n[Service]\n\
         ExecStop=-/bin/sh -c 'mkdir {folder}/done && systemctl start --no-block {unit} && sleep 0.5'\nEND"
    ))
    .expect_success();
}

fn repair(host: &Host) {
    host.run("rm -r /run/systemd/system/mesoform-* && systemctl daemon-reload").expect_success();
}

#[test]
fn upgrade_stops_and_the_host_goes_back_long() {
    let Some(rig) = Rig::with_binary("upgrade_stops_and_the_host_goes_back") else { return };
    let hosts = rig.hosts(["h1", "h2", "h3"]);
    let cluster = rig.cluster(THREE);
    cluster.up().expect_success();
    let web = cluster.create_web("/web", 3);
    let tasks = web.expect_responding(3);
    let (before, untouched) = (hosts.each_ref().map(state), hosts[2].service("quorum").pid());
    before_new_binary(&hosts[1], "agent", "false");

    let prober = web.probe(&tasks);
    let stopped = cluster.upgrade_with(&[["--serial", "1"], NEW_SETTING].concat()).expect_problem();
    let stopped =
        stopped.expect_output("h1: changed").expect_output(&format!("h2: failed; {RESTORED}"));
    let stopped = stopped.expect_output("h3: not changed");
    let after_failure = stopped.stderr.split_once("h2: failed").unwrap().1;
    let first_start = after_failure.lines().find(|line| line.starts_with("h2: restart unit"));
    assert!(first_start.unwrap().contains("mesoform-agent"), "{stopped}");
    let after = hosts.each_ref().map(state);
    assert_ne!(after[0], before[0]);
    assert_eq!(after[1..], before[1..]);
    assert_eq!(hosts[2].service("quorum").pid(), untouched);
    cluster.expect_healthy().expect_output("unfinished: h1 and h2 have different binaries");

    repair(&hosts[1]);
    cluster
        .upgrade_with(&[["--serial", "67%"], NEW_SETTING].concat())
        .expect_success()
        .expect_output("batch 1 of 1: h2, h3");
    rig.log(&format!("all {} requests were answered", prober.expect_all_answered()));
    assert_eq!(web.expect_responding(3), tasks);
    cluster.status().expect_no_output("unfinished");
}

#[test]
fn upgrade_without_batches_leaves_no_host_half_changed_long() {
    let Some(rig) = Rig::with_binary("upgrade_without_batches") else { return };
    let hosts = rig.hosts(["h1", "h2", "h3"]);
    let cluster = rig.cluster(THREE);
    cluster.up().expect_success();
    let before = hosts.each_ref().map(state);
    for service in ["quorum", "scheduler"] {
        before_new_binary(&hosts[1], service, "false");
        // The overlay network adds a service and its certificate.
        let stopped = cluster.upgrade_with(&["-e", "mesoform_overlay=yes"]).expect_problem();
        println!("{}", stopped.expect_output(&format!("h2: failed; {RESTORED}")));
        assert_eq!(hosts.each_ref().map(state), before);
        cluster.expect_healthy().expect_no_output("unfinished");
        cluster.check().expect_output("0 changes");
        repair(&hosts[1]);
    }

    // An interrupted run has left new links, which no service has started with.
    for host in &hosts {
        before_new_binary(host, "quorum", "false");
        let script = "cd /opt/mesoform; for new in $PWD/versions/*/mesoform; do [ $new -ef bin/mesoform ] || break; done
            for link in bin/*; do ln -sf $new $link; done";
        host.run(script).expect_success();
    }
    cluster.status().expect_output("`up` has not restarted all services on h1, h2, h3");
    cluster.upgrade().expect_problem().expect_output("not rolled back: an earlier run");
    assert_eq!(hosts.iter().filter(|host| host.service("quorum").state() == "active").count(), 2);
}

#[test]
fn some_hosts_may_fail_long() {
    let Some(rig) = Rig::with_binary("some_hosts_may_fail") else { return };
    let [_m1, a1, a2, a3, a4] = rig.hosts(["m1", "a1", "a2", "a3", "a4"]);
    let cluster = rig.cluster("[agents]\na[1:4]\n[masters]\nm1\n");
    cluster
        .run(&["up", "--serial", "1,3"])
        .expect_success()
        .expect_output("batch 2 of 3: a1, a2, a3");
    let before = [&a1, &a4].map(state);
    // This service becomes ready, and ends a moment later.
    before_new_binary(
        &a1,
        "dns",
        "systemd-run sh -c 'until systemctl is-active mesoform-dns; do sleep 0.1; done; sleep 3; systemctl stop mesoform-dns'",
    );
    before_new_binary(
        &a3,
        "agent",
        r#"echo '{"format":99}' >/var/lib/mesoform/agent/images.json; false"#,
    );

    let options = |max_fail| ["--serial", "1,2,1", "--timeout", "15", "--max-fail", max_fail];
    let stopped =
        cluster.upgrade_with(&options("20%")).expect_problem().expect_output("m1, a2: changed");
    let stopped =
        stopped.expect_output(&format!("a1: failed; {RESTORED}")).expect_output("a4: not changed");
    println!(
        "{}",
        stopped.expect_output(
            "a3: failed; the changes were not rolled back: the previous binary is too old"
        )
    );
    assert_eq!([&a1, &a4].map(state), before);

    repair(&a3);
    a3.run("rm /var/lib/mesoform/agent/images.json").expect_success();
    before_new_binary(&a1, "agent", "false");
    cluster
        .upgrade_with(&["--max-fail", "1"])
        .expect_problem()
        .expect_output("which --max-fail tolerates");
    let version = |host: &Host| state(host).lines().last().unwrap().to_owned();
    assert_eq!([&a3, &a4].map(version), [&a2, &a2].map(version));
    assert_eq!(state(&a1), before[0]);
    cluster.expect_healthy();
}

/// Hosts with the new version work beside those of the release, and go back to it.
#[test]
fn release_is_upgraded_host_by_host_long() {
    let Some(rig) = Rig::new("release_is_upgraded_host_by_host") else { return };
    let hosts = rig.hosts(["h1", "h2", "h3"]);
    let cluster = rig.cluster(THREE);
    let release = mesoform_tests::released_binary("6e12f08e");
    rig.run(&release, &["up", "-i", "cluster.ini"]).expect_success();
    let web = cluster.create_web("/web", 3);
    let tasks = web.expect_responding(3);
    let (prober, before) = (web.probe(&tasks), state(&hosts[1]));
    cancel_first_stop(&hosts[1], "mesoform-dns-address.service");
    before_new_binary(&hosts[1], "agent", "false");
    println!(
        "{}",
        cluster
            .run(&["up", "--serial", "1"])
            .expect_problem()
            .expect_output(&format!("h2: failed; {RESTORED}"))
    );
    assert_eq!(state(&hosts[1]), before);
    repair(&hosts[1]);
    cluster.run(&["up", "--serial", "1"]).expect_success();
    prober.expect_all_answered();
    assert_eq!(web.expect_responding(3), tasks);
}
