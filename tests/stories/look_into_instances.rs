//! An operator reads the logs of instances, runs commands in them, and opens them with `mesoform ui`.

use std::fs;
use std::time::Duration;

use mesoform_tests::{
    App, Cluster, Host, Request, Rig, Run, Running, Task, Terminal, User, eventually,
};
use serde_json::{Value, json};

const TIMEOUT: Duration = Duration::from_secs(60);
pub const ONE_HOST: &str = "[mesos_masters]\nh1\n\n[mesos_slaves]\nh1\n\n[mesos_slaves:vars]\n\
    mesoform_docker=yes\nmesoform_docker_registries={'mirrors': ['http://10.77.0.1:5000']}\n";
/// The start of the command of each app.
const GREETING: &str = r"printf '\033[1mhello\033[0m\033]0;\007\n'; echo oops >&2";

/// A part of the story `jobs_run_and_the_operator_looks_into_instances`. It needs the inventory [`ONE_HOST`].
pub fn operator_looks_into_instances(rig: &Rig, cluster: &Cluster<'_>, host: &Host) {
    let mut definition = App::web("/web", 1);
    definition["cmd"] = json!(format!("{GREETING}; {}", definition["cmd"].as_str().unwrap()));
    let web = cluster.create_app("/web", &definition);
    let container = create_container(cluster);
    let task = web.expect_responding(1).remove(0);
    container.expect_running(1);
    for app in ["web", "box"] {
        logs_are_shown(cluster, app);
        commands_run(rig, cluster, host, app);
    }
    commands_have_the_rights_of_the_task(rig, cluster);
    ports_are_forwarded(rig, cluster, host);
    only_the_operator_can_use_the_proxy(rig, cluster, &task);
    web.remove();
    cluster.app("/web").expect_unlocked();
    cluster.run(&["app", "logs", &task.id]).expect_success().expect_output("| oops");
    exec(rig, cluster, "web -- true").expect_refused().expect_output("has no app /web");
}

#[test]
fn operator_looks_into_podman_long() {
    let Some(rig) = Rig::with_binary("look_into_podman") else { return };
    let _registry = rig.start_registry();
    let host = rig.podman_host("h1");
    host.boot();
    let cluster = rig.cluster(ONE_HOST);
    cluster.up().expect_success();
    create_container(&cluster).expect_running(1);
    logs_are_shown(&cluster, "box");
    commands_run(&rig, &cluster, &host, "box");
    ports_are_forwarded(&rig, &cluster, &host);
}

#[test]
fn logs_are_followed_through_faults_long() {
    let Some(rig) = Rig::with_binary("logs_through_faults") else { return };
    let hosts = rig.hosts(["h1", "h2", "h3"]);
    let cluster = rig.cluster("[mesos_masters]\nh1\nh2\nh3\n\n[mesos_slaves]\nh3\n");
    cluster.up().expect_success();
    let count = "n=0; while sleep 0.05; do n=$((n+1)); echo $n; done";
    let counter = cluster.create_app("/counter", &json!({ "cmd": count }));
    counter.expect_running(1);
    let logs = start(&rig, &cluster, &["app", "logs", "counter", "-f", "-n", "all"]);
    let ui = start(&rig, &cluster, &["ui", "--no-open", "--output", "json"]);
    let base = base_url(&ui);
    let expect_progress = || {
        let lines = logs.stdout().lines().count();
        eventually("new lines arrive", TIMEOUT, || logs.stdout().lines().count() > lines + 20);
        eventually("the proxy works", TIMEOUT, || {
            rig.http(&Request::get(&format!("{base}v2/apps"))).ok()
        });
    };
    expect_progress();

    // Each scheduler relays a session, whether it leads or not.
    let ca = cluster.operator_dir().join("ca.crt");
    let password = rig.dir().join("password");
    fs::write(&password, cluster.credentials().split_once(':').unwrap().1).unwrap();
    for host in &hosts {
        let (ca, password) = (ca.display(), password.display());
        let url =
            format!("--url https://{}:8080 --ca-file {ca} --token-file {password}", host.address());
        let line = format!("echo hi | \"$MESOFORM_BIN\" app exec counter {url} -- cat");
        assert_eq!(rig.run("sh", &["-c", &line]).expect_success().stdout, "hi\n");
    }

    hosts[2].service("agent").stop();
    eventually("the outage is reported", TIMEOUT, || {
        logs.stderr().contains("agent h3 cannot be read")
    });
    cluster.run(&["app", "logs", "counter"]).expect_unreachable().expect_output("agent h3");
    hosts[2].service("agent").systemctl("start").expect_success();
    expect_progress();
    counter.scale(2);
    eventually("the new instance is followed", TIMEOUT, || {
        logs.stderr().matches(" on h3").count() == 2
    });
    for host in &hosts {
        host.service("scheduler").kill();
        expect_progress();
    }
    logs.interrupt();
    let output = logs.wait(TIMEOUT).expect_code(130).stdout;
    let mut last = std::collections::BTreeMap::new();
    for (name, number) in output.lines().map(|line| line.split_once(" | ").unwrap()) {
        let number: u32 = number.parse().unwrap();
        assert_eq!(number, last.insert(name, number).unwrap_or(0) + 1, "{output}");
    }

    // Instances that fail at once are followed, and are found by the next leader.
    let crash = json!({ "cmd": "echo bye; exit 1", "backoffSeconds": 1, "backoffFactor": 1 });
    cluster.expect_healthy();
    let crashing = cluster.create_app("/crash", &crash);
    let logs = start(&rig, &cluster, &["app", "logs", "crash", "-f"]);
    eventually("three instances have failed", TIMEOUT, || {
        logs.stdout().matches("| bye").count() >= 3
    });
    crashing.remove();
    cluster.restart("scheduler").expect_success();
    let ended = cluster.run(&["app", "logs", "crash", "--ended", "2", "--no-prefix"]);
    assert_eq!(ended.expect_success().stdout.lines().filter(|line| *line != "bye").count(), 0);
    cluster.run(&["app", "logs", "crash"]).expect_success().expect_output("| bye");

    // Only SSH reaches the hosts. The proxy, which is still running, changes to it.
    let task = cluster.create_web("/web", 1).expect_responding(1).remove(0);
    for host in &hosts {
        host.block_port(8080);
    }
    assert_eq!(exec(&rig, &cluster, "web -- echo hi").expect_success().stdout, "hi\n");
    cluster.run(&["app", "logs", "crash"]).expect_success().expect_output("| bye");
    let (_forward, url) = forward(&rig, &cluster, "web", task.address.port());
    rig.http(&Request::get(&url)).expect_status(200);
    let link = format!("{base}mesoform/proxy/open?task={}&port={}", task.id, task.address.port());
    eventually("the link works", TIMEOUT, || {
        rig.run("curl", &["-sL", "--max-time", "5", &link]).has_output(&task.id)
    });
}

fn create_container<'a>(cluster: &'a Cluster<'a>) -> App<'a> {
    let container = json!({ "type": "DOCKER", "docker": { "image": "debian:12" } });
    let command = format!("{GREETING}; exec sleep 1000");
    cluster.create_app("/box", &json!({ "cmd": command, "container": container }))
}

fn start(rig: &Rig, cluster: &Cluster<'_>, arguments: &[&str]) -> Running {
    rig.start_mesoform(&[arguments, &["-i", cluster.inventory().to_str().unwrap()]].concat())
}

/// Forwards a free port, and returns its URL.
pub fn forward(rig: &Rig, cluster: &Cluster<'_>, app: &str, port: u16) -> (Running, String) {
    let forward = start(rig, cluster, &["app", "forward", app, &format!("0:{port}")]);
    let url = local_url(&forward);
    (forward, url)
}

pub fn local_url(forward: &Running) -> String {
    eventually("the port is forwarded", TIMEOUT, || forward.stdout().ends_with('\n'));
    format!("http://{}/", forward.stdout().split(' ').nth(1).unwrap())
}

fn ports_are_forwarded(rig: &Rig, cluster: &Cluster<'_>, host: &Host) {
    let serve = "mkdir /tmp/www && cd /tmp/www && head -c 20000000 /dev/urandom >large && \
                 md5sum <large >sum && exec httpd -f -p 127.0.0.1:7070";
    for (id, mode) in [("/bridged", "container/bridge"), ("/in-host", "host")] {
        let container = json!({ "type": "DOCKER", "docker": { "image": "example/webapp:v1" } });
        let definition = json!({ "cmd": serve, "container": container, "networks": [{ "mode": mode }], "taskKillGracePeriodSeconds": 1 });
        let app = cluster.create_app(id, &definition);
        app.expect_running(1);
        let (_forward, url) = forward(rig, cluster, id, 7070);
        let sum = || rig.http(&Request::get(&format!("{url}sum")));
        eventually("the container's loopback address is reached", TIMEOUT, || sum().ok());
        let download = rig.run("sh", &["-c", &format!("curl -s {url}large | md5sum")]);
        assert_eq!(download.stdout, sum().body);

        let (to_agent, url) = forward(rig, cluster, id, 5051);
        assert!(!rig.http(&Request::get(&format!("{url}health"))).ok());
        let cause = if mode == "host" { "not one of its own" } else { "but on 7070" };
        assert!(to_agent.stderr().contains(cause), "{}", to_agent.stderr());
        app.remove();
    }

    let ca = cluster.operator_dir().join("ca.crt").display().to_string();
    let url = format!("https://{}:8080", host.address());
    let with_token = |name: &str, access: &str| {
        let token = cluster.run(&["token", "create", name, "--access", access]).expect_success();
        fs::write(rig.dir().join(name), token.stdout).unwrap();
        let login = ["--url", &url, "--ca-file", &ca, "--token-file", name];
        rig.start_mesoform(&[&["app", "forward", "box", "0:5432"], &login[..]].concat())
    };
    with_token("reader", "read").wait(TIMEOUT).expect_refused().expect_output("read-only");
    let developer = with_token("developer", "full");
    rig.http(&Request::get(&local_url(&developer)));
    eventually("the audit log has the connection", TIMEOUT, || {
        host.run("journalctl -u mesoform-scheduler -o cat | grep audit | grep token:developer | grep -v dryRun")
            .has_output("POST /mesoform/forward?app=box&port=5432")
    });
}

/// Runs `mesoform app exec` in a shell, with the rest of the line.
fn exec(rig: &Rig, cluster: &Cluster<'_>, line: &str) -> Run {
    let inventory = cluster.inventory().display();
    rig.run("sh", &["-c", &format!("\"$MESOFORM_BIN\" app exec -i {inventory} {line}")])
}

fn logs_are_shown(cluster: &Cluster<'_>, app: &str) {
    let logs = || cluster.run(&["app", "logs", app]).expect_success().stdout;
    eventually("the instance has written its lines", TIMEOUT, || logs().lines().count() == 2);
    let text = logs();
    let name = text.split(' ').next().unwrap();
    assert_eq!(text, format!("{name} | hello]0;\n{name} | oops\n"));
    let json = cluster.run(&["app", "logs", name, "--stream", "stderr", "--output", "json"]);
    let line: Value = serde_json::from_str(&json.expect_success().stdout).unwrap();
    assert_eq!((&line["host"], &line["line"]), (&json!("h1"), &json!("oops")));
}

fn commands_run(rig: &Rig, cluster: &Cluster<'_>, host: &Host, app: &str) {
    let bytes: Vec<u8> = (0..2_000_000).map(|_| rand::random()).collect();
    let [input, output] = ["input", "output"].map(|name| rig.dir().join(name));
    fs::write(&input, &bytes).unwrap();
    let command = "sh -c 'cat; echo $MARATHON_APP_ID >&2; exit 7'";
    let line = format!("{app} -- {command} <{} >{}", input.display(), output.display());
    assert_eq!(exec(rig, cluster, &line).expect_code(7).stderr, format!("/{app}\n"));
    assert!(fs::read(output).unwrap() == bytes, "the output differs from the input");

    let open = |script: &str| {
        let inventory = cluster.inventory().to_str().unwrap();
        Terminal::start(rig, &["app", "exec", app, "-i", inventory, "--", "sh", "-c", script])
    };
    let size = |size: &str| format!("until [ \"$(stty size)\" = '{size}' ]; do sleep 0.05; done");
    let script = format!(
        "{}; echo $TERM; {}; read a; echo \"<$a>\"; exec cat",
        size("30 90"),
        size("40 99")
    );
    let mut terminal = open(&script);
    terminal.expect_output("vt100\r\n");
    terminal.resize(40, 99);
    terminal.type_keys("typed\r");
    terminal.expect_output("<typed>");
    terminal.type_keys("\x03");
    terminal.expect_exit(130);

    let mut terminal = open("trap '' HUP; echo waiting; sleep 4711");
    let is_running = || host.run("grep -aqs 'sleep.471[1]' /proc/[0-9]*/cmdline").success();
    terminal.expect_output("waiting");
    eventually("the command runs", TIMEOUT, is_running);
    terminal.terminate();
    terminal.expect_exit(143);
    eventually("the command ends with its client", TIMEOUT, || !is_running());
}

fn commands_have_the_rights_of_the_task(rig: &Rig, cluster: &Cluster<'_>) {
    let describe = |process: &str| {
        let script = format!(
            "cd /proc/{process}; grep -E \"^(Uid|Gid|Groups|NoNewPrivs|Cap)\" status; cat cgroup oom_score_adj; readlink ns/mnt"
        );
        exec(rig, cluster, &format!("web -- sh -c '({script}); true'")).expect_success().stdout
    };
    // The first child of the executor is the task's main process.
    let task = describe("$(cut -d \" \" -f 1 /proc/$PPID/task/$PPID/children)");
    assert!(task.contains("NoNewPrivs:\t1") && task.contains("mesoform-task-"), "{task}");
    assert_eq!(describe("$$"), task);
}

/// The address that `mesoform ui` prints, without `ui/`.
fn base_url(ui: &Running) -> String {
    eventually("the proxy is ready", TIMEOUT, || ui.stdout().ends_with('\n'));
    let ready: Value = serde_json::from_str(&ui.stdout()).unwrap();
    ready["url"].as_str().unwrap().strip_suffix("ui/").unwrap().to_owned()
}

fn only_the_operator_can_use_the_proxy(rig: &Rig, cluster: &Cluster<'_>, task: &Task) {
    // This browser saves the page and the address that it was given.
    let (browser, page) = (rig.dir().join("browser"), rig.dir().join("page"));
    let script = format!("curl -sL $1 >{0}.html; echo $1 >{0}", page.display());
    fs::write(&browser, script).unwrap();
    let (browser, inventory) = (browser.display(), cluster.inventory().display());
    let line = format!(
        "BROWSER='sh {browser}' exec \"$MESOFORM_BIN\" ui -i {inventory} --port 8123 -o json"
    );
    let ui = rig.start("sh", &["-c", &line]);
    let base = base_url(&ui);
    let ticket = || fs::read_to_string(&page).unwrap_or_default();
    eventually("the browser has the page", TIMEOUT, || ticket().ends_with('\n'));
    assert!(fs::read_to_string(page.with_extension("html")).unwrap().contains("<script"));
    rig.http(&Request::get(ticket().trim())).expect_status(403);

    let apps = format!("{base}v2/apps");
    rig.http(&Request::get(&apps)).expect_status(200);
    let deploy = Request::new("POST", &format!("{base}mesoform/deploy?dryRun=true"));
    let deploy = deploy.body(r#"{"id": "/new", "cmd": "true"}"#);
    rig.http(&deploy.header("Origin: http://127.0.0.1:8123")).expect_status(200);
    rig.http(&Request::get("http://127.0.0.1:8123/v2/apps")).expect_status(403);
    for header in
        ["Origin: http://127.0.0.1:1", "Sec-Fetch-Site: same-site", "Host: rebound.example"]
    {
        rig.http(&Request::get(&apps).header(header)).expect_status(403);
    }
    User::new(rig).run(&format!("curl -s {apps}")).expect_output("only the user who runs");

    let open = |port: u16| {
        let link = format!("{base}mesoform/proxy/open?task={}&port={port}", task.id);
        rig.run("curl", &["-sL", "-w", "%{url_effective}", &link]).expect_success()
    };
    open(task.address.port()).expect_output(&task.id).expect_output(".localhost:8123/");
    open(5051).expect_output("has no host port 5051");
    ui.interrupt();
    ui.wait(TIMEOUT).expect_success();
}
