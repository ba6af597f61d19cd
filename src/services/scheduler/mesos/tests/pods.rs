//! The task groups of pods.

use crate::core::Launch;
use crate::mesos::task_group::launch_group;
use crate::model::{Instance, Pod, Task};
use crate::secrets::Secrets;
use serde_json::{Value, json};
use std::sync::Arc;

/// The group of a pod with the secret `key`.
fn group(pod: &Value, ports: &[u16]) -> Value {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("key"), "hunter2").unwrap();
    let app = Arc::new(Pod::read(pod, "/").unwrap().0);
    let tasks = app.container_names().into_iter().map(Task::staging).collect();
    let instance = Instance { tasks, ports: ports.to_vec(), ..Instance::for_test(&app.id) };
    let launch = Launch {
        instance: Arc::new(instance),
        app: app.clone(),
        secrets: Default::default(),
        service: Default::default(),
        shared_volumes: Vec::new(),
    };
    let secrets = Secrets::new(dir.path().to_owned());
    json!(launch_group(&launch, app.pod().unwrap(), &secrets, false).unwrap())["launch_group"]
        .take()
}

fn variable<'a>(task: &'a Value, name: &str) -> &'a Value {
    let variables = task["command"]["environment"]["variables"].as_array().unwrap();
    &variables.iter().find(|variable| variable["name"] == name).unwrap()["value"]
}

#[test]
fn the_executor_has_the_network_and_each_task_its_own_resources() {
    let pod = json!({
        "id": "/shop/web",
        "networks": [{ "mode": "container/bridge" }],
        "environment": { "LEVEL": "info" },
        "secrets": { "key": { "source": "key" } },
        "volumes": [{ "name": "pages" }, { "name": "key", "secret": "key" }],
        "containers": [{
            "name": "server", "image": { "id": "nginx" }, "resources": { "cpus": 0.2, "mem": 64 },
            "exec": { "command": { "argv": ["-g", "daemon off;"] } },
            "endpoints": [{ "name": "http", "containerPort": 80 }],
            "healthCheck": { "http": { "endpoint": "http", "path": "/ok" } },
            "volumeMounts": [{ "name": "pages", "mountPath": "/www", "readOnly": true }],
        }, {
            "name": "sync", "resources": { "cpus": 0.1, "mem": 16, "disk": 5 },
            "exec": { "command": { "argv": ["sync", "-v"] } },
            "environment": { "LEVEL": "debug", "KEY": { "secret": "key" } },
            "volumeMounts": [{ "name": "key", "mountPath": "key" }],
            "lifecycle": { "killGracePeriodSeconds": 1.5 },
        }],
    });
    let mut group = group(&pod, &[31005]);
    let tasks = group["task_group"]["tasks"].as_array_mut().unwrap();
    let names = ["LEVEL", "ENDPOINT_HTTP", "EP_HOST_HTTP", "MARATHON_CONTAINER_ID"];
    assert_eq!(names.map(|name| variable(&tasks[0], name)), ["info", "80", "31005", "server"]);
    assert_eq!(names.map(|name| variable(&tasks[1], name)), ["debug", "80", "31005", "sync"]);
    assert_eq!(variable(&tasks[1], "KEY"), "hunter2");
    for task in tasks {
        task["command"]["environment"].take();
    }
    insta::assert_snapshot!(serde_json::to_string_pretty(&group).unwrap());
}
