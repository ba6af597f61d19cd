use std::net::SocketAddrV4;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use crate::background::with_background;
use crate::cluster::Cluster;
use crate::http::Answer;
use crate::prober::{Prober, fetch};
use crate::task::Task;
use crate::wait::pause_after;

/// How long to wait for an expected state. An idle machine needs a few seconds, a busy one many times as long.
const STATE_TIMEOUT: Duration = Duration::from_secs(240);

/// Timeout of one request to an instance. Instances on a dead host never answer.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);

/// Pause of the client of [`App::expect_no_downtime`] between two requests.
const CLIENT_PAUSE: Duration = Duration::from_millis(30);

/// How many times the client of `App::expect_no_downtime` reloads the list of instances before it
/// gives up.
const CLIENT_ATTEMPTS: usize = 3;

/// An app in the Marathon API.
pub struct App<'a> {
    cluster: &'a Cluster<'a>,
    id: String,
}

impl Cluster<'_> {
    /// The app with this id.
    pub fn app(&self, id: &str) -> App<'_> {
        App::new(self, id)
    }

    /// Creates a small app with one instance. `overrides` adds or replaces fields of its definition.
    #[track_caller]
    pub fn create_app(&self, id: &str, overrides: &Value) -> App<'_> {
        let mut definition = json!({ "id": id, "instances": 1, "cpus": 0.1, "mem": 32 });
        let overrides = overrides.as_object().expect("fields of a definition").clone();
        definition.as_object_mut().unwrap().extend(overrides);
        self.call_api("POST", "/v2/apps", Some(&definition.to_string())).expect_status(201);
        self.app(id)
    }

    /// Creates an app whose instances serve their task ids.
    #[track_caller]
    pub fn create_web(&self, id: &str, instances: usize) -> App<'_> {
        self.create_app(id, &App::web(id, instances))
    }

    /// Like [`Self::create_web`], in containers. Needs hosts with Docker, and the image registry of
    /// the rig (the hosts and the network of the test).
    #[track_caller]
    pub fn create_web_in_containers(&self, id: &str, instances: usize) -> App<'_> {
        self.create_app(id, &App::web_in_container(id, instances))
    }
}

impl<'a> App<'a> {
    pub(crate) fn new(cluster: &'a Cluster<'a>, id: &str) -> Self {
        Self { cluster, id: id.to_owned() }
    }

    pub fn id(&self) -> &str {
        &self.id
    }

    /// Definition of an app whose instances serve their task ids on PORT0.
    pub fn web(id: &str, instances: usize) -> Value {
        json!({
            "id": id, "instances": instances, "cpus": 0.1, "mem": 32,
            "cmd": "mkdir -p www && echo $MESOS_TASK_ID > www/index.html && \
                    exec busybox httpd -f -p $PORT0 -h www",
        })
    }

    /// Like [`Self::web`], with a health check, so that an instance is healthy only when it responds.
    pub fn web_with_check(id: &str, instances: usize) -> Value {
        let mut definition = Self::web(id, instances);
        definition["healthChecks"] = json!([{
            "protocol": "HTTP", "path": "/", "portIndex": 0,
            "intervalSeconds": 1, "gracePeriodSeconds": 120,
        }]);
        definition
    }

    /// Same as [`Self::web`], in a container from the rig's registry.
    pub fn web_in_container(id: &str, instances: usize) -> Value {
        json!({
            "id": id, "instances": instances, "cpus": 0.1, "mem": 32,
            "cmd": "echo $MESOS_TASK_ID | exec serve 80",
            "container": {
                "type": "DOCKER", "docker": { "image": "example/webapp:v1" },
                "portMappings": [{ "containerPort": 80 }],
            },
            "networks": [{ "mode": "container/bridge" }],
        })
    }

    /// Waits until exactly this number of instances is running.
    #[track_caller]
    pub fn expect_running(&self, instances: usize) -> Vec<Task> {
        self.expect(&format!("{instances} instances of {} run", self.id), |app| {
            let tasks = app.tasks();
            (tasks.len() == instances).then_some(tasks)
        })
    }

    /// Changes the number of instances.
    #[track_caller]
    pub fn scale(&self, instances: usize) -> Answer {
        self.update(&json!({ "instances": instances }))
    }

    /// Changes fields of the definition. Repeats the request while an earlier deployment locks the app.
    #[track_caller]
    pub fn update(&self, fields: &Value) -> Answer {
        let (path, body) = (format!("/v2/apps{}", self.id), fields.to_string());
        self.expect("no deployment locks the app", |app| {
            let answer = app.cluster.call_api("PUT", &path, Some(&body));
            (answer.status != 409).then_some(answer)
        })
    }

    /// Deletes the app and waits until it is gone.
    #[track_caller]
    pub fn remove(self) {
        let path = format!("/v2/apps{}", self.id);
        self.cluster.call_api("DELETE", &format!("{path}?force=true"), None).expect_status(200);
        self.expect("the app is deleted", |app| {
            (app.cluster.call_api("GET", &path, None).status == 404).then_some(())
        });
    }

    /// Waits until no deployment locks the app. A deployment can last longer than its effects take to appear.
    #[track_caller]
    pub fn expect_unlocked(&self) {
        self.expect("the app's deployments have ended", |app| {
            let answer = app.cluster.call_api("GET", "/v2/deployments", None);
            (answer.ok() && !answer.body.contains(&json!(app.id).to_string())).then_some(())
        });
    }

    /// The app as `GET /v2/apps/<id>` returns it.
    #[track_caller]
    pub fn state(&self) -> Value {
        let answer = self.cluster.call_api("GET", &format!("/v2/apps{}", self.id), None);
        serde_json::from_str::<Value>(&answer.body).unwrap_or_default()["app"].take()
    }

    /// Waits until an instance has failed with a message that contains `cause`, which must be in lower case.
    #[track_caller]
    pub fn expect_failure(&self, cause: &str) {
        self.expect(&format!("an instance fails with: {cause}"), |app| {
            let failure = app.state()["lastTaskFailure"].take();
            let message = failure["message"].as_str().unwrap_or_default().to_lowercase();
            (failure["state"] == "TASK_FAILED" && message.contains(cause)).then_some(())
        });
    }

    /// Waits until this number of instances is healthy, and none is unhealthy.
    #[track_caller]
    pub fn expect_healthy(&self, instances: usize) {
        self.expect("the app is healthy", |app| {
            let state = app.state();
            (state["tasksHealthy"] == instances && state["tasksUnhealthy"] == 0).then_some(())
        });
    }

    /// The running instances.
    #[track_caller]
    pub fn tasks(&self) -> Vec<Task> {
        self.listed_tasks().unwrap_or_default()
    }

    /// The running instances; `None` if no scheduler lists them.
    #[track_caller]
    fn listed_tasks(&self) -> Option<Vec<Task>> {
        let answer = self.cluster.call_api("GET", &format!("/v2/apps{}/tasks", self.id), None);
        let answer: Value = serde_json::from_str(&answer.body).ok()?;
        let running = answer["tasks"].as_array()?.iter();
        let running = running.filter(|task| task["state"] == "TASK_RUNNING");
        let mut tasks: Vec<Task> = running.filter_map(|task| self.task(task)).collect();
        tasks.sort();
        Some(tasks)
    }

    fn task(&self, task: &Value) -> Option<Task> {
        let host = task["host"].as_str()?.to_owned();
        let port = task["ports"][0].as_u64().and_then(|port| u16::try_from(port).ok());
        let address = SocketAddrV4::new(self.cluster.address_of(&host)?, port.unwrap_or(0));
        let staged_at = task["stagedAt"].as_str()?.parse().ok()?;
        Some(Task { id: task["id"].as_str()?.to_owned(), host, address, staged_at })
    }

    /// Running instances that answer with their own ids.
    #[track_caller]
    pub fn answering(&self) -> Vec<Task> {
        let mut tasks = self.tasks();
        tasks.retain(|task| self.answers(task));
        tasks
    }

    /// Whether this instance answers with its own id.
    pub fn answers(&self, task: &Task) -> bool {
        let (address, id) = (task.address, task.id.clone());
        self.cluster
            .rig()
            .inside(move || fetch(address, REQUEST_TIMEOUT).is_ok_and(|body| body.trim() == id))
    }

    /// Waits until exactly this number of instances is running, and all answer.
    #[track_caller]
    pub fn expect_responding(&self, instances: usize) -> Vec<Task> {
        self.expect(&format!("{instances} instances of {} respond", self.id), |app| {
            let answering = app.answering();
            (answering.len() == instances && app.tasks() == answering).then_some(answering)
        })
    }

    /// Waits until `check` returns a value. After a timeout, the test fails and prints the app and
    /// the cluster's status.
    #[track_caller]
    pub fn expect<T>(&self, what: &str, mut check: impl FnMut(&Self) -> Option<T>) -> T {
        let start = Instant::now();
        loop {
            let began = Instant::now();
            if let Some(found) = check(self) {
                return found;
            }
            if start.elapsed() > STATE_TIMEOUT {
                let path = format!("/v2/apps{}?embed=app.tasks", self.id);
                let app = self.cluster.call_api("GET", &path, None);
                let status = self.cluster.status();
                panic!(
                    "timed out after {} s waiting until: {what}\n{app:?}\n{status}",
                    STATE_TIMEOUT.as_secs()
                );
            }
            pause_after(began);
        }
    }

    /// Runs `work` while a client sends requests continuously, as a load balancer does. If none of
    /// the instances that it knows responds, the client reloads the list from the API. Fails if
    /// none of the listed instances responds either.
    #[track_caller]
    pub fn expect_no_downtime<T>(&self, work: impl FnOnce() -> T) -> T {
        let (result, answers) = with_background(|stopped| self.send_requests_until(stopped), work);
        match answers {
            Ok(answers @ 1..) => println!("{answers} answers of {}, without a gap", self.id),
            answers => panic!("{} has not answered all the time: {answers:?}", self.id),
        }
        result
    }

    /// Returns the number of responses. If no instance responds, stops early and returns the number
    /// of responses so far as `Err`.
    fn send_requests_until(&self, stopped: &AtomicBool) -> Result<usize, usize> {
        let (mut answers, mut failures, mut known) = (0, 0, self.tasks());
        while !stopped.load(Ordering::Relaxed) {
            if known.iter().any(|task| self.answers(task)) {
                (answers, failures) = (answers + 1, 0);
                std::thread::sleep(CLIENT_PAUSE);
                continue;
            }
            // While no scheduler responds, the client keeps its list.
            let Some(listed) = self.listed_tasks() else { continue };
            if failures == CLIENT_ATTEMPTS {
                return Err(answers);
            }
            (failures, known) = (failures + 1, listed);
        }
        Ok(answers)
    }

    /// Sends requests to these instances continuously in the background.
    pub fn probe(&self, tasks: &[Task]) -> Prober {
        Prober::start(self.cluster.rig(), tasks)
    }
}
