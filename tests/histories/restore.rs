//! Rule 5: after all histories, the cluster is rebuilt on new hosts from its backups and the key.

use crate::clients::Clients;
use crate::judge::{Judge, SETTLING_TIME};
use crate::model::Model;
use crate::rule::{Rule, Violation};
use crate::site::{COMMAND_TIMEOUT, Site};
use crate::words::Feature;
use mesoform_tests::{Host, Run, with_background};
use serde_json::json;
use std::collections::BTreeSet;
use std::fs;
use std::sync::Mutex;

/// With a database, and without one. More would fill the hosts.
const MAX_KEPT: [usize; 2] = [3, 1];
/// Its image has the `VOLUME` `/data/inner`.
const IMAGE: &str = "rig/with-volume:1";
/// Each writable mount and each `VOLUME` of the apps in [`deploy_mounts`].
const MOUNTS: [(&str, &str); 8] = [
    ("/files", "/data"),
    ("/files", "/data/inner"),
    ("/files", "/on-host"),
    ("/mounts/one", "/shared"),
    ("/mounts/one", "/data/inner"),
    ("/mounts/other", "/own"),
    ("/mounts/other", "/data/inner"),
    ("/mounts/renamed", "/moved"),
];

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

/// So all steps meet the pauses of snapshots.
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
        Ok(original.mesoform(&["status"]))
    })?;
    let rig = original.rig;
    original.hosts.iter().for_each(Host::kill);
    for folder in [".mesoform", "group_vars"] {
        fs::remove_dir_all(rig.dir().join(folder)).unwrap();
    }
    let hosts = rig.docker_hosts(["new1", "new2", "new3"]);
    let site = &Site::start(rig, &hosts);
    must_succeed(with_bucket(site, &["restore", "--overwrite", "--yes"]))?;
    must_succeed(site.mesoform(&["backup", "confirm"]))?;
    let judge_all = || {
        projects.iter().try_for_each(|project| expect_project(site, project))?;
        MOUNTS.iter().try_for_each(|(app, path)| expect_marker(site, app, path, &status))
    };
    with_background(|stopped| site.watch_containers(stopped), judge_all).0.map(|()| projects.len())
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
    let judge = Judge { site, project: app, clients: &Clients::new(site, app) };
    judge.retry(Rule::RestoreEqualsOriginal, SETTLING_TIME, || {
        let read = exec(site, app, &format!("cat {path}/marker"));
        if read.text() == format!("{app}{path}") {
            Ok(())
        } else {
            Err(format!("a marker is lost\n{read}"))
        }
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
                "one": service(vec!["shared:/shared"]), "other": service(vec!["shared:/shared", "own:/own"]),
                last_service: { "image": "debian:12", "command": "sleep 100000", "init": true, "restart": "always", "volumes": ["moved:/moved"] },
            },
        })
    };
    let folder = site.rig.dir().join("mounts");
    fs::create_dir(&folder).unwrap();
    let deploy = |name: &str, content: serde_json::Value, options: &[&str]| {
        fs::write(folder.join(name), content.to_string()).unwrap();
        must_succeed(
            site.mesoform(&[&["app", "deploy", &format!("mounts/{name}")], options].concat()),
        )
    };
    deploy("files.json", app, &[])?;
    deploy("compose.yaml", project("first"), &[])?;
    deploy("compose.yaml", project("renamed"), &["--remove-orphans", "--yes"])
}

fn exec(site: &Site<'_>, app: &str, script: &str) -> Run {
    site.mesoform(&["app", "exec", app, "--", "sh", "-c", script])
}

fn with_bucket(site: &Site<'_>, command: &[&str]) -> Run {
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
    site.rig.start("env", &[&start, command, &place].concat()).wait(COMMAND_TIMEOUT)
}

fn must_succeed(run: Run) -> Result<(), Violation> {
    if run.success() {
        Ok(())
    } else {
        Err(Rule::RestoreEqualsOriginal.broken(format!("a command fails\n{run}")))
    }
}
