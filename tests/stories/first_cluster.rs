//! From new hosts to a running app with one command.

use std::time::Duration;

use mesoform_tests::{Cluster, Host, Request, Rig, eventually};

use crate::five_masters::five_voters_survive_the_loss_of_two;
use crate::second_run_changes_nothing::second_run_changes_nothing;
use crate::up_in_a_terminal::up_in_a_terminal;

const TIMEOUT: Duration = Duration::from_secs(120);

#[test]
fn first_cluster() {
    let Some(rig) = Rig::new("first_cluster") else { return };
    from_new_hosts_to_an_app(&rig);
}

#[test]
fn first_cluster_on_debian_11_long() {
    let Some(rig) = Rig::with_debian("first_cluster_on_debian_11", "bullseye") else { return };
    from_new_hosts_to_an_app(&rig);
}

#[test]
fn first_cluster_on_debian_13_long() {
    let Some(rig) = Rig::with_debian("first_cluster_on_debian_13", "trixie") else { return };
    from_new_hosts_to_an_app(&rig);
}

fn from_new_hosts_to_an_app(rig: &Rig) {
    let hosts = rig.hosts(["node1", "node2", "node3"]);
    let inventory = "[masters]\nnode[1:3]\n\n[agents]\nnode[1:3]\n";
    let cluster = rig.cluster_named("hosts.ini", inventory);
    hosts.iter().for_each(watch_processes);
    let up = up_in_a_terminal(rig, &cluster).expect_output("the cluster \"hosts\" is running");
    println!("up on three bare hosts took {:.1} s", up.took.as_secs_f32());
    let web = cluster.create_web("/web", 3);
    web.expect_responding(3);
    let status = cluster.expect_healthy();
    let status = status.expect_output("agents: 3 of 3").expect_no_output("no leader elected");
    for host in &hosts {
        host.run("systemctl stop watch").expect_success();
    }
    second_run_changes_nothing(rig, &cluster, &hosts, &web);

    let hosts = hosts.each_ref();
    etcdctl_is_served(&cluster, &hosts);
    unauthenticated_clients_are_refused(rig, &cluster, &hosts);
    check_secrets(&cluster, &hosts, &format!("{up}{status}"));
}

/// An inventory in the style of existing Mesos playbooks.
#[test]
fn first_cluster_of_masters_and_separate_agents_long() {
    let Some(rig) = Rig::with_binary("first_cluster_of_masters_and_separate_agents") else {
        return;
    };
    let [m1, m2, m3, s1, s2] =
        rig.hosts(["master1", "master2", "master3", "slave1", "slave2.example.org"]);
    let cluster_with = |more_masters: &str| {
        rig.cluster(&format!(
            "[mesos_masters]\nmaster1 zoo_id=1\nmaster2 zoo_id=2\nmaster3 zoo_id=3\n{more_masters}\n\
             [mesos_slaves]\nslave1\nslave2.example.org\n\n\
             [mesos:children]\nmesos_masters\nmesos_slaves\n\n[mesos:vars]\nansible_user=admin\n"
        ))
    };
    let cluster = cluster_with("");
    let up = cluster.up().expect_success();
    println!("up on five hosts took {:.1} s", up.took.as_secs_f32());
    let tasks = cluster.create_web("/web", 3).expect_responding(3);
    let is_on_agent = |task: &mesoform_tests::Task| task.host.starts_with("slave");
    assert!(tasks.iter().all(is_on_agent), "a master that is no agent runs tasks: {tasks:?}");
    cluster.expect_healthy().expect_output("agents: 2 of 2");

    let services = "systemctl list-units --plain --no-legend 'mesoform-*.service' | \
                    grep -o '^mesoform-[qmsa][a-z]*\\.service' | sort | xargs";
    for master in [&m1, &m2, &m3] {
        let found = master.run(services).expect_success();
        let wanted = "mesoform-master.service mesoform-quorum.service mesoform-scheduler.service";
        assert_eq!(found.text(), wanted, "{}", master.name());
        assert_eq!(master.run("ls /etc/mesoform/pki | grep -c agent").text(), "0");
    }
    for agent in [&s1, &s2] {
        assert_eq!(agent.run(services).text(), "mesoform-agent.service", "{}", agent.name());
        let keys = agent.run("ls /etc/mesoform/pki | xargs");
        assert_eq!(keys.text(), "agent.crt agent.key ca.crt dns.crt dns.key");
    }
    cluster
        .etcdctl(&[&m1, &m2, &m3], &["member", "list"])
        .expect_success()
        .expect_output("master3");

    let cluster = cluster_with("slave1 zoo_id=4\nslave2.example.org zoo_id=5\n");
    five_voters_survive_the_loss_of_two(&cluster, [&m2, &m3]);
}

/// Records all processes on the host with their environments, until the unit `watch` is stopped. The search for secrets
/// must not run meanwhile, since its own command lines contain the secrets.
fn watch_processes(host: &Host) {
    let record = "while :; do ps axewwo args; sleep 0.1; done >/root/processes";
    host.run(&format!("systemd-run --quiet --unit=watch sh -c '{record}'")).expect_success();
}

fn etcdctl_is_served(cluster: &Cluster<'_>, hosts: &[&Host]) {
    let etcdctl = |args: &[&str]| cluster.etcdctl(hosts, args).expect_success();
    let members = etcdctl(&["member", "list"]);
    for host in hosts {
        members
            .clone()
            .expect_output(host.name())
            .expect_output(&format!("{}:2379", host.address()));
    }
    assert_eq!(members.text().lines().count(), 3, "{members}");
    assert_eq!(members.stdout.matches("started").count(), 3, "{members}");
    etcdctl(&["endpoint", "health"]);
    eventually("one voter leads", TIMEOUT, || {
        etcdctl(&["endpoint", "status"]).stdout.matches(", true, ").count() == 1
    });

    assert_eq!(etcdctl(&["put", "story", "first"]).text(), "OK");
    assert_eq!(etcdctl(&["get", "story"]).text(), "story\nfirst");
    for voter in hosts {
        let got = cluster.etcdctl(&[voter], &["get", "--print-value-only", "story"]);
        assert_eq!(got.expect_success().text(), "first", "{}", voter.name());
    }
    let watch = cluster.watch(hosts, "watched");
    eventually("the watch has begun", TIMEOUT, || {
        etcdctl(&["put", "watched", "begun"]);
        watch.has_printed("PUT\nwatched\nbegun\n")
    });
    etcdctl(&["put", "watched", "changed"]);
    etcdctl(&["del", "watched"]);
    eventually("the watch prints both changes", TIMEOUT, || {
        watch.has_printed("PUT\nwatched\nchanged\n") && watch.has_printed("DELETE\nwatched\n")
    });
    assert_eq!(etcdctl(&["del", "story"]).text(), "1");
    assert_eq!(etcdctl(&["get", "story"]).text(), "");
}

fn unauthenticated_clients_are_refused(rig: &Rig, cluster: &Cluster<'_>, hosts: &[&Host]) {
    let refused = cluster.etcdctl_without_certificate(&hosts[..1], &["get", "--prefix", "/"]);
    assert!(!refused.success(), "{refused}");
    assert_eq!(refused.text(), "");
    let ca = cluster.operator_dir().join("ca.crt");
    for (port, path) in [(8080, "/v2/apps"), (8080, "/v2/info"), (5050, "/state"), (5051, "/state")]
    {
        let authenticated = cluster.request("GET", hosts[0], port, path);
        let answer = rig.http(&authenticated);
        assert!(answer.ok() || answer.status == 307, "{path}: {answer:?}");
        let request = Request::get(&format!("https://{}:{port}{path}", hosts[0].address()));
        let request = request.ca(&ca);
        rig.http(&request).expect_status(401);
        rig.http(&request.clone().credentials("admin:wrong")).expect_status(401);
        // Plain HTTP is refused.
        let plain = Request::get(&format!("http://{}:{port}{path}", hosts[0].address()));
        assert!(!rig.http(&plain).ok());
    }
    let post = Request::new("POST", &format!("https://{}:8080/v2/apps", hosts[0].address()));
    rig.http(&post.ca(&ca).body(r#"{"id":"/evil","cmd":"true"}"#)).expect_status(401);
    // The port for agents refuses clients without a certificate. The status is 0 if there is no response.
    let agents = Request::get(&format!("https://{}:5055/", hosts[0].address())).ca(&ca);
    let answer = rig.http(&agents);
    assert!(matches!(answer.status, 0 | 403), "{answer:?}");
}

fn check_secrets(cluster: &Cluster<'_>, hosts: &[&Host], output: &str) {
    let credentials = cluster.credentials();
    let password = credentials.split_once(':').unwrap().1;
    assert!(password.len() >= 32, "the password is too short");
    assert!(!output.contains(password) && !output.contains("PRIVATE KEY"), "{output}");
    for host in hosts {
        host.run("grep -q 'mesoform apply' /root/processes").expect_success();
        let line =
            host.run("cat /etc/mesoform/master.credentials").expect_success().text().to_owned();
        let hash = line.rsplit_once(':').unwrap().1.to_owned();
        for secret in [password, &hash, "PRIVATE KEY"] {
            expect_not_found(host, secret);
        }
        // The password is not stored on the host. Its hash and the keys are only in the right
        // files.
        let found = host.run(&format!("grep -rlF -e {password} /etc /opt /var /run /root /tmp"));
        assert_eq!(found.text(), "", "the password is stored on {}", host.name());
        let keys = "find /etc/mesoform/pki -name '*.key' ! -perm 600; \
                    cd /etc/mesoform; stat -c '%n %U:%G %a' *.credentials";
        assert_eq!(
            host.run(keys).expect_success().text(),
            "agent.credentials root:root 640\n\
             master.credentials root:mesoform-master 640\n\
             scheduler.credentials root:mesoform-scheduler 640"
        );
    }
    let modes = ["ca.key", "admin.yml", "operator.key"].map(|file| {
        use std::os::unix::fs::PermissionsExt;
        cluster.operator_dir().join(file).metadata().unwrap().permissions().mode() & 0o777
    });
    assert_eq!(modes, [0o600; 3]);
}

fn expect_not_found(host: &Host, secret: &str) {
    let found = host.run(&format!(
        "grep -qF -e '{secret}' /root/processes && echo processes; \
         grep -rlF -e '{secret}' /var/lib/mesoform/runs /etc/systemd /run/systemd; \
         journalctl --no-pager -o json --all | grep -qF -e '{secret}' && echo journal; true"
    ));
    assert_eq!(found.text(), "", "{secret} was found on {}", host.name());
}
