//! Backups to a folder and the ways back, on the cluster on this machine.

use crate::kit::{CommandOutput, HOST_FAILED, REFUSED};
use crate::local_cluster::Cluster;
use crate::second_day::STORE;

/// The declared sizes of the volumes fit only once.
fn start(labels: &str) -> Cluster {
    let cluster =
        Cluster::start_with("--data-dir data -e mesoform_safeguards=yes -e mesoform_disk=28");
    set_labels(&cluster, labels);
    cluster.expect_starts(1, 1);
    std::fs::create_dir(cluster.folder.path().join("nas")).unwrap();
    schedule(&cluster, "--keep 90d --cron @yearly").expect_code(0);
    cluster
}

fn set_labels(cluster: &Cluster, labels: &str) {
    cluster.deploy_text(&format!("{STORE}labels: {{{labels}}}")).expect_code(0);
}

fn schedule(cluster: &Cluster, options: &str) -> CommandOutput {
    cluster.call(&format!(
        "backup schedule {} --backup-key key {options}",
        cluster.folder.path().join("nas").display()
    ))
}

fn dump(command: &str) -> String {
    format!("MESOFORM_BACKUP_COMMAND: '{command}', MESOFORM_RESTORE_COMMAND: cat >>data/starts")
}

#[test]
fn only_a_named_risk_shortens_the_time_that_backups_stay() {
    let cluster = &start("MESOFORM_BACKUP: live");
    (0..3).for_each(|_| drop(cluster.call("backup now").expect_code(0)));
    schedule(cluster, "").expect_text(r#""@yearly" (UTC), kept for 90 days"#);
    cluster.call("backup unschedule").expect_code(0);
    schedule(cluster, "").expect_text(r#""@yearly" (UTC), kept for 90 days"#);
    schedule(cluster, "--keep 1s").expect_code(REFUSED).expect_text("--allow shorter-retention");
    cluster.call("backup prune --keep 1s --allow shorter-retention").expect_code(0);
    cluster
        .call("backup verify --backup-key key")
        .expect_code(0)
        .expect_text("the volume other of /store");
    cluster.call("app exec store -- rm other/starts").expect_code(0);
    cluster.call("backup now").expect_code(HOST_FAILED).expect_text("has shrunk");
}

#[test]
fn a_dump_that_hangs_or_fails_in_a_pipe_leaves_the_other_volume_saved() {
    let others = "MESOFORM_BACKUP_VOLUMES: other=live, MESOFORM_BACKUP_TIMEOUT_SECONDS: 5";
    let cluster = &start(&format!("{}, {others}", dump("echo begin; sleep 600")));
    cluster.call("backup now").expect_code(HOST_FAILED).expect_text("has not finished within 5 s");
    let volumes = cluster.call("volume list -o json").events();
    assert_eq!(
        Vec::from_iter(volumes.iter().map(|it| it["backedUpAt"].is_string())),
        [false, true]
    );
    cluster
        .call("backup verify --backup-key key")
        .expect_code(HOST_FAILED)
        .expect_text("the backup lacks it");
    set_labels(cluster, &format!("{}, {others}", dump("cat absent | gzip")));
    cluster.call("backup now").expect_code(HOST_FAILED).expect_text("absent");
}

#[test]
fn an_import_takes_neither_a_shrunken_dump_nor_a_second_volume_unasked() {
    let cluster = &start(&dump("seq 90000 | sed s/.*/start/"));
    cluster.call("backup now").expect_code(0);
    cluster
        .call("backup verify --backup-key key")
        .expect_code(HOST_FAILED)
        .expect_text("1 only read");
    cluster.call("status").expect_text("is not verified");
    let import = || cluster.call("volume import store --backup-key key");
    import().expect_code(REFUSED).expect_text("--allow empty-volumes");

    set_labels(
        cluster,
        &(dump("echo start; echo start") + ", MESOFORM_BACKUP_VOLUMES: other=none"),
    );
    cluster.call("backup now").expect_code(HOST_FAILED).expect_text("has shrunk");
    import().expect_code(REFUSED).expect_text("--allow shrunken-backup");
    cluster.call("backup accept store").expect_code(0);
    import().expect_code(0);
    cluster.expect_starts(3, 2);
}

#[test]
fn an_archive_with_which_the_app_crashes_is_undone() {
    let cluster = &start("MESOFORM_BACKUP: stop");
    cluster.await_output("backup list", |text| text.contains("/store\n") && text.contains("next:"));
    cluster.call("app exec store -- touch data/damaged").expect_code(0);
    cluster.call("backup now").expect_code(0);
    cluster.call("app exec store -- rm data/damaged").expect_code(0);
    let strict = STORE
        .replace("cmd: ", "cmd: test -e data/damaged && exit 3; ")
        .replace("'true'", "'test ! -e data/damaged'");
    cluster.deploy_text(&strict).expect_code(0);
    cluster
        .call("volume import store --backup-key key")
        .expect_code(HOST_FAILED)
        .expect_text("status 3")
        .expect_text("with its old data again");
    cluster.expect_starts(5, 5);
}

#[test]
fn a_volume_without_a_label_is_saved_or_named() {
    let cluster = &start("MESOFORM_BACKUP_VOLUMES: other=none");
    cluster.call("backup now").expect_code(0).expect_text("with all volumes");
    let exec = |script: &str| cluster.call(&format!("app exec store -- {script}")).expect_code(0);
    cluster.expect_starts(1, 1);
    exec("rm data/starts other/starts");
    cluster.call("volume import store --backup-key key").expect_code(0);
    cluster.expect_starts(2, 1);

    schedule(cluster, "--volumes labelled").expect_code(0);
    schedule(cluster, "").expect_text("with the labelled volumes");
    cluster.call("status").expect_code(0).expect_text("the volumes of /store are in no backup");
    cluster.call("backup now").expect_code(0);
    let count = |text: &str| text.matches("/store\n").count();
    let before = count(&cluster.call("backup list").stdout);
    schedule(cluster, "--volumes all").expect_code(0);
    cluster.await_output("backup list", |text| count(text) > before && text.contains("next:"));

    schedule(cluster, "--volumes labelled").expect_code(0);
    set_labels(cluster, "MESOFORM_BACKUP: none");
    assert!(!cluster.call("status").stdout.contains("in no backup"));
}

#[test]
fn a_database_that_changes_during_a_live_copy_is_a_problem() {
    let cluster = &start("MESOFORM_BACKUP: live");
    let writer = STORE.replace(
        "exec sleep 1000",
        "printf 'SQLite format 3\\0' >data/shop; while :; do touch data/shop; done",
    );
    let deploy = |method| {
        cluster
            .deploy_text(&format!("{writer}labels: {{MESOFORM_BACKUP: {method}}}"))
            .expect_code(0)
    };
    deploy("live");
    // A copy may be so quick that no write falls into it.
    cluster.await_output("backup now", |text| text.contains("/store (inconsistent)"));
    cluster
        .call("status")
        .expect_code(HOST_FAILED)
        .expect_text("shop in the volume data is a file of a database");
    cluster.call("backup verify --backup-key key").expect_code(HOST_FAILED);
    deploy("snapshot");
    cluster.call("backup now").expect_code(0);
    cluster.call("status").expect_code(HOST_FAILED).expect_text("has failed when it was loaded");
    cluster.call("backup verify --backup-key key").expect_code(0);
    cluster.call("status").expect_code(0);
}
