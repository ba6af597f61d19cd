//! A cluster uses Debian's etcd instead of the bundled key-value store (the quorum), and members of
//! that etcd fail.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use mesoform_tests::{Answer, App, Cluster, Host, Rig, Run, eventually};

use crate::suggested_commands::{commands_for, run_mesoform};
use crate::voters::leading_host;

const TIMEOUT: Duration = Duration::from_secs(180);
const PREFIX: &str = "/cluster/mesoform/";
const SCHEDULER_PORT: u16 = 8080;

#[test]
fn external_etcd_long() {
    let Some(rig) = Rig::with_binary("external_etcd") else { return };
    let hosts = rig.hosts(["h1", "h2", "h3"]);
    let etcd = Etcd::start(&rig, rig.hosts(["e1", "e2", "e3"]));
    let cluster = rig.cluster(&format!("{MASTERS_AND_AGENTS}\n[all:vars]\n{}", etcd.variables()));
    rig.log("etcd is running");

    let check = cluster.check().expect_success().expect_no_output("mesoform-quorum");
    check.expect_output("zoo_id is ignored").expect_no_output("PRIVATE KEY");
    let up =
        cluster.run(&["up", "--diff"]).expect_success().expect_output("\"cluster\" is running");
    let up = up.expect_output(&etcd.url(0)).expect_no_output("PRIVATE KEY");
    println!("{up}");
    let web = cluster.create_web("/web", 3);
    let prober = web.probe(&web.expect_responding(3));
    let status = cluster.expect_healthy();
    println!("{status}");
    etcd.hosts
        .iter()
        .for_each(|host| drop(status.clone().expect_output(&host.address().to_string())));
    check_only_etcd_is_used(&etcd, &hosts);
    eventually("the web UI shows the three members of etcd", TIMEOUT, || {
        let request = cluster.request("GET", &hosts[0], SCHEDULER_PORT, "/mesoform/health");
        let health = cluster.send(&request).json();
        health["healthy"] == true && health["quorum"][2]["version"].is_string()
    });
    rig.log("an app answers");

    let killed = leading_host(&cluster, &hosts, "leading_master");
    killed.service("master").kill();
    eventually("another master leads, and the status has no problems", TIMEOUT, || {
        let health = cluster.health();
        let new_leader =
            health["leading_master"].as_str().is_some_and(|name| name != killed.name());
        new_leader && health["ailments"].as_array().is_some_and(Vec::is_empty)
    });
    web.scale(4).expect_status(200);
    web.expect_responding(4);
    rig.log(&format!("the master of {} was killed, another leads", killed.name()));

    let first = etcd.leader(&cluster);
    etcd.kill(first);
    expect_changes_accepted(&web, 5);
    eventually("the status is healthy, with a warning about the killed member", TIMEOUT, || {
        let status = cluster.status();
        status.success() && status.has_output("all is well") && status.has_output("does not answer")
    });
    cluster.up().expect_success().expect_output("0 changes");
    rig.log("the leading member of etcd was killed, and changes are accepted");

    let second = (first + 1) % 3;
    etcd.kill(second);
    expect_changes_refused(&cluster, &hosts);
    eventually("`mesoform status` explains the failure", TIMEOUT, || {
        let status = cluster.status();
        status.code == 2
            && status.has_output("no consensus")
            && status.has_output("mesoform does not manage this etcd")
    });
    let before = prober.answers();
    eventually("the app continues to answer", TIMEOUT, || prober.answers() > before + 30);
    rig.log("etcd has lost its majority: changes are refused, and the app answers");

    etcd.restart(first);
    etcd.restart(second);
    expect_changes_accepted(&web, 6);
    cluster.expect_healthy();
    rig.log("etcd is back");
    rig.log(&format!("the app answered all {} probe requests", prober.expect_all_answered()));

    let problem = "the cluster's client certificate for etcd expired on";
    certificate_is_replaced(&cluster, &etcd, &hosts, &etcd.expired_certificate(), problem);
    let problem = "the quorum has no consensus";
    certificate_is_replaced(&cluster, &etcd, &hosts, &etcd.foreign_certificate(), problem);
    rig.log("an expired and a wrong certificate were replaced");

    cluster.up().expect_success().expect_output("0 changes");
    cluster.check().expect_success().expect_output("0 changes");
    agent_outside_inventory_is_removed(&rig, &cluster, &etcd, &hosts[2]);
    commands_refuse_external_etcd(&rig, &cluster, &etcd);
    down_keeps_external_etcd(&rig, &cluster, &etcd);
}

const MASTERS_AND_AGENTS: &str = "[mesos_masters]\nh1 zoo_id=1\nh2 zoo_id=2\nh3 zoo_id=3\n\n\
                                  [mesos_slaves]\nh[1:3]\n";

fn check_only_etcd_is_used(etcd: &Etcd, hosts: &[Host]) {
    let services = ["master", "scheduler"];
    for host in hosts {
        host.run("id mesoform-quorum || ls /etc/mesoform/quorum.yml").expect_code(2);
        host.run("systemctl cat mesoform-quorum.service").expect_code(1);
        let keys = host.run("stat -c '%n %U %a' /etc/mesoform/pki/*-etcd.key").expect_success();
        let wanted =
            services.map(|s| format!("/etc/mesoform/pki/{s}-etcd.key mesoform-{s} 600")).join("\n");
        assert_eq!(keys.text(), wanted);
        let key = fs::read_to_string(etcd.file("client.key")).unwrap();
        let secret = key.lines().nth(1).unwrap();
        let found = host.run(&format!(
            "grep -rlF -e '{secret}' /etc /var/lib /run /root /tmp --exclude-dir=pki; \
             journalctl --no-pager -o json --all | grep -qF -e '{secret}' && echo journal; true"
        ));
        assert_eq!(found.text(), "", "the key was found on {}", host.name());
    }
    let keys = etcd.ctl(&["get", "--prefix", "--keys-only", "/"]).expect_success();
    let keys: Vec<&str> = keys.text().lines().filter(|line| !line.is_empty()).collect();
    assert!(!keys.is_empty() && keys.iter().all(|key| key.starts_with(PREFIX)), "{keys:?}");
}

fn expect_changes_accepted(web: &App<'_>, instances: usize) {
    eventually("changes are accepted", TIMEOUT, || web.scale(instances).status == 200);
    web.expect_responding(instances);
}

/// Masters and schedulers have a client certificate that etcd does not accept. The operator does what `status` says.
fn certificate_is_replaced(
    cluster: &Cluster<'_>,
    etcd: &Etcd,
    hosts: &[Host],
    certificate: &str,
    problem: &str,
) {
    for host in hosts {
        fs::write(host.root().join("etc/mesoform/pki/etcd.crt"), certificate).unwrap();
        let restart = "systemctl restart --no-block mesoform-master mesoform-scheduler";
        host.run(restart).expect_success();
    }
    let commands = commands_for(cluster, problem);
    etcd.sign_client();
    for command in &commands {
        let run = match command.strip_prefix("etcdctl ") {
            Some(args) => etcd.ctl(&args.split(' ').collect::<Vec<_>>()),
            None => run_mesoform(cluster, command),
        };
        println!("{}", run.expect_success());
    }
    eventually("the cluster is healthy", TIMEOUT, || cluster.status().success());
}

/// Changes fail with 503 and an explanation. The first answer may say that it is unknown whether a change was made.
fn expect_changes_refused(cluster: &Cluster<'_>, hosts: &[Host]) {
    let late = App::web("/late", 1).to_string();
    // The first answer may come late, since the schedulers have to notice the failure.
    let create_app = |host: &Host| {
        let request = cluster.request("POST", host, SCHEDULER_PORT, "/v2/apps").body(&late);
        cluster.send(&request.within(TIMEOUT))
    };
    let refused = |answer: &Answer| {
        let message = answer.json()["message"].as_str().unwrap_or_default().to_owned();
        assert_eq!(answer.status, 503, "{answer:?}");
        assert!(!message.is_empty(), "{answer:?}");
        message
    };
    for host in hosts {
        println!("{}", refused(&create_app(host)));
    }
}

fn agent_outside_inventory_is_removed(rig: &Rig, cluster: &Cluster<'_>, etcd: &Etcd, host: &Host) {
    let fewer = MASTERS_AND_AGENTS.replace("h[1:3]", "h[1:2]");
    rig.write_inventory(&format!("{fewer}\n[all:vars]\n{}", etcd.variables()));
    cluster.up().expect_success().expect_output("`mesoform up --prune` removes it");
    assert_eq!(host.service("agent").state(), "active");
    cluster.run(&["up", "--prune"]).expect_success();
    host.run("ls /etc/mesoform/agent.yml").expect_code(2);
}

fn commands_refuse_external_etcd(rig: &Rig, cluster: &Cluster<'_>, etcd: &Etcd) {
    let file = rig.dir().join("backup").display().to_string();
    for (args, suggestion) in [
        (&["restart", "quorum"][..], "systemctl restart etcd"),
        (&["restart", "quorum", "--force-new-cluster", "h1", "--yes"], "etcdctl snapshot restore"),
        (&["backup", "-o", &file], "etcdctl snapshot save"),
    ] {
        let refused = cluster.run(args).expect_refused().expect_output("is an external etcd");
        refused.expect_output(suggestion);
    }
    // Switching between an external etcd and the built-in quorum needs confirmation, since data is not copied.
    rig.write_inventory(MASTERS_AND_AGENTS);
    let refused = cluster.up().expect_refused();
    refused.expect_output("the cluster uses an external etcd").expect_output("mesoform down");
    rig.write_inventory(&format!("{MASTERS_AND_AGENTS}\n[all:vars]\n{}", etcd.variables()));
    let other = cluster.run(&["up", "-e", "mesoform_quorum_prefix=/other"]);
    other.expect_refused().expect_output("/cluster/mesoform/").expect_output("/other/mesoform/");
}

fn down_keeps_external_etcd(rig: &Rig, cluster: &Cluster<'_>, etcd: &Etcd) {
    let down = cluster.down().expect_success().expect_output(PREFIX);
    etcd.ctl(&["endpoint", "health"]).expect_success();
    let kept = etcd.ctl(&["get", "--prefix", "--keys-only", PREFIX]).expect_success();
    assert!(kept.has_output("/scheduler/"), "{kept}");
    let command = down.stdout.lines().find(|line| line.contains("etcdctl")).unwrap().trim();
    rig.run("sh", &["-c", command]).expect_success();
    assert_eq!(etcd.ctl(&["get", "--prefix", "/"]).expect_success().text(), "");
    rig.log("down, and nothing is left in etcd");
}

/// Debian's etcd on three separate hosts, with its own CA and mutual TLS.
struct Etcd<'r> {
    rig: &'r Rig,
    hosts: [Host; 3],
    dir: PathBuf,
}

impl<'r> Etcd<'r> {
    fn start(rig: &'r Rig, hosts: [Host; 3]) -> Self {
        let dir = rig.dir().join("etcd-tls");
        fs::create_dir_all(&dir).unwrap();
        let etcd = Self { rig, hosts, dir };
        etcd.make_ca();
        for host in &etcd.hosts {
            let extension = format!("subjectAltName=IP:{}", host.address());
            etcd.sign(host.name(), "ec -pkeyopt ec_paramgen_curve:P-256", &extension);
        }
        etcd.sign_client();
        (0..3).for_each(|index| etcd.install(index));
        eventually("etcd answers", TIMEOUT, || etcd.ctl(&["endpoint", "health"]).success());
        etcd
    }

    fn file(&self, name: &str) -> PathBuf {
        self.dir.join(name)
    }

    fn path(&self, name: &str) -> String {
        self.file(name).display().to_string()
    }

    fn url(&self, index: usize) -> String {
        format!("https://{}:2379", self.hosts[index].address())
    }

    /// The variables for the inventory.
    fn variables(&self) -> String {
        format!(
            "mesoform_quorum_endpoints={},{},{}\nmesoform_quorum_ca_file={}\n\
             mesoform_quorum_cert_file={}\nmesoform_quorum_key_file={}\n",
            self.url(0),
            self.url(1),
            self.url(2),
            self.path("ca.crt"),
            self.path("client.crt"),
            self.path("client.key")
        )
    }

    fn make_ca(&self) {
        let (key, crt) = (self.path("ca.key"), self.path("ca.crt"));
        let args = ["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"];
        let rest = ["-nodes", "-days", "90", "-subj", "/CN=etcd-ca", "-keyout", &key, "-out", &crt];
        self.rig.run("openssl", &[&args[..], &rest].concat()).expect_success();
    }

    /// Creates a key and its certificate. `new_key` is the value of openssl's option `-newkey`, with its parameters.
    fn sign(&self, name: &str, new_key: &str, extension: &str) {
        let file = |ending: &str| self.path(&format!("{name}.{ending}"));
        let (crt, csr, ext) = (file("crt"), file("csr"), file("ext"));
        fs::write(&ext, extension).unwrap();
        let script = format!(
            "openssl req -new -newkey {new_key} -nodes -subj /CN={name} -keyout {} -out {csr} && \
             openssl x509 -req -in {csr} -CA {} -CAkey {} -CAcreateserial -days 90 -extfile {ext} \
             -out {crt}",
            file("key"),
            self.path("ca.crt"),
            self.path("ca.key")
        );
        self.rig.run("sh", &["-c", &script]).expect_success();
    }

    /// A new client certificate with RSA, which many operators use.
    fn sign_client(&self) {
        self.sign("client", "rsa:2048", "extendedKeyUsage=clientAuth");
    }

    /// An expired certificate for the client's key.
    fn expired_certificate(&self) -> String {
        let [request, ca, key] = ["client.csr", "ca.crt", "ca.key"].map(|name| self.path(name));
        let args = ["x509", "-req", "-days", "0", "-in", &request, "-CA", &ca, "-CAkey", &key];
        let run = self.rig.run("openssl", &[&args[..], &["-CAcreateserial"]].concat());
        run.expect_success().stdout
    }

    /// A certificate for the client's key that another CA has signed.
    fn foreign_certificate(&self) -> String {
        let key = self.path("client.key");
        let args = ["req", "-x509", "-new", "-days", "90", "-subj", "/CN=client", "-key", &key];
        self.rig.run("openssl", &args).expect_success().stdout
    }

    fn install(&self, index: usize) {
        let host = &self.hosts[index];
        let root = host.root();
        fs::copy("/usr/bin/etcd", root.join("usr/local/bin/etcd")).unwrap();
        fs::create_dir_all(root.join("etc/etcd")).unwrap();
        let [crt, key] = ["crt", "key"].map(|ending| format!("{}.{ending}", host.name()));
        for (from, to) in [("ca.crt", "ca.crt"), (&crt, "own.crt"), (&key, "own.key")] {
            fs::copy(self.file(from), root.join("etc/etcd").join(to)).unwrap();
        }
        fs::write(root.join("etc/systemd/system/etcd.service"), self.unit(host)).unwrap();
        host.run("systemctl daemon-reload && systemctl start --no-block etcd").expect_success();
    }

    fn unit(&self, host: &Host) -> String {
        let (name, address) = (host.name(), host.address());
        let peers = self.hosts.iter().map(|h| format!("{}=https://{}:2380", h.name(), h.address()));
        let peers = peers.collect::<Vec<_>>().join(",");
        let tls = |kind: &str| {
            format!(
                "--{kind}cert-file /etc/etcd/own.crt --{kind}key-file /etc/etcd/own.key \
                 --{kind}trusted-ca-file /etc/etcd/ca.crt --{kind}client-cert-auth"
            )
        };
        format!(
            "[Service]\nExecStart=/usr/local/bin/etcd --name {name} --data-dir /var/lib/etcd \
             --listen-client-urls https://{address}:2379 --advertise-client-urls https://{address}:2379 \
             --listen-peer-urls https://{address}:2380 \
             --initial-advertise-peer-urls https://{address}:2380 --initial-cluster {peers} {} {}\n",
            tls(""),
            tls("peer-")
        )
    }

    /// Index of the leading member, from `mesoform status`.
    fn leader(&self, cluster: &Cluster<'_>) -> usize {
        let mut found = None;
        eventually("the status names the leading member", TIMEOUT, || {
            let leader = cluster.health()["quorum_leader"].take();
            found = (0..3).find(|index| leader == self.url(*index));
            found.is_some()
        });
        found.unwrap()
    }

    fn kill(&self, index: usize) {
        self.hosts[index].run("systemctl kill -s KILL etcd").expect_success();
        let is_active = "systemctl is-active etcd";
        eventually("the member has stopped", TIMEOUT, || {
            !self.hosts[index].run(is_active).success()
        });
    }

    fn restart(&self, index: usize) {
        let start = "systemctl reset-failed etcd; systemctl start --no-block etcd";
        self.hosts[index].run(start).expect_success();
    }

    fn ctl(&self, args: &[&str]) -> Run {
        let urls = [0, 1, 2].map(|index| self.url(index)).join(",");
        let (ca, crt) = (self.path("ca.crt"), self.path("client.crt"));
        let key = self.path("client.key");
        let connection = ["--endpoints", &urls, "--cacert", &ca, "--cert", &crt, "--key", &key];
        let all = [&["ETCDCTL_API=3", "etcdctl"][..], &connection, args].concat();
        self.rig.run("env", &all)
    }
}
