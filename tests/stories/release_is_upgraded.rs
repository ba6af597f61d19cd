//! A cluster of each released version is upgraded, and the scripts of its operator keep working.
//! `tests/run --upgrade` runs only these stories.

mod from_0_2;
mod from_0_3;
mod from_0_4;
mod from_0_5;
mod small_project;

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use mesoform_tests::{App, Cluster, Host, Rig, Run, eventually, released_binary};
use serde_json::{Value, json};

use crate::down_leaves_nothing::{expect_bare, list_bare_host};

const TIMEOUT: Duration = Duration::from_secs(120);
/// The released commits, oldest first.
const RELEASES: [&str; 5] = ["c2e32be", "6e12f08e", "90fa4a5d", from_0_4::COMMIT, from_0_5::COMMIT];
const LAST_RELEASE: &str = RELEASES[RELEASES.len() - 1];

/// The routes that return JSON, by the ports of masters, agents and schedulers.
const ROUTES: &[(u16, &str)] = &[
    (5050, "/state"),
    (5050, "/master/state.json"),
    (5050, "/state-summary"),
    (5050, "/slaves"),
    (5050, "/frameworks"),
    (5050, "/tasks"),
    (5050, "/version"),
    (5050, "/metrics/snapshot"),
    (5050, "/mesoform/status"),
    (5051, "/state"),
    (5051, "/slave(1)/state.json"),
    (5051, "/mesoform/status"),
    (8080, "/v2/apps?embed=apps.tasks"),
    (8080, "/v2/apps/shop/web"),
    (8080, "/v2/apps/shop/web/tasks"),
    (8080, "/v2/apps/shop/web/versions"),
    (8080, "/v2/apps/shop/*"),
    (8080, "/v2/groups"),
    (8080, "/v2/groups/shop"),
    (8080, "/v2/tasks"),
    (8080, "/v2/deployments"),
    (8080, "/v2/queue"),
    (8080, "/v2/info"),
    (8080, "/v2/leader"),
    (8080, "/metrics"),
    (8080, "/mesoform/status"),
];

/// Fields of c2e32be that the current version omits on purpose, since clients fail on them.
const REMOVED_FIELDS: &[&str] = &[
    // This field was always empty, and clients cannot parse an empty `pid`.
    ".frameworks[].pid",
    // This field was always `*`, and the Python client of Marathon rejects unknown fields.
    ".queue[].role",
];

/// Fields that exist only at times: during an offer, after an election, or on a busy machine.
const TRANSIENT_FIELDS: &[&str] = &[
    // A new leading master does not know the tasks that have ended.
    ".frameworks[].completed_tasks[]",
    ".offers[]",
    ".offered_resources.ports",
    ".reregistered_time",
    ".statuses[].message",
    ".statuses[].reason",
    ".warnings[]",
];

/// Runs a version of mesoform with these arguments.
type Mesoform<'a> = &'a dyn Fn(&[&str]) -> Run;

/// What a story stores and checks in addition to the apps and keys that all releases have.
trait Workload {
    /// Lines of `[all:vars]`.
    fn variables(&self) -> String {
        String::new()
    }

    /// Routes of the schedulers whose fields are compared in addition to [`ROUTES`].
    fn routes(&self) -> &[&str] {
        &[]
    }

    /// How many deployments of [`Self::create`] wait during the upgrade.
    fn waiting_deployments(&self) -> usize {
        0
    }

    /// The apps and jobs that [`Self::create`] leaves failing on purpose, so that `status` may report them.
    fn failing(&self) -> &[&str] {
        &[]
    }

    /// How many hosts [`Self::create`] adds to the inventory.
    fn added_hosts(&self) -> usize {
        0
    }

    /// Runs before the upgrade.
    fn create(&self, _: &Cluster<'_>, _release: Mesoform<'_>) {}

    /// Runs after the upgrade, and before the apps are restarted.
    fn check(&self, _: &Cluster<'_>, _up: Run) {}

    /// Runs after each app was restarted and changed.
    fn check_after_changes(&self, _: &Cluster<'_>) {}

    /// Runs after `down`, and before the hosts are searched for traces of the cluster.
    fn clean_up(&self) {}
}

impl Workload for () {}

#[test]
fn last_release_is_upgraded_on_one_host() {
    let Some(rig) = Rig::new("last_release_is_upgraded") else { return };
    expect_commands_and_flags_of(&rig, &[LAST_RELEASE]);
    let hosts = &rig.docker_hosts(["h1"]);
    let workload = small_project::SmallProject::new(&rig, &hosts[0]);
    upgrade_with_containers(&rig, LAST_RELEASE, hosts, &workload);
}

#[test]
fn release_c2e32be_is_upgraded_long() {
    let Some(rig) = Rig::new("release_c2e32be_is_upgraded") else { return };
    let hosts = rig.hosts(["h1", "h2", "h3"]);
    let processes = || hosts.iter().flat_map(Host::web_server_tasks).count();
    upgrade(&rig, "c2e32be", &hosts, App::web("/shop/web", 3), processes, &());
}

#[test]
fn release_6e12f08e_is_upgraded_with_containers_long() {
    let Some(rig) = Rig::new("release_6e12f08e_is_upgraded") else { return };
    let hosts = &rig.docker_hosts(["h1", "h2", "h3"]);
    upgrade_with_containers(&rig, "6e12f08e", hosts, &from_0_2::LenientApps { hosts });
}

#[test]
fn release_90fa4a5d_is_upgraded_with_volumes_pods_and_jobs_long() {
    let Some(rig) = Rig::new("release_90fa4a5d_is_upgraded") else { return };
    let hosts = &rig.docker_hosts(["h1", "h2", "h3"]);
    upgrade_with_containers(&rig, "90fa4a5d", hosts, &from_0_3::AllKinds::new(&rig, hosts));
}

#[test]
fn release_b3d44e54_is_upgraded_with_images_compose_and_backups_long() {
    let Some(rig) = Rig::new("release_b3d44e54_is_upgraded") else { return };
    let Some(weed) = mesoform_skip::installed_by("seaweedfs.sh") else { return };
    let _s3 = rig.start_s3(&weed);
    let [hosts @ .., laptop] = &rig.docker_hosts(["h1", "h2", "h3", "laptop"]);
    laptop.lend_engine(rig.dir(), "docker");
    upgrade_with_containers(&rig, from_0_4::COMMIT, hosts, &from_0_4::StoredData::new(&rig, hosts));
}

#[test]
fn release_456984a7_is_upgraded_with_encryption_and_a_failed_release_long() {
    let Some(rig) = Rig::new("release_456984a7_is_upgraded") else { return };
    let Some(weed) = mesoform_skip::installed_by("seaweedfs.sh") else { return };
    let _s3 = rig.start_s3(&weed);
    let [hosts @ .., laptop] = &rig.docker_hosts(["h1", "h2", "h3", "laptop"]);
    let workload = from_0_5::Team::new(&rig, hosts, laptop);
    upgrade_with_containers(&rig, from_0_5::COMMIT, hosts, &workload);
}

#[test]
fn proxy_of_b3d44e54_outlasts_the_first_release_long() {
    expect_that_proxy_outlasts("proxy_and_release", &["deploy", "compose.yaml"], "v2");
}

#[test]
fn proxy_of_b3d44e54_outlasts_the_first_restart_long() {
    expect_that_proxy_outlasts("proxy_and_restart", &["restart", "shop/web"], "v1");
}

fn expect_that_proxy_outlasts(story: &str, change: &[&str], answer: &str) {
    // Like nginx, the proxy resolves the name only once. wget prints the address.
    const FILE: &str = r#"
name: shop
services:
  web: {image: "debian:12", command: [sh, -c, "echo v1 | serve 8000"]}
  proxy:
    image: debian:12
    ports: ["80"]
    depends_on: [web]
    stop_grace_period: 1s
    command: [sh, -c, "wget -O- web:8000 2>&1 | grep -om1 '10[.][0-9.]*' >/tmp/web; echo proxy | serve 80"]
"#;
    let Some(rig) = Rig::new(story) else { return };
    let (_registry, [h1]) = (rig.start_registry(), rig.docker_hosts(["h1"]));
    let cluster = rig.cluster("[masters]\nh1\n[agents]\nh1\n[all:vars]\nmesoform_overlay=yes\n");
    let (binary, file) = (released_binary(from_0_4::COMMIT), rig.dir().join("compose.yaml"));
    let deploy = ["app", "deploy", "compose.yaml", "--publish", "proxy", "-i", "cluster.ini"];
    std::fs::write(&file, FILE).unwrap();
    rig.run(&binary, &["up", "-i", "cluster.ini"]).expect_success();
    rig.run(&binary, &deploy).expect_success();
    cluster.up().expect_success();

    std::fs::write(&file, FILE.replace("v1", "v2")).unwrap();
    let mut release = rig.start_mesoform(&[&["app"], change, &["-i", "cluster.ini"]].concat());
    let ask_all = "for id in $(docker ps -q); do docker exec $id sh -c 'test ! -s /tmp/web || timeout 5 wget -qO- $(cat /tmp/web):8000 || echo lost'; done";
    let mut failures = 0;
    eventually("the release has ended", 3 * TIMEOUT, || {
        failures += usize::from(h1.run(ask_all).stdout.contains("lost"));
        !release.is_running()
    });
    release.wait(TIMEOUT).expect_success().expect_output("restarting it first");
    h1.run(ask_all).expect_output(answer);
    assert_eq!(failures, 0);
}

fn upgrade_with_containers(rig: &Rig, commit: &str, hosts: &[Host], workload: &dyn Workload) {
    let _registry = rig.start_registry();
    let mut web = App::web_in_container("/shop/web", 3);
    web["healthChecks"] = App::web_with_check("/shop/web", 3)["healthChecks"].take();
    let containers = |command: &str| -> usize {
        let lists = hosts.iter().map(|host| host.run("docker ps --no-trunc --format {{.Command}}"));
        lists.map(|list| list.expect_success().stdout.matches(command).count()).sum()
    };
    upgrade(rig, commit, hosts, web, || containers("serve 80"), workload);
    assert_eq!(containers("\n"), 0);
}

#[test]
fn commands_and_flags_of_the_releases_exist_long() {
    let Some(rig) = Rig::new("commands_and_flags_of_the_releases_exist") else { return };
    expect_commands_and_flags_of(&rig, &RELEASES);
}

fn expect_commands_and_flags_of(rig: &Rig, releases: &[&str]) {
    let current = commands_and_flags(&|args: &[&str]| rig.mesoform(args), &[]);
    for commit in releases {
        let binary = released_binary(commit);
        let release = commands_and_flags(&|args: &[&str]| rig.run(&binary, args), &[]);
        for known in ["--version", "up", "up -i", "up --inventory", "render --limit-bytes"] {
            assert!(release.contains(known), "{known} was not found in the help: {release:#?}");
        }
        let missing: Vec<&String> = release.difference(&current).collect();
        assert!(missing.is_empty(), "the help does not list {missing:#?} of {commit}");
    }
}

/// The release `commit` runs the app `web`; the tested binary upgrades the cluster, and removes it.
/// `count_on_hosts` counts the instances of `web` that run, without asking the cluster.
fn upgrade(
    rig: &Rig,
    commit: &str,
    hosts: &[Host],
    web: Value,
    count_on_hosts: impl Fn() -> usize,
    workload: &dyn Workload,
) {
    let binary = released_binary(commit);
    let bare: Vec<_> = hosts.iter().map(list_bare_host).collect();
    let names = hosts.iter().map(Host::name).collect::<Vec<_>>().join("\n");
    let variables = workload.variables();
    let cluster =
        rig.cluster(&format!("[masters]\n{names}\n\n[agents]\n{names}\n\n[all:vars]\n{variables}"));
    let inventory = cluster.inventory().display().to_string();
    let release = |args: &[&str]| {
        let (own, rest) = args.split_at(args.iter().take_while(|arg| **arg != "--").count());
        rig.run(&binary, &[own, &["-i", &inventory], rest].concat())
    };
    let current = |args: &[&str]| cluster.run(args);

    release(&["up"]).expect_success();
    let web = create_apps(&cluster, web);
    let tasks = web.expect_responding(3);
    workload.create(&cluster, &release);
    let waiting = 1 + workload.waiting_deployments();
    eventually("only the deployments of /waiting and of the workload are left", TIMEOUT, || {
        get(&cluster, "/v2/deployments").as_array().is_some_and(|all| all.len() == waiting)
    });
    for (key, value) in [("story/a", "first"), ("story/b", "kept"), ("story/a", "second")] {
        cluster.etcdctl(&Vec::from_iter(hosts), &["put", key, value]).expect_success();
    }
    let credentials = cluster.credentials();
    let keys = read_keys(&cluster, hosts);
    let apps = get(&cluster, "/v2/apps");
    let deployments = get(&cluster, "/v2/deployments");
    let fields = json_fields(&cluster, hosts, workload, &release);
    rig.log(&format!("the release runs, and returns {} fields", fields.len()));

    let prober = web.probe(&tasks);
    let up = cluster.up().expect_success().expect_output("restart unit mesoform-agent.service");
    let failing = [&["/waiting"], workload.failing()].concat();
    eventually(&format!("`status` has no problems but those of {failing:?}"), TIMEOUT, || {
        let status = cluster.status();
        let mut problems = status.stdout.lines().filter(|line| line.starts_with("wrong:"));
        let is_expected = |problem: &str| failing.iter().any(|name| problem.contains(name));
        status.success() || (problems.next().is_some_and(is_expected) && problems.all(is_expected))
    });
    assert_eq!(web.expect_responding(3), tasks);
    prober.expect_all_answered();
    assert_eq!(cluster.credentials(), credentials);
    assert_eq!(read_keys(&cluster, hosts), keys);
    for (path, before) in [("/v2/apps", &apps), ("/v2/deployments", &deployments)] {
        expect_none(&format!("values of {path} have changed"), || {
            changed_values(before, &get(&cluster, path), "")
        });
    }
    let host_count = hosts.len() + workload.added_hosts();
    cluster.up().expect_success().expect_output(&format!("0 changes on {host_count} host"));
    rig.log("the cluster is upgraded");

    // Start a new task. c2e32be does not store the statuses of a task, so after the upgrade
    // only a new task has the fields of statuses.
    web.scale(4).expect_status(200);
    let scaled = web.expect_responding(4);
    assert!(tasks.iter().all(|task| scaled.contains(task)), "{tasks:?} were replaced: {scaled:?}");
    expect_none("fields of the release are missing", || {
        let present = json_fields(&cluster, hosts, workload, &current);
        fields.difference(&present).filter(|field| is_required(field)).cloned().collect()
    });

    for service in ["quorum", "master", "scheduler", "agent"] {
        cluster.restart(service).expect_success();
    }
    assert_eq!(web.expect_responding(4), scaled);
    // The upgraded agents can stop tasks whose executors still run the release's binary.
    web.scale(1).expect_status(200);
    web.expect_responding(1);
    eventually("the other tasks have ended", TIMEOUT, || count_on_hosts() == 1);

    workload.check(&cluster, up);
    restart_and_change_apps(&cluster);
    web.expect_responding(1);
    workload.check_after_changes(&cluster);
    // Earlier releases do not compare formats.
    if commit == from_0_4::COMMIT {
        cluster.run(&["up", "-e", "mesoform_safeguards=yes"]).expect_success();
        eventually("the release refuses to take the cluster back", TIMEOUT, || {
            release(&["up", "--check"]).has_output("format 5")
        });
    }

    cluster.run(&["down", "--yes", "--delete-volumes"]).expect_success();
    workload.clean_up();
    for (host, bare) in hosts.iter().zip(&bare) {
        expect_bare(host, bare);
    }
}

/// Creates an app that fits on no agent, so that there is a deployment and an item in the queue.
/// Returns a second app, from the definition `web`. Its id creates the group `/shop`: c2e32be has
/// no other way to create a group.
fn create_apps<'a>(cluster: &'a Cluster<'_>, mut web: Value) -> App<'a> {
    cluster.create_app("/waiting", &json!({ "cmd": "sleep 1000", "cpus": 1000 }));
    web["env"] = json!({ "COLOUR": "blue" });
    web["labels"] = json!({ "team": "shop" });
    web["constraints"] = json!([["hostname", "GROUP_BY"]]);
    cluster.create_app("/shop/web", &web)
}

/// Each app that ran before the upgrade must be able to start again, and its definition must still be valid.
fn restart_and_change_apps(cluster: &Cluster<'_>) {
    let stored = get(cluster, "/v2/apps")["apps"].take();
    for stored in stored.as_array().unwrap().iter().filter(|app| app["id"] != "/waiting") {
        let app = cluster.app(stored["id"].as_str().unwrap());
        let instances = stored["instances"].as_u64().unwrap() as usize;
        let mut change = json!({ "env": stored["env"] });
        change["env"]["CHANGED"] = json!("yes");
        for (method, suffix, body) in [("POST", "/restart", json!({})), ("PUT", "", change)] {
            app.expect_unlocked();
            let (before, path) = (app.tasks(), format!("/v2/apps{}{suffix}", app.id()));
            cluster.call_api(method, &path, Some(&body.to_string())).expect_status(200);
            app.expect_unlocked();
            let after = app.expect_running(instances);
            assert!(after.iter().all(|task| !before.contains(task)), "{method} {path}: {after:?}");
        }
    }
}

/// Runs `binary` with the keys of the bucket that [`Rig::start_s3`] serves, and with the key of the backups.
fn with_bucket(rig: &Rig, binary: &str, args: &[&str]) -> Run {
    let endpoint = format!("AWS_ENDPOINT_URL=http://{}:8333", rig.operator_address());
    let program = [&endpoint, "AWS_ACCESS_KEY_ID=operator", "AWS_SECRET_ACCESS_KEY=right", binary];
    let location = ["s3://safe/backups", "--backup-key", "backup.key", "-i", "cluster.ini"];
    rig.start("env", &[&program, args, &location].concat()).wait(4 * TIMEOUT)
}

/// Waits for this number of complete backups, and returns the time of the first one.
fn expect_backups(cluster: &Cluster<'_>, count: usize) -> String {
    let mut status = Value::Null;
    eventually(&format!("{count} backups are listed"), TIMEOUT, || {
        status = get(cluster, "/mesoform/backups");
        status["backups"].as_array().unwrap().len() == count
    });
    assert!(status["problems"] == json!([]) && status["omittedApps"] == json!([]), "{status:#}");
    status["backups"][0]["time"].as_str().unwrap().to_owned()
}

/// The id and the version of each app.
fn versions(cluster: &Cluster<'_>) -> Vec<String> {
    let apps = get(cluster, "/v2/apps")["apps"].take();
    let apps = apps.as_array().unwrap().iter();
    apps.map(|app| format!("{} {}", app["id"], app["version"])).collect()
}

/// Reads a route of the schedulers.
fn get(cluster: &Cluster<'_>, path: &str) -> Value {
    let mut json = None;
    eventually(&format!("a scheduler answers {path}"), TIMEOUT, || {
        let answer = cluster.call_api("GET", path, None);
        json = answer.ok().then(|| answer.json());
        json.is_some()
    });
    json.unwrap()
}

/// The keys below `story/`, with their values and revisions.
fn read_keys(cluster: &Cluster<'_>, hosts: &[Host]) -> Value {
    let args = ["get", "--prefix", "story/", "--write-out", "json"];
    let got = cluster.etcdctl(&Vec::from_iter(hosts), &args).expect_success();
    let mut response: Value = serde_json::from_str(got.text()).unwrap();
    assert_eq!(response["count"], 2, "{got}");
    response["kvs"].take()
}

/// The paths of all fields that routes and commands return, such as `5050/state .slaves[].id`.
/// The fields of all hosts are merged, since leaders return more than the others.
fn json_fields(
    cluster: &Cluster<'_>,
    hosts: &[Host],
    workload: &dyn Workload,
    mesoform: Mesoform<'_>,
) -> BTreeSet<String> {
    let mut fields = BTreeSet::new();
    let of_workload = workload.routes().iter().map(|&path| (8080, path));
    for (port, path) in ROUTES.iter().copied().chain(of_workload) {
        eventually(&format!("a host answers {path} on port {port}"), TIMEOUT, || {
            let mut is_answered = false;
            for host in hosts {
                let answer = cluster.send(&cluster.request("GET", host, port, path));
                if answer.ok() {
                    add_fields(&answer.json(), &format!("{port}{path} "), &mut fields);
                    is_answered = true;
                }
            }
            is_answered
        });
    }
    for (command, event) in [("status", "status"), ("up", "summary")] {
        eventually(&format!("`{command}` succeeds"), TIMEOUT, || {
            let run = mesoform(&[command, "--output", "json"]);
            // `status` reports the app that fits nowhere.
            let is_answered = run.success() || (command == "status" && run.code == 2);
            if is_answered {
                let mut result = run.event(event);
                if let Some(by_name) = result["hosts"].as_object().cloned() {
                    result["hosts"] = Value::Array(by_name.values().cloned().collect());
                }
                add_fields(&result, &format!("{command} "), &mut fields);
            }
            is_answered
        });
    }
    fields
}

fn add_fields(json: &Value, path: &str, fields: &mut BTreeSet<String>) {
    match json {
        Value::Object(object) => {
            for (name, value) in object {
                let field = format!("{path}.{name}");
                add_fields(value, &field, fields);
                fields.insert(field);
            }
        }
        Value::Array(items) => {
            for item in items {
                add_fields(item, &format!("{path}[]"), fields);
            }
        }
        _ => {}
    }
}

fn is_required(field: &str) -> bool {
    !REMOVED_FIELDS.iter().chain(TRANSIENT_FIELDS).any(|&part| field.contains(part))
}

/// The values of `before` that differ in `after`, whose objects may have more fields.
fn changed_values(before: &Value, after: &Value, path: &str) -> Vec<String> {
    match (before, after) {
        (Value::Object(object), Value::Object(_)) => object
            .iter()
            .flat_map(|(name, value)| {
                changed_values(value, &after[name.as_str()], &format!("{path}.{name}"))
            })
            .collect(),
        (Value::Array(old), Value::Array(new)) if old.len() == new.len() => old
            .iter()
            .zip(new)
            .flat_map(|(old, new)| changed_values(old, new, &format!("{path}[]")))
            .collect(),
        _ if before == after => Vec::new(),
        _ => vec![format!("{path}: {before} became {after}")],
    }
}

/// Waits until `find` returns nothing. After the timeout, fails with its last result.
#[track_caller]
fn expect_none(what: &str, mut find: impl FnMut() -> Vec<String>) {
    let start = Instant::now();
    eventually(what, TIMEOUT * 2, || {
        let found = find();
        assert!(found.is_empty() || start.elapsed() < TIMEOUT, "{what}: {found:#?}");
        found.is_empty()
    });
}

/// The subcommands and flags in the help of `command` and of its subcommands, such as `up` and
/// `up --check`.
fn commands_and_flags(mesoform: Mesoform<'_>, command: &[&str]) -> BTreeSet<String> {
    const COMMAND_SECTIONS: [&str; 6] =
        ["Commands:", "Apps:", "Cluster:", "Maintenance:", "Hosts:", "Other commands:"];
    let help = mesoform(&[command, &["--help"]].concat()).expect_success();
    let mut found = BTreeSet::new();
    let mut section = "";
    for line in help.stdout.lines() {
        let indent = line.len() - line.trim_start().len();
        let mut words = line.split_whitespace().map(|word| word.trim_end_matches([',', '.']));
        if indent == 0 && !line.is_empty() {
            section = line;
        } else if COMMAND_SECTIONS.contains(&section) && indent == 2 && !line.starts_with("  -") {
            if let Some(name) = words.next().filter(|name| *name != "help") {
                let subcommand = [command, &[name]].concat();
                found.insert(subcommand.join(" "));
                found.extend(commands_and_flags(mesoform, &subcommand));
            }
        } else if indent <= 6 {
            // Descriptions are indented further.
            for flag in words.take_while(|word| word.starts_with('-')) {
                found.insert([command, &[flag]].concat().join(" "));
            }
        }
    }
    found
}
