//! Measures the backup and the import of a volume with 2 GB beside `restic`, on the same host and with the same server.
//! Then the same for the backup of a PostgreSQL under load, with its pauses.

#![allow(
    clippy::unwrap_used,
    clippy::print_stdout,
    reason = "benches print their results and stop at the first error"
)]

use mesoform_benches::{Sample, Table, runs};
use mesoform_tests::{Rig, eventually};
use serde_json::json;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

const TIMEOUT: Duration = Duration::from_secs(600);
const KEYS: &str = "AWS_ACCESS_KEY_ID=operator AWS_SECRET_ACCESS_KEY=right";
/// Half of it is random, like pictures, and half is rows of text.
const FILL: &str = "head -c 1GB /dev/urandom | split -b 10M - data/picture; \
    awk 'BEGIN { for (n = 0; ; n++) print n, \"customer\" int(rand() * 1e6) \"@example.com\", rand(), \"paid by card, shipped\" }' | \
    head -c 1GB | split -b 100M - data/table";

const POSTGRES: &str = "export PATH=/opt/postgres/bin:$PATH LD_LIBRARY_PATH=/opt/postgres/libraries PGHOST=127.0.0.1 PGUSER=postgres";
/// Checkpoints run all the time, so each file of the large table changes between the passes.
const SERVER: &str = "initdb -U postgres -A trust --no-locale data/main; \
    exec postgres -D data/main -k '' -c checkpoint_timeout=30 -c max_wal_size=128MB";
/// Each transaction changes four rows. The log has its latency in microseconds, with the time that it has waited for its turn.
const LOAD: &str = "pgbench --no-vacuum --rate 50 --client 4 --time 120 --log --log-prefix latencies | grep -E 'processed|failed' && \
    sort -nk 3 latencies* | tail -n 1 | awk '{ print \"slowest transaction:\", $3 / 1000, \"ms\" }'";

fn main() {
    let Some(rig) = Rig::new("bench backups") else { return };
    let Some(weed) = mesoform_skip::installed_by("seaweedfs.sh") else { return };
    let (_s3, [host]) = (rig.start_s3(&weed), rig.hosts(["h1"]));
    std::fs::copy("/usr/bin/restic", host.root().join("usr/bin/restic")).unwrap();
    let cluster = rig.cluster("[masters]\nh1\n[agents]\nh1\n");
    cluster.up().expect_success();
    let mesoform = |line: &str| {
        let line = format!(
            "{KEYS} MESOFORM_INVENTORY=cluster.ini {} {line}",
            std::env::var("MESOFORM_BIN").unwrap()
        );
        rig.start("sh", &["-c", &line]).wait(TIMEOUT).expect_success()
    };
    let deploy = |method: &str| {
        let volume = json!({ "containerPath": "data", "persistent": { "size": 2100 } });
        let app = json!({
            "id": "db", "cmd": "while :; do date +%s.%N >>data/ticks; sleep 0.2; done", "mem": 200,
            "container": { "type": "MESOS", "volumes": [volume] }, "labels": { "MESOFORM_BACKUP": method },
            "healthChecks": [{ "protocol": "COMMAND", "command": { "value": "true" }, "delaySeconds": 0 }],
        });
        std::fs::write(rig.dir().join("db.json"), app.to_string()).unwrap();
        mesoform("app deploy db.json");
    };
    let endpoint = format!("http://{}:8333", rig.operator_address());
    let place = format!("s3://safe/ours --endpoint {endpoint} --backup-key key");
    mesoform(&format!("backup schedule {place} --keep 1s --cron @yearly"));
    deploy("snapshot");
    cluster.run(&["app", "exec", "db", "--", "sh", "-c", FILL]).expect_success();

    let mut samples = BTreeMap::<_, [Sample; 2]>::new();
    let mut measure = |name, work: &dyn Fn()| {
        host.run("sync");
        let (began, busy) = (Instant::now(), cpu_time());
        work();
        let [time, cpu] = samples.entry(name).or_default();
        time.add(began.elapsed());
        cpu.add(cpu_time() - busy);
    };
    let restic_at = |folder: &str, line: &str| {
        host.run(&format!(
            "{KEYS} RESTIC_PASSWORD=x restic -q -r s3:{endpoint}/safe/{folder} {line}"
        ))
    };
    for run in 0..runs(1) {
        let restic = |line: &str| drop(restic_at(&format!("restic{run}"), line).expect_success());
        restic("init");
        measure("restic backup", &|| restic("backup /var/lib/mesoform/agent/volumes"));
        measure("restic restore", &|| {
            restic("restore latest --target /var/copy && sync -f /var/copy")
        });
        host.run("rm -r /var/copy").expect_success();
        let old = mesoform("volume list -o json").event("volume")["instance"].take();
        measure("mesoform backup", &|| drop(mesoform("backup now")));
        measure("mesoform restore", &|| drop(mesoform(&format!("volume import db {place}"))));
        mesoform(&format!("volume wipe db {old} --yes"));
        eventually("the old copy is gone", TIMEOUT, || {
            host.run("ls /var/lib/mesoform/agent/volumes/.destroyed").text().is_empty()
        });
    }
    deploy("stop");
    mesoform("app exec db -- rm data/ticks");
    mesoform("backup now");
    let pause = mesoform(
        "app exec db -- awk 'NR > 1 && $1 - last > most { most = $1 - last } { last = $1 } END { print most }' data/ticks",
    );
    println!("`stop` interrupts the app for {} s", pause.text());

    mesoform("app remove db --yes");
    mesoform("volume wipe db --yes");
    host.install_postgres();
    let app = json!({
        "id": "pg", "cmd": format!("{POSTGRES}; {SERVER}"), "cpus": 1, "mem": 4000,
        "container": { "type": "MESOS", "volumes": [{ "containerPath": "data", "persistent": { "size": 2500 } }] },
    });
    std::fs::write(rig.dir().join("pg.json"), app.to_string()).unwrap();
    mesoform("app deploy pg.json");
    let in_postgres = |script: &str| {
        let script = format!("{POSTGRES}; {script}");
        rig.start_mesoform(&["app", "exec", "pg", "-i", "cluster.ini", "--", "sh", "-c", &script])
    };
    let fill = "until pg_isready; do sleep 1; done; pgbench -iq -s 130 && psql -c checkpoint && du -sm data/main";
    println!(
        "PostgreSQL, in MiB: {}",
        in_postgres(fill).wait(TIMEOUT).expect_success().text().lines().last().unwrap()
    );
    restic_at("postgres", "init").expect_success();
    let mut load = in_postgres(LOAD);
    // Its exit code says that files have vanished meanwhile.
    measure("restic backup of PostgreSQL", &|| {
        drop(restic_at("postgres", "backup /var/lib/mesoform/agent/volumes/pg*"))
    });
    while load.is_running() {
        measure("mesoform backup of PostgreSQL", &|| drop(mesoform("backup now")));
    }
    println!("{}", load.wait(TIMEOUT).expect_success().text());
    let pauses = host.run(
        "journalctl -u mesoform-agent | grep 'paused for a snapshot.*pg#' | grep -o 'millis=.*'",
    );
    println!("pauses:\n{}", pauses.text());

    let mut table = Table::default();
    for (name, [time, cpu]) in &samples {
        let [peer_time, peer_cpu] = &samples[name.replace("mesoform", "restic").as_str()];
        table.row(*name, time, format!("{:.2} times restic", time.ratio(peer_time)));
        table.row("  CPU of the machine", cpu, format!("{:.2} times restic", cpu.ratio(peer_cpu)));
    }
    table.print();

    println!(
        "scheduler: {}",
        host.run("grep VmHWM /proc/$(systemctl show -P MainPID mesoform-scheduler)/status").text()
    );
}

/// Of the whole machine, so it includes the S3 server.
fn cpu_time() -> Duration {
    let text = std::fs::read_to_string("/proc/stat").unwrap();
    let ticks = text.split_whitespace().skip(1).take(3).map(|it| it.parse::<u64>().unwrap());
    Duration::from_millis(10 * ticks.sum::<u64>())
}
