//! What release 0.4.0 is the first to store: images, files, secrets, a waiting canary, the old copy
//! of a volume, scheduled backups, and the apps of a Compose project.

use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::fs;

use mesoform_tests::{Cluster, Host, Request, Rig, Run, Task, released_binary};
use serde_json::{Value, json};

use super::{
    Mesoform, Workload, changed_values, expect_backups, expect_none, get, versions, with_bucket,
};

pub const COMMIT: &str = "b3d44e54";

/// `TAG` is `stable` or `canary`.
const SITE: &str = "
id: site
cmd: echo $(cat /tag /etc/site.conf) $PASSWORD | exec serve 9000
cpus: 0.1
mem: 32
container:
  docker: {image: 'site/web:TAG'}
  portMappings: [{containerPort: 9000}]
  volumes: [{hostPath: ./site.conf, containerPath: /etc/site.conf, mode: RO}]
networks: [{mode: container/bridge}]
healthChecks: [{protocol: HTTP, intervalSeconds: 2, maxConsecutiveFailures: 0}]
secrets: {password: {source: site/password}}
env: {PASSWORD: {secret: password}}
";
const DATABASE: &str = "
id: db
cmd: exec sleep 100000
cpus: 0.1
mem: 32
fetch: [{uri: ./schema}]
container:
  type: MESOS
  volumes: [{containerPath: data, mode: RW, persistent: {size: 8}}]
labels: {MESOFORM_BACKUP_COMMAND: cat data/rows, MESOFORM_RESTORE_COMMAND: cat >data/rows}
";
const WRITER_IMAGE: &str = "
FROM example/webapp:v1
RUN mkdir -p /mounts/named && echo from the image >/mounts/named/first
VOLUME /mounts/image-volume
";
/// The operator's files, except for the definitions of `/site`.
const FILES: &[(&str, &str)] = &[
    ("site.conf", "blue"),
    ("password", "sesame"),
    ("db.yml", DATABASE),
    ("schema/tables", "tables\n"),
    ("projects/notes/compose.yaml", include_str!("compose.yaml")),
    ("projects/notes/image/Dockerfile", WRITER_IMAGE),
    ("projects/notes/password", "swordfish"),
    ("projects/notes/single", "sent"),
    ("projects/notes/src/main.py", "sent"),
    ("projects/notes/state/first", "from the folder"),
    ("projects/notes/texts/welcome", "sent"),
];

/// The lines of the files in `/mounts` of `/notes/writer`, before the story writes there.
const FIRST_LINES: &[&str] = &[
    "code/main.py:sent",
    "config:from the Compose file",
    "copied/first:from the folder",
    "named/first:from the image",
    "read-only/welcome:sent",
    "secret:swordfish",
    "shared/migrations:migrated",
    "single:sent",
];
/// Its writable mounts: those that a backup has, the path of the host, and those that a restart empties.
const VOLUMES: &[&str] = &[
    "anonymous",
    "beside",
    "copied",
    "home",
    "image-volume",
    "missing",
    "named",
    "shared",
    "subpath",
];
const OF_HOST: &[&str] = &["host"];
const TEMPORARY: &[&str] = &["code", "external", "tmpfs"];

/// The upgrade must not change any value of these routes.
const STORED_ROUTES: [&str; 3] = ["/mesoform/images", "/mesoform/secrets", "/mesoform/volumes"];

pub struct StoredData<'a> {
    rig: &'a Rig,
    hosts: &'a [Host; 3],
    before: OnceCell<BeforeUpgrade>,
}

struct BeforeUpgrade {
    tasks: Vec<Task>,
    /// The responses of [`STORED_ROUTES`].
    responses: [Value; 3],
    backup_time: String,
}

impl Workload for StoredData<'_> {
    fn variables(&self) -> String {
        // The external volume needs `host-paths`.
        "mesoform_overlay=yes\nmesoform_domain=example.com\nmesoform_container_allow=host-paths\n"
            .into()
    }

    fn routes(&self) -> &[&str] {
        &[
            "/mesoform/addresses",
            "/mesoform/agents",
            "/mesoform/apps",
            "/mesoform/backups",
            "/mesoform/canary/site",
            "/mesoform/history",
            "/mesoform/images",
            "/mesoform/images/used",
            "/mesoform/secrets",
            "/mesoform/volumes",
        ]
    }

    fn waiting_deployments(&self) -> usize {
        1
    }

    fn create(&self, cluster: &Cluster<'_>, release: Mesoform<'_>) {
        for tag in ["stable", "canary"] {
            let dockerfile = format!("FROM example/webapp:v1\nRUN echo {tag} >/tag");
            let build = format!("echo '{dockerfile}' | docker build -q -t site/web:{tag} -");
            self.rig.run("sh", &["-c", &build]).expect_success();
            fs::write(self.rig.dir().join(format!("{tag}.yml")), SITE.replace("TAG", tag)).unwrap();
        }
        release(&["secret", "set", "site/password", "--file", "password"]).expect_success();
        release(&["app", "deploy", "stable.yml", "--push"]).expect_success();
        deploy_files(release);
        self.expect_site(&["stable", "canary"]);

        exec(release, "db", "echo old >data/rows").expect_success();
        release(&["volume", "move", "db"]).expect_success();
        cluster.app("/db").expect_running(1);
        add_row(release, "first");
        expect_rows(release, &[VOLUMES, OF_HOST, TEMPORARY], &["first"]);

        // The first backup begins at once, and the next one in a leap year.
        with_bucket(
            self.rig,
            &released_binary(COMMIT),
            &["backup", "schedule", "--cron", "30 2 29 2 *"],
        )
        .expect_success();
        let backup_time = expect_backups(cluster, 1);
        let mut responses = STORED_ROUTES.map(|path| get(cluster, path));
        // Version 0.4.0 reports a backup time for a mounted host folder, although backups leave out its files.
        for volume in responses[2]["volumes"].as_array_mut().unwrap() {
            if volume["containerPath"].as_str().unwrap().starts_with("host.") {
                volume["backedUpAt"] = Value::Null;
            }
        }
        self.before.get_or_init(|| BeforeUpgrade { tasks: tasks(cluster), responses, backup_time });
    }

    fn check(&self, cluster: &Cluster<'_>, _: Run) {
        let current = &|args: &[&str]| cluster.run(args);
        let before = self.before.get().unwrap();
        expect_deploying_changes_nothing(cluster);
        assert_eq!(tasks(cluster), before.tasks);
        for (path, response) in STORED_ROUTES.iter().zip(&before.responses) {
            expect_none(&format!("values of {path} have changed"), || {
                changed_values(response, &get(cluster, path), "")
            });
        }
        add_row(current, "second");
        expect_rows(current, &[VOLUMES, OF_HOST, TEMPORARY], &["first", "second"]);
        self.promote_canary(cluster);
        self.rig.log("the same files have changed nothing, and the canary is promoted");
    }

    fn check_after_changes(&self, cluster: &Cluster<'_>) {
        let current = &|args: &[&str]| cluster.run(args);
        self.expect_site(&["canary"]);
        expect_rows(current, &[VOLUMES, OF_HOST], &["first", "second"]);
        self.expect_old_copy(cluster);
        current(&["backup", "now"]).expect_success();
        let backup_time = &self.before.get().unwrap().backup_time;
        assert_eq!(&expect_backups(cluster, 2), backup_time);
        self.rig.log("the restarted apps have their data");

        self.replace_cluster(cluster);
        let tested = std::env::var("MESOFORM_BIN").unwrap();
        with_bucket(self.rig, &tested, &["restore", "--at", backup_time, "--overwrite", "--yes"])
            .expect_success();
        expect_rows(current, &[VOLUMES], &["first"]);
        self.promote_canary(cluster);
        self.rig.log("the backup of the release is restored");
        self.on_all_hosts("rm -rf /srv/notes");
    }
}

impl<'a> StoredData<'a> {
    pub fn new(rig: &'a Rig, hosts: &'a [Host; 3]) -> Self {
        for (name, content) in FILES {
            let file = rig.dir().join(name);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, content).unwrap();
        }
        Self { rig, hosts, before: OnceCell::new() }
    }

    fn on_all_hosts(&self, command: &str) {
        for host in self.hosts {
            host.run(command).expect_success();
        }
    }

    /// Exactly the images with these tags answer at the balancer, with the file and the secret.
    #[track_caller]
    fn expect_site(&self, tags: &[&str]) {
        let request = Request::get(&format!("http://{}/", self.hosts[0].address()))
            .header("Host: site.example.com");
        let expected = BTreeSet::from_iter(tags.iter().map(|tag| format!("{tag} blue sesame")));
        expect_none("answers of /site are missing or wrong", || {
            let answers = (0..6).map(|_| self.rig.http(&request).body.trim().to_owned()).collect();
            expected.symmetric_difference(&answers).cloned().collect()
        });
    }

    fn promote_canary(&self, cluster: &Cluster<'_>) {
        self.expect_site(&["stable", "canary"]);
        cluster.run(&["app", "promote", "site"]).expect_success();
        self.expect_site(&["canary"]);
    }

    fn expect_old_copy(&self, cluster: &Cluster<'_>) {
        let volumes = get(cluster, "/mesoform/volumes?app=/db")["volumes"].take();
        let old = volumes.as_array().unwrap().iter().find(|volume| volume["state"] == "replaced");
        let instance = old.expect("the old copy is listed")["instance"].as_str().unwrap();
        cluster
            .run(&["volume", "export", "db", "old.tar", "--instance", instance])
            .expect_success();
        assert_eq!(self.rig.run("tar", &["-xOf", "old.tar"]).expect_success().text(), "old");
    }

    /// Sets up an empty cluster with a new CA, so that data, secrets and images can only come from the backup.
    fn replace_cluster(&self, cluster: &Cluster<'_>) {
        cluster.run(&["down", "--yes", "--delete-volumes"]).expect_success();
        self.on_all_hosts(
            "rm -rf /srv/notes && docker image prune -af && test -z \"$(docker images -q)\"",
        );
        fs::remove_dir_all(cluster.operator_dir()).unwrap();
        cluster.up().expect_success();
        assert_eq!(get(cluster, "/mesoform/images")["images"], json!([]));
    }
}

/// Returns the output of the commands.
fn deploy_files(mesoform: Mesoform<'_>) -> String {
    let canary = ["canary.yml", "--push", "--canary", "50%", "--no-wait"];
    let deploy =
        |args: &[&str]| mesoform(&[&["app", "deploy"], args].concat()).expect_success().stdout;
    [deploy(&canary), deploy(&["db.yml"]), deploy(&["projects/notes/compose.yaml"])].concat()
}

/// The tested binary must translate, build and pack the files exactly as the release did.
fn expect_deploying_changes_nothing(cluster: &Cluster<'_>) {
    let before = versions(cluster);
    cluster.run(&["secret", "set", "site/password", "--file", "password"]).expect_success();
    let output = deploy_files(&|args| cluster.run(args));
    assert_eq!(versions(cluster), before, "{output}");
}

fn tasks(cluster: &Cluster<'_>) -> Vec<Task> {
    let apps = [("/site", 2), ("/db", 1), ("/notes/writer", 1), ("/notes/shared-volumes", 1)];
    apps.into_iter().flat_map(|(id, count)| cluster.app(id).expect_running(count)).collect()
}

fn exec(mesoform: Mesoform<'_>, app: &str, script: &str) -> Run {
    mesoform(&["app", "exec", app, "--", "sh", "-c", script])
}

/// Appends to the file `rows` in the volume of `/db`, and in each writable mount of `/notes/writer`.
fn add_row(mesoform: Mesoform<'_>, row: &str) {
    exec(mesoform, "db", &format!("echo {row} >>data/rows")).expect_success();
    let mounts = [VOLUMES, OF_HOST, TEMPORARY].concat().join(" ");
    // The name of the mount shows if two volumes were swapped.
    let script =
        format!("set -e; for mount in {mounts}; do echo {row} $mount >>/mounts/$mount/rows; done");
    exec(mesoform, "notes/writer", &script).expect_success();
}

/// `/db` and these mounts have `rows`, and both apps have their first files.
#[track_caller]
fn expect_rows(mesoform: Mesoform<'_>, mounts: &[&[&str]], rows: &[&str]) {
    let expect_lines = |app: &str, script: &str, mut expected: Vec<String>| {
        let mut lines = Vec::new();
        expect_none(&format!("the files of {app} cannot be read"), || {
            let run = exec(mesoform, app, script);
            lines = run.stdout.lines().map(str::to_owned).collect();
            if run.success() { Vec::new() } else { vec![run.to_string()] }
        });
        lines.sort();
        expected.sort();
        assert_eq!(lines, expected, "{app}");
    };
    let of_database = ["tables", "old"].iter().chain(rows).map(ToString::to_string);
    expect_lines("db", "cat schema/tables data/rows", of_database.collect());
    let mut of_writer = Vec::from_iter(FIRST_LINES.iter().map(ToString::to_string));
    for mount in mounts.concat() {
        of_writer.extend(rows.iter().map(|row| format!("{mount}/rows:{row} {mount}")));
    }
    expect_lines("notes/writer", "cd /mounts && grep -r . *", of_writer);
}
