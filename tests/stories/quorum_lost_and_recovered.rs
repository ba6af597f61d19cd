//! Two of the three voters of the quorum (the key-value store) are lost: tasks continue, changes
//! are refused, and `restart` restores the quorum. On a healthy quorum, `restart` loses no writes.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use crate::voters::{leading_host, three_hosts_with_all_services};
use mesoform_tests::{Answer, App, Cluster, Host, Rig, eventually, with_background};

const TIMEOUT: Duration = Duration::from_secs(180);

#[test]
fn quorum_lost_and_recovered() {
    let Some(rig) = Rig::with_binary("quorum_lost_and_recovered") else { return };
    let (hosts, cluster) = three_hosts_with_all_services(&rig);
    let web = cluster.create_web("/web", 3);
    let before = web.expect_responding(3);
    let prober = web.probe(&before);

    // One of the lost voters is the leader.
    let leader = leading_host(&cluster, &hosts, "quorum_leader");
    let other = hosts.iter().find(|host| host.name() != leader.name()).unwrap();
    let lost = [leader, other];
    lost.iter().for_each(|host| host.service("quorum").stop());
    rig.log(&format!("{} and {} have stopped voting", lost[0].name(), lost[1].name()));
    // Changes are also refused while the schedulers have not noticed the failure, though the answer may come late.
    let late = App::web("/late", 2).to_string();
    let (mut create, mut scale) = (Refusals::default(), Refusals::default());
    let request =
        |host| cluster.request("POST", host, 8080, "/v2/apps").body(&late).within(TIMEOUT);
    let requests: Vec<_> = hosts.iter().map(request).collect();
    std::thread::scope(|scope| {
        let sent = requests.iter().map(|request| scope.spawn(|| cluster.send(request)));
        let sent: Vec<_> = sent.collect();
        sent.into_iter().for_each(|answer| create.add_refusal(&answer.join().unwrap()));
    });

    eventually("the status names the problem and the remedy", TIMEOUT, || {
        let status = cluster.status();
        status.code == 2 && status.has_output("no consensus") && status.has_output(RESTART_QUORUM)
    });
    for host in &hosts {
        create.add_refusal(&cluster.call_api_at(host, "POST", "/v2/apps", Some(&late)));
        scale.add_refusal(&cluster.call_api_at(
            host,
            "PUT",
            "/v2/apps/web",
            Some("{\"instances\": 5}"),
        ));
    }
    rig.log("changes are refused");
    let answered = prober.answers();
    eventually("the app continues to answer", TIMEOUT, || prober.answers() > answered + 30);

    cluster.restart("zookeeper-equivalent").expect_success();
    rig.log("the quorum is back");
    cluster.expect_healthy();
    rig.log("the cluster is healthy");
    // Refused changes were not made. A change with an unknown result was made completely or not at
    // all.
    match cluster.call_api("GET", "/v2/apps/late", None).status {
        404 => drop(cluster.call_api("POST", "/v2/apps", Some(&late)).expect_status(201)),
        _ => create.expect_unknown_outcome(),
    }
    cluster.app("/late").expect_responding(2);
    let app = cluster.call_api("GET", "/v2/apps/web", None).expect_status(200).json();
    if app["app"]["instances"] == 3 {
        assert_eq!(web.expect_responding(3), before);
        web.scale(5).expect_status(200);
    } else {
        assert_eq!(app["app"]["instances"], 5);
        scale.expect_unknown_outcome();
    }
    let after = web.expect_responding(5);
    assert!(before.iter().all(|task| after.contains(task)), "{before:?} {after:?}");
    rig.log(&format!("the app answered all {} probe requests", prober.expect_all_answered()));
}

/// The command that `status` suggests. `zookeeper-equivalent` is another name of the quorum.
const RESTART_QUORUM: &str = "mesoform restart quorum";

/// The answers to repeated attempts to make a change.
#[derive(Default)]
struct Refusals(Vec<Answer>);

impl Refusals {
    /// The answer must be 503 with an explanation.
    #[track_caller]
    fn add_refusal(&mut self, answer: &Answer) {
        assert_eq!(answer.status, 503, "{answer:?}");
        let message = answer.json()["message"].as_str().unwrap_or_default().to_owned();
        assert!(!message.is_empty(), "{answer:?}");
        println!("{message}");
        self.0.push(answer.clone());
    }

    /// Checks that a response reported an unknown outcome. Only then may a refused change have been
    /// made: the leader lost its majority during the request.
    #[track_caller]
    fn expect_unknown_outcome(&self) {
        let unknown = self.0.iter().any(|answer| answer.body.contains("unknown whether"));
        assert!(unknown, "the change was made, although it was refused: {:?}", self.0);
    }
}

#[test]
fn quorum_restart_keeps_writes_long() {
    let Some(rig) = Rig::with_binary("quorum_restart_keeps_writes") else { return };
    let (hosts, cluster) = three_hosts_with_all_services(&rig);
    let old_pids: Vec<_> = hosts.iter().map(|host| host.service("quorum").pid()).collect();

    let acknowledged = write_during(&cluster, &hosts, || {
        cluster.restart("zookeeper-equivalent").expect_success();
        rig.log("restarted");
    });
    for (host, pid) in hosts.iter().zip(old_pids) {
        assert_ne!(host.service("quorum").pid(), pid, "{} was not restarted", host.name());
    }
    assert_kept(&cluster, &hosts, &acknowledged);
    rig.log(&format!("{} writes were acknowledged, and all are there", acknowledged.len()));
    assert_rolling_restart(&hosts);
    cluster.expect_healthy();
}

/// Checks that the writes with these numbers exist.
#[track_caller]
pub fn assert_kept(cluster: &Cluster<'_>, hosts: &[Host], acknowledged: &[usize]) {
    let voters: Vec<&Host> = hosts.iter().collect();
    let kept = cluster.etcdctl(&voters, &["get", "--prefix", "story/"]).expect_success();
    let kept: Vec<&str> = kept.text().lines().collect();
    for number in acknowledged {
        assert!(kept.contains(&format!("story/{number}").as_str()), "{number} was lost: {kept:?}");
    }
}

/// Returns the numbers of writes that were acknowledged before, during and after `work`.
pub fn write_during(cluster: &Cluster<'_>, hosts: &[Host], work: impl FnOnce()) -> Vec<usize> {
    let voters: Vec<&Host> = hosts.iter().collect();
    let acknowledged = Mutex::new(Vec::new());
    let write = |stopped: &AtomicBool| {
        for number in 0.. {
            let is_last = stopped.load(Ordering::Relaxed);
            let key = format!("story/{number}");
            if cluster.etcdctl(&voters, &["put", &key, "kept"]).success() {
                acknowledged.lock().unwrap().push(number);
            }
            if is_last {
                return;
            }
        }
    };
    let count = || acknowledged.lock().unwrap().len();
    with_background(write, || {
        eventually("the first write is acknowledged", TIMEOUT, || count() > 0);
        let before = count();
        work();
        assert!(count() > before, "no write succeeded meanwhile");
    });
    acknowledged.into_inner().unwrap()
}

/// Each voter was ready before the next one stopped.
fn assert_rolling_restart(hosts: &[Host]) {
    let mut stopped: Vec<_> = hosts
        .iter()
        .map(|host| {
            let unit = host.service("quorum");
            (unit.left_active_at().unwrap(), unit.ready_at().unwrap(), host.name())
        })
        .collect();
    stopped.sort();
    println!("{stopped:?}");
    for pair in stopped.windows(2) {
        assert!(pair[0].1 < pair[1].0, "two voters were stopped at the same time: {stopped:?}");
    }
}
