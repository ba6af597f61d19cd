//! The pages in `docs/reference/` agree with the program.

use crate::kit::mesoform;
use crate::local_cluster::Cluster;
use mesoform_api::releases::ReleaseRequest;
use mesoform_api::routes::{self, Content, Permission, RouteId};
use reqwest::{Client, Method, RequestBuilder};
use serde_json::{Value, json};

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference");

/// `UPDATE_EXPECT=1` writes the page again.
#[test]
fn the_reference_of_the_commands_is_current() {
    fn describe(command: &str, page: &mut String) {
        let help = mesoform(&format!("{command} --help")).expect_code(0).stdout;
        let lines: String = help.lines().map(|line| format!("{}\n", line.trim_end())).collect();
        *page += &format!("\n## mesoform{command}\n\n```text\n{lines}```\n");
        let list = help.lines().skip_while(|line| !["Commands:", "Apps:"].contains(line));
        let list = list.take_while(|line| {
            if command.is_empty() { *line != "Options:" } else { !line.is_empty() }
        });
        let entries = list.filter_map(|line| line.strip_prefix("  "));
        for name in entries.filter_map(|entry| entry.split(' ').next()) {
            if !["", "help"].contains(&name) {
                describe(&format!("{command} {name}"), page);
            }
        }
    }
    let mut page = "# Commands\n\nThe output of `--help` for each command.\n".to_owned();
    describe("", &mut page);
    assert!(page.contains("## mesoform app deploy\n"), "subcommands are missing");
    expect_test::expect_file![format!("{FOLDER}/commands.md")].assert_eq(&page);
}

struct Api {
    client: Client,
    address: String,
    document: Value,
    read_token: String,
    called: Vec<RouteId>,
}

impl Api {
    /// Compares the request and the answer with `openapi.json`, and returns the answer. A read-only
    /// token must get the answer that the route's permission promises.
    async fn call(&mut self, line: &str, body: Option<Value>) -> Value {
        let (method, target) = line.split_once(' ').unwrap();
        let (method, target): (Method, _) =
            (method.parse().unwrap(), format!("/mesoform/{target}"));
        let segments: Vec<&str> = target.split('?').next().unwrap().split('/').skip(1).collect();
        let route = routes::find(&method, &segments).unwrap().0;
        let operation =
            &self.document["paths"][route.path.replace('*', "")][method.as_str().to_lowercase()];
        // With TLS, the client would be the operator.
        let request = |scheme: &str| {
            let request =
                self.client.request(method.clone(), format!("{scheme}://{}{target}", self.address));
            body.iter().fold(request, RequestBuilder::json)
        };
        if let Some(body) = &body {
            self.validate(line, &operation["requestBody"]["content"]["application/json"], body);
        }
        let content = &operation["responses"][route.status.to_string()]["content"];
        if !self.read_token.is_empty() {
            let response = request("http").bearer_auth(&self.read_token).send().await.unwrap();
            let may_read = matches!(route.permission, Permission::Read | Permission::ReadFiltered);
            assert_eq!(response.status(), if may_read { 200 } else { 403 }, "{line}");
        }
        let mut response = request("https").send().await.unwrap();
        assert_eq!(response.status(), route.status, "{line}: {:?}", response.text().await);
        let mut answer = Value::Null;
        if route.content == Content::Json {
            answer = response.json().await.unwrap();
            self.validate(line, &content["application/json"], &answer);
        } else if route.content == Content::Events {
            let first = response.chunk().await.unwrap().unwrap();
            let mut lines = std::str::from_utf8(&first).unwrap().lines();
            answer = lines.find_map(|line| line.strip_prefix("data:")).unwrap().parse().unwrap();
            self.validate(line, &content["text/event-stream"], &answer);
        }
        self.called.push(route.id);
        answer
    }

    async fn get(&mut self, target: &str) -> Value {
        self.call(&format!("GET {target}"), None).await
    }

    fn validate(&self, line: &str, content: &Value, value: &Value) {
        let schema =
            json!({ "allOf": [content["schema"]], "components": self.document["components"] });
        let validator = jsonschema::validator_for(&schema).unwrap();
        let errors = validator.iter_errors(value).map(|it| format!("{}: {it}", it.instance_path()));
        assert_eq!(errors.collect::<Vec<_>>(), [""; 0], "{line}");
    }
}

const APPS: &str = "
- {id: web, cmd: echo hello; sleep 1000, cpus: 0.1, mem: 16, instances: 1,
   labels: {MESOFORM_SCALE_METRIC: pushed, MESOFORM_SCALE_MAX: '1', MESOFORM_SCALE_TARGET: '1'}}
- {id: stable, cmd: sleep 1000, cpus: 0.1, mem: 16}
- {id: db, cmd: sleep 1000, cpus: 0.1, mem: 16,
   container: {type: MESOS, volumes: [{containerPath: data, mode: RW, persistent: {size: 8}}]}}
- {id: pod, containers: [{name: a, resources: {cpus: 0.1, mem: 16}, exec: {command: {shell: sleep 1000}}}]}
";

#[tokio::test]
async fn the_answers_of_all_routes_match_the_openapi_document() {
    let cluster = Cluster::start();
    let app =
        |line: &str| cluster.folder.call(&format!("app {line} --data-dir data")).expect_code(0);
    cluster.folder.write("apps.yml", APPS.as_bytes());
    app("deploy apps.yml");
    let document =
        std::fs::read_to_string(format!("{FOLDER}/openapi.json")).unwrap().parse().unwrap();
    let (client, address) = (cluster.browser(), cluster.address("master"));
    let mut api = Api { client, address, document, read_token: String::new(), called: Vec::new() };
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    let created =
        api.call("POST tokens", Some(json!({ "name": "reader", "access": "read" }))).await;
    api.read_token = text(&created["token"]);

    let task = api.get("tasks?app=/web").await["items"][0].take();
    let (id, agent, host) = (text(&task["id"]), text(&task["agent_id"]), text(&task["host"]));
    let (files, sandbox) = (format!("agents/{agent}/files"), text(&task["sandbox"]));
    let version = text(&api.get("apps/web/versions").await["versions"][0]);
    let job =
        json!([{ "name": "job", "command": "sleep 1000", "schedule": "0 0 1 1 *", "mem": 16 }]);
    api.call("POST jobs", Some(job)).await;
    api.call("POST job/runs?name=job", Some(json!({ "arguments": "1" }))).await;
    let canary = json!({ "id": "stable", "cmd": "sleep 999", "cpus": 0.1, "mem": 16 });
    api.call("POST deploy?canary=10", Some(canary)).await;
    let digest = mesoform_oci::Digest::of(b"");
    let image = json!({ "name": "web:1", "digest": digest, "ids": [], "architectures": [], "bytes": 0, "pushedAt": version });
    api.call("PUT images", Some(image)).await;
    api.call("PUT secrets/shop/password", Some(json!({ "value": "x" }))).await;
    api.call("PUT secrets/shop/password", Some(json!({ "value": "y" }))).await;
    let command = json!({ "args": ["sleep", "1000"], "volumes": false, "noEntrypoint": false });
    let command = text(&api.call("POST commands/web", Some(command)).await["id"]);
    let release =
        ReleaseRequest { apps: vec![json!({ "id": "new", "cmd": "x" })], ..Default::default() };
    let crashing = json!({ "id": "web", "cmd": "echo broken; exit 1", "cpus": 0.01, "mem": 32 });
    let failed =
        api.call("POST releases?onFailure=undo", Some(json!({ "apps": [crashing] }))).await;
    let failed = failed["deploymentId"].as_str().unwrap();
    let began = std::time::Instant::now();
    while api.get("rollbacks").await["rollbacks"] == json!([])
        || !api.get("overview?id=/web").await["apps"][0]["deployment"].is_null()
    {
        assert!(began.elapsed().as_secs() < 60, "the release is not undone");
        tokio::time::sleep(std::time::Duration::from_millis(200)).await;
    }
    let reads = format!(
        "overview?instances=true instances addresses addresses/web rollbacks/{failed} apps apps/pod projects/shop releases/web \
         apps/web/versions/{version} scaling/web reservations jobs job?name=job logs?app=/web agents \
         agents/{agent} agents/{agent}/engine agents/{agent}/monitor/statistics {files}/browse?path={sandbox} \
         {files}/read?path={sandbox}/stdout&offset=0 {files}/download?path={sandbox}/stdout tasks/{id} \
         requests?app=/web canary/stable images images/used secrets problems history load certificates backups usage frameworks health status changes session tokens drained/{host}?dryRun=true"
    );
    for target in reads.split(' ') {
        api.get(target).await;
    }
    for service in ["agent", "scheduler"] {
        api.address = cluster.address(service);
        api.get("status").await;
    }
    let instance = text(&api.get("volumes").await["volumes"][0]["instance"]);
    app("remove db --yes");
    let (url, recipient) = (cluster.folder.path(), mesoform_backups::Key::generate().recipient());
    let backups = json!({ "location": { "url": url }, "recipient": recipient, "schedule": "0 3 * * *", "keepSeconds": 60 });
    for (line, body) in [
        ("POST logs?app=/web", Some(json!({ "positions": {} }))),
        ("POST deploy?dryRun=true", Some(json!({ "id": "new", "cmd": "x", "mem": 1e9 }))),
        ("POST releases?dryRun=true", Some(json!(release))),
        ("POST rollbacks", Some(json!({ "ids": ["new"], "onFailure": "undo" }))),
        ("GET commands/web", None),
        (&format!("DELETE commands/web?id={command}"), None),
        ("POST secret-rollback/shop/password", None),
        ("DELETE images/unused?tagAge=3600", None),
        ("POST promote/stable", None),
        ("POST yaml", Some(json!("id: web"))),
        ("POST problems/test", None),
        ("PUT backups", Some(backups)),
        ("POST backups", None),
        ("POST backups/confirm", None),
        ("PUT demand/web", Some(json!(1))),
        ("POST demand/web", Some(json!({ "value": 1 }))),
        ("PATCH scaling/web", Some(json!({ "paused": true }))),
        (&format!("DELETE apps/web/tasks/{id}"), None),
        ("POST apps/web/restart?force=true", None),
        ("PATCH apps/pod?force=true", Some(json!({ "instances": 2 }))),
        ("DELETE apps/pod", None),
        (&format!("DELETE volumes/{instance}?force=true"), None),
        ("DELETE job/runs?name=job", None),
        ("DELETE job?name=job", None),
        (&format!("PUT drained/{host}"), None),
        ("GET drained", None),
        (&format!("GET drained/{host}"), None),
        (&format!("DELETE drained/{host}"), None),
        ("DELETE images?name=web:1", None),
        ("POST images/prune", None),
        ("DELETE secrets/shop/password", None),
        ("PUT join-token", Some(json!({ "ca": "00" }))),
        ("GET joined-agents", None),
        ("PUT joined-agents", Some(json!({ "agents": [] }))),
        ("DELETE joined-agents/a1", None),
        ("DELETE tokens/reader", None),
    ] {
        api.call(line, body).await;
    }
    let time = cluster.call("backup now -o json").events()[0]["backups"][0]["time"].take();
    api.read_token.clear();
    api.call(
        &format!("PUT backups/verification?time={}", text(&time)),
        Some(json!({ "time": time, "failures": 0, "onlyRead": 0 })),
    )
    .await;
    api.call("POST backups/prune", None).await;
    // These need a dead host, and a backup that has shrunk.
    let has_body = routes::ALL.iter().filter(|route| {
        route.status != 101 && ![RouteId::ForgetHost, RouteId::AcceptShrink].contains(&route.id)
    });
    let missed: Vec<_> =
        has_body.map(|route| route.id).filter(|id| !api.called.contains(id)).collect();
    assert_eq!(missed, [], "add requests for these routes");
}
