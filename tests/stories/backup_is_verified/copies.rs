//! Random Compose projects with a real PostgreSQL and a real Redis are saved, verified, and imported into themselves and
//! into a project with other names. `MESOFORM_SEED` runs one seed.
//!
//! The rules: all that was confirmed before the backup returns, and clients reach it with the names of their own project.

use super::dumps::expect_own_password;
use super::site::{IMPORT, Site};
use mesoform_tests::Rig;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};
use std::fs;

const SEEDS: u64 = 6;
const PSQL: &str = "psql -qAt -h 127.0.0.1 -U $POSTGRES_USER $POSTGRES_DB -c";

#[derive(Debug)]
struct Project {
    name: String,
    user: &'static str,
    database: &'static str,
    /// The end of the names of its volumes.
    volume: &'static str,
    redis_port: u16,
    redis_login: RedisLogin,
    has_append_only_file: bool,
    postgres: Saving,
    redis: Saving,
}

/// Where the server has its port and its password from.
#[derive(Debug, Clone, Copy)]
enum RedisLogin {
    Arguments,
    Variable,
    File,
}

#[derive(Debug, Clone, Copy)]
enum Saving {
    Default,
    Label(&'static str),
    /// The service gets another name after its first deployment, so its volume belongs to a removed app.
    AfterRename,
}

impl Project {
    fn random(name: String, rng: &mut StdRng) -> Self {
        use Saving::{AfterRename, Default, Label};
        Self {
            name,
            user: pick(rng, &["postgres", "owner", "Tester-1"]),
            database: pick(rng, &["postgres", "shop", "Trial-1"]),
            volume: pick(rng, &["data", "files"]),
            redis_port: pick(rng, &[6379, 6380]),
            redis_login: pick(
                rng,
                &[RedisLogin::Arguments, RedisLogin::Variable, RedisLogin::File],
            ),
            has_append_only_file: rng.random_bool(0.2),
            postgres: pick(rng, &[Default, AfterRename, Label("postgres"), Label("stop")]),
            redis: pick(rng, &[Default, AfterRename, Label("live"), Label("stop")]),
        }
    }

    fn random_copy(&self, rng: &mut StdRng) -> Self {
        Self {
            has_append_only_file: self.has_append_only_file,
            postgres: Saving::Default,
            redis: Saving::Default,
            ..Self::random(format!("{}-copy", self.name), rng)
        }
    }

    fn redis_command(&self) -> String {
        let Self { name: password, redis_port: port, .. } = self;
        let log =
            if self.has_append_only_file { "--appendonly yes --appendfsync always" } else { "" };
        let start = match self.redis_login {
            RedisLogin::Arguments => {
                format!("exec redis-server --port {port} --requirepass {password}")
            }
            RedisLogin::Variable => {
                format!("exec redis-server --port {port} --requirepass \"$$KEYS_PASSWORD\"")
            }
            RedisLogin::File => format!(
                "printf 'port {port}\\nrequirepass \"{password}\"\\n' >/tmp/redis.conf; exec redis-server /tmp/redis.conf"
            ),
        };
        format!("{start} --dir /data {log}")
    }

    /// `old_prefix` begins the names of the services that are renamed.
    fn file(&self, old_prefix: &str) -> Value {
        let postgres = json!({
            "image": "postgres:test",
            "environment": { "PGDATA": "/data/main", "POSTGRES_USER": self.user, "POSTGRES_DB": self.database, "POSTGRES_PASSWORD": self.name },
        });
        let redis = json!({
            "image": "sqlite-redis:test", "command": ["sh", "-c", self.redis_command()], "environment": { "KEYS_PASSWORD": self.name },
        });
        let mut file = json!({ "name": self.name });
        for (name, mut service, saving) in
            [("postgres", postgres, self.postgres), ("redis", redis, self.redis)]
        {
            let (volume, mut name) = (format!("{name}-{}", self.volume), name.to_owned());
            match saving {
                Saving::Default => {}
                Saving::Label(method) => {
                    service["x-mesoform"]["labels"]["MESOFORM_BACKUP"] = method.into()
                }
                Saving::AfterRename => name.insert_str(0, old_prefix),
            }
            service["restart"] = "always".into();
            service["volumes"] = json!([format!("{volume}:/data")]);
            file["volumes"][volume] = json!({});
            file["services"][name] = service;
        }
        file
    }

    fn deploy(&self, site: &Site<'_>) {
        let folder = site.rig.dir().join(&self.name);
        fs::create_dir(&folder).unwrap();
        for old_prefix in ["old-", ""] {
            fs::write(folder.join("compose.yaml"), self.file(old_prefix).to_string()).unwrap();
            site.run(&format!("app deploy {}/compose.yaml --remove-orphans --yes", self.name))
                .expect_success();
            // The first start creates the table.
            let prefix = if matches!(self.postgres, Saving::AfterRename) { old_prefix } else { "" };
            site.ask(&format!("{}/{prefix}postgres", self.name), &format!("{PSQL} 'table log'"));
        }
    }

    /// Returns the answers of PostgreSQL and of Redis.
    fn ask(&self, site: &Site<'_>, sql: &str, command: &str) -> [String; 2] {
        let Self { name, redis_port, .. } = self;
        [
            site.ask(&format!("{name}/postgres"), &format!("{PSQL} '{sql}'")),
            site.ask(
                &format!("{name}/redis"),
                &format!("REDISCLI_AUTH={name} redis-cli -e -p {redis_port} {command}"),
            ),
        ]
    }

    fn expect_import(&self, site: &Site<'_>, original: &Self) {
        for service in ["postgres", "redis"] {
            let from = if self.name == original.name {
                String::new()
            } else {
                format!(" --from {}/{service}", original.name)
            };
            site.run(&format!("volume import {}/{service} {IMPORT}{from}", self.name))
                .expect_success();
        }
        assert_eq!(
            self.ask(site, "table log", "get key"),
            ["7", "7"],
            "{self:?} from {original:?}"
        );
        expect_own_password(site, &format!("{}/postgres", self.name));
    }
}

fn pick<T: Copy>(rng: &mut StdRng, choices: &[T]) -> T {
    *choices.choose(rng).unwrap()
}

fn for_each_in_parallel(pairs: &[[Project; 2]], work: impl Fn(&Project, &Project) + Sync) {
    std::thread::scope(|scope| {
        for [original, copy] in pairs {
            scope.spawn(|| work(original, copy));
        }
    });
}

#[test]
fn random_databases_return_under_their_own_and_other_names_long() {
    let Some(rig) = &Rig::with_binary("random_databases") else { return };
    let [host] = &rig.docker_hosts(["h1"]);
    let site = &Site::start(rig, host, &["postgres", "sqlite-redis"]);
    let inventory = rig.dir().join("cluster.ini");
    let text = fs::read_to_string(&inventory).unwrap();
    fs::write(&inventory, text.replace("[all:vars]", "[all:vars]\nmesoform_overlay=yes")).unwrap();
    site.run("up --yes").expect_success();

    let only = std::env::var("MESOFORM_SEED").ok().map(|seed| seed.parse::<u64>().unwrap());
    let pairs = Vec::from_iter(only.map_or(0..SEEDS, |seed| seed..seed + 1).map(|seed| {
        let rng = &mut StdRng::seed_from_u64(seed);
        let original = Project::random(format!("seed{seed}"), rng);
        let copy = original.random_copy(rng);
        rig.log(&format!("{original:?}\n{copy:?}"));
        [original, copy]
    }));
    for_each_in_parallel(&pairs, |original, copy| {
        original.deploy(site);
        copy.deploy(site);
        original.ask(site, "insert into log values (7)", "set key 7");
    });
    site.run("backup now").expect_success().expect_no_output("Redis");
    for_each_in_parallel(&pairs, |original, copy| {
        original.ask(site, "delete from log", "del key");
        site.run(&format!("backup verify --backup-key key --app {}/postgres", original.name))
            .expect_success()
            .expect_no_output("was not started");
        copy.expect_import(site, original);
        original.expect_import(site, original);
    });
}
