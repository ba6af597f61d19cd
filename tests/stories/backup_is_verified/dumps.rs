//! Dumps of ordinary schemas that a plain `psql` or `mariadb` cannot load, copies for staging, and a new major version.

use super::site::{IMPORT, Site};
use mesoform_tests::Rig;
use serde_json::Value;
use std::fs;

/// Each line makes a dump fail, or lose something.
const SCHEMA: &str = r#"
create schema app; create extension unaccent; alter database postgres set work_mem = 7777;
create role report login password 'of-production'; revoke connect on database postgres from public;
create function app.tidy(text) returns text immutable language plpgsql as 'begin return lower(unaccent($1)); end';
create function app.slug(text) returns text immutable language plpgsql as 'begin return tidy($1); end';
alter database shop set search_path = app, public; set search_path = app, public;
create table app.items (name text primary key, slug text generated always as (app.slug(name)) stored, picture bytea);
insert into items values ('Tea', default, repeat('x', 3000000)::bytea), (E'\n-- Name: a; Type: INDEX; Schema: b; Owner: c\n', default, null);
"#;
const FAULTS: &str = "
create table sales (n int, item text references items); insert into sales values (1, 'Tea');
create materialized view shares as select 100 / n from sales;
set session_replication_role = replica; insert into sales values (0, 'unknown');
";

fn labelled(mut definition: Value, method: &str) -> Value {
    definition["labels"]["MESOFORM_BACKUP"] = method.into();
    definition
}

#[track_caller]
fn psql(site: &Site<'_>, app: &str, sql: &str) -> String {
    site.ask(app, "pg_isready -h 127.0.0.1");
    let script = format!(
        "psql -XqAt -v ON_ERROR_STOP=1 -h 127.0.0.1 -U $POSTGRES_USER $POSTGRES_DB <<'SQL'\n{sql}\nSQL"
    );
    site.exec(app, &script).expect_success().stdout.trim().to_owned()
}

#[track_caller]
pub fn expect_own_password(site: &Site<'_>, app: &str) {
    site.ask(app, "sed -i '1i host all all 127.0.0.1/32 scram-sha-256' $PGDATA/pg_hba.conf");
    let login = |password| {
        format!(
            "PGPASSWORD={password} psql -w -h 127.0.0.1 -U $POSTGRES_USER $POSTGRES_DB -c select"
        )
    };
    site.ask(
        app,
        "psql -h /var/run/postgresql -U $POSTGRES_USER $POSTGRES_DB -c 'select pg_reload_conf()'",
    );
    site.ask(app, &format!("! {}", login("wrong")));
    site.exec(app, &login("$POSTGRES_PASSWORD")).expect_success();
}

#[test]
fn rows_of_postgres_return_from_any_dump_long() {
    let Some(rig) = &Rig::with_binary("rows_of_postgres") else { return };
    let [host] = &rig.docker_hosts(["h1"]);
    let site = &Site::start(rig, host, &["postgres"]);
    let mut production = labelled(Site::postgres("db", "postgres:test"), "postgres");
    production["env"]["PGHOST"] = "db.example.com".into();
    let mut staging = Site::postgres("staging", "postgres:test");
    staging["env"]["POSTGRES_DB"] = "shop_staging".into();
    site.deploy(&[production, staging].into_iter().collect()).expect_success();
    psql(site, "db", SCHEMA);
    site.run("backup now").expect_success();
    site.run("backup verify --backup-key key").expect_success();
    psql(site, "db", FAULTS);
    site.run("backup now").expect_success();
    site.run("backup verify --backup-key key").expect_problem().expect_output("division by zero");
    site.run("status").expect_problem().expect_output("has failed when it was loaded");

    let content = "select count(*), sum(length(picture)), (select count(*) from sales) from items where slug = slug(name)";
    site.run(&format!("volume import db {IMPORT}"))
        .expect_success()
        .expect_output("missing: materialized view data shares")
        .expect_output("sales_item_fkey");
    assert_eq!(psql(site, "db", content), "2|3000000|2");
    let settings = "select has_database_privilege('report', 'postgres', 'connect'), count(*) from pg_db_role_setting";
    assert_eq!(psql(site, "db", settings), "f|2");
    site.run("status").expect_output("/db has the rows of its dump, but lacks");
    psql(site, "db", "delete from sales where n = 0; refresh materialized view shares");
    site.run("backup accept db").expect_success();
    site.run("backup now").expect_success();
    site.run("backup verify --backup-key key").expect_success();
    site.run("status").expect_success().expect_no_output("/db has the rows");

    site.run(&format!("volume import staging --from db {IMPORT}"))
        .expect_success()
        .expect_output("of the original: report");
    assert_eq!(psql(site, "staging", content), "2|3000000|1");
    expect_own_password(site, "staging");

    psql(site, "db", "create database other; alter database other set work_mem = 8888");
    site.ask("db", "psql -h 127.0.0.1 -U owner other -c 'create table notes (n int primary key); insert into notes values (7); create policy own on notes to report using (true)'");
    for options in ["--clean", "--create", "--clean --create --inserts", "--format=custom"] {
        let dump =
            site.ask("db", &format!("pg_dump -h 127.0.0.1 -U owner {options} other | base64"));
        fs::write(rig.dir().join("dump.base64"), dump).unwrap();
        rig.run("sh", &["-c", "base64 -d dump.base64 >other.dump"]).expect_success();
        site.run("volume import staging other.dump --dump --yes")
            .expect_success()
            .expect_no_output("missing");
        let memory = if options.contains("--create") { "8888kB" } else { "4MB" };
        assert_eq!(
            psql(site, "staging", "table notes; show work_mem"),
            format!("7\n{memory}"),
            "{options}"
        );
    }

    site.run("app scale db 0").expect_success();
    site.run("backup now").expect_success();
    site.run(&format!("volume import db {IMPORT}")).expect_output("takes the last dump");
}

#[test]
fn mariadb_is_saved_beside_a_broken_view_and_copied_long() {
    let Some(rig) = &Rig::with_binary("mariadb_is_copied") else { return };
    let [host] = &rig.docker_hosts(["h1"]);
    let site = &Site::start(rig, host, &["mariadb"]);
    let query = |app, sql: &str| {
        site.ask(app, &format!("mariadb -NB -h 127.0.0.1 -uowner -powner shop -e \"{sql}\""))
    };
    let apps = ["db", "staging"].map(|id| labelled(Site::mariadb(id), "mysql"));
    site.deploy(&apps.into_iter().collect()).expect_success();
    query(
        "db",
        "create table t (a int, b int); insert into t values (1, 2); create view forgotten as select b from t; alter table t drop b",
    );
    site.run("backup now").expect_success().expect_output("shop.forgotten");
    site.run("backup verify --backup-key key --app db")
        .expect_problem()
        .expect_output("shop.forgotten");
    site.run(&format!("volume import staging --from db {IMPORT}"))
        .expect_success()
        .expect_output("missing: view shop.forgotten");
    assert_eq!(query("staging", "select * from t"), "1");
    site.exec("staging", "mariadb -uroot -p$MARIADB_ROOT_PASSWORD -e 'select 1'").expect_success();

    site.deploy(&Site::mariadb("plain")).expect_success();
    query("plain", "select 1");
    site.run("backup now").expect_success();
    site.run(&format!("volume import staging --from plain {IMPORT}"))
        .expect_refused()
        .expect_output("--allow shared-credentials");
    let mut other = Site::mariadb("other");
    other["env"]["MARIADB_DATABASE"] = "trial".into();
    site.deploy(&other).expect_success();
    site.run(&format!("volume import other --from db {IMPORT}"))
        .expect_problem()
        .expect_output("needs the same name");

    let dump = "create table u select 5;\n-- Final view structure for view `v`\ncreate view v as select * from absent;\n-- Dump completed\n";
    fs::write(rig.dir().join("view.sql"), dump).unwrap();
    site.run("volume import staging view.sql --dump --yes")
        .expect_success()
        .expect_output("missing: view v (");
    assert_eq!(query("staging", "select * from u"), "5");
}

/// The steps of `docs/operate/dumps.md`.
#[test]
fn postgres_moves_to_a_new_major_version_and_back_long() {
    let Some(rig) = &Rig::with_binary("new_major_version") else { return };
    let [host] = &rig.docker_hosts(["h1"]);
    let site = &Site::start(rig, host, &["postgres", "postgres-next"]);
    host.run("docker tag postgres:test postgres:15 && docker tag postgres-next:test postgres:17")
        .expect_success();
    let app = |id, image| labelled(Site::postgres(id, image), "postgres");
    site.deploy(&app("db", "postgres:15")).expect_success();
    psql(site, "db", "insert into log values (15)");
    let task = site.ask("db", "hostname");
    site.deploy(&app("db", "postgres:17"))
        .expect_refused()
        .expect_output("A new major version of PostgreSQL");
    assert_eq!(site.ask("db", "hostname"), task);

    site.deploy(&app("db17", "postgres:17")).expect_success();
    site.ask("db17", "pg_isready -h 127.0.0.1");
    let copy = |from, to| {
        site.run("backup now").expect_success();
        site.run(&format!("volume import {to} --from {from} {IMPORT}"))
            .expect_success()
            .expect_no_output("missing");
        psql(
            site,
            to,
            "insert into log values (current_setting('server_version_num')::int / 10000); table log",
        )
    };
    assert_eq!(copy("db", "db17"), "15\n17");
    assert_eq!(psql(site, "db", "table log"), "15");
    assert_eq!(copy("db17", "db"), "15\n17\n15");
}
