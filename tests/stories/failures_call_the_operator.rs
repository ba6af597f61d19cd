//! Debian's Alertmanager learns of problems from the cluster's webhook, and from Prometheus with the files in `examples/`.

use mesoform_tests::{Request, Rig, Running, eventually};
use serde_json::Value;
use std::fs;
use std::path::Path;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(240);
const EXAMPLE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/prometheus");
const JOB: &str = "{name: report, command: exit 3, mem: 16, retries: 0, schedule: 0 0 1 1 *}";

#[test]
fn failures_call_the_operator() {
    let Some(rig) = &Rig::with_binary("failures_call_the_operator") else { return };
    let Some(tools) = &mesoform_skip::installed_by("monitoring.sh") else { return };
    let promtool = tools.join("promtool").display().to_string();
    rig.run(&promtool, &["test", "rules", &format!("{EXAMPLE}/rules.test.yml")]).expect_success();
    let [host] = &rig.hosts(["h1"]);
    let cluster =
        rig.cluster("[masters]\nh1\n[agents]\nh1\n[all:vars]\nmesoform_domain=example.com\n");
    cluster.up().expect_success();

    let example = |name| fs::read_to_string(format!("{EXAMPLE}/{name}")).unwrap();
    let targets = r#""192.0.2.11:8080", "192.0.2.12:8080", "192.0.2.13:8080""#;
    let webhook = format!("http://{}:9093/api/v2/alerts", rig.operator_address());
    for (name, content) in [
        (
            "prometheus.yml",
            example("prometheus.yml")
                .replace("15s", "3s")
                .replace(targets, &format!("'{}:8080'", host.address())),
        ),
        ("rules.yml", example("rules.yml")),
        (
            "token",
            cluster
                .run(&["token", "create", "prometheus", "--access", "read"])
                .expect_success()
                .stdout,
        ),
        ("ca.crt", fs::read_to_string(cluster.operator_dir().join("ca.crt")).unwrap()),
        ("alerts.yml", "{route: {receiver: none}, receivers: [{name: none}]}".to_owned()),
        ("webhook", webhook.clone()),
        ("job.yml", JOB.to_owned()),
    ] {
        fs::write(rig.dir().join(name), content).unwrap();
    }
    let _servers = [
        (9090, "prometheus --config.file=prometheus.yml --storage.tsdb.path=samples"),
        (9093, "prometheus-alertmanager --config.file=alerts.yml --storage.path=alerts --cluster.listen-address="),
    ]
    .map(|(port, line)| start(rig, tools, port, line));
    eventually("Alertmanager answers", TIMEOUT, || rig.http(&Request::get(&webhook)).ok());
    cluster.run(&["secret", "set", "mesoform/webhook", "--file", "webhook"]).expect_success();
    cluster.run(&["alerts", "--test"]).expect_success();
    let has_alert = |kind: &str, is_of_prometheus: bool| {
        let alerts: Vec<Value> =
            serde_json::from_value(rig.http(&Request::get(&webhook)).json()).unwrap();
        let mut labels = alerts.iter().map(|alert| &alert["labels"]);
        labels.any(|it| {
            it["kind"] == kind && (it["alertname"] == "MesoformHasProblem") == is_of_prometheus
        })
    };

    cluster.create_web("/web", 1).expect_running(1);
    cluster.run(&["job", "deploy", "job.yml"]).expect_success();
    cluster.run(&["job", "run", "report", "--wait"]);
    let delay = eventually("the webhook names the job", TIMEOUT, || has_alert("job", false));
    rig.log(&format!("the webhook has arrived {delay:?} after the job has failed"));
    eventually("Prometheus names the job", TIMEOUT, || has_alert("job", true));
    for metric in ["mesoform_app_memory_used_bytes", "mesoform_host_disk_used_bytes"] {
        let query = Request::get(&format!("http://127.0.0.1:9090/api/v1/query?query={metric}%3E0"));
        eventually(metric, TIMEOUT, || rig.http(&query).body.contains(metric));
    }
    let dns = host.service("dns");
    for crashes in 1..=4 {
        dns.kill();
        eventually("systemd has restarted it", TIMEOUT, || {
            dns.restarts() == crashes && dns.state() == "active"
        });
    }
    cluster.run(&["job", "remove", "report", "--yes"]).expect_success();
    eventually("the webhook names the crash loop", TIMEOUT, || has_alert("agent-report", false));
    eventually("the end of the problem arrives", TIMEOUT, || !has_alert("job", false));

    host.run("systemctl stop 'mesoform-balancer*'").expect_success();
    let delay =
        eventually("the webhook names the balancer", TIMEOUT, || has_alert("balancer", false));
    rig.log(&format!("the webhook has arrived {delay:?} after the balancer has stopped"));
    cluster.run(&["alerts"]).expect_problem().expect_output("the load balancer on h1 is down");
}

/// The packages are only unpacked, and look for their files in `/usr/share`.
fn start(rig: &Rig, tools: &Path, port: u16, line: &str) -> Running {
    let script =
        format!("mount --bind {0}/../share /usr/share && exec {0}/{line}", tools.display());
    rig.start_on_port(port, "unshare", &["--mount", "sh", "-c", &script])
}
