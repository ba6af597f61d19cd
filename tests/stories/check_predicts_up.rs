//! `up` makes exactly the changes that `up --check` has printed, and the check changes nothing.

use mesoform_tests::{Changes, Cluster, Host, Rig, Run};

const INITIAL_INVENTORY: &str = "[masters]\nh1\n\n[agents]\nh1\nh2\n";
const CHANGED_INVENTORY: &str = "[masters]\nh1\n\n[agents]\nh1\nh2 mesoform_attributes='rack:blue'\nh3\n\n\
                     [all:vars]\nmesoform_scheduler_port=8081\n";

#[test]
fn check_predicts_up() {
    let Some(rig) = Rig::new("check_predicts_up") else { return };
    let hosts @ [h1, h2, h3] = &rig.hosts(["h1", "h2", "h3"]);

    // New hosts.
    let cluster = rig.cluster(INITIAL_INVENTORY);
    let known_hosts = std::fs::read(rig.known_hosts()).unwrap();
    let (predicted, applied, check) =
        check_and_up(&cluster, hosts, || assert!(!cluster.operator_dir().exists()));
    assert_eq!(predicted, applied);
    // The CA does not exist yet, so its certificate is not shown.
    let lines = diff_of(&check, "h1", "/etc/mesoform/pki/ca.crt");
    assert_eq!(lines.last().unwrap(), "+(created by the first `mesoform up`)");
    let lines = diff_of(&check, "h1", "/etc/mesoform/cluster");
    assert_eq!(lines.last().unwrap(), "+cluster (created by the first `mesoform up`)");
    check.expect_no_output("BEGIN CERTIFICATE");
    assert_eq!(predicted.keys().collect::<Vec<_>>(), ["h1", "h2"]);
    for change in ["create directory /opt/mesoform", "start unit mesoform-agent.service"] {
        assert!(
            predicted.values().all(|changes| changes.contains(change)),
            "{change}: {predicted:#?}"
        );
    }
    let binaries =
        predicted.values().flatten().filter(|change| change.starts_with("create binary "));
    assert_eq!(binaries.count(), 2);
    assert_eq!(std::fs::read(rig.known_hosts()).unwrap(), known_hosts);
    cluster.create_web("/web", 2).expect_responding(2);

    // No changes.
    let (predicted, applied, _) = check_and_up(&cluster, hosts, || ());
    assert!(predicted.is_empty() && applied.is_empty(), "{predicted:#?}");

    // The inventory has a new attribute, port and host.
    let cluster = rig.cluster(CHANGED_INVENTORY);
    let (predicted, applied, check) = check_and_up(&cluster, hosts, || ());
    assert_eq!(predicted, applied);
    assert_eq!(predicted.keys().collect::<Vec<_>>(), ["h1", "h2", "h3"]);
    assert!(predicted["h1"].contains("update file /etc/mesoform/scheduler.yml (content)"));
    assert!(
        predicted["h1"].contains("restart unit mesoform-scheduler.service (its files changed)")
    );
    assert!(!predicted["h1"].iter().any(|change| change.contains("mesoform-quorum.service")));
    let lines = diff_of(&check, "h2", "/etc/mesoform/agent.yml");
    assert!(lines.iter().any(|line| line.starts_with('-') && line.contains("attributes:")));
    assert!(lines.iter().any(|line| line.starts_with('+') && line.contains("blue")), "{lines:#?}");
    let lines = diff_of(&check, "h1", "/etc/mesoform/scheduler.yml");
    assert!(lines.iter().any(|line| line.starts_with('-') && line.contains(":8080")));
    assert!(lines.iter().any(|line| line.starts_with('+') && line.contains(":8081")), "{lines:#?}");
    cluster.expect_healthy().expect_output("agents: 3 of 3");

    // Manual changes on a host.
    h1.run("echo '# mine' >>/etc/mesoform/master.yml; echo x >>/etc/mesoform/master.credentials")
        .expect_success();
    h2.run("systemctl disable --quiet --now mesoform-agent; chmod 0777 /etc/mesoform/pki")
        .expect_success();
    h3.run("rm /etc/mesoform/pki/agent.key; ln -sfn / /opt/mesoform/bin/mesoform").expect_success();
    // Four old versions. `up` keeps 001, which still runs, and the two newest for a downgrade.
    h1.run(
        "cd /opt/mesoform/versions; for v in 1 2 3 4; do mkdir 00$v; cp /bin/sleep 00$v/mesoform; \
         touch -d @$v 00$v; done; systemd-run --quiet --unit=old $PWD/001/mesoform 1000",
    )
    .expect_success();
    let (predicted, applied, check) = check_and_up(&cluster, hosts, || ());
    assert_eq!(predicted, applied);
    let removed = predicted["h1"].iter().filter(|change| change.starts_with("remove "));
    assert_eq!(removed.collect::<Vec<_>>(), ["remove path /opt/mesoform/versions/002"]);
    h1.run("cd /opt/mesoform/versions; test -e 001 -a ! -e 002 -a -e 003 -a -e 004")
        .expect_success();
    assert!(diff_of(&check, "h1", "/etc/mesoform/master.yml").contains(&"-# mine".to_owned()));
    assert!(
        predicted["h1"].contains("update credential /etc/mesoform/master.credentials (content)")
    );
    assert!(predicted["h2"].contains("start unit mesoform-agent.service"), "{predicted:#?}");
    cluster.expect_healthy();
}

/// Runs `up --check` and `up`, and returns the predicted changes, the applied changes, and the
/// output of the check. The check must change nothing, and no output may contain secrets.
fn check_and_up(
    cluster: &Cluster<'_>,
    hosts: &[Host],
    after_check: impl FnOnce(),
) -> (Changes, Changes, Run) {
    let files = Host::list_static_files;
    let before: Vec<_> = hosts.iter().map(files).collect();
    let check = cluster.run(&["up", "--check", "--diff", "--output", "json"]).expect_success();
    after_check();
    for (host, before) in hosts.iter().zip(before) {
        before.expect_same(&files(host));
    }
    let check_output = cluster.run(&["up", "--check", "--diff"]).expect_success();
    let up = cluster.run(&["up", "--diff", "--output", "json"]).expect_success();
    let credentials = cluster.credentials();
    let password = credentials.split_once(':').unwrap().1;
    let line = hosts[0].run("cat /etc/mesoform/master.credentials").expect_success();
    for output in [&check, &check_output, &up] {
        let output = output.clone().expect_no_output("PRIVATE KEY").expect_no_output(password);
        output.expect_no_output(line.text().rsplit(':').next().unwrap());
    }
    let (predicted, applied) = (check.changes(), up.changes());
    for change in predicted.values().flatten() {
        check_output.clone().expect_output(change);
    }
    (predicted, applied, check)
}

/// The diff of a file in the output of the check.
fn diff_of(check: &Run, host: &str, file: &str) -> Vec<String> {
    let events = check.events();
    let wanted = |event: &&serde_json::Value| {
        event["host"] == host && event["change"].as_str().is_some_and(|c| c.contains(file))
    };
    let event = events.iter().find(wanted).unwrap_or_else(|| panic!("{host}: {file}\n{check}"));
    event["diff"].as_str().unwrap_or_default().lines().map(str::to_owned).collect()
}
