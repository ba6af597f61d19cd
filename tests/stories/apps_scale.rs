//! Apps follow their demand, start from zero instances, and take the room of less important ones.

use std::fs;
use std::time::Duration;

use mesoform_tests::{Cluster, Request, Rig, User, eventually};
use serde_json::{Value, json};

const TIMEOUT: Duration = Duration::from_secs(180);
const APPS: &str = "http://127.0.0.1:8080/v2/apps";

#[test]
fn microscaling_long() {
    let Some(rig) = Rig::new("microscaling") else { return };
    let user = user_with_example(&rig);
    let mut up = user.start_local_cluster("");
    up.expect_up();
    expect_example(&user);
    rig.log("the example has run");

    let labels = labels("requests", "1", &[("MIN", "0"), ("DOWN_DELAY_SECONDS", "1")]);
    let app = json!({
        "id": "/idle", "cmd": "exec \"$MESOFORM_EXECUTABLE\" hello --port $PORT0", "cpus": 0.1,
        "mem": 32, "instances": 0, "healthChecks": [{ "path": "/health" }], "labels": labels,
    });
    rig.http(&Request::new("POST", APPS).body(&app.to_string())).expect_status(201);
    eventually("the app is deployed without instances", TIMEOUT, || {
        user.run("./mesoform app show idle").has_output("/idle is idle")
    });
    let mut status = 404;
    eventually("the balancer knows the app", TIMEOUT, || {
        status = rig.http(&Request::get("http://idle.localhost:8088/")).status;
        status != 404
    });
    assert_eq!(status, 200, "the first request waits for the first instance");
    eventually("more requests add instances", TIMEOUT, || {
        rig.http(&Request::get("http://idle.localhost:8088/")).expect_status(200);
        rig.http(&Request::get(&format!("{APPS}/idle"))).json()["app"]["instances"].as_u64()
            > Some(1)
    });
    eventually("the app returns to zero", TIMEOUT, || {
        rig.http(&Request::get(&format!("{APPS}/idle/tasks"))).json()["tasks"] == json!([])
    });
    let shown = user.run("./mesoform app autoscale idle").expect_success();
    shown.expect_output("0 → 1").expect_output("1 → 0");
}

/// Python's server has a listen queue of 5, and answers one request at a time.
const SERIAL_SERVER: &str = "
import http.server, os, time
class Handler(http.server.SimpleHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers['Content-Length']))
        time.sleep(0.02)
        self.send_response(204)
        self.end_headers()
http.server.HTTPServer(('', int(os.environ['PORT0'])), Handler).serve_forever()
";

#[test]
fn burst_fits_a_short_listen_queue_long() {
    let Some(rig) = Rig::new("burst_from_zero") else { return };
    let user = User::new(&rig);
    let mut up = user.start_local_cluster("");
    up.expect_up();
    for (name, checks) in [("checked", json!([{ "path": "/" }])), ("unchecked", json!([]))] {
        let app = json!({
            "id": name, "args": ["/usr/bin/python3", "-c", SERIAL_SERVER], "cpus": 0.1, "mem": 64, "instances": 0,
            "healthChecks": checks, "labels": labels("requests", "1000", &[("MIN", "0")]),
        });
        rig.http(&Request::new("POST", APPS).body(&app.to_string())).expect_status(201);
        let burst = format!(
            r"-s -m 90 -Z --parallel-immediate --parallel-max 200 -d x -o /dev/null -w %{{http_code}}\n http://{name}.localhost:8088/[1-200]"
        );
        let mut codes = String::new();
        let took = eventually("the balancer knows the app", TIMEOUT, || {
            codes = rig.run("curl", &Vec::from_iter(burst.split(' '))).stdout;
            !codes.contains("404")
        });
        rig.log(&format!("{name}: {took:.1?}"));
        assert_eq!(codes.matches("204").count(), 200);
    }
}

#[test]
fn microscaling_starts_its_own_cluster_long() {
    let Some(rig) = Rig::new("microscaling_alone") else { return };
    let user = user_with_example(&rig);
    expect_example(&user);
    user.expect_no_processes();
}

/// Tasks on one machine have no control groups.
#[test]
fn cpu_is_measured_on_one_machine_long() {
    let Some(rig) = Rig::new("local_cpu") else { return };
    let user = User::new(&rig);
    let mut up = user.start_local_cluster("");
    up.expect_up();
    let mut app = busy_app();
    app["id"] = json!("/busy");
    rig.http(&Request::new("POST", APPS).body(&app.to_string())).expect_status(201);
    eventually("the app has its maximum", TIMEOUT, || {
        rig.http(&Request::get(&format!("{APPS}/busy"))).json()["app"]["tasksRunning"] == 3
    });
}

#[test]
fn cpu_and_polled_numbers_scale_apps_long() {
    let Some(rig) = Rig::with_binary("scaling_metrics") else { return };
    let [h1] = &rig.hosts(["h1"]);
    let cluster = &rig.cluster("[masters]\nh1\n[agents]\nh1\n");
    cluster.up().expect_success();
    let busy = cluster.create_app("/busy", &busy_app());
    let set_length = |text: &str| {
        h1.run(&format!("mkdir -p /srv/queue; echo '{text}' >/srv/queue/stats")).expect_success();
    };
    set_length(r#"{"jobs": 25}"#);
    cluster
        .create_app("/queue", &json!({ "cmd": "exec busybox httpd -f -p $PORT0 -h /srv/queue" }));
    let source = [("APP", "queue"), ("PATH", "/stats"), ("FIELD", "jobs")];
    let limits = [("MIN", "0"), ("DOWN_DELAY_SECONDS", "2")];
    let labels = labels("polled", "10", &[&source[..], &limits[..]].concat());
    let worker =
        cluster.create_app("/worker", &json!({ "cmd": "exec sleep 9999", "labels": labels }));
    worker.expect_running(3);

    set_length("broken");
    h1.service("scheduler").kill();
    expect_scaling(cluster, "/worker", "has no number with the name jobs");
    busy.expect_running(3);
    expect_scaling(cluster, "/busy", "% CPU");
    worker.expect_running(3);
    set_length(r#"{"jobs": 0}"#);
    worker.expect_running(0);
}

fn user_with_example(rig: &Rig) -> User<'_> {
    let user = User::new(rig);
    let files = [
        ("run", include_str!("../../examples/microscaling/run")),
        ("apps.yml", include_str!("../../examples/microscaling/apps.yml")),
    ];
    files.iter().for_each(|(name, text)| fs::write(user.home().join(name), text).unwrap());
    user
}

fn expect_example(user: &User<'_>) {
    let run = user.run("MESOFORM=./mesoform PAUSE=0 sh run").expect_success();
    let mut rest = run.stdout.as_str();
    for state in ["web 1   workers  9", "web 7   workers  3", "web 1   workers  9", "made room for"]
    {
        rest = rest.split_once(state).unwrap_or_else(|| panic!("no {state:?}:\n{}", run.stdout)).1;
    }
}

fn labels(metric: &str, target: &str, others: &[(&str, &str)]) -> Value {
    let all = [("METRIC", metric), ("TARGET", target), ("MAX", "3")];
    all.iter()
        .chain(others)
        .map(|(name, value)| (format!("MESOFORM_SCALE_{name}"), *value))
        .collect()
}

/// Uses much of its small share, in short-lived processes.
fn busy_app() -> Value {
    let cmd = "while sleep 0.05; do :; done";
    json!({ "cmd": cmd, "cpus": 0.01, "mem": 32, "labels": labels("cpu", "10", &[]) })
}

#[track_caller]
fn expect_scaling(cluster: &Cluster<'_>, app: &str, text: &str) {
    eventually(text, TIMEOUT, || cluster.run(&["app", "autoscale", app]).has_output(text));
}
