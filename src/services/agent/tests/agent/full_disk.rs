use crate::support::TEST_TIMEOUT;
use crate::support::cluster::Cluster;
use mesoform_mesos::TaskState;
use serde_json::json;
use std::os::unix::net::UnixDatagram;
use std::time::Duration;

/// Waits until the agent sends a status that begins with `start` to the service manager.
fn wait_for_status(notify: &UnixDatagram, start: &str) {
    let mut buffer = [0; 4096];
    loop {
        let length = notify.recv(&mut buffer).unwrap();
        if buffer[..length].starts_with(format!("STATUS={start}").as_bytes()) {
            return;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn tasks_are_killed_and_reported_while_the_agent_cannot_store_its_state() {
    let cluster = Cluster::new();
    let mut master = cluster.master("m1").await;
    let path = cluster.dir.path().join("notify");
    let notify = UnixDatagram::bind(&path).unwrap();
    notify.set_read_timeout(Some(TEST_TIMEOUT)).unwrap();
    let settings = cluster.settings(&[&master]);
    let agent = cluster.agent_with(&settings, |command| {
        command.env("NOTIFY_SOCKET", &path);
    });
    master.accept_agent().await;
    master.run("t1", "exec sleep 1000").await;
    // Replace the folder `tasks` with a file, so that the state of tasks cannot be written.
    let tasks = settings.work_dir.join("tasks");
    std::fs::rename(&tasks, settings.work_dir.join("moved")).unwrap();
    std::fs::write(&tasks, "").unwrap();
    master.kill("t1", Duration::from_millis(50));
    let subscribe = master.accept_agent().await;
    assert!(!subscribe.info.starts_tasks(), "{:?}", subscribe.info);
    // If storing the last acknowledgement has already failed, the agent may have left the connection with the first kill.
    master.kill("t1", Duration::from_millis(50));
    master.expect("t1", TaskState::Killed).await;
    wait_for_status(&notify, "cannot store the state");
    let obstacle = agent.json("/state").await["mesoform_obstacles"][0].take();
    assert_eq!((&obstacle["tasks"], &obstacle["kind"]), (&json!("all"), &json!("disk")));
    master.launch("t2", "exec sleep 1000");
    let message = master.expect("t2", TaskState::Failed).await.message.unwrap();
    assert!(message.starts_with("this host cannot start the task: cannot store"), "{message}");

    std::fs::remove_file(&tasks).unwrap();
    assert!(master.accept_agent().await.info.starts_tasks());
    wait_for_status(&notify, "registered with");
    assert_eq!(agent.json("/state").await["mesoform_obstacles"], json!([]));
    master.launch("t3", "exec sleep 1000");
    master.expect("t3", TaskState::Running).await;
}
