//! The everyday lines print the same, and have the same exit codes. The habits that would harm a cluster do nothing.

use mesoform_tests::{Cluster, Host, Rig, Run, eventually};
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(60);
const FILE: &str = r#"
name: lines
x-service: &service {image: "debian:12", init: true, stop_grace_period: 1s}
services:
  web:
    <<: *service
    command: [sh, -c, "echo one; echo web has $$A; until rm /tmp/crash 2>/dev/null; do sleep 0.2; done; echo panic; exit 1"]
    restart: always
    environment: {A: "${A:-the default}"}
    depends_on: {db: {condition: service_started}, migrate: {condition: service_completed_successfully}}
  migrate: {<<: *service, command: echo migrated}
  db:
    <<: *service
    command: [sh, -c, "echo db has $$B; echo stored | serve 80"]
    environment: {B: "${B:-1}"}
    volumes: ["rows:/rows"]
  tool: {<<: *service, entrypoint: [sh, -c], command: ["echo tool; exit 3"], scale: 0, profiles: [debug]}
  worker:
    <<: *service
    command: [sh, -c, "trap 'sleep 3; wget -qO /last/answer db; exit' TERM; while sleep 0.2; do :; done"]
    stop_grace_period: 20s
    volumes: ["last:/last"]
    depends_on: [db]
    profiles: [debug]
volumes: {rows: , last: }
"#;

/// Scripts for `sh`. `$YES`, `$SHARE` and `$DELETE` are the consent that only mesoform needs. Those that end with
/// `>&2` are changes, whose output is not compared.
const LINES: &[&str] = &[
    "compose config -q && compose config --services | sort && compose --profile debug config --volumes | sort && compose config --profiles",
    "compose --profile debug config --images | sort -u; compose config --format json db | grep -c sleep",
    "compose -f compose.yaml -p other --env-file other.env config | grep -c 'other$'",
    "cd / && compose --project-directory $OLDPWD --ansi never --progress plain config --services | sort",
    "compose --dry-run up -d db >&2; compose up -d --dry-run db >&2; compose ps -q",
    "compose up -d --wait --wait-timeout 100 --quiet-pull --no-build -y >&2",
    "compose ps --services | sort; compose ps -q web | wc -l; compose ls -q; compose ls --filter name=x -q",
    "compose ps --no-trunc --format json db | grep -o '\"State\":\"[a-z]*\"'; compose ls --format json | grep -o 'running(2)'",
    "until compose logs web | grep -q has; do :; done; compose logs --no-log-prefix --no-color web",
    "compose logs --no-log-prefix -n 1 web db | sort; compose logs -t --since 1h web | wc -l; compose logs --until 1h web",
    "compose logs migrate | grep -c migrated; compose ps -a migrate | grep -o 'Exited (0)'",
    "compose exec -u 1234 -w /tmp -e A=2 -e HOME web sh -c 'id -u; pwd; echo $A; exit 7'",
    "echo row | compose exec -T db sh -c 'cat >>/rows/all' && compose exec db cat /rows/all",
    "compose run --rm --no-deps -T -u 1234 -w /tmp -e A=2 web sh -c 'id -u; pwd; echo $A; exit 7'",
    "compose run --rm --entrypoint 'echo first' web second; compose run --rm --entrypoint pwd web",
    "compose run --rm $SHARE db cat /rows/all",
    "compose run -d --rm $SHARE db touch /rows/later >&2; until compose exec db rm /rows/later; do :; done",
    "compose cp sent db:/rows && compose cp sent db:/rows/copy && compose cp sent/. db:/tmp && compose cp -a sent/a db:/rows/b",
    "compose exec db sh -c 'find /rows /tmp/a /tmp/inner | sort; stat -c %u /rows/b'",
    "mkdir got; compose cp db:/rows/copy got; compose cp db:/rows/copy got/new; compose cp db:/rows/b got/c; \
     compose cp db:/rows/copy/. got; grep -r . got | sort",
    "compose cp db:/rows/absent . || compose exec absent true || compose cp sent/a db:/absent/",
    "compose exec web touch /tmp/crash; until compose logs --no-log-prefix web | grep -c has | grep -q 2; do :; done; \
     compose logs --tail 50 web | grep -c panic",
    "compose scale --no-deps web=2 >&2",
    "echo 2 >two; compose cp --index 2 two web:/tmp; compose exec --index 2 web cat /tmp/two; compose exec --index 1 web cat /tmp/two",
    "until compose logs --index 2 web | grep -q has; do :; done; compose stats --no-stream --no-trunc --format json web | wc -l",
    "compose stop $YES web >&2; compose ps --services; compose ps --services --status exited | sort; compose ps -a --services | sort",
    "compose start --wait --wait-timeout 100 web >&2; compose ps -q --filter status=running web | wc -l",
    "A=new B=2 compose up -d --no-deps --scale web=1 web >&2; compose exec web sh -c 'echo $A'; compose exec db sh -c 'echo $B'",
    "compose exec db touch /tmp/old; compose up -d --force-recreate db >&2; compose exec db ls /tmp",
    "compose restart --no-deps db >&2; compose exec db cat /rows/all",
    "compose --profile debug up -d tool >&2; compose run --rm tool 'echo other'; compose run --rm tool",
    "compose down $YES web >&2; compose ps --services",
    "compose --profile debug up -d worker >&2; until compose exec worker wget -qO- db; do :; done",
    "compose --profile debug down $YES --remove-orphans >&2; compose ls -a -q",
    "compose up -d db >&2; compose exec db cat /rows/all",
    "compose up -d worker >&2; compose exec worker cat /last/answer; compose down $YES worker >&2",
    "compose down -v $YES $DELETE >&2; compose up -d >&2; compose exec db ls /rows",
];

pub fn compare(rig: &Rig, laptop: &Host, cluster: &Cluster<'_>) {
    prepare(&laptop.root().join("srv/lines"), "docker-compose");
    prepare_ours(rig, cluster);
    let mut differences = Vec::new();
    for line in LINES {
        let theirs = laptop.run(&format!("cd /srv/lines; PATH=$PWD:$PATH; {line}"));
        let ours = run_ours(rig, line);
        rig.log(&format!("{line}\n{}[exit {}]", ours.stdout, ours.code));
        if (theirs.code, &theirs.stdout) != (ours.code, &ours.stdout) {
            differences.push(format!("{theirs}\n{ours}"));
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n\n"));
}

fn prepare_ours(rig: &Rig, cluster: &Cluster<'_>) {
    let program = format!("$MESOFORM_BIN compose -i {}", cluster.inventory().display());
    prepare(&rig.dir().join("lines"), &program);
}

fn run_ours(rig: &Rig, line: &str) -> Run {
    let consent = "YES=--yes SHARE=--allow=run-twice DELETE=--delete-volumes";
    // The file reads these variables, and the shell that started the test may have them.
    rig.run("sh", &["-c", &format!("cd lines; unset A B; PATH=$PWD:$PATH {consent}; {line}")])
}

fn prepare(folder: &Path, program: &str) {
    fs::create_dir_all(folder.join("sent/inner")).unwrap();
    let script = format!("#!/bin/sh\nexec {program} \"$@\"\n");
    let files = [("compose.yaml", FILE), ("compose", &script), ("other.env", "A=other")];
    for (name, content) in files.into_iter().chain([("sent/a", "a\n"), ("sent/inner/b", "b\n")]) {
        fs::write(folder.join(name), content).unwrap();
    }
    fs::set_permissions(folder.join("compose"), fs::Permissions::from_mode(0o755)).unwrap();
    std::os::unix::fs::chown(folder.join("sent/a"), Some(1234), None).unwrap();
}

pub fn habits_do_no_harm(rig: &Rig, cluster: &Cluster<'_>) {
    let run = |line: &str| run_ours(rig, line);
    prepare_ours(rig, cluster);
    let laptop = "services: {web: {environment: {A: laptop, PASSWORD: dev}}}";
    fs::write(rig.dir().join("lines/compose.override.yaml"), laptop).unwrap();
    run("compose up -d").expect_refused().expect_output("--no-override");
    run("echo A=laptop >.env; compose --env-file other.env up -d --no-override && compose --env-file other.env up -d").expect_success().expect_output("is left out");
    let instances =
        run("compose exec db touch /rows/kept && compose ps -q").expect_success().stdout;
    for (line, cause) in [
        ("compose stop", "This stops on the cluster \"cluster\""),
        ("compose down", "This removes from the cluster \"cluster\""),
        ("compose down -v --yes", "--delete-volumes"),
        ("compose down --delete-volumes", "with its data"),
        ("compose run --rm db", "run-twice"),
        ("compose scale db=2", "run-twice"),
        ("compose --env-file .env run --rm web true", "its value of A is not"),
        (
            "echo '{}' >dev.yaml; COMPOSE_FILE=compose.yaml:dev.yaml compose --env-file other.env up -d",
            "COMPOSE_FILE names it",
        ),
        ("compose scale migrate=1", "is a migration"),
        ("$MESOFORM_BIN app scale lines/migrate 1 -i ../cluster.ini", "is a migration"),
        ("compose run --rm tool", "--scale tool=0"),
        ("compose run --rm web sh", "gets no input"),
        ("echo dump | compose run --rm web cat", "exec -T web cat"),
        ("compose up -d", "Add `--env-file other.env`"),
        ("compose up -d --scale db=2 || compose rollback", "is not running; nothing was changed"),
        ("compose up -V", "deletes no data"),
        ("compose --dry-run down --yes", "has a dry run"),
    ] {
        let refused = run(line).expect_output(cause);
        assert!(!refused.success(), "{refused}");
    }
    for line in [
        "compose --env-file other.env up --timestamps --no-color --no-log-prefix",
        "compose logs -f",
    ] {
        let mut attached = rig.start("sh", &["-c", &format!("cd lines; exec ./{line}")]);
        eventually("the output is followed", PATIENCE, || {
            attached.stdout().contains("web has other")
        });
        assert!(attached.is_running());
        attached.interrupt();
        attached.wait(PATIENCE).expect_code(130);
    }
    assert_eq!(run("compose exec db rm /rows/kept && compose ps -q").stdout, instances);
    run("compose config").expect_success().expect_no_output("PASSWORD");
    run("A=other compose up -d --allow missing-file").expect_success();
    run("compose up -d").expect_refused().expect_output("took A from its environment");
    run("compose down --yes").expect_success().expect_output("on the cluster \"cluster\"");
}
