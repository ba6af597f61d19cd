//! The second release, the second pipeline and the way back, on the cluster on this machine.

use crate::kit::{CommandOutput, HOST_FAILED, REFUSED};
use crate::local_cluster::Cluster;
use serde_json::json;
use std::io::{BufRead as _, BufReader, Read as _};
use std::process::{Child, ChildStdout, Stdio};
use std::time::{Duration, Instant};

fn start() -> Cluster {
    Cluster::start_with("--data-dir data -e mesoform_safeguards=yes")
}

/// Writes `VERSION.json`. Its migration ends when the file `VERSION.code` has its exit code.
fn write_release(cluster: &Cluster, version: &str) {
    let code = cluster.folder.path().join(format!("{version}.code")).display().to_string();
    let migration = format!(
        "echo migrating to $VERSION; until test -s {code}; do sleep 0.1; done; exit $(cat {code})"
    );
    let app = json!({
        "id": "shop", "cmd": "exec sleep 1000", "cpus": 0.1, "mem": 16, "env": { "VERSION": version },
        "labels": { "MESOFORM_PRE_DEPLOY": migration, "MESOFORM_MIN_RUN_SECONDS": "0" },
    });
    let job = json!({ "name": "report", "command": format!("echo report of {version}"), "schedule": "0 0 1 1 *", "mem": 16 });
    cluster.folder.write(&format!("{version}.json"), json!([app, job]).to_string().as_bytes());
}

/// An `app deploy` that runs beside the test.
struct Pipeline {
    child: Child,
    output: BufReader<ChildStdout>,
}

impl Pipeline {
    /// Returns when it has printed `text`.
    fn start(cluster: &Cluster, version: &str, text: &str) -> Self {
        let mut command = cluster
            .folder
            .command(&format!("app deploy {version}.json --timeout 60 --data-dir data"));
        let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
        let output = BufReader::new(child.stdout.take().unwrap());
        let mut pipeline = Self { child, output };
        assert!((&mut pipeline.output).lines().any(|line| line.unwrap().contains(text)), "{text}");
        pipeline
    }

    #[track_caller]
    fn expect_code(mut self, code: i32) {
        let mut rest = String::new();
        self.output.read_to_string(&mut rest).unwrap();
        assert_eq!(self.child.wait().unwrap().code(), Some(code), "{rest}");
    }
}

impl Drop for Pipeline {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Repeats the command until it prints `text`.
#[track_caller]
pub fn await_text(cluster: &Cluster, line: &str, text: &str) -> CommandOutput {
    let deadline = Instant::now() + Duration::from_secs(90);
    loop {
        let output = cluster.call(line);
        if output.stdout.contains(text) || Instant::now() > deadline {
            return output.expect_text(text);
        }
        std::thread::sleep(Duration::from_millis(200));
    }
}

#[track_caller]
fn expect_version(cluster: &Cluster, version: &str) {
    assert_eq!(
        cluster.call("app run shop -- printenv VERSION").expect_code(0).stdout.trim(),
        version
    );
    cluster.call("job run report --wait").expect_text(&format!("report of {version}"));
}

#[test]
fn pipelines_take_turns_and_the_cluster_finishes_for_one_that_dies() {
    let cluster = &start();
    ["v1", "v2", "v3"].into_iter().for_each(|version| write_release(cluster, version));
    drop(Pipeline::start(cluster, "v1", "migrating to v1"));
    cluster.folder.write("v1.code", b"0");
    await_text(cluster, "job list", "report");
    expect_version(cluster, "v1");

    drop(Pipeline::start(cluster, "v2", "migrating to v2"));
    let attached = Pipeline::start(cluster, "v2", "migrating to v2");
    for line in ["app deploy v3.json --force", "app rollback shop"] {
        cluster.call(line).expect_code(REFUSED).expect_text("--allow kill-migration");
    }
    let second = Pipeline::start(cluster, "v3", "waiting, since the migration of /shop runs");
    expect_version(cluster, "v1");
    cluster.folder.write("v3.code", b"0");
    cluster.folder.write("v2.code", b"0");
    attached.expect_code(0);
    second.expect_code(0);
    expect_version(cluster, "v3");

    cluster.call("app rollback shop").expect_code(0);
    cluster.call("app rollback shop").expect_code(REFUSED).expect_text("--allow second-rollback");
    expect_version(cluster, "v2");
}

#[test]
fn a_failed_migration_keeps_its_output_and_a_command_gives_its_exit_code() {
    let cluster = &start();
    for (version, code, exit) in [("v1", b"0", 0), ("v2", b"7", HOST_FAILED)] {
        write_release(cluster, version);
        cluster.folder.write(&format!("{version}.code"), code);
        cluster.call(&format!("app deploy {version}.json")).expect_code(exit);
    }
    await_text(cluster, "app logs shop --command -o json", r#""output":["#)
        .expect_text("migrating to v2");
    cluster.call("app show shop").expect_text("exited with status 7");
    expect_version(cluster, "v1");
    cluster.call("app run shop -- grep x /absent").expect_code(2).expect_text("/absent");
}

#[test]
fn a_rollback_after_a_release_with_a_mistake_spares_the_release_before() {
    let cluster = &start();
    for version in ["v1", "v2"] {
        write_release(cluster, version);
        cluster.folder.write(&format!("{version}.code"), b"0");
        cluster.call(&format!("app deploy {version}.json")).expect_code(0);
    }
    cluster.folder.write("v3.json", br#"{"id": "shop", "cmd": "true", "mem": "much"}"#);
    cluster.call("app deploy v3.json --check").expect_code(REFUSED);
    cluster.call("app rollback shop").expect_code(0);
    expect_version(cluster, "v1");

    cluster.call("app deploy v2.json").expect_code(0);
    cluster.call("app deploy v3.json").expect_code(REFUSED);
    cluster.call("app rollback shop").expect_code(0).expect_text("to go further back");
    expect_version(cluster, "v2");
}

#[test]
fn a_mistyped_secret_is_named_and_can_be_undone() {
    let cluster = &start();
    let set = |value: &str| {
        cluster.folder.write("value", value.as_bytes());
        cluster.call("secret set password --file value")
    };
    let app = "{id: shop, cmd: 'test $P = sesame && exec sleep 1000', cpus: 0.1, mem: 16, \
               secrets: {p: {source: password}}, env: {P: {secret: p}}}";
    cluster.folder.write("shop.yml", app.as_bytes());
    set("sesame").expect_code(0);
    cluster.call("app deploy shop.yml").expect_code(0);
    set("\n").expect_code(REFUSED).expect_text("only blanks");

    set("sesmae").expect_code(0);
    let cure = "mesoform secret rollback password";
    cluster.folder.write("shop.yml", app.replace("env: {", "env: {NEW: x, ").as_bytes());
    cluster.call("app deploy shop.yml --timeout 1").expect_code(HOST_FAILED).expect_text(cure);
    cluster.call("app rollback shop").expect_code(0).expect_text(cure);
    await_text(cluster, "status", cure);
    cluster.call("secret rollback password").expect_code(0);
    cluster.call("app restart shop").expect_code(0);

    cluster.call("secret remove password --force").expect_code(0);
    cluster.call("app restart shop").expect_code(HOST_FAILED).expect_text("it was not restarted");
    cluster.call("secret rollback password").expect_code(REFUSED);
}

#[test]
fn a_migration_gets_the_volume_on_request_and_so_does_a_command() {
    let cluster = &start();
    for version in ["v1", "v2"] {
        let app = json!({
            "id": "notes", "cmd": "exec sleep 1000", "cpus": 0.1, "mem": 16,
            "container": { "type": "MESOS", "volumes": [{ "containerPath": "data", "mode": "RW", "persistent": { "size": 8 } }] },
            "labels": {
                "MESOFORM_PRE_DEPLOY": format!("echo {version} >>data/schema"),
                "MESOFORM_PRE_DEPLOY_VOLUMES": "true", "MESOFORM_MIN_RUN_SECONDS": "0",
            },
        });
        cluster.folder.write("notes.json", app.to_string().as_bytes());
        cluster.call("app deploy notes.json").expect_code(0);
    }
    assert_eq!(cluster.call("app run notes --volumes -- cat data/schema").stdout, "v1\nv2\n");
    cluster
        .call("app run notes -- cat data/schema")
        .expect_code(1)
        .expect_text("--volumes mounts them");
}

#[test]
fn no_rollback_returns_to_files_that_are_gone() {
    let cluster = &start();
    cluster.folder.write("web.yml", b"{id: web, cmd: x, instances: 0, uris: [./page]}");
    cluster.folder.write("page", b"old");
    cluster.call("app deploy web.yml").expect_code(0);
    let version = cluster.call("app show web -o json").events().remove(0)["version"].take();
    let blobs =
        std::fs::read_dir(cluster.folder.path().join("data/var/scheduler/store/blobs")).unwrap();
    blobs.for_each(|blob| std::fs::remove_file(blob.unwrap().path()).unwrap());
    cluster.folder.write("page", b"new");
    cluster.call("app deploy web.yml").expect_code(0);

    cluster
        .call(&format!("app rollback web {}", version.as_str().unwrap()))
        .expect_code(REFUSED)
        .expect_text("were pruned");
    let request =
        cluster.browser().put(format!("http://{}/v2/apps/web", cluster.address("scheduler")));
    let request = request
        .header("Content-Type", "application/json")
        .body(json!({ "version": version }).to_string());
    let answer = tokio::runtime::Runtime::new()
        .unwrap()
        .block_on(async { request.send().await?.text().await })
        .unwrap();
    assert!(answer.contains("were pruned"), "{answer}");
}

/// The secrets of a Compose file travel in its release.
#[tokio::test]
async fn a_release_does_not_bring_a_replaced_secret_back() {
    let cluster = &start();
    for value in ["leaked", "fresh"] {
        cluster.folder.write(value, value.as_bytes());
        cluster.call(&format!("secret set pw --file {value}")).expect_code(0);
    }
    let release = json!({ "apps": [{ "id": "web", "cmd": "x" }], "secrets": { "pw": { "value": "leaked" } } });
    let url = format!("https://{}/mesoform/releases", cluster.address("scheduler"));
    let answer =
        cluster.browser().post(url).json(&release).send().await.unwrap().text().await.unwrap();
    assert!(answer.contains("--allow earlier-secret"), "{answer}");
}
