//! The values of secrets are only in the call that launches a task.

use super::launch;
use crate::core::Effect;
use crate::mesos::calls::call;
use crate::secrets::Secrets;
use mesoform_mesos::TaskState;
use mesoform_mesos::scheduler::CallBody;
use serde_json::{Value, json};
use std::time::Duration;

fn app() -> Value {
    json!({
        "cmd": "x",
        "env": { "PASSWORD": { "secret": "password" } },
        "secrets": { "password": { "source": "/web/password" } },
        "container": {
            "type": "MESOS",
            "docker": { "image": "x", "pullConfig": { "secret": "password" } },
            "volumes": [{ "containerPath": "key", "secret": "password" }],
        },
    })
}

fn accept() -> Effect {
    let launches = vec![launch(app(), &[31005])];
    Effect::Accept {
        offer_id: "o1".to_owned(),
        operations: Vec::new(),
        launches,
        refuse: Duration::ZERO,
    }
}

#[test]
fn a_task_gets_the_values_of_its_secrets() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::create_dir(dir.path().join("web")).unwrap();
    std::fs::write(dir.path().join("web/password"), "hunter2\n").unwrap();
    let files = Secrets::new(dir.path().to_owned());
    let mut failed = Vec::new();
    let Some(CallBody::Accept(accept)) = call(accept(), &files, &Default::default(), &mut failed)
    else {
        panic!()
    };
    assert!(failed.is_empty(), "{failed:?}");
    let json = json!(accept);
    let task = &json["operations"][0]["launch"]["task_infos"][0];
    let variables = task["command"]["environment"]["variables"].as_array().unwrap();
    assert!(variables.contains(&json!({ "name": "PASSWORD", "value": "hunter2" })));
    // A secret volume and the registry configuration get the unchanged value, including the
    // newline.
    let value = json!({ "type": "VALUE", "value": { "data": "aHVudGVyMgo=" } });
    assert_eq!(task["container"]["volumes"][0]["source"]["secret"], value);
    assert_eq!(task["container"]["mesos"]["image"]["docker"]["config"], value);
}

#[test]
fn a_secret_that_is_missing_fails_the_task_with_the_cure() {
    let files = Secrets::new("/nowhere".into());
    let mut failed = Vec::new();
    let Some(CallBody::Accept(accept)) = call(accept(), &files, &Default::default(), &mut failed)
    else {
        panic!()
    };
    assert!(accept.operations.is_empty());
    assert_eq!((failed.len(), failed[0].state), (1, TaskState::Failed));
    assert!(
        failed[0].message.contains("`mesoform secret set web/password`"),
        "{}",
        failed[0].message
    );
}

#[test]
fn a_secret_that_is_a_pipe_fails_the_task() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::create_dir(dir.path().join("web")).unwrap();
    let pipe = dir.path().join("web/password");
    assert!(std::process::Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    let files = Secrets::new(dir.path().to_owned());
    let (sender, result) = std::sync::mpsc::channel();
    // The call runs on its own thread, so that the test ends even if the call blocks.
    std::thread::spawn(move || {
        let mut failed = Vec::new();
        drop(call(accept(), &files, &Default::default(), &mut failed));
        sender.send(failed).unwrap();
    });
    let failed = result.recv_timeout(Duration::from_secs(90)).unwrap();
    assert!(failed[0].message.contains("is not a regular file"), "{}", failed[0].message);
}
