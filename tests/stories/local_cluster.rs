//! A new user starts a cluster on one machine, without root.

use std::net::TcpListener;
use std::time::Duration;

use mesoform_tests::{LocalCluster, Request, Rig, User, eventually};

use crate::many_readers::many_readers;

const TIMEOUT: Duration = Duration::from_secs(180);
const APPS: &str = "http://127.0.0.1:8080/v2/apps";

#[test]
fn local_cluster() {
    let Some(rig) = Rig::new("local_cluster") else { return };
    let user = User::new(&rig);
    let mut up = user.start_local_cluster("--data-dir data");
    up.expect_up();
    rig.log("the cluster is up");
    for url in ["http://127.0.0.1:8080", "http://127.0.0.1:5050", "http://127.0.0.1:5051"] {
        assert!(up.output().contains(url), "{}", up.output());
    }
    // The printed command works unchanged.
    user.run(&first_printed_command(&up)).expect_success().expect_output("/hello");
    eventually("the app of the example runs", TIMEOUT, || is_running(&rig, "hello"));
    expect_output_of_example(&user);
    eventually("the example answers by its name", TIMEOUT, || {
        rig.http(&Request::get("http://hello.localhost:8088/")).body.contains("Hello")
    });
    web_pages_are_refused(&rig);
    both_ports_serve_the_cluster(&rig);
    rig.log("the example runs");
    many_readers(&rig);
    an_image_waits_for_an_engine(&rig);
    a_second_cluster_is_refused(&user);

    // A task that tries to detach its processes.
    let detached = r#"{"id": "/detached", "cpus": 0.1, "mem": 32,
        "cmd": "setsid sh -c 'setsid sleep 98765 & exec sleep 98766' & exec sleep 98767"}"#;
    rig.http(&Request::new("POST", APPS).body(detached)).expect_status(201);
    let all_sleep = || {
        let processes = user.processes().join("\n");
        ["sleep 98765", "sleep 98766", "sleep 98767"].iter().all(|line| processes.contains(line))
    };
    eventually("the detached processes run", TIMEOUT, all_sleep);

    up.process.interrupt();
    let end = up.process.wait(TIMEOUT).expect_success();
    rig.log(&format!("Ctrl-C ended it after {:.1} s in all", end.took.as_secs_f32()));
    assert_eq!(user.processes(), [""; 0], "some processes are left");
    user.run("./mesoform status --data-dir data").expect_output("`mesoform up` starts it again");

    let mut up = user.start_local_cluster("--data-dir data");
    up.expect_up();
    eventually("the apps come back by themselves", TIMEOUT, || {
        is_running(&rig, "hello") && all_sleep()
    });
    rig.log("the apps are back");

    up.process.kill_without_children();
    user.expect_no_processes();
    rig.log("after a SIGKILL no processes are left");
    let mut up = user.start_local_cluster("--data-dir data");
    up.expect_up();
    eventually("the apps come back again", TIMEOUT, || is_running(&rig, "hello") && all_sleep());
    up.process.interrupt();
    up.process.wait(TIMEOUT).expect_success();
    assert_eq!(user.processes(), [""; 0], "some processes are left");
    rig.log("the second cluster has ended");

    a_port_in_use_is_reported(&rig, &user);
    busy_ports_of_dns_and_balancer_are_warnings(&rig, &user);
}

/// Each service relays to the other one and to the agent, although all of them use plain HTTP.
fn both_ports_serve_the_cluster(rig: &Rig) {
    for port in [5050, 8080] {
        let get = |path: &str| {
            rig.http(&Request::get(&format!("http://127.0.0.1:{port}{path}")))
                .expect_status(200)
                .json()
        };
        assert_eq!(get("/v2/apps/hello")["app"]["id"], "/hello");
        let task = get("/mesoform/tasks?app=/hello")["items"][0].take();
        let [agent, sandbox] = ["agent_id", "sandbox"].map(|name| task[name].as_str().unwrap());
        let files = get(&format!("/mesoform/agents/{agent}/files/browse?path={sandbox}"));
        assert!(files.to_string().contains("stdout"), "{files}");
        eventually("the cluster is healthy", TIMEOUT, || {
            get("/mesoform/health")["healthy"] == true
        });
    }
}

/// Runs the example with the release for aarch64, which runs by emulation.
#[test]
fn local_cluster_on_aarch64_long() {
    let Some(rig) = Rig::new("local_cluster_on_aarch64") else { return };
    let user = User::with_aarch64(&rig);
    user.run("./mesoform --version").expect_success().expect_output("mesoform ");
    let mut up = user.start_local_cluster("--data-dir data");
    up.expect_up();
    rig.log("the cluster is up");
    user.run(&first_printed_command(&up)).expect_success().expect_output("/hello");
    eventually("the app of the example runs", TIMEOUT, || is_running(&rig, "hello"));
    expect_output_of_example(&user);
    let agents = rig.http(&Request::get("http://127.0.0.1:5050/slaves")).expect_status(200);
    assert!(agents.body.contains("aarch64"), "{}", agents.body);
    up.process.interrupt();
    up.process.wait(TIMEOUT).expect_success();
    assert_eq!(user.processes(), [""; 0], "some processes are left");
}

/// The command in the output of `up` that starts the example.
fn first_printed_command(up: &LocalCluster) -> String {
    let output = up.output();
    let command = output.lines().find_map(|line| line.strip_prefix("Start a first app:"));
    format!("./{}", command.expect(&output).trim())
}

/// Waits until the output of the example's app is in its sandbox. The task may run before it has written anything.
#[track_caller]
fn expect_output_of_example(user: &User<'_>) {
    eventually("the output is in the sandbox", TIMEOUT, || {
        user.run("find data -name stdout | xargs cat").has_output("listening on port")
    });
}

fn is_running(rig: &Rig, app: &str) -> bool {
    let answer = rig.http(&Request::get(&format!("{APPS}/{app}/tasks")));
    answer.ok() && answer.body.contains("TASK_RUNNING")
}

/// The user has neither Docker nor Podman.
fn an_image_waits_for_an_engine(rig: &Rig) {
    let app = r#"{"id": "/image", "container": {"type": "DOCKER", "docker": {"image": "nginx"}}}"#;
    rig.http(&Request::new("POST", APPS).body(app)).expect_status(201);
    let queue = Request::get("http://127.0.0.1:8080/v2/queue");
    eventually("the queue says why the app waits", TIMEOUT, || {
        rig.http(&queue).body.contains("no agent can run container images")
    });
    rig.http(&Request::new("DELETE", &format!("{APPS}/image?force=true"))).expect_status(200);
}

/// A web page in the user's browser must not reach the cluster, under any host name.
fn web_pages_are_refused(rig: &Rig) {
    for url in [APPS, "http://127.0.0.1:5050/state", "http://127.0.0.1:5051/state"] {
        for header in ["Host: evil.example", "Origin: https://evil.example", "Origin: null"] {
            let answer = rig.http(&Request::get(url).header(header));
            assert_eq!(answer.status, 403, "{url} with {header}: {answer:?}");
        }
        rig.http(&Request::get(url)).expect_status(200);
    }
    let create = r#"{"id": "/evil", "cmd": "sleep 1000"}"#;
    let create = Request::new("POST", APPS).body(create).header("Origin: https://evil.example");
    rig.http(&create).expect_status(403);
}

fn a_second_cluster_is_refused(user: &User<'_>) {
    // Compare only mesoform's processes, since tasks start other processes all the time.
    let services = || {
        let all = user.processes().into_iter();
        all.filter(|command| command.contains("mesoform")).collect::<Vec<String>>()
    };
    let before = services();
    let same = user.run("./mesoform up --data-dir data");
    same.expect_refused().expect_output("already in use").expect_output("data");
    let other = user.run("./mesoform up --data-dir other");
    other.expect_refused().expect_output("port 8080").expect_output("mesoform_scheduler_port");
    assert_eq!(services(), before);
}

fn a_port_in_use_is_reported(rig: &Rig, user: &User<'_>) {
    let taken = rig.inside(|| TcpListener::bind("127.0.0.1:5051").unwrap());
    let refused = user.run("./mesoform up --data-dir third").expect_refused();
    refused.expect_output("port 5051 of the agent is in use").expect_no_output("port 8080");
    assert_eq!(user.processes(), [""; 0]);
    drop(taken);
}

fn busy_ports_of_dns_and_balancer_are_warnings(rig: &Rig, user: &User<'_>) {
    let ports = ["8088", "8600"];
    let bind = |port| TcpListener::bind(format!("127.0.0.1:{port}")).unwrap();
    let _taken = rig.inside(move || ports.map(bind));
    let mut up = user.start_local_cluster("--data-dir third");
    up.expect_up();
    let output = up.output();
    for port in ports {
        let is_warning = |line: &str| line.starts_with("warning:") && line.contains(port);
        assert!(output.lines().any(is_warning), "{port}: {output}");
    }
    up.process.interrupt();
    up.process.wait(TIMEOUT).expect_success();
}
