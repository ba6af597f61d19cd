//! All hosts and `.mesoform/` are lost. The steps of `docs/operate/backups.md` bring the cluster back from SeaweedFS.

use super::{Database, ENVIRONMENT, PORT, TIMEOUT};
use mesoform_tests::{Host, Request, Rig, Run, eventually};
use serde_json::{Value, json};
use std::fs;
use std::sync::Mutex;

const FILER: &str = "http://127.0.0.1:8888/buckets/safe";
const OTHERS: &str = "
- {id: web, cpus: 0.1, mem: 16, cmd: 'echo $WORD $(cat page); exec sleep 10000', fetch: [{uri: ./page}],
   secrets: {word: {source: word}}, env: {WORD: {secret: word}}}
";

#[test]
fn lost_cluster_returns_from_its_bucket() {
    lose_and_restore("lost_cluster_without_label", json!({}), "tar -tz | grep main/PG_VERSION");
}

#[test]
fn lost_cluster_returns_from_a_dump_long() {
    let psql = format!("{ENVIRONMENT} PGHOST=127.0.0.1 PGPORT={PORT} PGUSER=postgres");
    let restore = format!("{psql}; until pg_isready; do sleep 1; done; psql -v ON_ERROR_STOP=1");
    let labels = json!({ "MESOFORM_BACKUP_COMMAND": format!("{psql}; pg_dump"), "MESOFORM_RESTORE_COMMAND": restore });
    lose_and_restore("lost_cluster_with_dump", labels, "gzip -d | grep 'COPY public.log'");
}

#[test]
fn lost_cluster_returns_with_the_files_of_its_volumes_long() {
    lose_and_restore(
        "lost_cluster_with_files",
        json!({ "MESOFORM_BACKUP": "stop" }),
        "tar -tz | grep main/PG_VERSION",
    );
}

/// `inspection` succeeds for the decrypted file of the database.
fn lose_and_restore(story: &str, labels: Value, inspection: &str) {
    let Some(rig) = &Rig::with_binary(story) else { return };
    let Some(weed) = mesoform_skip::installed_by("seaweedfs.sh") else { return };
    let Some(tools) = mesoform_skip::installed_by("monitoring.sh") else { return };
    let _server = rig.start_s3(&weed);
    let set_up = |names: [&str; 3]| {
        let (hosts, [master, one, other]) = (rig.hosts(names), names);
        hosts.iter().for_each(Host::install_postgres);
        let cluster = rig.cluster(&format!("[masters]\n{master}\n[agents]\n{one}\n{other}\n"));
        cluster.up().expect_success();
        (hosts, cluster)
    };
    let (hosts, cluster) = &set_up(["m1", "a1", "a2"]);
    let database =
        Database { rig, cluster, hosts, acknowledged: Mutex::default(), client: Mutex::default() };
    let mut definition = Database::definition(0.5, 100);
    definition["labels"] = labels;
    cluster.create_app("/db", &definition);
    let job = "{name: bill, command: echo billed, unreachableTimeout: 1, mem: 16, schedule: 'R/2020-01-01T00:00:00Z/PT5S'}";
    for (name, content) in
        [("page", "welcome"), ("word", "sesame"), ("apps.yml", OTHERS), ("job.yml", job)]
    {
        fs::write(rig.dir().join(name), content).unwrap();
    }
    cluster.run(&["secret", "set", "word", "--file", "word"]).expect_success();
    cluster.run(&["app", "deploy", "apps.yml", "job.yml"]).expect_success();
    eventually("the database has rows", TIMEOUT, || {
        database.query("create table log as select generate_series(1, 50000) n").success()
    });

    for name in ["pipeline", "leaked"] {
        cluster.run(&["token", "create", name]).expect_success();
    }
    with_bucket(rig, "wrong", "backup schedule").expect_refused();
    with_bucket(rig, "right", "backup schedule").expect_success();
    let status = cluster.run(&["backup", "now", "-o", "json"]).expect_success().event("backups");
    let folder = status["url"].as_str().unwrap().replace("s3://safe", FILER);
    let list =
        rig.http(&Request::get(&format!("{folder}/")).header("Accept: application/json")).json();
    let first = list["Entries"][0]["FullPath"].as_str().unwrap().replace("/buckets/safe", FILER);
    let (file, tools) =
        (status["backups"][0]["volumes"][0]["file"].as_str().unwrap(), tools.display());
    rig.run("sh", &["-c", &format!("curl -sf --noproxy '*' {first}/{file} | {tools}/age -d -i backup.key | {inspection}")]).expect_success();

    hosts.iter().for_each(Host::kill);
    fs::remove_dir_all(rig.dir().join(".mesoform")).unwrap();
    let (hosts, cluster) = &set_up(["n1", "b1", "b2"]);
    let restore = with_bucket(rig, "right", "restore --overwrite --yes --keep-token pipeline");
    println!("{}", restore.expect_success());
    cluster.run(&["token", "list"]).expect_output("pipeline").expect_no_output("leaked");
    let database =
        Database { rig, cluster, hosts, acknowledged: Mutex::default(), client: Mutex::default() };
    eventually("the database answers", TIMEOUT, || database.query("select 1").success());
    assert_eq!(database.query("select count(*) from log").text(), "50000");
    eventually("the app has its secret and its file", TIMEOUT, || {
        cluster.run(&["app", "logs", "web"]).has_output("sesame welcome")
    });

    let has_billed = || {
        hosts.iter().any(|host| {
            host.run("grep -rqx --include=stdout billed /var/lib/mesoform/agent").success()
        })
    };
    cluster.run(&["backup", "now"]).expect_refused().expect_output("backup confirm");
    assert!(!has_billed());
    cluster.run(&["backup", "confirm"]).expect_success();
    eventually("the job runs", TIMEOUT, has_billed);
    cluster.run(&["backup", "now"]).expect_success();

    database.host().service("agent").stop();
    eventually("the data of an agent that is down is named", TIMEOUT, || {
        with_bucket(rig, "right", "restore --data-only").has_output("/db waits for its newer data")
    });
}

fn with_bucket(rig: &Rig, password: &str, command: &str) -> Run {
    let line = format!(
        "AWS_ACCESS_KEY_ID=operator AWS_SECRET_ACCESS_KEY={password} {} {command} s3://safe/backups --endpoint http://{}:8333 --backup-key backup.key -i cluster.ini",
        std::env::var("MESOFORM_BIN").unwrap(),
        rig.operator_address()
    );
    rig.start("env", &Vec::from_iter(line.split(' '))).wait(2 * TIMEOUT)
}
