//! Measures the move of a quiet PostgreSQL with 1 GB beside `rsync`, and how long the database does not answer.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::print_stdout,
    reason = "benches print their results and stop at the first error"
)]

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use mesoform_benches::{Sample, Table, runs};
use mesoform_tests::{Rig, eventually, pause_after, with_background};
use serde_json::json;

const TIMEOUT: Duration = Duration::from_secs(300);
const ENVIRONMENT: &str =
    "export PATH=/opt/postgres/bin:$PATH LD_LIBRARY_PATH=/opt/postgres/libraries";
const SERVER: &str = "[ -d data/main ] || { initdb --no-locale -U postgres -A trust data/main && \
    echo 'host all all all trust' >>data/main/pg_hba.conf; }; exec postgres -D data/main -h '*' -p $PORT0 -k '' -c autovacuum=off";
const FILL: &str = "create unlogged table log as select repeat(md5(n::text), 30) from generate_series(1, 940000) n; checkpoint";

fn main() {
    let Some(rig) = Rig::new("bench volumes") else { return };
    let hosts = rig.hosts(["m1", "a1", "a2"]);
    for host in &hosts {
        host.install_postgres();
        let copy = format!(
            "cp -n --parents /usr/bin/rsync $(ldd /usr/bin/rsync | grep -o '/lib/[^ ]*' | sed s,^,/usr,) {0}; cp {1} {0}/root/key",
            host.root().display(),
            rig.key().display()
        );
        rig.run("sh", &["-c", &copy]).expect_success();
    }
    let [client, a1, a2] = &hosts;
    let cluster = rig.cluster("[masters]\nm1\n[agents]\na[1:2]\n");
    cluster.up().expect_success();
    let volume = json!({ "containerPath": "data", "mode": "RW", "persistent": { "size": 1100 } });
    let definition = json!({
        "cmd": format!("{ENVIRONMENT}; {SERVER}"), "cpus": 1, "mem": 1000, "portDefinitions": [{ "port": 31432 }],
        "requirePorts": true, "container": { "type": "MESOS", "volumes": [volume] },
    });
    cluster.create_app("/db", &definition);
    let target = format!("host={},{} port=31432 user=postgres", a1.address(), a2.address());
    let query =
        |sql: &str| client.run(&format!("{ENVIRONMENT}; psql -X '{target}' -c '{sql}'")).success();
    eventually("the database is filled", TIMEOUT, || query(FILL));
    // Only this writes all pages of the table.
    cluster.run(&["app", "restart", "db"]).expect_success();
    let longest_silence = |stopped: &AtomicBool| {
        let (mut answered, mut longest) = (Instant::now(), Duration::ZERO);
        loop {
            let began = Instant::now();
            if query("select 1") {
                (answered, longest) = (Instant::now(), longest.max(answered.elapsed()));
                if stopped.load(Ordering::Relaxed) {
                    return longest;
                }
            }
            assert!(answered.elapsed() < TIMEOUT);
            pause_after(began);
        }
    };
    let volumes = || cluster.call_api("GET", "/mesoform/volumes", None).json()["volumes"].take();
    let [mut ours, mut silence, mut by_rsync] = [(); 3].map(|()| Sample::default());
    for _ in 0..runs(5) {
        let old = volumes()[0].take();
        let (from, to) = if old["host"] == "a1" { (a1, a2) } else { (a2, a1) };
        let time = |sample: &mut Sample, work: &dyn Fn()| {
            from.run("sync").expect_success();
            let timed = || {
                let start = Instant::now();
                work();
                sample.add(start.elapsed());
            };
            with_background(longest_silence, timed).1
        };
        time(&mut by_rsync, &|| {
            let ssh = "ssh -i /root/key -o StrictHostKeyChecking=accept-new";
            from.run(&format!(
                "cd / && rsync -aHSX -e '{ssh}' /var/lib/mesoform/agent/volumes {}:/var/copy",
                to.address()
            ))
            .expect_success();
            to.run("sync -f /var/copy").expect_success();
        });
        println!("{} MB", to.run("du -sBMB /var/copy | cut -dM -f1; rm -r /var/copy").text());
        silence.add(time(&mut ours, &|| {
            drop(cluster.run(&["volume", "move", "db"]).expect_success())
        }));
        cluster
            .call_api(
                "DELETE",
                &format!("/mesoform/volumes/{}", old["instance"].as_str().unwrap()),
                None,
            )
            .expect_status(202);
        eventually("the old copy is gone", TIMEOUT, || volumes()[1].is_null());
    }
    let mut table = Table::default();
    table.row("mesoform volume move", &ours, format!("{:.2} times rsync", ours.ratio(&by_rsync)));
    table.row("  without answers", &silence, "");
    table.row("rsync, sync", &by_rsync, "");
    table.print();
}
