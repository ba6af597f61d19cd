//! The operator gives tokens to a pipeline and to monitoring, sees who has changed what, and revokes
//! one of them.

use mesoform_tests::{Answer, Cluster, Host, Request, Rig, Running, eventually};
use serde_json::json;
use std::time::Duration;

const SECRET: &str = "hunter2";
const LIMIT: Duration = Duration::from_secs(60);

#[test]
fn tokens() {
    let Some(rig) = Rig::with_binary("tokens") else { return };
    let [h1, h2] = rig.hosts(["h1", "h2"]);
    let cluster = rig.cluster("[masters]\nh1\n\n[agents]\nh2\n");
    cluster.up().expect_success();
    let reader = Holder::new(&rig, &cluster, "grafana", "read");
    let pipeline = Holder::new(&rig, &cluster, "pipeline", "full");
    cluster.run(&["token", "create", "Pipeline"]).expect_refused().expect_output("exists");
    cluster.run(&["token", "list"]).expect_output("read-only").expect_no_output(&reader.token);

    let events = reader.follow_events(&h1);
    let app = json!({ "cmd": "sleep 1000", "cpus": 0.1, "mem": 16, "env": { "PASSWORD": SECRET } });
    let create = |holder: &Holder| {
        rig.http(&holder.request("PUT", &h1, 8080, "/v2/apps/db").body(&app.to_string())).status
    };
    assert_eq!((create(&reader), create(&pipeline)), (403, 201));
    eventually("the events of the deployment arrive", LIMIT, || {
        events.stdout().contains("deployment_success")
    });
    assert!(events.stdout().contains("PASSWORD") && !events.stdout().contains(SECRET));
    assert!(pipeline.get(&h1, 5050, "/v2/apps").body.contains(SECRET));
    sees_no_secrets(&reader, &h1, &h2);
    for (host, port, refused) in [(&h1, 5050, "UPDATE_WEIGHTS"), (&h2, 5051, "READ_FILE")] {
        let call = |kind| {
            rig.http(
                &reader
                    .request("POST", host, port, "/api/v1")
                    .body(&json!({ "type": kind }).to_string()),
            )
        };
        eventually("the operator API shows the task", LIMIT, || {
            call("GET_STATE").body.contains("db.instance")
        });
        assert!(!call("GET_STATE").body.contains(SECRET));
        eventually("other calls are refused", LIMIT, || call(refused).status == 403);
    }

    rig.log("a token is also a password, but cannot create tokens");
    let as_password = cluster.request("GET", &h1, 5050, "/mesoform/session");
    let session = rig.http(&as_password.credentials(&format!("anyone:{}", pipeline.token))).json();
    assert_eq!(session, json!({ "name": "pipeline", "access": "full" }));
    let another = pipeline.request("POST", &h1, 8080, "/mesoform/tokens");
    rig.http(&another.body(r#"{"name":"another","access":"full"}"#)).expect_status(403);

    rig.log("an app's token opens the key-value store, and nothing else");
    let shop = Holder::new(&rig, &cluster, "shop", "kv");
    rig.http(&shop.request("PUT", &h1, 8080, "/v1/kv/colour").body("blue")).expect_status(200);
    assert_eq!(shop.get(&h1, 8080, "/v1/kv/colour?raw").body, "blue");
    for (host, port, path) in
        [(&h1, 8080, "/v2/apps"), (&h1, 5050, "/state"), (&h2, 5051, "/state")]
    {
        shop.get(host, port, path).expect_status(403);
    }

    rig.log("the log names the token, and has no secrets");
    eventually("the change is logged", LIMIT, || {
        let log = h1.run("journalctl -u mesoform-scheduler -o cat | grep audit");
        log.has_output("token:pipeline") && log.has_output("PUT /v2/apps/db")
    });
    h1.run("journalctl").expect_no_output(SECRET).expect_no_output(&pipeline.token);

    rig.log("a revoked token ends at once on all ports, also for its open streams");
    let shell = pipeline.start_shell(&h1);
    let pipelines_events = pipeline.follow_events(&h1);
    cluster.run(&["token", "revoke", "pipeline"]).expect_success();
    for (host, port) in [(&h1, 8080), (&h1, 5050), (&h2, 5051)] {
        pipeline.get(host, port, "/mesoform/status").expect_status(401);
    }
    assert!(!pipelines_events.wait(LIMIT).success() && !shell.wait(LIMIT).success());

    rig.log("monitoring goes on without the quorum");
    h1.service("quorum").stop();
    reader.get(&h1, 8080, "/metrics").expect_status(200);
    reader.get(&h2, 5051, "/metrics/snapshot").expect_status(200);
    assert!(!pipeline.get(&h1, 8080, "/metrics").ok());
}

fn sees_no_secrets(reader: &Holder, master: &Host, agent: &Host) {
    let version = reader.get(master, 8080, "/v2/apps/db").json()["app"]["version"].clone();
    let version = format!("/v2/apps/db/versions/{}", version.as_str().unwrap());
    for port in [8080, 5050] {
        for path in ["/v2/apps", "/v2/groups", &version, "/mesoform/overview", "/mesoform/tasks"] {
            let body = reader.get(master, port, path).expect_status(200).body;
            assert!(body.contains("/db") && !body.contains(SECRET), "{path}: {body}");
        }
        for path in ["/mesoform/logs?app=/db", "/mesoform/agents/h2/files/browse?path=/"] {
            reader.get(master, port, path).expect_status(403);
        }
    }
    reader.get(agent, 5051, "/state").expect_status(200);
    reader.get(agent, 5051, "/files/browse?path=/").expect_status(403);
}

/// A client that has only a token and the cluster's CA certificate.
struct Holder<'a> {
    rig: &'a Rig,
    token: String,
    token_file: String,
    ca: String,
}

impl<'a> Holder<'a> {
    fn new(rig: &'a Rig, cluster: &Cluster, name: &str, access: &str) -> Self {
        let created = cluster.run(&["token", "create", name, "--access", access]).expect_success();
        let token_file = rig.dir().join(name).display().to_string();
        std::fs::write(&token_file, &created.stdout).unwrap();
        let ca = cluster.operator_dir().join("ca.crt").display().to_string();
        Self { rig, token: created.stdout.trim().to_owned(), token_file, ca }
    }

    fn header(&self) -> String {
        format!("Authorization: Bearer {}", self.token)
    }

    fn request(&self, method: &str, host: &Host, port: u16, path: &str) -> Request {
        let url = format!("https://{}:{port}{path}", host.address());
        Request::new(method, &url).ca(self.ca.as_ref()).header(&self.header())
    }

    fn get(&self, host: &Host, port: u16, path: &str) -> Answer {
        self.rig.http(&self.request("GET", host, port, path))
    }

    fn follow_events(&self, host: &Host) -> Running {
        let url = format!("https://{}:8080/v2/events", host.address());
        let arguments = ["-sN", "--cacert", &self.ca, "-H", &self.header(), &url];
        let events = self.rig.start_program("curl", &arguments);
        eventually("the stream is open", LIMIT, || events.stdout().contains("stream_attached"));
        events
    }

    fn start_shell(&self, host: &Host) -> Running {
        let url = format!("https://{}:8080", host.address());
        let cluster = ["--url", &url, "--ca-file", &self.ca, "--token-file", &self.token_file];
        let command = ["--", "sh", "-c", "echo started; sleep 1000"];
        let shell =
            self.rig.start_mesoform(&[&["app", "exec", "db"], &cluster[..], &command].concat());
        eventually("the command runs", LIMIT, || shell.stdout().contains("started"));
        shell
    }
}
