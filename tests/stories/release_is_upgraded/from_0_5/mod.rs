//! What release 0.5.0 is the first to have: safeguards, encrypted traffic, the record of a Compose
//! project, a failed release that still tries, and PostgreSQL's dump in a scheduled backup. An alert
//! is open during the upgrade, and one agent has joined from user data.

use std::cell::OnceCell;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use mesoform_tests::{
    App, Cluster, Host, Request, Rig, Run, Server, Task, eventually, released_binary,
};
use serde_json::{Value, json};

use super::{
    Mesoform, TIMEOUT, Workload, changed_values, expect_backups, expect_none, get, versions,
    with_bucket,
};
use crate::boots_from_user_data::has_joined;
use crate::first_app::prepare_engine;

pub const COMMIT: &str = "456984a7";

/// The migration creates the first table, but not the second one.
const GOOD_TABLE: &str = "orders";
const MISSING_TABLE: &str = "invoices";
/// Released with the project.
const NIGHTLY_JOB: &str = "
name: nightly
schedule: 30 2 29 2 *
command: psql -Atc \"select count(*) || ' TABLE' from TABLE\"
container: {image: blog-web}
secrets: {db: {source: blog/db}}
env: {PGHOST: db.blog.marathon.mesos, PGUSER: postgres, PGPASSWORD: {secret: db}}
";
const FAILING_JOB: &str =
    "{name: report, command: exit 3, mem: 16, retries: 0, schedule: 30 2 29 2 *}";
/// A webhook that stores each message as a line.
const HOOK: &str = r#"#!/bin/sh
(head -c "$CONTENT_LENGTH"; echo) >>../messages
printf 'Content-Type: text/plain\r\n\r\n'
"#;
/// Parts of the chat's messages. The second one follows "Resolved after 3".
const JOB_BEGAN: &str = "Problem: the job report";
const JOB_ENDED: &str = " min: the job report";
const CHAT_PORT: u16 = 8001;
const SERVE_PORT: u16 = 8000;
const MARKER: &str = "confidential-marker";

/// The upgrade must not change any value of these routes.
const STORED_ROUTES: [&str; 4] = [
    "/mesoform/commands/blog/web",
    "/mesoform/images",
    "/mesoform/projects/blog",
    "/mesoform/secrets",
];

pub struct Team<'a> {
    rig: &'a Rig,
    hosts: &'a [Host; 3],
    /// Joins from user data.
    agent: Host,
    chat: Server<'a>,
    before: OnceCell<BeforeUpgrade>,
}

struct BeforeUpgrade {
    tasks: Vec<Task>,
    /// The instances of `/blog/web` from the good release.
    serving: Vec<Task>,
    /// The responses of [`STORED_ROUTES`].
    responses: [Value; 4],
    alert_began: Value,
    backup_time: String,
}

impl Workload for Team<'_> {
    fn variables(&self) -> String {
        let server = format!("{}:{SERVE_PORT}", self.rig.operator_address());
        format!(
            "mesoform_safeguards=yes\nmesoform_overlay=encrypted\nmesoform_domain=example.com\n\
             mesoform_artifact_url=http://{server}/\nmesoform_join_url=https://{server}\n"
        )
    }

    fn routes(&self) -> &[&str] {
        &[
            "/mesoform/addresses",
            "/mesoform/agents",
            "/mesoform/apps",
            "/mesoform/apps/blog/web/versions",
            "/mesoform/backups",
            "/mesoform/certificates",
            "/mesoform/commands/blog/web",
            "/mesoform/history",
            "/mesoform/job?name=report",
            "/mesoform/jobs",
            "/mesoform/load",
            "/mesoform/overview?instances=true",
            "/mesoform/problems",
            "/mesoform/projects/blog",
            "/mesoform/volumes",
        ]
    }

    fn waiting_deployments(&self) -> usize {
        1
    }

    fn failing(&self) -> &[&str] {
        &["/blog/web", "the job report"]
    }

    fn added_hosts(&self) -> usize {
        1
    }

    fn create(&self, cluster: &Cluster<'_>, release: Mesoform<'_>) {
        self.join_agent(cluster, release);
        self.expect_encrypted_traffic();
        self.rig.log("an agent has joined from user data");

        self.write("password", "sesame");
        release(&["secret", "set", "blog/db", "--file", "password"]).expect_success();
        release(&["image", "push", "postgres:17"]).expect_success();
        self.deploy(release, GOOD_TABLE).expect_success();
        let serving = cluster.app("/blog/web").expect_running(2);
        assert_eq!(self.order("tea"), "tea");
        // The first backup begins at once, and the next one in a leap year.
        let schedule = ["backup", "schedule", "--cron", "30 2 29 2 *"];
        with_bucket(self.rig, &released_binary(COMMIT), &schedule).expect_success();
        let backup_time = expect_backups(cluster, 1);
        assert_eq!(self.order("milk"), "tea\nmilk");
        self.rig.log("the project runs, and has a backup");

        self.deploy(release, MISSING_TABLE).expect_problem();
        let alert_began = self.open_alert(cluster, release);
        self.rig.log("a release has failed, and an alert is open");
        self.before.get_or_init(|| BeforeUpgrade {
            tasks: tasks(cluster),
            serving,
            responses: STORED_ROUTES.map(|path| get(cluster, path)),
            alert_began,
            backup_time,
        });
    }

    fn check(&self, cluster: &Cluster<'_>, _: Run) {
        let before = self.before.get().unwrap();
        assert_eq!(tasks(cluster), before.tasks);
        for (path, response) in STORED_ROUTES.iter().zip(&before.responses) {
            expect_none(&format!("values of {path} have changed"), || {
                changed_values(response, &get(cluster, path), "")
            });
        }
        let program =
            |host: &Host| host.run("readlink /opt/mesoform/bin/mesoform-agent").expect_success();
        assert_eq!(program(&self.agent).text(), program(&self.hosts[0]).text());
        self.expect_encrypted_traffic();
        cluster
            .run(&["up", "-e", "mesoform_overlay=yes"])
            .expect_refused()
            .expect_output("--allow disable-encryption");

        assert_eq!(job_problem(cluster)["since"], before.alert_began);
        assert_eq!(self.count_messages(JOB_ENDED), 0);
        cluster.run(&["job", "remove", "report", "--yes"]).expect_success();
        self.finish_failed_release(cluster, &before.serving);
        self.rig.log("the failed release has succeeded");
    }

    fn check_after_changes(&self, cluster: &Cluster<'_>) {
        let before = self.before.get().unwrap();
        self.expect_orders("tea\nmilk\nbread");
        cluster
            .run(&["backup", "verify", "--backup-key", "backup.key"])
            .expect_success()
            .expect_output("0 only read");
        cluster.run(&["backup", "now"]).expect_success();
        assert_eq!(expect_backups(cluster, 2), before.backup_time);
        let at = ["--at", &before.backup_time, "--backup-key", "backup.key"];
        cluster.run(&[&["volume", "import", "blog/db"][..], &at].concat()).expect_success();
        self.expect_orders("tea");
        self.rig.log("the dump of the release is imported");

        // A new leader waits two minutes before it ends an alert of its predecessor.
        eventually("the chat has the end of the alert", 2 * TIMEOUT, || {
            self.count_messages(JOB_ENDED) > 0
        });
    }

    /// The test's own wireguard-go has a socket with the name of mesoform's interface.
    fn clean_up(&self) {
        for host in self.hosts {
            host.run("systemctl stop wireguard-go && rm -rf /run/wireguard").expect_success();
        }
    }
}

impl<'a> Team<'a> {
    pub fn new(rig: &'a Rig, hosts: &'a [Host; 3], laptop: &Host) -> Self {
        prepare_engine(rig, laptop);
        let agent = rig.cloud_host("a1");
        hosts.iter().chain([&agent]).for_each(Host::install_wireguard);
        for host in hosts {
            // This line matters only at a boot. After `down`, systemd would list the overlay's service for it.
            host.run("sed -i /^Before=/d /etc/systemd/system/wireguard-go.service && systemctl daemon-reload").expect_success();
        }
        let (folder, hook) = (rig.dir().join("chat"), rig.dir().join("chat/cgi-bin/hook"));
        fs::create_dir_all(hook.parent().unwrap()).unwrap();
        fs::write(&hook, HOOK).unwrap();
        fs::set_permissions(hook, fs::Permissions::from_mode(0o755)).unwrap();
        let chat = rig.serve_files(CHAT_PORT, &folder);
        Self { rig, hosts, agent, chat, before: OnceCell::new() }
    }

    fn write(&self, name: &str, content: &str) {
        fs::write(self.rig.dir().join(name), content).unwrap();
    }

    /// `serve` adds the agent to the inventory. It then runs the app `/edge`.
    fn join_agent(&self, cluster: &Cluster<'_>, release: Mesoform<'_>) {
        let address = format!("{}:{SERVE_PORT}", self.rig.operator_address());
        let serve = ["serve", "-i", "cluster.ini", "--listen", &address];
        let _server = self.rig.start(&released_binary(COMMIT), &serve);
        let render = ["render", "--cloud-config", "--role", "agent", "--count", "1"];
        self.agent.write_user_data(&release(&render).expect_success().stdout);
        self.agent.boot();
        eventually("the agent has joined", 3 * TIMEOUT, || has_joined(&self.agent));

        let mut app = App::web("/edge", 1);
        app["constraints"] = json!([["hostname", "IS", self.agent.name()]]);
        app["labels"] = json!({ "HAPROXY_0_VHOST": "edge.example.com" });
        cluster.create_app("/edge", &app).expect_running(1);
    }

    /// A balancer reaches the joined agent, and the request is not readable between them.
    #[track_caller]
    fn expect_encrypted_traffic(&self) {
        let wire = self.rig.watch_wire(MARKER);
        let request = format!("curl -sf -m 5 -A {MARKER} -H Host:edge.example.com 127.0.0.1");
        eventually("/edge answers", TIMEOUT, || self.hosts[0].run(&request).success());
        assert_eq!(wire.take_count(), 0);
    }

    fn deploy(&self, mesoform: Mesoform<'_>, table: &str) -> Run {
        self.write("compose.yaml", &include_str!("compose.yaml").replace("TABLE", table));
        self.write("nightly.yml", &NIGHTLY_JOB.replace("TABLE", table));
        mesoform(&["app", "deploy", "compose.yaml", "nightly.yml"])
    }

    /// Stores an order through a balancer, unless `item` is empty. Returns all orders.
    fn order(&self, item: &str) -> String {
        let url = format!("http://{}/?{item}", self.hosts[0].address());
        self.rig.http(&Request::get(&url).header("Host: blog.example.com")).body.trim().to_owned()
    }

    #[track_caller]
    fn expect_orders(&self, orders: &str) {
        eventually(&format!("the orders are {orders:?}"), TIMEOUT, || self.order("") == orders);
    }

    /// Lets a job fail, and returns the time at which its alert began.
    fn open_alert(&self, cluster: &Cluster<'_>, release: Mesoform<'_>) -> Value {
        self.write("webhook", &format!("http://{}/cgi-bin/hook", self.chat.address()));
        self.write("report.yml", FAILING_JOB);
        release(&["secret", "set", "mesoform/webhook", "--file", "webhook"]).expect_success();
        release(&["job", "deploy", "report.yml"]).expect_success();
        release(&["job", "run", "report", "--wait"]).expect_code(3);
        eventually("the chat has the alert", TIMEOUT, || self.count_messages(JOB_BEGAN) > 0);
        job_problem(cluster)["since"].take()
    }

    fn count_messages(&self, text: &str) -> usize {
        let messages = fs::read_to_string(self.rig.dir().join("chat/messages"));
        messages.unwrap_or_default().lines().filter(|message| message.contains(text)).count()
    }

    /// The release must keep trying, and must end as a whole when the cause of its failure is gone.
    fn finish_failed_release(&self, cluster: &Cluster<'_>, serving: &[Task]) {
        let web = cluster.app("/blog/web");
        let failing = web.tasks().into_iter().find(|task| !serving.contains(task)).unwrap();
        let known = web.tasks();
        let kill = format!("/v2/apps/blog/web/tasks/{}", failing.id);
        cluster.call_api("DELETE", &kill, None).expect_status(200);
        web.expect("the release starts another instance", |web| {
            web.tasks().into_iter().find(|task| !known.contains(task))
        });
        assert_eq!(self.order("bread"), "tea\nmilk\nbread");
        let run_job = || cluster.run(&["job", "run", "nightly", "--wait"]).expect_success();
        run_job().expect_output(&format!("3 {GOOD_TABLE}"));

        let create = format!("create table {MISSING_TABLE} (amount int)");
        cluster
            .run(&["app", "exec", "blog/db", "--", "psql", "-U", "postgres", "-c", &create])
            .expect_success();
        web.expect_unlocked();
        assert!(web.expect_running(2).iter().all(|task| !serving.contains(task)));
        run_job().expect_output(&format!("0 {MISSING_TABLE}"));

        // The tested binary must translate and build the project exactly as the release did.
        let before = versions(cluster);
        let output = self.deploy(&|args| cluster.run(args), MISSING_TABLE).expect_success();
        assert_eq!(versions(cluster), before, "{output}");
    }
}

/// `/blog/web` has two instances of each release.
fn tasks(cluster: &Cluster<'_>) -> Vec<Task> {
    let apps = [("/blog/web", 4), ("/blog/db", 1), ("/edge", 1)];
    apps.into_iter().flat_map(|(id, count)| cluster.app(id).expect_running(count)).collect()
}

fn job_problem(cluster: &Cluster<'_>) -> Value {
    let mut found = None;
    eventually("the failed job is a problem", TIMEOUT, || {
        let problems = get(cluster, "/mesoform/problems")["problems"].take();
        found =
            problems.as_array().unwrap().iter().find(|problem| problem["kind"] == "job").cloned();
        found.is_some()
    });
    found.unwrap()
}
