//! A Compose project after its first deployment: updates, lost hosts, new images, and the commands for the whole project.

use mesoform_tests::{Cluster, Request, Rig, Run, Terminal, eventually, with_background};
use std::fs;
use std::sync::atomic::Ordering;
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(240);
const SETTINGS: &str = "[all:vars]\nmesoform_overlay=yes\nmesoform_safeguards=yes\n";
const WITH_NGINX: &str = r#"
services:
  proxy:
    build: nginx
    command: [/usr/sbin/nginx, -e, stderr, -c, /nginx.conf]
    volumes: ["./nginx.conf:/nginx.conf:ro"]
    ports: ["8000:80"]
    depends_on: [web]
    deploy: {placement: {constraints: [node.hostname == h1]}}
  web:
    image: debian:12
    init: true
    # It listens on the address of its own name, which wget prints.
    command: [sh, -c, "echo v1 | serve $$(wget -O- web:1 2>&1 | grep -om1 '10[.][0-9.]*'):8000"]
    deploy: {placement: {constraints: [node.hostname != h1]}}
  client:
    image: debian:12
    init: true
    command: sleep 100000
    deploy: {mode: global}
"#;
const NGINX_SETTINGS: &str = "daemon off; user root; pid /tmp/pid; events {} http { access_log off; proxy_connect_timeout 3s; server {
    location / { proxy_pass http://web:8000; }
    location /again { resolver 127.0.0.11; set $web http://web:8000/; proxy_pass $web; }
} }";
const PACK_NGINX: &str = r"mkdir -p shop/nginx/var/lib/nginx && cd shop/nginx && tar -chf files.tar var/lib/nginx /usr/sbin/nginx $(ldd /usr/sbin/nginx | grep -o '/lib[^ ]*') && \
    printf 'FROM debian:12\nADD files.tar /\nHEALTHCHECK --interval=2s CMD true\n' >Dockerfile";
const WITH_DATA: &str = r#"
services:
  my_api:
    image: REGISTRY/tool
    restart: "no"
    command: [sh, -c, "trap 'exit 0' TERM; while sleep 0.2; do :; done"]
    volumes: ["rows:/rows"]
    x-mesoform: {secrets: {KEY: key}, labels: {MESOFORM_BACKUP: stop}}
volumes: {rows: }
"#;
const WITH_OWNERS: &str = r#"
services:
  migrate: {image: "debian:12", command: [sh, -c, "echo migrated $$((6 * 7))"]}
  web:
    image: debian:12
    init: true
    command: sleep 9999
    depends_on: {migrate: {condition: service_completed_successfully}}
  files: {image: "debian:12", init: true, command: sleep 9999, volumes: ["./content:/content"]}
x-mesoform: {paths: {./content: copy}}
"#;

fn deploy(rig: &Rig, cluster: &Cluster<'_>, file: &str, options: &[&str]) -> Run {
    fs::create_dir_all(rig.dir().join("shop")).unwrap();
    fs::write(rig.dir().join("shop/compose.yaml"), file).unwrap();
    cluster.run(&[&["app", "deploy", "shop/compose.yaml"], options].concat())
}

fn exec(cluster: &Cluster<'_>, id: &str, script: &str) -> Run {
    cluster.run(&["app", "exec", id, "--", "sh", "-c", script])
}

#[test]
fn unchanged_nginx_follows_its_backend_long() {
    let Some(rig) = &Rig::with_binary("nginx_follows_backend") else { return };
    let (_registry, [h1, _], h3) =
        (rig.start_registry(), &rig.docker_hosts(["h1", "h2"]), rig.current_podman_host("h3", &[]));
    h3.boot();
    h3.lend_engine(rig.dir(), "podman");
    rig.run("sh", &["-c", PACK_NGINX]).expect_success();
    fs::write(rig.dir().join("shop/nginx.conf"), NGINX_SETTINGS).unwrap();
    let cluster = &rig.cluster(&format!("[masters]\nh1\n[agents]\nh[1:3]\n{SETTINGS}"));
    cluster.up().expect_success();
    deploy(rig, cluster, WITH_NGINX, &["--open", "proxy"]).expect_success();
    cluster.app("/shop/proxy").expect_healthy(1);
    let get = |path: &str| rig.http(&Request::get(&format!("http://{}:8000/{path}", h1.address())));
    let proxy = cluster.app("/shop/proxy").tasks();
    assert_eq!([get("").body, get("again").body], ["v1\n"; 2]);

    let (_, statuses) = with_background(
        |stop| {
            Vec::from_iter(
                std::iter::repeat_with(|| get("").status)
                    .take_while(|_| !stop.load(Ordering::Relaxed)),
            )
        },
        || {
            deploy(rig, cluster, &WITH_NGINX.replace("v1", "v2"), &["--service", "web"])
                .expect_success();
            assert_eq!(get("").body, "v2\n");
            cluster.run(&["app", "rollback", "shop"]).expect_success();
            cluster.run(&["app", "restart", "shop/web"]).expect_success();
        },
    );
    assert!(statuses.len() > 20 && statuses.iter().all(|it| *it == 200), "{statuses:?}");
    rig.log(&format!("three changes have lost none of {} requests", statuses.len()));

    let backend = rig.find(&cluster.app("/shop/web").tasks()[0].host).unwrap();
    for is_filtered in [0, 1] {
        backend
            .run(&format!("echo {is_filtered} >/proc/sys/net/bridge/bridge-nf-call-iptables"))
            .expect_success();
        for client in cluster.app("/shop/client").expect_running(3) {
            eventually(&format!("{} reaches the service", client.host), PATIENCE / 4, || {
                exec(
                    cluster,
                    &client.id,
                    "timeout 3 wget -qO- web:8000 && nslookup -type=a web. 127.0.0.11",
                )
                .success()
            });
        }
    }
    backend.kill();
    let time = eventually("nginx reaches only the replacement", PATIENCE, || {
        (0..20).all(|_| get("").body == "v1\n")
    });
    rig.log(&format!("nginx has recovered {time:?} after the power cut"));
    assert_eq!(cluster.app("/shop/proxy").tasks(), proxy);
    h1.run("systemctl stop mesoform-scheduler mesoform-master mesoform-agent").expect_success();
    assert_eq!([get("").body, get("again").body], ["v1\n"; 2]);
}

#[test]
fn project_keeps_its_image_its_data_and_its_backups_long() {
    let Some(rig) = &Rig::with_binary("project_keeps_its_data") else { return };
    let (_mirror, [h1]) = (rig.start_registry(), &rig.docker_hosts(["h1"]));
    let registry = rig.start_registry_on(h1);
    let push = |version| {
        h1.run(&format!(r"printf 'FROM debian:12\nENV VERSION={version}' | docker build -qt {registry}/tool - && docker push {registry}/tool")).expect_success()
    };
    let (cluster, file) = (
        &rig.cluster(&format!("[masters]\nh1\n[agents]\nh1\n{SETTINGS}")),
        WITH_DATA.replace("REGISTRY", &registry),
    );
    let run = |line: &str| cluster.run(&Vec::from_iter(line.split(' '))).expect_success();
    let expect = |service: &str, version| {
        eventually("the service has its image, its secret and its rows", PATIENCE, || {
            exec(cluster, service, "echo $VERSION $KEY $(cat /rows/all)").text()
                == format!("{version} sesame row")
        })
    };
    cluster.up().expect_success();
    push(1);
    fs::write(rig.dir().join("key"), "sesame").unwrap();
    run("secret set key --file key");
    // A restore sets the values of a backup in this way.
    cluster
        .call_api("PUT", "/mesoform/secrets/blank", Some(r#"{"value": "\n"}"#))
        .expect_status(200);
    deploy(rig, cluster, &file, &[]).expect_success().expect_output("stays on one host for rows");
    exec(cluster, "shop/my_api", "echo row >/rows/all; echo written >/proc/1/fd/1")
        .expect_success();
    eventually("the project has logs", PATIENCE, || {
        run("app logs shop").stdout.starts_with("my-api ")
    });

    push(2);
    h1.run("systemctl kill --signal STOP registry").expect_success();
    deploy(rig, cluster, &file, &[]).expect_success().expect_output("unchanged");
    run("app restart shop");
    expect("shop/my_api", 1);
    h1.run("systemctl kill --signal CONT registry").expect_success();
    deploy(rig, cluster, &file, &["--pull"]).expect_success();
    expect("shop/my_api", 2);
    run("app show shop").expect_output("/tool@sha256:").expect_output("volume.rows");

    // Docker asks the container to stop, and it ends with 0.
    let before = cluster.app("/shop/my-api").tasks();
    h1.run("systemctl restart docker").expect_success();
    expect("shop/my_api", 2);
    assert_ne!(cluster.app("/shop/my-api").tasks(), before);

    run("down --keep-data --yes");
    cluster.up().expect_success();
    expect("shop/my_api", 2);

    h1.run("install -d -o mesoform-scheduler /mnt/backups").expect_success();
    run("backup schedule /mnt/backups --backup-key backup.key");
    cluster
        .run(&["backup", "schedule", "/mnt/backups", "--backup-key", "other.key"])
        .expect_refused();
    assert!(!rig.dir().join("other.key").exists());
    cluster.run(&["app", "scale", "shop/my_api", "2"]).expect_refused().expect_output("run-twice");
    run("app scale shop/my_api 2 --allow run-twice");
    cluster.app("/shop/my-api").expect_running(2).iter().for_each(|task| _ = expect(&task.id, 2));
    run("backup now");
    deploy(rig, cluster, &file.replace("my_api", "api"), &["--remove-orphans"]).expect_success();
    exec(cluster, "shop/api", "rm /rows/all").expect_success();
    run("volume import shop/api --backup-key backup.key");
    let copies = run("volume list --output json").events();
    let live =
        copies.iter().find(|it| it["state"] != "replaced").unwrap()["instance"].as_str().unwrap();
    cluster
        .run(&["volume", "wipe", "shop/my-api", live, "--yes"])
        .expect_refused()
        .expect_output("wipe-current-copy");
    expect("shop/api", 2);

    // Staging pushes the same tag.
    h1.lend_engine(rig.dir(), "docker");
    let pushed = "{name: own, services: {db: {image: own, init: true, command: sleep 9999}, seed: {image: 'debian:12', command: 'true', depends_on: [db], x-mesoform: {once: true}}}}";
    for build in 1..=2 {
        h1.run(&format!(r"printf 'FROM debian:12\nENV BUILD={build}' | docker build -qt own -"))
            .expect_success();
        run("image push own");
        deploy(rig, cluster, pushed, &[]).expect_success().expect_no_output("/own/db: unchanged");
    }
    run("app restart own/seed").expect_output("--migration");
    run("app run own/seed --migration");
    for name in ["own", "staging"] {
        h1.run(&format!(r"printf 'FROM debian:12\nENV FOR={name}' | docker build -qt own -"))
            .expect_success();
        deploy(rig, cluster, pushed, &["--push", "-p", name]).expect_success();
    }
    deploy(rig, cluster, pushed, &[])
        .expect_output("keeps its own")
        .expect_output("/own/seed: unchanged");
    h1.run(r"printf 'FROM own' | docker build -qt debian:12 -").expect_success();
    run("image push debian:12");
    deploy(rig, cluster, pushed, &[])
        .expect_output("stores another debian:12")
        .expect_output("/own/seed: unchanged");
    let failing = "{name: job, services: {job: {image: 'debian:12', command: [sh, -c, exit 3], restart: 'no', profiles: [x]}}}";
    deploy(rig, cluster, failing, &["--service", "job"])
        .expect_problem()
        .expect_output("has failed on h1, and is not restarted");
    run("compose -p job ps -a").expect_output("Exited (3)");

    let never = "services: {web: {image: example/webapp:v1, pull_policy: never}}";
    deploy(rig, cluster, never, &[]).expect_refused().expect_output("its pull_policy is never");
}

#[test]
fn failover_needs_no_registry_long() {
    let Some(rig) = &Rig::with_binary("failover_needs_no_registry") else { return };
    let (_mirror, [h1, h2, h3]) = (rig.start_registry(), &rig.docker_hosts(["h1", "h2", "h3"]));
    let image = format!("{}/tool", rig.start_registry_on(h1));
    h1.run(&format!(
        r"printf 'FROM debian:12\nENV A=1' | docker build -qt {image} - && docker push {image}"
    ))
    .expect_success();
    let cluster = &rig.cluster(&format!("[masters]\nh1\n[agents]\nh[2:3]\n{SETTINGS}"));
    cluster.up().expect_success();
    let file = format!("services: {{web: {{image: '{image}', init: true, command: sleep 9999}}}}");
    deploy(rig, cluster, &file, &[]).expect_success();
    let is_on_h2 = cluster.app("/shop/web").expect_running(1)[0].host == "h2";
    let (first, other) = if is_on_h2 { (h2, h3) } else { (h3, h2) };
    eventually("the other host has the image", PATIENCE / 4, || {
        other.run("docker images --digests").has_output(&image)
    });
    h1.run("systemctl stop registry").expect_success();
    first.kill();
    eventually("the other host runs the app", PATIENCE, || {
        other.run("docker ps").has_output("sleep 9999")
    });
}

#[test]
fn owners_and_output_arrive_unchanged_long() {
    let Some(rig) = &Rig::with_binary("owners_and_output") else { return };
    let _hosts = (rig.start_registry(), rig.docker_hosts(["h1"]));
    let cluster = &rig.cluster(&format!("[masters]\nh1\n[agents]\nh1\n{SETTINGS}"));
    cluster.up().expect_success();
    let script = "mkdir -p shop/content/uploads && cd shop/content && touch uploads/old && chown -R 1234:1235 uploads";
    rig.run("sh", &["-c", script]).expect_success();
    fs::write(rig.dir().join("shop/compose.yaml"), WITH_OWNERS).unwrap();
    let inventory = cluster.inventory().to_str().unwrap();
    let mut terminal =
        Terminal::start(rig, &["app", "deploy", "shop/compose.yaml", "-i", inventory]);
    terminal.expect_output("migrated 42");
    terminal.expect_output("finished in");
    terminal.expect_exit(0);
    exec(cluster, "shop/files", "echo $(ls -nd /content/uploads)").expect_output(" 1234 1235 ");

    let print = r"head -c 40000 /dev/zero | tr '\0' x; printf '\r\n\001\002 no line break'";
    let run = cluster.run(&["app", "run", "shop/web", "--", "sh", "-c", print]).expect_success();
    assert!(run.stdout == "x".repeat(40_000) + "\r\n\x01\x02 no line break", "{}", run.stdout);
}

/// The cluster has no safeguards.
#[test]
fn compose_pulls_builds_and_undoes_long() {
    let Some(rig) = &Rig::with_binary("compose_pulls_and_builds") else { return };
    let (_mirror, [h1]) = (rig.start_registry(), &rig.docker_hosts(["h1"]));
    let registry = rig.start_registry_on(h1);
    let push = |version| {
        h1.run(&format!(r"printf 'FROM debian:12\nENV VERSION={version}' | docker build -qt {registry}/tool - && docker push {registry}/tool")).expect_success()
    };
    rig.cluster_named(
        "hosts.ini",
        "[masters]\nh1\n[agents]\nh1\n[all:vars]\nmesoform_overlay=yes\n",
    )
    .up()
    .expect_success();
    h1.lend_engine(rig.dir(), "docker");
    let write = |command: &str| {
        let file = format!(
            "name: shop\nservices:\n  tool: {{image: '{registry}/tool', init: true, command: sleep 9999}}\n  \
             web: {{build: web, init: true, restart: always, command: '{command}', depends_on: [tool]}}\n  \
             lost: {{image: '{registry}/absent', profiles: [x]}}"
        );
        fs::write(rig.dir().join("compose.yaml"), file).unwrap();
    };
    let try_line = |line: &str| rig.mesoform(&Vec::from_iter(line.split(' ')));
    let run = |line: &str| try_line(line).expect_success();
    let expect = |service: &str, version: &str| {
        run(&format!("compose exec {service} sh -c set"))
            .expect_output(&format!("VERSION='{version}'"));
    };
    let edit = |version| {
        fs::write(
            rig.dir().join("web/Dockerfile"),
            format!("FROM debian:12\nENV VERSION={version}"),
        )
        .unwrap();
    };
    fs::create_dir(rig.dir().join("web")).unwrap();
    push(1);
    edit(1);
    write("sleep 9999");
    run("compose up -d --build --quiet-build").expect_no_output("Step 1");

    push(2);
    run("compose up -d");
    expect("tool", "1");
    run("compose pull --include-deps --ignore-buildable web")
        .expect_output("the next `up` deploys it");
    expect("tool", "1");
    run("compose up -d");
    expect("tool", "2");
    run("compose rollback");
    run("compose up -d");
    expect("tool", "1");
    try_line("compose --profile x pull").expect_refused().expect_output("absent");
    assert_eq!(run("compose --profile x pull -q --ignore-pull-failures").stdout, "");
    push(3);
    run("compose up -d --pull always tool");
    expect("tool", "3");

    edit(2);
    run("compose up -d --no-build");
    expect("web", "1");
    run("compose build --no-cache --with-dependencies web").expect_no_output("Using cache");
    run("compose build -q --pull").expect_no_output("Step 1");
    try_line("compose run --rm web true").expect_refused().expect_output("has a later build");
    run("compose up -d --no-build --remove-orphans");
    run("compose run --rm web true");
    expect("web", "2");

    edit(3);
    write("false");
    try_line("compose up -d").expect_problem().expect_output("as before the release");
    expect("web", "2");
}
