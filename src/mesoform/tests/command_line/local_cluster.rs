//! The cluster on this machine: output of `status`, and protection of all ports against requests
//! from web pages of other origins.

use crate::kit::{CommandOutput, Folder, USAGE};
use mesoform_identity::Identity;
use mesoform_settings::PkiPaths;
use mesoform_skip::Port;
use reqwest::{Client, Method, StatusCode};
use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader};
use std::process::{Child, Stdio};
use std::time::Duration;

/// The scheduler's paths. They are missing from the logged routes, since its router has only one
/// handler, which dispatches all paths.
const SCHEDULER_PATHS: [&str; 12] = [
    "/v2/apps",
    "/v2/apps/a",
    "/v2/apps/a/restart",
    "/v2/apps/a/tasks",
    "/v2/apps/a/tasks/1",
    "/v2/tasks/delete",
    "/v2/deployments/1",
    "/v2/queue/a/delay",
    "/v2/leader",
    "/v2/groups",
    "/v2/groups/a",
    "/mesoform/drained/h1",
];
/// One method of each gRPC service that can change data. Web pages could call them, since tonic accepts any content
/// type.
const QUORUM_METHODS: [&str; 6] = [
    "/etcdserverpb.KV/Put",
    "/etcdserverpb.Lease/LeaseRevoke",
    "/etcdserverpb.Cluster/MemberRemove",
    "/etcdserverpb.Maintenance/Defragment",
    "/v3lockpb.Lock/Unlock",
    "/v3electionpb.Election/Resign",
];

pub struct Cluster {
    child: Child,
    pub folder: Folder,
    ports: BTreeMap<&'static str, Port>,
}

impl Cluster {
    pub fn start() -> Self {
        Self::start_with("--data-dir data")
    }

    pub fn start_with(options: &str) -> Self {
        let folder = Folder::empty();
        let names =
            ["quorum_client", "quorum_peer", "master", "master_agents", "agent", "scheduler"];
        let ports = BTreeMap::from(names.map(|name| (name, Port::reserve())));
        let mut line = format!("up {options} --output json");
        for (name, port) in &ports {
            line.push_str(&format!(" -e mesoform_{name}_port={}", port.address().port()));
        }
        let mut command = folder.command(&line);
        // Makes each listener log its routes.
        command.env("MESOFORM_LOG", "info,mesoform_http=trace");
        let child = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
        let mut cluster = Self { child, folder, ports };
        let lines = BufReader::new(cluster.child.stdout.take().unwrap()).lines();
        let ready = lines.map(Result::unwrap).find(|line| line.contains(r#""event":"ready""#));
        assert!(ready.is_some(), "the cluster must become ready");
        cluster
    }

    /// For a cluster from [`Self::start`].
    pub fn call(&self, line: &str) -> CommandOutput {
        let (own, command) = line.split_at(line.find(" -- ").unwrap_or(line.len()));
        self.folder.call(&format!("{own} --data-dir data{command}"))
    }

    pub fn address(&self, name: &str) -> String {
        self.ports[name].address().to_string()
    }

    /// The routes of all services, by listening address.
    fn routes(&self) -> BTreeMap<String, Vec<String>> {
        let mut routes: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for service in ["master", "scheduler", "agent"] {
            let log = self.folder.read(&format!("data/var/log/{service}.log"));
            for line in log.lines().filter(|line| line.contains("mesoform_http::server: serving")) {
                let address = line.split("address=").nth(1).unwrap().split(' ').next().unwrap();
                let quoted = line.split('"').skip(1).step_by(2);
                let paths = quoted.filter(|text| text.starts_with('/')).map(str::to_owned);
                routes.entry(address.to_owned()).or_default().extend(paths);
            }
        }
        routes
    }

    /// An HTTP client that acts like a browser with the operator's certificate.
    pub fn browser(&self) -> Client {
        self.browser_of("data")
    }

    /// [`Self::browser`] for a cluster whose data is in another folder.
    fn browser_of(&self, data: &str) -> Client {
        let operator = self.folder.path().join(data).join("operator");
        let operator = PkiPaths::in_dir(&operator, "operator");
        let identity = Identity::load(&operator).unwrap();
        let tls = identity.client_config(&[b"h2", b"http/1.1"]).unwrap();
        let builder = Client::builder().tls_backend_preconfigured((*tls).clone()).no_proxy();
        builder.timeout(Duration::from_secs(60)).build().unwrap()
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        // The services exit when `mesoform up` is killed.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

async fn expect_refused(browser: &Client, url: &str) {
    for method in [Method::POST, Method::PUT, Method::PATCH, Method::DELETE] {
        for (name, value) in [("sec-fetch-site", "cross-site"), ("origin", "http://127.0.0.1:1")] {
            let request = browser.request(method.clone(), url).header(name, value);
            let reply = request.send().await.unwrap();
            let status = reply.status();
            let message = reply.text().await.unwrap();
            let refused = status == StatusCode::FORBIDDEN && message.contains("another origin");
            assert!(refused, "{method} {url}: {status} {message}");
        }
    }
}

#[tokio::test]
async fn data_of_a_later_version_is_refused_before_a_service_starts() {
    use mesoform_settings::{SchedulerSettings, load};
    let mut cluster = Cluster::start();
    let (record, later) = ("/mesoform/scheduler/groups/later", r#"{"format":99}"#);
    let settings = cluster.folder.path().join("data/etc/scheduler.yml");
    let settings: SchedulerSettings = load(&settings).unwrap();
    let identity = Identity::load(&settings.pki).unwrap();
    let quorum = mesoform_coordination::Coordination::connect(&settings.quorum, &identity).unwrap();
    quorum.compare_and_swap(record, later.to_owned(), None, Vec::new()).await.unwrap();
    let pid = nix::unistd::Pid::from_raw(cluster.child.id().cast_signed());
    nix::sys::signal::kill(pid, nix::sys::signal::SIGTERM).unwrap();
    cluster.child.wait().unwrap();
    cluster.folder.write("data/var/agent/agent.json", later.as_bytes());
    let log = cluster.folder.read("data/var/log/quorum.log");

    let port = |(name, port): (&&str, &Port)| {
        format!(" -e mesoform_{name}_port={}", port.address().port())
    };
    let ports: String = cluster.ports.iter().map(port).collect();
    let output = cluster.folder.call(&format!("up --data-dir data{ports}"));
    let message = output.expect_code(crate::kit::REFUSED).stderr;
    assert!(message.contains(&format!("the record {record} is in format 99")), "{message}");
    assert!(message.contains("agent.json is in format 99"), "{message}");
    assert_eq!(cluster.folder.read("data/var/log/quorum.log"), log);
}

#[tokio::test]
async fn cross_origin_writes_are_refused() {
    let cluster = Cluster::start();
    let browser = cluster.browser();
    let mut routes = cluster.routes();
    for (name, known) in [
        ("master", "/master/teardown"),
        ("master_agents", "/api/v1/scheduler"),
        ("agent", "/files/read"),
    ] {
        let paths = &routes[&cluster.address(name)];
        assert!(paths.iter().any(|path| path == known), "{name}: {paths:?}");
    }
    routes
        .entry(cluster.address("scheduler"))
        .or_default()
        .extend(SCHEDULER_PATHS.map(str::to_owned));
    routes
        .entry(cluster.address("quorum_client"))
        .or_default()
        .extend(QUORUM_METHODS.map(str::to_owned));
    for (address, paths) in &routes {
        // The quorum (the key-value store) answers requests for unknown paths before it checks the
        // origin.
        let unknown = (*address != cluster.address("quorum_client")).then_some("/no/such/path");
        for path in paths.iter().map(String::as_str).chain(unknown) {
            expect_refused(&browser, &format!("https://{address}{path}")).await;
            if ["master", "scheduler", "agent"].iter().any(|name| cluster.address(name) == *address)
            {
                expect_refused(&browser, &format!("http://{address}{path}")).await;
            }
        }
        // Requests without cross-origin headers are accepted.
        let reply = browser.post(format!("https://{address}/no/such/path")).send().await.unwrap();
        assert!(!reply.text().await.unwrap().contains("another origin"), "{address}");
    }
}

#[test]
fn status_without_inventory_shows_local_cluster() {
    let cluster = Cluster::start();
    let status = |options: &str| cluster.folder.call(&format!("status --data-dir data {options}"));
    let CommandOutput { stdout, .. } = status("").expect_code(0);
    for expected in [
        "quorum     active  leader, term ",
        "master     active  leads, 1 agent",
        "scheduler  active  leads, 0 apps",
        "agent      active  registered",
        "agents: 1 of 1",
        "all is well",
        &format!("apps (Marathon): http://{}", cluster.address("scheduler")),
    ] {
        assert!(stdout.contains(expected), "{expected}\n{stdout}");
    }
    let events = status("--output json").expect_code(0).events();
    assert_eq!(events[0]["cluster"], "local");
    let is_unoptimised = env!("MESOFORM_OPT_LEVEL") == "0";
    assert_eq!(stdout.contains("an unoptimised build"), is_unoptimised, "{stdout}");
    assert_eq!(events[0]["notes"].as_array().unwrap().len(), usize::from(is_unoptimised));
    let none = cluster.folder.call("status").expect_code(USAGE);
    assert!(none.stderr.contains("`mesoform up` creates one"), "{none:?}");
}

#[tokio::test]
async fn commands_without_inventory_find_the_running_cluster() {
    let cluster = Cluster::start_with("");
    let (folder, client) = (&cluster.folder, cluster.browser_of("state/mesoform/local"));
    let apps = format!("http://{}/v2/apps", cluster.address("scheduler"));
    let starts = folder.path().join("starts");
    let cmd = format!("echo $$ >>{}; exec sleep 600", starts.display());
    let app = serde_json::json!({ "id": "/a", "cpus": 0.1, "mem": 32, "cmd": cmd });
    assert_eq!(client.post(&apps).json(&app).send().await.unwrap().status(), StatusCode::CREATED);
    let task_runs = async || {
        while !folder.call("status").stdout.contains("1 TASK_RUNNING") {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(120), task_runs()).await.unwrap();

    for (name, service) in [
        ("zookeeper-equivalent", "quorum"),
        ("master", "master"),
        ("marathon", "scheduler"),
        ("agent", "agent"),
    ] {
        let config = folder.path().join(format!("state/mesoform/local/etc/{service}.yml"));
        let before = process_with_argument(&config);
        let output = folder.call(&format!("restart {name}")).expect_code(0);
        assert!(output.stderr.starts_with("note: using the cluster on this machine"), "{output:?}");
        assert!(output.stdout.starts_with(&format!("the {service} was restarted")), "{output:?}");
        assert_ne!(process_with_argument(&config), before, "{service}");
    }
    let pid = folder.read("starts");
    assert_eq!(pid.lines().count(), 1, "the task was started once");
    assert!(std::path::Path::new("/proc").join(pid.trim()).exists(), "the task still runs");
    let document = folder.call("render --cloud-config").expect_code(0).stdout;
    assert!(document.starts_with("#cloud-config"), "{document}");
    assert!(!folder.path().join(".mesoform").exists(), "the document has the cluster's CA");

    // Beside an inventory, only `status` takes the cluster on this machine.
    folder.write("hosts.ini", b"[masters]\nm1 ansible_host=127.0.0.1 ansible_port=1\n");
    let status = folder.call("status --output json");
    assert_eq!(status.events()[0]["cluster"], "local");
    assert!(status.stderr.contains("for other hosts, add `-i hosts.ini`"), "{status:?}");
    let several = folder.call("restart master").expect_code(USAGE).stderr;
    assert!(several.contains("`-i hosts.ini`") && several.contains("--data-dir"), "{several}");
    let chosen = folder.call("restart master --data-dir state/mesoform/local --output json");
    assert_eq!(chosen.expect_code(0).events()[0]["service"], "master");
}

#[tokio::test]
async fn status_names_crash_loops_and_restart_ignores_those_of_apps() {
    let cluster = Cluster::start();
    let call = |line: &str| cluster.folder.call(&format!("{line} --data-dir data"));
    let problem = async |text: &str| {
        let line_appears = async {
            loop {
                let status = call("status");
                match status.stdout.lines().find(|line| line.contains(text)).map(str::to_owned) {
                    Some(line) => break (line, status),
                    None => tokio::time::sleep(Duration::from_millis(100)).await,
                }
            }
        };
        let (line, status) =
            tokio::time::timeout(Duration::from_secs(120), line_appears).await.expect(text);
        assert!(!status.expect_code(2).stdout.contains("all is well"));
        line
    };
    let apps = format!("http://{}/v2/apps", cluster.address("scheduler"));
    let app = serde_json::json!({ "id": "/a", "cmd": "exit 3", "cpus": 0.1, "backoffSeconds": 0 });
    let created = cluster.browser().post(&apps).json(&app).send().await.unwrap();
    assert_eq!(created.status(), StatusCode::CREATED);
    let line = problem("times in a row").await;
    assert!(line.contains("app /a") && line.contains("correct the app"), "{line}");
    call("status --services").expect_code(0);
    call("restart master").expect_code(0);

    let settings = cluster.folder.read("data/etc/scheduler.yml") + "mistake: 1\n";
    cluster.folder.write("data/etc/scheduler.yml", settings.as_bytes());
    call("restart scheduler").expect_code(2);
    let line = problem("the scheduler crashes in a loop").await;
    for expected in ["exited with code 1", "mistake", "log/scheduler.log"] {
        assert!(line.contains(expected), "{line}");
    }
    let status = &call("status --output json").events()[0];
    assert!(status["health"]["ailments"].to_string().contains("crashes in a loop"), "{status}");
}

/// The folder in `/proc` of the process with this argument.
fn process_with_argument(argument: &std::path::Path) -> std::path::PathBuf {
    let mut processes = std::fs::read_dir("/proc").unwrap().map(|entry| entry.unwrap().path());
    let has_argument = |process: &std::path::PathBuf| {
        let arguments = std::fs::read_to_string(process.join("cmdline")).unwrap_or_default();
        arguments.split('\0').any(|word| argument.as_os_str() == word)
    };
    processes.find(has_argument).unwrap()
}
