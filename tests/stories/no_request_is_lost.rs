//! An app of 2014 answers by its host name. It loses no request while it, its hosts and mesoform
//! change, and stays reachable while all masters are off.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use mesoform_tests::{
    Answer, Cluster, Host, Request, Rig, definitions, eventually, with_background,
};

const TIMEOUT: Duration = Duration::from_secs(180);
const HOSTS: &str =
    "[masters]\nm[1:3]\n[agents]\na[1:2]\n[agents:vars]\nmesoform_cpus=4\nmesoform_mem=8192\n";
const DOMAIN: &str = "[all:vars]\nmesoform_domain=example.com\n";
const BALANCERS: &str = "[balancers]\nm[1:3]\na1\n";
const LOOK_UP: &str = "busybox nslookup -type=a www.marathon.mesos 169.254.53.53";

#[test]
fn no_request_is_lost() {
    let Some(guides) = definitions("guides") else { return };
    let Some(rig) = Rig::with_binary("no_request_is_lost") else { return };
    let _registry = rig.start_registry();
    let masters = rig.hosts(["m1", "m2", "m3"]);
    let [a1, a2] = rig.docker_hosts(["a1", "a2"]);
    let cluster = rig.cluster(HOSTS);
    cluster.up().expect_success();
    let (_, www) = guides.iter().find(|(name, _)| name == "www-2014").unwrap();
    cluster.call_api("POST", "/v2/apps", Some(www)).expect_status(201);
    cluster.app("/www").expect_running(4);

    let cluster = rig.cluster(&format!("{HOSTS}{DOMAIN}"));
    cluster.check().expect_output("the app /www would be exposed at http://www.example.com");
    assert!(!get(&rig, &masters[0]).ok(), "no balancer runs yet");
    cluster.up().expect_success();
    masters.iter().for_each(|master| expect_instances(&rig, master, 4));
    rig.log("all instances answer on every master");

    let cluster = rig.cluster(&format!("{HOSTS}{DOMAIN}{BALANCERS}"));
    cluster.up().expect_success();
    expect_instances(&rig, &a1, 4);
    let balancers = [&masters[0], &masters[1], &masters[2], &a1];
    let without_loss = |what: &str, work: &dyn Fn()| {
        let ((), (sent, failed)) =
            with_background(|stop| send_requests(&rig, &balancers, stop), work);
        assert!(
            sent > 0 && failed.is_empty(),
            "{what}: of {sent} requests, these failed: {failed:#?}"
        );
        rig.log(&format!("{what}: {sent} requests, none failed"));
    };
    without_loss("rolling update", &|| deploy(&cluster, r#"{"env": {"VERSION": "2"}}"#));
    without_loss("scale-down", &|| deploy(&cluster, r#"{"instances": 2}"#));
    let host = cluster.app("/www").expect_running(2)[0].host.clone();
    without_loss("drain", &|| drop(cluster.run(&["drain", &host]).expect_success()));
    without_loss("upgrade", &|| drop(cluster.upgrade().expect_success()));
    without_loss("new scheduler", &|| {
        cluster.call_api("DELETE", "/v2/leader", None).expect_status(200);
        cluster.expect_healthy();
    });

    masters.iter().for_each(Host::kill);
    let remaining = if host == a1.name() { &a2 } else { &a1 };
    let expect_service = || {
        expect_instances(&rig, &a1, 2);
        a1.run(LOOK_UP).expect_success().expect_output(&remaining.address().to_string());
    };
    expect_service();
    a1.run("systemctl restart mesoform-dns mesoform-balancer").expect_success();
    expect_service();
    rig.log("names and the balancer work without masters, also after their restart");
}

fn get(rig: &Rig, balancer: &Host) -> Answer {
    let request = Request::get(&format!("http://{}/", balancer.address()));
    rig.http(&request.header("Host: www.example.com").within(Duration::from_secs(30)))
}

/// Each instance answers with its own host name.
#[track_caller]
fn expect_instances(rig: &Rig, balancer: &Host, instances: usize) {
    let mut names = BTreeSet::new();
    eventually(&format!("{instances} instances answer on {}", balancer.name()), TIMEOUT, || {
        names.extend(Some(get(rig, balancer)).filter(Answer::ok).map(|answer| answer.body));
        names.len() == instances
    });
}

/// Returns the number of requests, and the failed ones.
fn send_requests(rig: &Rig, balancers: &[&Host], stop: &AtomicBool) -> (usize, Vec<String>) {
    let (mut sent, mut failed) = (0, Vec::new());
    for balancer in balancers.iter().cycle().take_while(|_| !stop.load(Ordering::Relaxed)) {
        let answer = get(rig, balancer);
        sent += 1;
        if !answer.ok() {
            failed.push(format!("{}: {answer:?}", balancer.name()));
        }
    }
    (sent, failed)
}

#[track_caller]
fn deploy(cluster: &Cluster<'_>, change: &str) {
    let has_ended = || {
        let deployments = cluster.call_api("GET", "/v2/deployments", None);
        deployments.ok() && deployments.json().as_array().is_some_and(Vec::is_empty)
    };
    eventually("the last deployment has ended", TIMEOUT, has_ended);
    cluster.call_api("PUT", "/v2/apps/www", Some(change)).expect_status(200);
    eventually("the deployment has ended", TIMEOUT, has_ended);
}
