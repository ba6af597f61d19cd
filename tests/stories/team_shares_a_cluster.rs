//! Two operators, a pipeline and staging cannot harm production. Then a laptop is lost, with `ca.key`.

use mesoform_tests::{Cluster, Host, Request, Rig, Run, eventually, with_background};
use serde_json::json;
use std::fs;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(240);
const PRODUCTION: &str = "[masters]\nh[1:3]\n[agents]\nh[1:3]\n[all:vars]\nmesoform_domain=example.com\nmesoform_expose=labelled\nmesoform_safeguards=yes\n";
const HTTPS: &str = "mesoform_balancer_certificates=tls\n";
/// The ports with HTTP of voters, masters, agents, balancers and schedulers.
const PORTS: [u16; 8] = [2379, 2380, 5050, 5051, 5055, 5056, 5057, 8080];

#[test]
fn team_shares_a_cluster_long() {
    let Some(rig) = &Rig::with_binary("team_shares_a_cluster") else { return };
    let hosts @ [h1, ..] = &rig.hosts(["h1", "h2", "h3"]);
    let cluster = &rig.cluster(PRODUCTION);
    cluster.up().expect_success();
    deploy_shop(rig);
    let web = cluster.app("/shop/web");
    let tasks = web.expect_running(2);
    eventually("each balancer serves the shop", TIMEOUT, || {
        hosts.iter().all(|host| get(rig, host).is_ok())
    });

    let work = || {
        staging_leaves_production_alone(rig, h1);
        colleague_has_an_older_inventory(rig, &hosts[1]);
        laptop_is_lost(rig, cluster, hosts);
    };
    let ((), (sent, failed)) = with_background(|stop| send_requests(rig, hosts, stop), work);
    assert!(sent > 100 && failed.is_empty(), "of {sent} requests, these failed: {failed:#?}");
    rig.log(&format!("{sent} requests, none failed"));

    first(rig, "cp -p second/.mesoform/cluster/ca.crt second/.mesoform/cluster/admin.yml .mesoform/cluster").expect_success();
    assert_eq!(web.tasks(), tasks, "no task has restarted");
    second(
        rig,
        "m app exec /shop/web -- sh -c 'cat $MESOFORM_CA_FILE' | cmp - .mesoform/cluster/ca.crt",
    )
    .expect_success();
    second(rig, "m up -e mesoform_expose=all").expect_refused().expect_output("switch off privacy");
    second(rig, "sed -i /certificates/d hosts.ini; m up --allow disable-https,undo-change")
        .expect_success();
    h1.run("test -s /etc/mesoform/pki/balancer-public.pem").expect_success();
}

#[test]
fn host_misses_a_rotation_and_an_earlier_backup_is_restored_long() {
    let Some(rig) = &Rig::with_binary("host_misses_a_rotation") else { return };
    let [h1, _, h3] = &rig.hosts(["h1", "h2", "h3"]);
    let cluster = &rig.cluster(PRODUCTION);
    cluster.up().expect_success();
    deploy_shop(rig);
    first(rig, "m backup -o old.backup").expect_success();
    h3.kill();
    first(rig, "m rotate --yes --keep-token pipeline")
        .expect_unreachable()
        .expect_output("--without h3");
    first(rig, "m rotate --without h3 --allow-majority-loss")
        .expect_unreachable()
        .expect_output("h3 still accepts the old keys");
    h3.boot();
    second(rig, &format!("{}; m app list", adopt(h3))).expect_success();
    second(rig, "m up").expect_refused().expect_output("only the new ca.key can take it in");
    cluster.up().expect_success();
    cluster.expect_healthy();
    cluster.check().expect_output("0 changes");

    cluster.down().expect_success();
    first(rig, "m restore old.backup --yes")
        .expect_success()
        .expect_output("the tokens laptop")
        .expect_output("has ended them since: pipeline.");
    eventually("the app has its secret", TIMEOUT, || get(rig, h1).is_ok());
}

#[test]
fn colleague_takes_a_rotation_over_and_the_other_restores_long() {
    let Some(rig) = &Rig::with_binary("colleague_takes_rotation_over") else { return };
    let [h1, ..] = &rig.hosts(["h1", "h2", "h3"]);
    let cluster = &rig.cluster(PRODUCTION);
    cluster.up().expect_success();
    deploy_shop(rig);
    for name in ["h1", "h2", "h3"] {
        rig.find(name)
            .unwrap()
            .run("install -d -o mesoform-scheduler /mnt/old /mnt/new")
            .expect_success();
    }
    first(rig, "m backup schedule /mnt/old --backup-key backup.key; m backup -o old.backup")
        .expect_success();
    second(rig, &adopt(h1)).expect_success();
    let rotate = rig.start_mesoform(&["rotate", "-i", "cluster.ini", "--yes"]);
    eventually("a host trusts two CAs", TIMEOUT, || {
        h1.run("grep -c BEGIN /etc/mesoform/pki/ca.crt").text() == "2"
    });
    rotate.interrupt();
    rotate.wait(TIMEOUT).expect_code(130);
    second(rig, "m rotate --yes").expect_refused().expect_output("run `mesoform adopt` and");
    second(rig, "m adopt; m rotate --yes --keep-token pipeline").expect_success();
    eventually("`status` names the old key", TIMEOUT, || {
        let status = second(rig, "m status");
        rig.log(status.text());
        status.has_output("could read all new backups")
    });

    first(rig, "m adopt; m restore old.backup --overwrite --yes")
        .expect_success()
        .expect_output("the tokens laptop")
        .expect_output("change them again");
    first(rig, "m backup confirm").expect_refused().expect_output("--allow former-backup-key");
    first(rig, "m backup schedule /mnt/new --backup-key new.key").expect_success();
    eventually("the restore is confirmed", TIMEOUT, || first(rig, "m backup confirm").success());
}

/// Runs a script of the first operator, in which `m` is mesoform.
fn first(rig: &Rig, script: &str) -> Run {
    rig.start(
        "sh",
        &["-ec", &format!("export MESOFORM_INVENTORY=cluster.ini; m() {{ \"$MESOFORM_BIN\" \"$@\"; }}; {script}")],
    )
    .wait(TIMEOUT * 2)
}

fn second(rig: &Rig, script: &str) -> Run {
    first(rig, &format!("mkdir -p second; cd second; MESOFORM_INVENTORY=hosts.ini; {script}"))
}

/// The script with which the second operator gets an inventory, and adds the SSH settings of the test hosts.
fn adopt(host: &Host) -> String {
    format!(
        "rm -f hosts.ini; login=$(grep ^ansible_ssh ../cluster.ini); m adopt root@{} -e \"$login\"; echo \"$login\" >>hosts.ini",
        host.address()
    )
}

/// It has only a token and `ca.crt`.
fn pipeline(rig: &Rig, scheduler: &Host, script: &str) -> Run {
    let cluster = format!(
        "MESOFORM_URL=https://{}:8080 MESOFORM_TOKEN=$(cat token) MESOFORM_CA_FILE=ca.crt",
        scheduler.address()
    );
    first(rig, &format!("cd pipeline; unset MESOFORM_INVENTORY; export {cluster}; {script}"))
}

fn deploy_shop(rig: &Rig) {
    for (file, id, weight) in [
        ("shop", "/shop/web", "0"),
        ("copy", "/shop-staging/web", "0"),
        ("heavy", "/shop-staging/web", "5"),
    ] {
        let app = json!({
            "id": id, "instances": 2, "cpus": 0.01, "mem": 32,
            "cmd": "echo $MARATHON_APP_ID $WORD >index.html; exec busybox httpd -f -p $PORT0",
            "env": { "WORD": { "secret": "word" } }, "secrets": { "word": { "source": "word" } },
            "labels": { "HAPROXY_0_VHOST": "www.example.com", "HAPROXY_0_BACKEND_WEIGHT": weight },
        });
        fs::write(rig.dir().join(format!("{file}.json")), app.to_string()).unwrap();
    }
    let script = "echo open | m secret set word; m app deploy shop.json; mkdir pipeline; cp .mesoform/cluster/ca.crt pipeline
        m token create pipeline --access full >pipeline/token; m token create laptop --access full >token";
    first(rig, script).expect_success().expect_output("on the cluster \"cluster\"");
}

fn staging_leaves_production_alone(rig: &Rig, h1: &Host) {
    for check in ["--check", ""] {
        pipeline(rig, h1, &format!("m app deploy ../copy.json {check}"))
            .expect_success()
            .expect_output("/shop/web, which holds it");
    }
    pipeline(rig, h1, "m app deploy ../heavy.json")
        .expect_refused()
        .expect_output("--allow take-name");
    rig.host("s1");
    let twin =
        "[masters]\ns1\n[all:vars]\nmesoform_safeguards=yes\nmesoform_cluster_name=cluster\n";
    rig.cluster_named("staging.ini", twin)
        .up()
        .expect_refused()
        .expect_output("--allow shared-credentials");
    rig.cluster_named("staging.ini", "[masters]\ns1 mesoform_safeguards=yes\n")
        .up()
        .expect_success();
    pipeline(rig, h1, "export MESOFORM_INVENTORY=../staging.ini; m app list")
        .expect_output("name different clusters");
    pipeline(rig, h1, "echo 1 | m secret set other -i ../staging.ini")
        .expect_success()
        .expect_output("on the cluster \"staging\"");
    pipeline(rig, h1, "m secret list").expect_success().expect_no_output("other");
    eventually("a token shows the state", TIMEOUT, || {
        pipeline(rig, h1, "m status").expect_output("without SSH, this does not show").success()
    });
}

fn colleague_has_an_older_inventory(rig: &Rig, host: &Host) {
    let adopt = adopt(host);
    second(rig, &format!("git init -q; {adopt}; echo old >backup.key; m up"))
        .expect_success()
        .expect_output(": 0 changes");
    assert_eq!(
        second(rig, "git ls-files --others --exclude-standard").text(),
        ".gitignore\nhosts.ini"
    );

    first(rig, "mkdir tls; openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=site -addext 'subjectAltName=DNS:*.example.com' -keyout tls/site.key -out tls/site.crt").expect_success();
    rig.cluster(&format!("{PRODUCTION}{HTTPS}")).up().expect_success();
    second(rig, "m up")
        .expect_refused()
        .expect_output("switch off HTTPS")
        .expect_output("undo somebody else's change");
    second(rig, &adopt).expect_success().expect_output("it lacks tls");
    second(rig, "cp -a ../tls .; m up; m app show /shop/web")
        .expect_output(": 0 changes")
        .expect_output("https://www.example.com");
    second(rig, "m status").expect_output("has settings 2, applied by");
    second(rig, "umask 077; mkdir files; echo 1 >files/a; m up --check -e mesoform_secrets=files")
        .expect_output("`git add` would take");
}

fn laptop_is_lost(rig: &Rig, cluster: &Cluster<'_>, hosts: &[Host]) {
    let (certificate, password, token) = (
        "--cert .mesoform/cluster/operator.crt --key .mesoform/cluster/operator.key".to_owned(),
        format!("-u {}", cluster.credentials()),
        "-u any:$(cat token)".to_owned(),
    );
    // `ca.key` can sign for each role.
    let sign = |role| {
        first(rig, &format!("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={role} -CA .mesoform/cluster/ca.crt -CAkey .mesoform/cluster/ca.key -addext basicConstraints=CA:FALSE -addext subjectAltName=URI:mesoform://cluster/{role}/h1 -keyout {role}.key -out {role}.crt"))
            .expect_success();
        format!("--cert {role}.crt --key {role}.key")
    };
    let logins = [certificate, password, token, sign("quorum"), sign("agent")];
    let open_ports = |host: &Host| {
        let opens = |port, login| {
            let answer = first(
                rig,
                &format!(
                    "curl -sk -m 20 -o /dev/null -w '%{{http_code}}' {login} https://{}:{port}/metrics",
                    host.address()
                ),
            );
            !["000", "401", "403"].contains(&answer.text())
        };
        Vec::from_iter(
            PORTS.into_iter().filter(|port| logins.iter().any(|login| opens(*port, login))),
        )
    };
    assert_eq!(open_ports(&hosts[0]), PORTS);

    second(rig, "m rotate").expect_refused().expect_output("First remove the lost SSH key");
    let rotate = rig.start_mesoform(&[
        "rotate",
        "-i",
        "second/hosts.ini",
        "--yes",
        "--keep-token",
        "pipeline",
    ]);
    eventually("the second step has begun", TIMEOUT, || rotate.stderr().contains("step 2 of 3"));
    rotate.interrupt();
    rotate.wait(TIMEOUT).expect_code(130);
    cluster.up().expect_refused().expect_output("another operator has run `mesoform rotate`");
    second(rig, "m status").expect_output("has not finished");
    cluster.status().expect_problem().expect_output("has not finished");
    second(rig, "m rotate")
        .expect_success()
        .expect_output("revoked tokens  laptop")
        .expect_output("backup.key");

    for host in hosts {
        assert_eq!(open_ports(host), [0; 0], "on {}", host.name());
    }
    cluster.up().expect_refused();
    pipeline(
        rig,
        &hosts[0],
        "cp ../second/.mesoform/cluster/ca.crt .; m app restart /shop-staging/web",
    )
    .expect_success();
    second(rig, "m up --check").expect_success().expect_output("0 changes");
}

fn get(rig: &Rig, balancer: &Host) -> Result<(), String> {
    let answer = rig.http(
        &Request::get(&format!("http://{}/", balancer.address())).header("Host: www.example.com"),
    );
    (answer.body.trim() == "/shop/web open")
        .then_some(())
        .ok_or_else(|| format!("{}: {answer:?}", balancer.name()))
}

/// The number of requests, and those that production has not answered.
fn send_requests(rig: &Rig, balancers: &[Host], stop: &AtomicBool) -> (usize, Vec<String>) {
    let all = Vec::from_iter(
        balancers
            .iter()
            .cycle()
            .take_while(|_| !stop.load(Ordering::Relaxed))
            .map(|it| get(rig, it)),
    );
    (all.len(), all.into_iter().filter_map(Result::err).collect())
}
