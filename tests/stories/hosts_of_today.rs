//! The daily commands on hosts like Ubuntu 26.04, and behind `ufw limit`.

use mesoform_tests::{Host, Rig};

/// Debian testing changes daily, so this may fail without a change of mesoform.
#[test]
fn cluster_runs_on_debian_testing_long() {
    let Some(rig) = Rig::new("cluster_runs_on_debian_testing") else { return };
    let _registry = rig.start_registry();
    let hosts = ["h1", "h2"].map(|name| rig.testing_docker_host(name));
    for host in &hosts {
        host.boot();
        host.run("sudo --version; env --version; command -v docker")
            .expect_output("sudo-rs")
            .expect_output("uutils")
            .expect_no_output("docker");
    }
    let cluster = rig.cluster(
        "[masters]\nh1\n[agents]\nh1\nh2\n[all:vars]\nmesoform_overlay=yes\n\
         ansible_user=guarded\nansible_become=yes\nansible_become_password='correct horse'\n",
    );
    cluster.run(&["run", "all", "-m", "copy", "-a", "content=x dest=/etc/x"]).expect_success();
    cluster.up().expect_success();
    let web = cluster.create_web_in_containers("/web", 2);
    let tasks = web.expect_responding(2);
    cluster.restart("zookeeper-equivalent").expect_success();
    cluster.expect_healthy();
    cluster.run(&["doctor"]).expect_success().expect_no_output("no container");
    for host in &hosts {
        host.run("needrestart -r a </dev/null").expect_success();
    }
    assert_eq!(web.expect_responding(2), tasks);

    cluster.down().expect_success();
    let list = |host: &Host, path| {
        host.run(&format!("curl -sS --unix-socket /run/docker.sock http://engine/{path}"))
            .expect_success()
    };
    for host in &hosts {
        list(host, "networks").expect_no_output("mesoform");
        assert_eq!(
            ["images/json", "containers/json?all=1"].map(|path| list(host, path).text().to_owned()),
            ["[]"; 2]
        );
    }
}

#[test]
fn commands_wait_out_a_limit_on_connections_long() {
    let Some(rig) = Rig::with_binary("commands_wait_out_a_limit") else { return };
    let hosts = rig.hosts(["h1", "h2", "h3"]);
    let cluster = rig.cluster("[masters]\nh[1:3]\n[agents]\nh[1:3]\n");
    cluster.up().expect_success();
    cluster.create_web("/web", 1).expect_responding(1);
    hosts.iter().for_each(|host| host.block_port(8080));
    let logins = || {
        hosts
            .each_ref()
            .map(|host| host.run("journalctl -u ssh -o cat").stdout.matches("Accepted").count())
    };
    let for_each_host = [&["status"][..], &["up"]].map(|command| (command, 3));
    let for_the_api = [&["app", "list"][..], &["app", "restart", "web"], &["app", "logs", "web"]]
        .map(|command| (command, 1));
    for (command, connections) in for_each_host.into_iter().chain(for_the_api) {
        let before = logins();
        cluster.run(command).expect_success();
        let new = Vec::from_iter(logins().iter().zip(before).map(|(now, before)| now - before));
        assert!(
            new.iter().all(|count| *count <= 1) && new.iter().sum::<usize>() == connections,
            "{command:?}: {new:?}"
        );
    }

    // The rules of `ufw limit 22/tcp`.
    let new = "-A INPUT -p tcp --dport 22 -m conntrack --ctstate NEW -m recent";
    for host in &hosts {
        host.filter(&format!("{new} --set"));
        host.filter(&format!("{new} --update --seconds 30 --hitcount 6 -j REJECT"));
    }
    let runs = Vec::from_iter((0..7).map(|_| cluster.status().expect_success()));
    assert!(runs.iter().any(|run| run.has_output("as with `ufw limit`; waiting 31 s")));
}
