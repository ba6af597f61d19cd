//! Databases without labels are saved while clients write to them.

use super::TIMEOUT;
use super::site::{IMPORT, Site};
use mesoform_tests::{Rig, eventually};
use serde_json::{Value, json};

const BACKUPS: usize = 20;

struct Database {
    definition: Value,
    /// Reads statements, and prints each result at once.
    client: &'static str,
    setup: &'static str,
    /// Adds the row `$n`, changes an earlier one, and prints `$n` when both are confirmed.
    write: &'static str,
    /// Prints `ok`, and then the number of rows up to `$n`.
    check: &'static str,
}

impl Database {
    fn id(&self) -> &str {
        self.definition["id"].as_str().unwrap()
    }
}

fn databases() -> Vec<Database> {
    let small = |id: &str, command: &str| {
        let mut definition = Site::definition(id, "sqlite-redis:test");
        definition["cmd"] = command.into();
        definition
    };
    let sqlite = |id, setup| Database {
        definition: small(id, "exec sleep 100000"),
        client: "sqlite3 -bail -cmd 'pragma mmap_size = 100000000' -cmd 'pragma wal_autocheckpoint = 50' /data/shop",
        setup,
        write: "begin; insert into rows values ($n, hex(randomblob(500))); update rows set text = hex(randomblob(500)) where n = $n / 2; commit; select $n;",
        check: "sqlite3 /data/shop \"pragma integrity_check; select count(*) from rows where n <= $n\"",
    };
    let redis = "exec redis-server --dir /data --appendonly yes --appendfsync always --save 1 1 --auto-aof-rewrite-min-size 20kb";
    vec![
        Database {
            definition: Site::postgres("postgres", "postgres:test"),
            client: "psql -XqAt -v ON_ERROR_STOP=1 -h 127.0.0.1 -U owner shop",
            setup: "alter system set checkpoint_timeout = 30; select pg_reload_conf(); create table rows (n int primary key, text text unique);",
            write: "begin; insert into rows values ($n, repeat(random()::text, 50)); update rows set text = random() where n = $n / 2; commit; select $n;",
            check: "pg_amcheck -h 127.0.0.1 -U owner --install-missing --heapallindexed shop && echo ok && psql -At -U owner shop -c \"select count(*) from rows where n <= $n\"",
        },
        Database {
            definition: Site::mariadb("mariadb"),
            client: "mariadb -NBn -h 127.0.0.1 -uowner -powner shop",
            setup: "create table items (n int primary key, text varchar(700), index (text));",
            write: "begin; insert into items values ($n, repeat(rand(), 30)); update items set text = rand() where n = $n div 2; commit; select $n;",
            check: "mariadb -NB -h 127.0.0.1 -uowner -powner shop -e \"check table items extended; select count(*) from items where n <= $n\" >/tmp/result && sed 's/.*status.OK$/ok/' /tmp/result",
        },
        sqlite("sqlite", "create table rows (n integer primary key, text text unique);"),
        sqlite(
            "sqlite-wal",
            "pragma journal_mode = wal; create table rows (n integer primary key, text text unique);",
        ),
        Database {
            definition: small("redis", redis),
            client: "redis-cli -e",
            setup: "ping",
            write: "rpush rows $n",
            check: "redis-check-aof /data/appendonlydir/*.manifest >/dev/null && echo ok && redis-cli -e eval \"return #redis.call('lrange', 'rows', 0, $n - 1)\" 0",
        },
        // With its default settings, it would save once a minute at most.
        Database {
            definition: small(
                "redis-plain",
                "echo 'requirepass \"sesame\"' >/tmp/redis.conf; exec redis-server /tmp/redis.conf --dir /data",
            ),
            client: "redis-cli -e -a sesame --no-auth-warning",
            setup: "ping",
            write: "rpush rows $n",
            check: "redis-check-rdb /data/dump.rdb >/dev/null && echo ok && redis-cli -e -a sesame --no-auth-warning eval \"return #redis.call('lrange', 'rows', 0, $n - 1)\" 0",
        },
    ]
}

#[test]
fn databases_return_from_each_snapshot_long() {
    let Some(rig) = &Rig::with_binary("databases_return") else { return };
    let [host] = &rig.docker_hosts(["h1"]);
    let (site, databases) =
        (&Site::start(rig, host, &["postgres", "mariadb", "sqlite-redis"]), databases());
    site.deploy(&databases.iter().map(|database| database.definition.clone()).collect())
        .expect_success();
    let start_writer = |database: &Database| {
        let Database { client, setup, write, .. } = database;
        site.ask(database.id(), &format!("echo \"{setup}\" | {client}"));
        let script = format!(
            "n=0; while n=$((n + 1)); do echo \"{write}\"; usleep 20000; done | {client} >/tmp/confirmed"
        );
        rig.start_mesoform(&Site::exec_words(database.id(), &script))
    };
    let mut writers = Vec::from_iter(databases.iter().map(start_writer));
    let confirmed = |database: &Database| {
        site.ask(
            database.id(),
            "[ $(wc -l </tmp/confirmed) -gt 5 ] && tail -n 2 /tmp/confirmed | head -n 1",
        )
    };

    let mut backups = Vec::new();
    for _ in 0..BACKUPS {
        let rows = Vec::from_iter(databases.iter().map(confirmed));
        let status = site.run("backup now -o json").expect_success().event("backups");
        backups.push((status["backups"][0]["time"].as_str().unwrap().to_owned(), rows));
    }
    assert!(
        writers.iter_mut().all(|writer| writer.is_running()),
        "no write has failed, and no app has restarted"
    );
    rig.log(&format!("the last backup began after {:?} rows", backups[BACKUPS - 1].1));
    site.run("backup verify --backup-key key")
        .expect_success()
        .expect_output("the database has started with them");

    std::thread::scope(|scope| {
        for (index, database) in databases.iter().enumerate() {
            let (id, backups) = (database.id(), &backups);
            scope.spawn(move || {
                for (time, rows) in backups {
                    site.run(&format!("volume import {id} {IMPORT} --at {time}")).expect_success();
                    let found = site.ask(id, &format!("n={}; {}", rows[index], database.check));
                    assert_eq!(found, format!("ok\n{}", rows[index]), "{id} at {time}");
                }
            });
        }
    });
}

#[test]
fn a_snapshot_gives_a_copy_with_its_own_names_and_shows_damage_long() {
    let Some(rig) = &Rig::with_binary("snapshot_gives_a_copy") else { return };
    let [host] = &rig.docker_hosts(["h1"]);
    let site = &Site::start(rig, host, &["postgres"]);
    host.run("docker tag postgres:test postgres:15").expect_success();
    let (mut staging, mut beside) =
        (Site::postgres("staging", "postgres:15"), Site::postgres("beside", "postgres:15"));
    (staging["env"]["POSTGRES_USER"], staging["env"]["POSTGRES_DB"]) =
        ("tester".into(), "trial".into());
    (staging["container"]["volumes"][0]["containerPath"], staging["env"]["PGDATA"]) =
        ("/other".into(), "/other/main".into());
    beside["env"]["PGDATA"] = "/tmp/main".into();
    site.deploy(&json!([Site::postgres("db", "postgres:15"), staging, beside])).expect_success();
    let psql = |app, sql: &str| {
        site.ask(
            app,
            &format!("psql -qAt -h 127.0.0.1 -U $POSTGRES_USER $POSTGRES_DB -c \"{sql}\""),
        )
    };
    psql("db", "insert into log select generate_series(1, 5000)");
    site.run("backup now").expect_success();
    site.run("backup verify --backup-key key --app beside")
        .expect_problem()
        .expect_output("no files of PostgreSQL");
    site.run(&format!("volume import staging --from db {IMPORT}"))
        .expect_success()
        .expect_output("have the passwords of the original: owner");
    assert_eq!(psql("staging", "select count(*) from log"), "5000");
    super::dumps::expect_own_password(site, "staging");

    psql("db", "checkpoint");
    let table = psql("db", "select pg_relation_filepath('log')");
    site.run("backup verify --backup-key key --app db").expect_success();
    site.run("app restart db").expect_success();
    site.ask(
        "db",
        &format!("yes | dd of=$PGDATA/{table} bs=8k seek=1 count=2 conv=notrunc iflag=fullblock"),
    );
    site.run("backup now").expect_success();
    site.run("backup verify --backup-key key --app db")
        .expect_problem()
        .expect_output("invalid page");
}

#[test]
fn a_pause_is_short_and_ends_with_its_agent_long() {
    let Some(rig) = &Rig::with_binary("pause_is_short") else { return };
    let [host] = &rig.docker_hosts(["h1"]);
    let site = &Site::start(rig, host, &[]);
    let mut app = Site::definition("web", "debian:12");
    app["cmd"] = "echo hello | serve 80 & while usleep 20000; do cut -d ' ' -f 1 /proc/uptime; done >/data/ticks".into();
    app["container"]["portMappings"] = json!([{ "containerPort": 80, "hostPort": 0 }]);
    let check = |protocol| {
        json!({
            "protocol": protocol, "path": "/", "delaySeconds": 1, "gracePeriodSeconds": 20,
            "intervalSeconds": 2, "timeoutSeconds": 1, "maxConsecutiveFailures": 1,
        })
    };
    app["healthChecks"] = json!([check("HTTP"), check("MESOS_HTTP")]);
    site.deploy(&app).expect_success();
    let task = site.ask("web", "hostname");
    site.run("backup now").expect_success();

    // No pause stops a writer on the host, so each one lasts as long as it may.
    site.ask("web", "head -c 200000000 /dev/zero >/data/large");
    host.run("systemd-run --unit=intruder sh -c 'cd /var/lib/mesoform/agent/volumes/web*; while :; do touch large; done'").expect_success();
    site.run("backup now")
        .expect_problem()
        .expect_output("change too much")
        .expect_output("postgres or mysql");
    let longest_gap = || {
        let script = "awk 'NR > 1 && $1 - last > most { most = $1 - last } { last = $1 } END { print most }' /data/ticks";
        site.ask("web", script).parse::<f64>().unwrap()
    };
    // The app itself sleeps, and the machine may be busy.
    assert!((1.5..2.5).contains(&longest_gap()), "{}", longest_gap());

    let _backup = rig.start_mesoform(&["backup", "now", "-i", "cluster.ini"]);
    let is_paused = "grep -q 'tracing stop' /proc/$(pgrep -x httpd)/status";
    host.run(&format!("until {is_paused}; do sleep 0.05; done; systemctl kill -s KILL mesoform-agent; sleep 0.5; ! {is_paused}")).expect_success();
    host.run("systemctl stop intruder").expect_success();
    eventually("a backup succeeds again", TIMEOUT, || site.run("backup now").success());
    assert_eq!(site.ask("web", "hostname"), task);
}

#[test]
fn volume_of_an_image_is_kept_or_named_long() {
    let Some(rig) = &Rig::with_binary("volume_of_an_image") else { return };
    let [host] = &rig.docker_hosts(["h1"]);
    let site = &Site::start(rig, host, &[]);
    let app = |id| {
        let mut app = Site::definition(id, "rig/with-volume:1");
        app["cmd"] = "exec sleep 100000".into();
        app
    };
    let (kept, earlier, mut free) = (app("kept"), app("earlier"), app("free"));
    free["container"]["volumes"] = json!([]);
    site.deploy(&free)
        .expect_success()
        .expect_output("/data/inner is a VOLUME of the image, so its data is lost");
    site.deploy(&kept)
        .expect_success()
        .expect_output("/data/inner is a VOLUME of the image, and is kept");
    // As an earlier version has deployed it.
    site.cluster.create_app("/earlier", &earlier);
    let tasks = ["kept", "earlier"].map(|id| site.ask(id, "echo row >/data/inner/rows; hostname"));
    site.deploy(&json!([kept, earlier]))
        .expect_success()
        .expect_output("/earlier: /data/inner is a VOLUME of the image, so");
    assert_eq!(["kept", "earlier"].map(|id| site.ask(id, "hostname")), tasks);
    site.run("volume list").expect_no_output("/free");

    site.run("app restart kept").expect_success();
    site.run("backup now").expect_success();
    site.ask("kept", "rm /data/inner/rows");
    site.run(&format!("volume import kept {IMPORT}")).expect_success();
    assert_eq!(site.ask("kept", "cat /data/inner/rows"), "row");
}
