//! A restore needs no help if a database pauses while it reads its dump, or if a service only has open ports.

use mesoform_tests::{Request, Rig, eventually};
use serde_json::json;
use std::fs;
use std::time::Duration;

const OPEN_SERVICE: &str =
    "{name: shop, services: {web: {image: 'example/webapp:v1', ports: ['8000:80']}}}";

#[test]
fn slow_reader_gets_its_dump_through_any_scheduler_long() {
    let Some(rig) = &Rig::with_binary("slow_reader_of_dump") else { return };
    let hosts = &rig.hosts(["h1", "h2", "h3"]);
    let cluster = &rig.cluster("[masters]\nh[1:3]\n[agents]\nh[1:3]\n");
    cluster.up().expect_success();
    // More than the buffers on its way can take.
    fs::write(rig.dir().join("dump"), vec![b'x'; 80_000_000]).unwrap();
    let token = cluster.run(&["token", "create", "import", "--access", "full"]).expect_success();
    fs::write(rig.dir().join("token"), token.stdout).unwrap();
    let app = json!({
        "cmd": "exec sleep 9999", "cpus": 0.1, "mem": 64,
        "container": { "type": "MESOS", "volumes": [{ "containerPath": "data", "mode": "RW", "persistent": { "size": 1 } }] },
        "labels": { "MESOFORM_BACKUP_COMMAND": "echo", "MESOFORM_RESTORE_COMMAND": "sleep 70; wc -c >&2" },
    });
    let ca = &cluster.operator_dir().join("ca.crt").display().to_string();
    std::thread::scope(|scope| {
        for host in hosts {
            let (id, url) =
                (format!("/{}", host.name()), format!("https://{}:8080", host.address()));
            cluster.create_app(&id, &app);
            cluster.app(&id).expect_running(1);
            cluster.app(&id).expect_unlocked();
            scope.spawn(move || {
                let import = ["volume", "import", &id, "dump", "--dump"];
                let access = ["--url", &url, "--ca-file", ca, "--token-file", "token"];
                rig.mesoform_with_timeout(
                    Duration::from_secs(300),
                    &[&import[..], &access].concat(),
                )
                .expect_success()
                .expect_output("says: 80000000");
            });
        }
    });
}

#[test]
fn service_with_open_ports_starts_on_a_new_host_long() {
    let Some(rig) = &Rig::with_binary("restore_with_open_ports") else { return };
    let Some(weed) = mesoform_skip::installed_by("seaweedfs.sh") else { return };
    let _servers = (rig.start_registry(), rig.start_s3(&weed));
    let [old, new] = &rig.docker_hosts(["old", "new"]);
    let start = |host| {
        let cluster = rig.cluster(&format!("[masters]\n{host}\n[agents]\n{host}\n[all:vars]\nmesoform_overlay=yes\nmesoform_safeguards=yes\n"));
        cluster.up().expect_success();
        cluster
    };
    let with_bucket = |command| {
        let script = format!(
            "AWS_ACCESS_KEY_ID=operator AWS_SECRET_ACCESS_KEY=right $MESOFORM_BIN {command} s3://safe/backups \
             --endpoint http://{}:8333 --backup-key backup.key -i cluster.ini",
            rig.operator_address()
        );
        rig.run("sh", &["-c", &script]).expect_success()
    };
    let cluster = start("old");
    fs::write(rig.dir().join("compose.yaml"), OPEN_SERVICE).unwrap();
    cluster.run(&["app", "deploy", "compose.yaml", "--open", "web"]).expect_success();
    with_bucket("backup schedule");
    cluster.run(&["backup", "now"]).expect_success();
    old.kill();
    fs::remove_dir_all(cluster.operator_dir()).unwrap();

    let cluster = start("new");
    with_bucket("restore --overwrite --yes")
        .expect_output("/shop/web opens its ports on a new host");
    let request = Request::get(&format!("http://{}:8000/", new.address()));
    eventually("the service answers", Duration::from_secs(120), || {
        rig.http(&request).status == 200
    });
    cluster.app("/shop/web").expect_running(1);
}
