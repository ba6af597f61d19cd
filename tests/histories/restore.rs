//! Rule 5: after all histories, the cluster is rebuilt on new hosts from its backups and the key.

use crate::clients::Clients;
use crate::judge::{Judge, SETTLING_TIME};
use crate::model::Model;
use crate::rule::{Rule, Violation};
use crate::site::{COMMAND_TIMEOUT, Site};
use crate::words::Feature;
use mesoform_tests::{Host, Run, Running, with_background};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fs;
use std::sync::Mutex;
use std::thread::sleep;
use std::time::{Duration, Instant};

/// The numbers of kept projects with a database, and without one. More would fill the hosts.
const MAX_KEPT: [usize; 2] = [3, 1];
/// Its image has the `VOLUME` `/data/inner`.
const IMAGE: &str = "rig/with-volume:1";
/// Each writable mount and each `VOLUME` of the apps in [`deploy_mounts`], and the memory of its Redis.
const MOUNTS: [(&str, &str); 11] = [
    ("/files", "/data"),
    ("/files", "/data/inner"),
    ("/files", "/on-host"),
    ("/mounts/hosted", "/on-host"),
    ("/mounts/one", "/shared"),
    ("/mounts/one", "/data/inner"),
    ("/mounts/other", "/own"),
    ("/mounts/other", "/data/inner"),
    ("/mounts/other", "/on-host"),
    ("/mounts/renamed", "/moved"),
    ("/mounts/renamed", "/memory"),
];
/// Stands in for a Redis without AOF: `/memory` reaches the volume only when a client asks for that.
const REDIS_SERVER: &str = r#"
mkdir -p /memory /moved/dump && cp -r /moved/dump/. /memory
echo 'case "$$*" in
*bgsave) cp -r /memory/. /moved/dump && echo Background saving started ;;
*) echo rdb_bgsave_in_progress:0 rdb_last_bgsave_status:ok ;;
esac' >/usr/bin/redis-cli
echo 'exec sleep 100000' >/usr/bin/redis-server
chmod +x /usr/bin/redis-* && exec /usr/bin/redis-server"#;

/// A project as its history has left it.
pub struct Project {
    pub name: String,
    pub model: Model,
    pub confirmed_rows: BTreeSet<usize>,
}

/// The projects that stay in the cluster until it is lost.
#[derive(Default)]
pub struct Kept(Mutex<Vec<Project>>);

impl Kept {
    /// Returns whether the project stays.
    pub fn offer(&self, project: Project) -> bool {
        let has_db = |project: &Project| project.model.files.has(Feature::Db);
        let mut all = self.0.lock().unwrap();
        let similar = all.iter().filter(|other| has_db(other) == has_db(&project)).count();
        let has_room = similar < MAX_KEPT[usize::from(!has_db(&project))];
        all.extend(has_room.then_some(project));
        has_room
    }
}

/// A backup runs each minute, so that all kinds of steps meet the pauses of snapshots.
pub fn schedule_backups(site: &Site<'_>) {
    with_bucket(site, &["backup", "schedule", "--cron", "* * * * *", "--keep", "300s"])
        .expect_success();
}

/// Returns the number of projects that have returned.
pub fn check(original: &Site<'_>, kept: Kept) -> Result<usize, Violation> {
    let projects = kept.0.into_inner().unwrap();
    let status = original.undisturbed(|| {
        deploy_mounts(original)?;
        for (app, path) in MOUNTS {
            must_succeed(exec(original, app, &format!("echo {app}{path} >{path}/marker")))?;
        }
        must_succeed(original.mesoform(&["backup", "now"]))?;
        original.rig.log("the last backup is complete");
        std::thread::scope(|scope| {
            let copy = scope.spawn(|| expect_copy(original));
            expect_data_in_saved_volumes(original).and(copy.join().unwrap())
        })?;
        Ok(original.mesoform(&["status"]))
    })?;
    let rig = original.rig;
    rig.log("all hosts are lost");
    original.hosts.iter().for_each(Host::kill);
    for folder in [".mesoform", "group_vars"] {
        fs::remove_dir_all(rig.dir().join(folder)).unwrap();
    }
    let hosts = rig.docker_hosts(["new1", "new2", "new3"]);
    let site = &Site::start(rig, &hosts);
    let [first, second] = restore_with_interruption(site)?;
    let restore = format!("{first}\n{second}");
    let has_output = |text| first.has_output(text) || second.has_output(text);
    if has_output("/mounts/hosted gets its data") || !has_output("/srv/hosted") {
        let evidence = format!("the path of a host seems to be restored\n{restore}");
        return Err(Rule::RestoreEqualsOriginal.broken(evidence));
    }
    must_succeed(site.mesoform(&["backup", "confirm"]))?;
    let judge_all = || {
        projects.iter().try_for_each(|project| expect_project(site, project))?;
        MOUNTS.iter().try_for_each(|(app, path)| expect_marker(site, app, path, &status))
    };
    with_background(|stopped| site.watch_containers(stopped), judge_all).0.map(|()| projects.len())
}

/// Ctrl-C comes at the first volume. Then `status` must name the next step. Returns both runs of `restore`.
fn restore_with_interruption(site: &Site<'_>) -> Result<[Run; 2], Violation> {
    let mut restore = start_with_bucket(site, &["restore", "--overwrite", "--yes"]);
    let deadline = Instant::now() + COMMAND_TIMEOUT;
    while restore.is_running()
        && Instant::now() < deadline
        && !restore.stdout().contains("gets its data")
    {
        sleep(Duration::from_millis(20));
    }
    restore.interrupt();
    let restore = restore.wait(COMMAND_TIMEOUT);
    if !restore.has_output("--data-only") {
        return Err(
            Rule::TellsTheTruth.broken(format!("Ctrl-C must name the next step\n{restore}"))
        );
    }
    let judge = Judge { site, project: "mounts", clients: &Clients::new(site, "mounts") };
    judge.retry(Rule::TellsTheTruth, SETTLING_TIME, || {
        let status = site.mesoform(&["status"]);
        match status.has_output("--data-only") {
            true => Ok(()),
            false => Err(format!("the next step of a restore is not named\n{restore}\n{status}")),
        }
    })?;
    let rest = must_succeed(with_bucket(site, &["restore", "--data-only"]))?;
    // The backup has all images and files, so no task may have failed for lack of them.
    let apps = must_succeed(site.mesoform(&["app", "list", "-o", "json"]))?;
    if apps.has_output("--push") {
        let evidence = format!("an app has started before its files were back\n{apps}");
        return Err(Rule::RestoreEqualsOriginal.broken(evidence));
    }
    Ok([restore, rest])
}

fn expect_project(
    site: &Site<'_>,
    Project { name, model, confirmed_rows }: &Project,
) -> Result<(), Violation> {
    let judge = Judge { site, project: name, clients: &Clients::new(site, name) };
    judge.expect_one_of(
        std::slice::from_ref(model),
        Rule::RestoreEqualsOriginal,
        2 * SETTLING_TIME,
    )?;
    if model.files.has(Feature::Db) {
        judge.expect_rows(confirmed_rows, Rule::RestoreEqualsOriginal)?;
    }
    Ok(())
}

/// `status` is that of the original.
fn expect_marker(site: &Site<'_>, app: &str, path: &str, status: &Run) -> Result<(), Violation> {
    if status.has_output(&format!("no backup has {path} of {app}")) {
        return Ok(());
    }
    expect_content(site, app, path, &format!("{app}{path}"))
}

fn expect_content(site: &Site<'_>, app: &str, path: &str, marker: &str) -> Result<(), Violation> {
    let judge = Judge { site, project: app, clients: &Clients::new(site, app) };
    judge.retry(Rule::RestoreEqualsOriginal, SETTLING_TIME, || {
        let read = exec(site, app, &format!("cat {path}/marker"));
        if read.text() == marker { Ok(()) } else { Err(format!("a marker is lost\n{read}")) }
    })
}

/// A volume that `volume list` or `backup verify` shows as saved holds a marker. Otherwise the data is somewhere else.
fn expect_data_in_saved_volumes(site: &Site<'_>) -> Result<(), Violation> {
    // Later, the list would have the scratch volumes.
    let listed = site.mesoform(&["volume", "list", "mounts", "-o", "json"]).expect_success();
    let verified = must_succeed(site.mesoform(&[
        "backup",
        "verify",
        "--app",
        "mounts",
        "--backup-key",
        "backup.key",
    ]))?;
    for line in listed.stdout.lines() {
        let volume: Value = serde_json::from_str(line).unwrap();
        let [app, name, folder] =
            ["app", "containerPath", "path"].map(|key| volume[key].as_str().unwrap());
        let looks_saved = volume["backedUpAt"].is_string()
            || verified.has_output(&format!("{name} of {app}: ok"));
        let has_marker =
            |host: &Host| host.run(&format!("find '{folder}' -name marker | grep -q .")).success();
        if looks_saved != site.hosts.iter().any(has_marker) {
            let evidence = format!(
                "{name} of {app} must look saved if it has data, and only then\n{listed}\n{verified}"
            );
            return Err(Rule::RestoreEqualsOriginal.broken(evidence));
        }
    }
    Ok(())
}

/// A project with other names for its service and its volume gets the data of the original.
fn expect_copy(site: &Site<'_>) -> Result<(), Violation> {
    let project = json!({
        "name": "staging", "volumes": { "keys": {} }, "services": { "copy": redis("keys") },
    });
    deploy(site, "staging/compose.yaml", &project, &[])?;
    let from = ["--from", "mounts/renamed", "--backup-key", "backup.key", "--yes"];
    must_succeed(site.mesoform(&[&["volume", "import", "staging/copy"], &from[..]].concat()))?;
    expect_content(site, "/staging/copy", "/memory", "/mounts/renamed/memory")?;
    // The restore must not need its time.
    must_succeed(site.mesoform(&["app", "remove", "staging/copy", "--yes"])).map(drop)
}

fn redis(volume: &str) -> Value {
    json!({
        "image": "debian:12", "command": ["sh", "-c", REDIS_SERVER], "init": true, "restart": "always",
        "volumes": [format!("{volume}:/moved")],
    })
}

/// The kinds of mounts that the projects lack, in an app file and in a Compose file.
fn deploy_mounts(site: &Site<'_>) -> Result<(), Violation> {
    let app = json!({
        "id": "files", "cmd": "exec sleep 100000", "cpus": 0.01, "mem": 32,
        "container": { "docker": { "image": IMAGE }, "volumes": [
            { "containerPath": "/data", "persistent": { "size": 10 } },
            { "containerPath": "/on-host", "hostPath": "/srv/files", "mode": "RW" },
        ] },
    });
    let service = |volumes| json!({ "image": IMAGE, "command": "sleep 100000", "init": true, "restart": "always", "volumes": volumes });
    // Its volume stays with the app of its first name.
    let project = |last_service: &str| {
        json!({
            "name": "mounts", "volumes": { "shared": {}, "own": {}, "moved": {} },
            "services": {
                "one": service(vec!["shared:/shared"]), "other": service(vec!["shared:/shared", "own:/own", "/srv/other:/on-host"]),
                "hosted": { "image": "debian:12", "command": "sleep 100000", "init": true, "restart": "always", "volumes": ["/srv/hosted:/on-host"] },
                last_service: redis("moved"),
            },
        })
    };
    deploy(site, "mounts/files.json", &app, &[])?;
    // It has no volume to wait for, and the cluster stores its file.
    let with_file = json!({
        "name": "stored",
        "services": { "reader": { "image": "debian:12", "command": "sleep 100000", "init": true, "restart": "always", "volumes": ["./files.json:/page:ro"] } },
    });
    deploy(site, "mounts/stored.yaml", &with_file, &[])?;
    deploy(site, "mounts/compose.yaml", &project("first"), &[])?;
    deploy(site, "mounts/compose.yaml", &project("renamed"), &["--remove-orphans", "--yes"])
}

fn deploy(site: &Site<'_>, file: &str, content: &Value, options: &[&str]) -> Result<(), Violation> {
    let path = site.rig.dir().join(file);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, content.to_string()).unwrap();
    must_succeed(site.mesoform(&[&["app", "deploy", file], options].concat())).map(drop)
}

fn exec(site: &Site<'_>, app: &str, script: &str) -> Run {
    site.mesoform(&["app", "exec", app, "--", "sh", "-c", script])
}

fn with_bucket(site: &Site<'_>, command: &[&str]) -> Run {
    start_with_bucket(site, command).wait(COMMAND_TIMEOUT)
}

fn start_with_bucket(site: &Site<'_>, command: &[&str]) -> Running {
    let (binary, endpoint) = (
        std::env::var("MESOFORM_BIN").unwrap(),
        format!("http://{}:8333", site.rig.operator_address()),
    );
    let start = ["AWS_ACCESS_KEY_ID=operator", "AWS_SECRET_ACCESS_KEY=right", &binary];
    let place = [
        "s3://safe/backups",
        "--endpoint",
        &endpoint,
        "--backup-key",
        "backup.key",
        "-i",
        "hosts.ini",
    ];
    site.rig.start("env", &[&start, command, &place].concat())
}

fn must_succeed(run: Run) -> Result<Run, Violation> {
    if run.success() {
        Ok(run)
    } else {
        Err(Rule::RestoreEqualsOriginal.broken(format!("a command fails\n{run}")))
    }
}
