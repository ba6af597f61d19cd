//! A database in a container is saved to a bucket that fails, verified, and imported, while a client counts its rows.

mod copies;
mod dumps;
mod proxy;
mod site;
mod snapshots;

use mesoform_tests::{Cluster, Host, Rig, Run, eventually, pause_after, with_background};
use proxy::Fault;
use serde_json::json;
use std::collections::BTreeSet;
use std::fs;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

const TIMEOUT: Duration = Duration::from_secs(240);
const FILES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/stories/backup_is_verified");

struct Engine {
    name: &'static str,
    port: u16,
    check: &'static str,
    /// Runs the statement that follows it on the server `$HOST`.
    client: &'static str,
    setup: &'static [&'static str],
    /// Each gives 1 if a part of the setup exists.
    tests: &'static [&'static str],
}

const POSTGRES: Engine = Engine {
    name: "postgres",
    port: 5432,
    check: "pg_isready -h 127.0.0.1",
    client: "/opt/postgres/bin/psql -XqAt -h $HOST -p 31432 -U owner shop -c",
    setup: &[
        "create role report",
        "grant select on log to report",
        "create extension hstore",
        "create database blog owner report",
    ],
    tests: &[
        "select has_table_privilege('report', 'log', 'select')::int",
        "select 'a=>1'::hstore->'a'",
        "select count(*) from pg_database where datname = 'blog'",
    ],
};
const MARIADB: Engine = Engine {
    name: "mariadb",
    port: 3306,
    check: "mariadb -h 127.0.0.1 -u healthcheck -p$(cat /data/check-password) -e 'select 1'",
    client: "/opt/mariadb/usr/bin/mariadb -NB -h $HOST -P 31432 -u owner -powner shop -e",
    setup: &[
        "create role report",
        "grant select on log to report",
        "create function one() returns int return 1",
        "create database blog",
        "create table blog.posts as select 1",
    ],
    tests: &[
        "select count(*) from mysql.tables_priv where User = 'report'",
        "select one()",
        "select * from blog.posts",
    ],
};

#[test]
fn backup_is_verified_and_a_failed_import_loses_no_row() {
    tell("backup_is_verified", &POSTGRES, 8, &[Fault::Reset]);
}

#[test]
fn backup_of_mariadb_is_verified_long() {
    tell("backup_of_mariadb", &MARIADB, 80, &[Fault::Reset, Fault::Stall]);
}

#[test]
fn backup_of_five_gigabytes_is_verified_long() {
    tell("backup_of_five_gigabytes", &POSTGRES, 5000, &[Fault::Reset; 30]);
}

struct Shop<'a> {
    rig: &'a Rig,
    cluster: &'a Cluster<'a>,
    host: &'a Host,
    engine: &'a Engine,
    acknowledged: Mutex<BTreeSet<u32>>,
}

/// The second volume gets `megabytes` of uploads.
fn tell(story: &str, engine: &Engine, megabytes: u32, download_faults: &[Fault]) {
    let Some(rig) = &Rig::with_binary(story) else { return };
    let Some(weed) = mesoform_skip::installed_by("seaweedfs.sh") else { return };
    let (_s3, faults, [host]) = (rig.start_s3(&weed), proxy::start(rig), &rig.docker_hosts(["h1"]));
    let cluster = &rig.cluster(
        "[masters]\nh1\n[agents]\nh1\n[all:vars]\nmesoform_safeguards=yes\nmesoform_disk=30000\n",
    );
    cluster.up().expect_success();
    let shop = Shop { rig, cluster, host, engine, acknowledged: Mutex::default() };
    shop.deploy(megabytes);
    let uploads = shop.inside("md5sum /uploads/*");
    faults.lock().unwrap().uploads = vec![Fault::Reset, Fault::Stall];
    faults.lock().unwrap().downloads = download_faults.to_vec();

    let (saved, ()) = with_background(
        |stopped| shop.write_until(stopped),
        || {
            let (saved, task) = (shop.expect_all_rows(), shop.inside("hostname"));
            shop.run(&format!("backup schedule {}", shop.bucket())).expect_success();
            // The server is kept.
            shop.run("backup schedule s3://safe/backups --backup-key key").expect_success();
            shop.run("backup now").expect_success();
            shop.run("backup verify --backup-key key")
                .expect_success()
                .expect_output("by a scratch instance")
                .expect_output("0 only read");
            shop.run("backup list").expect_output(" ago");
            assert_eq!(shop.inside("hostname"), task);

            fs::write(
                rig.dir().join("bad.sql"),
                "select * from absent;\n-- PostgreSQL database dump complete\n-- Dump completed\n",
            )
            .unwrap();
            shop.run("volume import db bad.sql --dump")
                .expect_problem()
                .expect_output("absent")
                .expect_output("with its old data again");
            shop.expect_all_rows();
            saved
        },
    );
    eventually("the scratch copies are deleted", TIMEOUT, || {
        shop.run("volume list -o json").stdout.lines().count() == 2
    });
    let old = shop.run("volume list -o json").event("volume")["instance"].take();
    let before = shop.rows();
    shop.inside("rm /uploads/*");
    let import = shop.run(&format!("volume import db {}", shop.bucket())).expect_success();
    assert_eq!(import.has_output("ALTER SYSTEM"), engine.name == POSTGRES.name);
    assert!(shop.rows().is_superset(&saved) && shop.rows().len() < before.len());
    assert_eq!(shop.inside("md5sum /uploads/*"), uploads);
    shop.inside(engine.check);
    engine.tests.iter().for_each(|sql| assert_eq!(shop.query(sql).text(), "1", "{sql}"));

    shop.run(&format!("volume use {}", old.as_str().unwrap())).expect_success();
    assert_eq!(shop.rows(), before);
    shop.run("volume list").expect_output("from the backup of");
    if engine.name == POSTGRES.name {
        shop.import_dump_of_one_database();
    }
    let faults = faults.lock().unwrap();
    assert!(faults.uploads.is_empty() && faults.downloads.is_empty(), "{faults:?}");
}

impl Shop<'_> {
    fn deploy(&self, megabytes: u32) {
        let (Engine { name, port, check, setup, .. }, _registry) =
            (self.engine, self.rig.start_registry());
        self.host.install_database(name);
        for (file, target) in [(*name, "start"), ("build-image", "build-image")] {
            fs::copy(format!("{FILES}/{file}"), self.host.root().join(target)).unwrap();
        }
        self.host.run(&format!("/build-image {name}")).expect_success();
        let volumes = [("/data", 200), ("/uploads", megabytes + 10)]
            .map(|(path, size)| json!({ "containerPath": path, "persistent": { "size": size } }));
        let app = json!({
            "id": "db", "cpus": 0.5, "mem": 400, "networks": [{ "mode": "container/bridge" }],
            "container": {
                "docker": { "image": format!("{name}:test") }, "volumes": volumes,
                "portMappings": [{ "containerPort": port, "hostPort": 31432 }],
            },
            "env": {
                "PGDATA": "/data/main", "POSTGRES_USER": "owner", "POSTGRES_DB": "shop",
                "MARIADB_ROOT_PASSWORD": "sesame", "MARIADB_DATABASE": "shop",
            },
            "healthChecks": [{ "protocol": "COMMAND", "command": { "value": check }, "delaySeconds": 1, "intervalSeconds": 2 }],
            "labels": { "MESOFORM_BACKUP": name, "MESOFORM_BACKUP_VOLUMES": "/uploads=live" },
        });
        fs::write(self.rig.dir().join("db.json"), app.to_string()).unwrap();
        self.run("app deploy db.json").expect_success();
        setup.iter().for_each(|sql| drop(self.query(sql).expect_success()));
        // Of a large file, only the start is random, so that the bucket stays small.
        self.inside(&format!("(dd if=/dev/urandom bs=1M count=300; cat /dev/zero) | dd bs=1M count={megabytes} iflag=fullblock of=/uploads/film"));
    }

    /// As the guide of version 0.4 made them. It names a role that it does not create.
    fn import_dump_of_one_database(&self) {
        fs::write(self.rig.dir().join("shop.sql"), self.inside("pg_dump -U owner shop")).unwrap();
        self.run("volume import db shop.sql --dump").expect_success();
        assert_eq!(self.query(POSTGRES.tests[0]).text(), "1");
    }

    fn bucket(&self) -> String {
        format!(
            "s3://safe/backups --backup-key key --endpoint http://{}:{}",
            self.rig.operator_address(),
            proxy::PORT
        )
    }

    fn run(&self, command: &str) -> Run {
        let line = format!(
            "AWS_ACCESS_KEY_ID=operator AWS_SECRET_ACCESS_KEY=right {} {command} -i cluster.ini",
            std::env::var("MESOFORM_BIN").unwrap()
        );
        let run = self.rig.start("env", &Vec::from_iter(line.split(' '))).wait(5 * TIMEOUT);
        self.rig.log(&run.to_string());
        run
    }

    #[track_caller]
    fn inside(&self, script: &str) -> String {
        self.rig
            .mesoform_with_timeout(
                TIMEOUT,
                &["app", "exec", "db", "-i", "cluster.ini", "--", "sh", "-c", script],
            )
            .expect_success()
            .stdout
    }

    fn query(&self, sql: &str) -> Run {
        let Engine { name, client, .. } = self.engine;
        self.host.run(&format!(
            "HOST={}; LD_LIBRARY_PATH=/opt/{name}/libraries timeout 20 {client} \"{sql}\"",
            self.host.address()
        ))
    }

    /// It knows the host and the port, so it does not depend on the app's names.
    fn write_until(&self, stopped: &AtomicBool) {
        for row in (0..).take_while(|_| !stopped.load(Ordering::Relaxed)) {
            let began = Instant::now();
            if self.query(&format!("insert into log values ({row})")).success() {
                self.acknowledged.lock().unwrap().insert(row);
            }
            pause_after(began);
        }
    }

    fn rows(&self) -> BTreeSet<u32> {
        let answer = self.cluster.app("/db").expect("the database answers", |_| {
            Some(self.query("select n from log")).filter(Run::success)
        });
        answer.text().lines().map(|row| row.parse().unwrap()).collect()
    }

    /// Waits for a further write.
    #[track_caller]
    fn expect_all_rows(&self) -> BTreeSet<u32> {
        let acknowledged = || self.acknowledged.lock().unwrap().clone();
        let count = acknowledged().len();
        eventually("the database accepts writes", TIMEOUT, || acknowledged().len() > count);
        let expected = acknowledged();
        assert_eq!(&expected - &self.rows(), BTreeSet::new());
        expected
    }
}
