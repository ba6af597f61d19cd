//! What a team does after the guide.

use super::{TIMEOUT, code_blocks, expect_message, follow_guide, shell};
use mesoform_tests::{Rig, Terminal, eventually};
use serde_json::Value;
use std::fs;

const COMPOSE_PAGE: &str = include_str!("../../../docs/apps/compose.md");

#[test]
fn team_adds_a_job_and_changes_its_password_long() {
    follow_guide("first_month", |rig, _| {
        // The guide's import has restarted the database.
        eventually("all checks pass again", TIMEOUT, || rig.mesoform(&["status"]).success());
        let mistyped = r"sed '/MESOFORM_PRE_DEPLOY/a\        HAPROXY_0_AUTH: a:b:$salt' compose.yaml >auth.yaml && mesoform app deploy auth.yaml";
        shell(rig, mistyped).expect_refused().expect_output("close-ports");
        release_with_a_job(rig);
        drain_the_database(rig);
        change_the_password(rig);
        return_to_the_first_copy(rig);
        suspend_the_database(rig);
        let copy = "sed 's|$COMPOSE_PROJECT_NAME|shop|' compose.yaml >copy.yaml && mesoform app deploy copy.yaml -p copy --check";
        shell(rig, copy)
            .expect_output("is also the password of /shop/db")
            .expect_no_output("ENTRYPOINT");
    });
}

fn release_with_a_job(rig: &Rig) {
    let job = code_blocks(COMPOSE_PAGE).find_map(|it| it.strip_prefix("yaml\n# nightly.yml"));
    fs::write(rig.dir().join("nightly.yml"), job.unwrap()).unwrap();
    let run = |script| shell(rig, script).expect_success();
    let expect_report = |text| run("mesoform job run shop-nightly --wait").expect_output(text);
    run("mesoform compose -f compose.yaml -f nightly.yml up -d");
    expect_report("1 orders");
    run("sed -i \"s/' orders'/' sales'/\" shop/nightly");
    run("mesoform app deploy compose.yaml --check")
        .expect_output("shop-nightly keeps another build");
    run("mesoform app deploy compose.yaml nightly.yml").expect_no_output("another build");
    expect_report("1 sales");
    run("mesoform app rollback shop");
    expect_report("1 orders");
}

/// The health check of `web` needs the database.
fn drain_the_database(rig: &Rig) {
    rig.mesoform(&["app", "scale", "shop/web", "3"]).expect_success();
    let volumes = rig.mesoform(&["volume", "list", "--output", "json"]).events();
    let host = volumes[0]["host"].as_str().unwrap();
    rig.mesoform(&["drain", host]).expect_refused().expect_output("/shop/db would stop until");
    rig.mesoform(&["drain", host, "--yes", "--timeout", "100"]).expect_success();
    rig.mesoform(&["undrain", host]).expect_success();
    eventually("the app answers", TIMEOUT, || {
        shell(rig, "curl -f https://shop.example.com").success()
    });
}

fn change_the_password(rig: &Rig) {
    let get = || shell(rig, "curl -fsS https://shop.example.com");
    shell(rig, "echo second | mesoform secret set shop/db")
        .expect_success()
        .expect_output("only at its first start");
    let mut psql = Terminal::start(
        rig,
        &["app", "exec", "shop/db", "--", "psql", "-U", "postgres", "-c", r"\password"],
    );
    for prompt in ["Enter new password", "Enter it again"] {
        psql.expect_output(prompt);
        psql.type_keys("second\n");
    }
    psql.expect_exit(0);
    let warning = "/shop/web answers most requests with a server error";
    eventually("the errors are noticed", TIMEOUT, || {
        !get().success() && rig.mesoform(&["alerts"]).has_output(warning)
    });
    expect_message(rig, warning);
    rig.mesoform(&["status"]).expect_output(warning);
    rig.mesoform(&["app", "restart", "shop"]).expect_success();
    eventually("the app has the new password", TIMEOUT, || get().text() == "tea");

    shell(rig, "mesoform volume import shop/db --backup-key backup.key")
        .expect_success()
        .expect_output("app run /shop/web --migration");
    rig.mesoform(&["app", "run", "shop/web", "--migration"]).expect_success();
    eventually("the older backup has left the password alone", TIMEOUT, || get().text() == "tea");
}

fn return_to_the_first_copy(rig: &Rig) {
    let copies = || rig.mesoform(&["volume", "list", "--output", "json"]).expect_success().events();
    let backup_time =
        || copies().iter().find_map(|it| Some(it["backedUpAt"].as_str()?.to_owned())).unwrap();
    let of_first_copy = backup_time();
    rig.mesoform(&["backup", "now"]).expect_success();
    assert_ne!(backup_time(), of_first_copy);
    let first: Value = copies().into_iter().find(|it| it["history"]["origin"].is_null()).unwrap();
    rig.mesoform(&["volume", "use", first["instance"].as_str().unwrap()]).expect_success();
    assert_eq!(backup_time(), of_first_copy);
}

fn suspend_the_database(rig: &Rig) {
    rig.mesoform(&["app", "scale", "shop/db", "2"])
        .expect_refused()
        .expect_output("--allow run-twice");
    rig.mesoform(&["app", "scale", "shop/db", "0"]).expect_success();
    rig.mesoform(&["backup", "now"]).expect_success();
    shell(rig, "mesoform volume import shop/db --backup-key backup.key").expect_success();
    eventually("the cause is named", TIMEOUT, || {
        rig.mesoform(&["status"]).has_output("it depends on /shop/db")
    });
}

#[test]
fn team_keeps_uploads_and_moves_them_long() {
    const FILE: &str = r#"
name: files
services:
  web: &web
    build: .
    command: [sleep, "1000"]
    stop_grace_period: 1s
    volumes: ["uploads:/uploads", "cache:/cache"]
    x-mesoform: {labels: {MESOFORM_PRE_DEPLOY: touch /uploads/migrated}}
  worker: {<<: *web, volumes: ["uploads:/uploads"], x-mesoform: {}}
volumes: {uploads: , cache: }
"#;
    const DOCKERFILE: &str =
        "FROM base\nRUN mkdir /uploads && chown 1234 /uploads\nCOPY . /app\nUSER 1234\n";
    follow_guide("uploads", |rig, hosts| {
        let run = |script: &str| shell(rig, script).expect_success();
        run("mkdir files && cp backup.key files/");
        fs::write(rig.dir().join("files/compose.yaml"), FILE).unwrap();
        fs::write(rig.dir().join("files/Dockerfile"), DOCKERFILE).unwrap();
        run("mesoform app deploy files/compose.yaml");
        run("mesoform app exec files/web -- ls /app")
            .expect_output("compose.yaml")
            .expect_no_output("backup.key");
        shell(rig, "mesoform volume move files/worker")
            .expect_refused()
            .expect_output("belong to /files/shared-volumes");

        for (number, host) in hosts.iter().enumerate() {
            host.run(&format!(
                "sed -i -E 's/^(mesoform-task:x):[0-9]+/\\1:70{number}/' /etc/passwd"
            ))
            .expect_success();
        }
        run("mesoform volume move files/shared-volumes")
            .expect_output("pulling mesoform.internal/files-worker");
        run("mesoform app exec files/worker -- mv /uploads/migrated /uploads/moved");
    });
}
