//! The project in `compose_project/` gives the same answers under Docker Compose and under mesoform.

use crate::look_into_instances::local_url;
use mesoform_tests::{Answer, Cluster, Host, Request, Rig, Run, eventually, with_background};
use std::fs;
use std::sync::atomic::Ordering;
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(180);
const PROJECT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/stories/compose_project");
const INVENTORY: &str =
    "[masters]\nh[1:3]\n[agents]\nh[1:3]\n[all:vars]\nmesoform_domain=example.com\n";
const ANSWER: &str = "rows: good day\nreports: from the image from the folder start\napp good day sesame PORT= HOST=\n";
pub const BUILD_BASE: &str = r"mkdir /base && cd /base && export LD_LIBRARY_PATH=/opt/postgres/libraries && \
    tar -chf files.tar $(ldd /opt/postgres/bin/* | grep -o '[[:space:]]/lib[^ ]*' | sort -u) && tar -rf files.tar /opt/postgres && \
    printf 'FROM example/webapp:v1\nADD files.tar /\nENV PATH=/opt/postgres/bin:/usr/bin:/bin LD_LIBRARY_PATH=/opt/postgres/libraries\n' >Dockerfile && \
    docker build -q -t base .";

/// The operator's engine. The project is in `shop/` beside the inventory, and in `/srv/shop` of this host.
fn laptop(rig: &Rig) -> Host {
    let [laptop] = rig.docker_hosts(["laptop"]);
    laptop.install_postgres();
    laptop.run(BUILD_BASE).expect_success();
    laptop.lend_engine(rig.dir(), "docker");
    for folder in [rig.dir().join("shop"), laptop.root().join("srv/shop")] {
        rig.run("cp", &["-r", PROJECT, &folder.display().to_string()]).expect_success();
    }
    laptop
}

fn deploy(cluster: &Cluster<'_>, options: &[&str]) -> Run {
    cluster.run(&[&["app", "deploy", "shop/compose.yaml"], options].concat())
}

fn ask(rig: &Rig, balancer: &Host, project: &str, row: &str) -> Answer {
    rig.http(
        &Request::get(&format!("http://{}/cgi-bin/state?{row}", balancer.address()))
            .header(&format!("Host: proxy-{project}.example.com")),
    )
}

/// Through each master and each scheduler, whether it leads or not.
fn private_ports_are_forwarded(rig: &Rig, cluster: &Cluster<'_>, hosts: &[Host]) {
    let ca = cluster.operator_dir().join("ca.crt").display().to_string();
    fs::write(rig.dir().join("password"), cluster.credentials().split_once(':').unwrap().1)
        .unwrap();
    for (host, port) in hosts.iter().flat_map(|host| [(host, 5050), (host, 8080)]) {
        let url = format!("https://{}:{port}", host.address());
        let login = ["--url", &url, "--ca-file", &ca, "--token-file", "password"];
        let forward =
            rig.start_mesoform(&[&["app", "forward", "shop/web", "0:8000"], &login[..]].concat());
        let state = Request::get(&format!("{}cgi-bin/state", local_url(&forward)));
        assert_eq!(rig.http(&state).body, ANSWER, "{url}: {}", forward.stderr());
    }
}

fn exec_takes_the_options_of_docker(rig: &Rig, project: &str, hosts: &[Host]) {
    let compose =
        ["compose", "--inventory", "cluster.ini", "-f", "shop/compose.yaml", "-p", project];
    let exec = |options: &[&str]| {
        let command = ["web", "sh", "-c", "echo $(id -un) $(pwd) $PGUSER $GREETING"];
        rig.mesoform(&[&compose[..], &["exec"], options, &command].concat())
    };
    assert_eq!(exec(&[]).expect_success().stdout, "app / postgres good day\n");
    let custom = exec(&["-u", "root", "-w", "/www", "-e", "PGUSER=hunter2"]);
    assert_eq!(custom.expect_success().stdout, "root /www hunter2 good day\n");
    for (option, value) in [("-u", "stranger"), ("-w", "/nowhere")] {
        let refused = exec(&[option, value]).expect_output(value).expect_no_output("good day");
        assert!(!refused.success());
    }
    let logs = String::from_iter(hosts.iter().map(|host| host.run("journalctl -o cat").stdout));
    assert!(logs.contains("&user=root&workdir=/www") && !logs.contains("hunter2"));
}

#[test]
fn compose_file_runs() {
    let Some(rig) = Rig::with_binary("compose_file_runs") else { return };
    let Some(compose) = mesoform_skip::installed_by("compose.sh") else { return };
    let (_registry, hosts) = (rig.start_registry(), rig.docker_hosts(["h1", "h2", "h3"]));
    let laptop = laptop(&rig);
    fs::copy(compose, laptop.root().join("usr/local/bin/docker-compose")).unwrap();
    laptop.run("cd /srv/shop && docker build -q -t shop-app app && docker build -q -t shop-db db && docker-compose up -d --no-build").expect_success();
    let reference = Request::get(&format!("http://{}:8000/cgi-bin/state", laptop.address()));
    eventually("Docker Compose answers", PATIENCE, || rig.http(&reference).ok());
    assert_eq!(rig.http(&reference).body, ANSWER);
    laptop.run("cd /srv/shop && docker-compose down").expect_success();

    let cluster = &rig.cluster(&format!("{INVENTORY}mesoform_overlay=yes\n"));
    cluster.up().expect_success();
    let first = deploy(cluster, &["--publish", "proxy"]).expect_success();
    rig.log(first.text());
    first
        .expect_output("db: /data is kept as data")
        .expect_output("http://proxy-shop.example.com")
        .expect_no_output("db-shop.example.com");
    let get = |row: &str| ask(&rig, &hosts[0], "shop", row);
    eventually("the proxy answers", PATIENCE, || get("").ok());
    assert_eq!(get("").body, ANSWER);
    let tasks = || {
        ["proxy", "web", "worker", "db"].map(|name| cluster.app(&format!("/shop/{name}")).tasks())
    };
    let before = tasks();
    fs::write(rig.dir().join("shop/state/starts"), "changed").unwrap();
    deploy(cluster, &[])
        .expect_success()
        .expect_no_output("migration of")
        .expect_output("./state has changed since");
    assert_eq!(tasks(), before);
    private_ports_are_forwarded(&rig, cluster, &hosts);
    exec_takes_the_options_of_docker(&rig, "shop", &hosts);

    fs::write(rig.dir().join("shop/.env"), "GREETING='good day'\nRELEASE=2\n").unwrap();
    let (_, statuses) = with_background(
        |stop| {
            Vec::from_iter(
                std::iter::repeat_with(|| get("").status)
                    .take_while(|_| !stop.load(Ordering::Relaxed)),
            )
        },
        || deploy(cluster, &[]).expect_success(),
    );
    assert!(
        tasks()[1] != before[1]
            && statuses.len() > 5
            && statuses.iter().all(|status| *status == 200),
        "{statuses:?}"
    );
    rig.log(&format!("the update has lost none of {} requests", statuses.len()));

    get("saved").expect_status(200);
    hosts.iter().for_each(Host::kill);
    hosts.iter().for_each(Host::power_on);
    let after =
        ANSWER.replace("day\nreports", "day saved\nreports").replace("start", "start start");
    eventually("the rows and files are back after the reboot", PATIENCE, || get("").body == after);
}

#[test]
fn projects_are_apart_and_data_outlasts_changes_of_the_file_long() {
    let Some(rig) = Rig::with_binary("compose_projects") else { return };
    let (_registry, hosts) = (rig.start_registry(), rig.docker_hosts(["h1", "h2"]));
    let _laptop = laptop(&rig);
    let podman = rig.podman_host("h3");
    podman.boot();
    let cluster = &rig.cluster(INVENTORY);
    cluster.up().expect_success();
    deploy(cluster, &[]).expect_refused().expect_output("set mesoform_overlay=yes");

    let cluster = &rig.cluster(&format!("{INVENTORY}mesoform_overlay=yes\n"));
    cluster.up().expect_success();
    deploy(cluster, &["--check"])
        .expect_success()
        .expect_output("./state is kept as data; its content is copied once");
    deploy(cluster, &["--publish", "proxy"]).expect_success();
    let on_podman = String::from_iter(["web", "worker", "migrate", "db"].map(|name| {
        format!("  {name}: {{deploy: {{placement: {{constraints: [node.hostname == h3]}}}}}}\n")
    }));
    fs::write(rig.dir().join("podman.yaml"), format!("services:\n{on_podman}")).unwrap();
    deploy(cluster, &["podman.yaml", "--publish", "proxy", "--project-name", "other"])
        .expect_success();
    let get = |project, row| ask(&rig, &hosts[0], project, row).body;
    eventually("both projects answer", PATIENCE, || {
        get("shop", "") == ANSWER && get("other", "") == ANSWER
    });
    exec_takes_the_options_of_docker(&rig, "other", &hosts);
    let own = get("shop", "own");
    assert!((0..10).all(|_| get("other", "") == ANSWER && get("shop", "") == own) && own != ANSWER);

    cluster.run(&["volume", "move", "shop/worker"]).expect_success();
    deploy(cluster, &["--check"]).expect_success();
    cluster.run(&["volume", "export", "shop/worker", "old.tar", "--live"]).expect_success();
    rig.run(
        "sh",
        &["-c", "tar -xOf old.tar starts | sed '/^start$/d' >starts && tar -cf state.tar starts"],
    )
    .expect_success();
    cluster.run(&["volume", "import", "shop/worker", "state.tar"]).expect_success();
    eventually("the worker has started once with the imported file", PATIENCE, || {
        get("shop", "") == own
    });

    let seed = |more: &str| {
        // An empty volume would make the command fail.
        let text = format!(
            "services: {{seed: {{extends: {{file: compose.yaml, service: migrate}}, entrypoint: [test, -f, /opt/postgres/bin/psql], command: [], {more}}}}}"
        );
        fs::write(rig.dir().join("seed.yaml"), text).unwrap();
        deploy(cluster, &["seed.yaml"])
    };
    seed("").expect_success().expect_output("/shop/seed is finished");
    seed("volumes: [/opt/postgres/bin], x-mesoform: {once: true}").expect_success();

    let file = rig.dir().join("shop/compose.yaml");
    let original = fs::read_to_string(&file).unwrap();
    fs::write(&file, original.replace("  worker:", "  helper:")).unwrap();
    deploy(cluster, &[]).expect_refused().expect_output("add --remove-orphans");
    deploy(cluster, &["--remove-orphans"]).expect_success();
    eventually("the renamed service has its data", PATIENCE, || {
        get("shop", "") == own.replace("start", "start start")
    });
    fs::write(&file, &original).unwrap();
    deploy(cluster, &["--remove-orphans"]).expect_success();
    fs::write(
        &file,
        original
            .replace("  worker:\n", "  worker:\n    profiles: [x]\n")
            .replace("  proxy:", "  front:"),
    )
    .unwrap();
    deploy(cluster, &[]).expect_success().expect_output("no service for /shop/proxy;");
    deploy(cluster, &["--remove-orphans"]).expect_success();
    assert!(
        cluster.app("/shop/proxy").tasks().is_empty()
            && cluster.app("/shop/worker").tasks().len() == 1
    );

    cluster.run(&["app", "remove", "shop", "--yes"]).expect_success();
    fs::write(&file, original.replace("  worker:", "  helper:")).unwrap();
    deploy(cluster, &["--publish", "proxy"]).expect_success();
    eventually("the project has its data again", PATIENCE, || {
        get("shop", "") == own.replace("start", "start start start start")
    });
}

#[test]
fn compose_file_runs_in_a_local_cluster_long() {
    let Some(rig) = Rig::with_binary("compose_locally") else { return };
    let _registry = rig.start_registry();
    let laptop = laptop(&rig);
    fs::copy(std::env::var("MESOFORM_BIN").unwrap(), laptop.root().join("srv/mesoform")).unwrap();
    let as_user = "--uid=admin -p SupplementaryGroups=docker -p WorkingDirectory=/srv/shop";
    laptop.run(&format!("chown -R admin /srv/shop && systemd-run --unit=local {as_user} -p KillMode=mixed /srv/mesoform up")).expect_success();
    let run = |line: &str| {
        laptop.run(&format!("systemd-run -q --wait --pipe {as_user} /srv/mesoform {line}"))
    };
    eventually("the cluster is up", PATIENCE, || run("status").success());
    run("app deploy compose.yaml --publish proxy")
        .expect_success()
        .expect_output("http://proxy-shop.localhost:8088");
    let get = || laptop.run("curl -s http://proxy-shop.localhost:8088/cgi-bin/state").stdout;
    eventually("the proxy answers", PATIENCE, || get() == ANSWER);
    run("app restart shop/db").expect_success();
    eventually("the database is back", PATIENCE, || get() == ANSWER);
    laptop.run("systemctl stop local").expect_success();
    assert_eq!(laptop.run("docker ps -aq; docker network ls -qf name=mesoform").text(), "");
}
