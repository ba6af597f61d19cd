use crate::support::TEST_TIMEOUT;
use crate::support::cluster::Cluster;
use mesoform_mesos::TaskState;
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
    let _agent = cluster.agent_with(&settings, |command| {
        command.env("NOTIFY_SOCKET", &path);
    });
    master.accept_agent().await;
    master.run("t1", "exec sleep 1000").await;
    // Replace the folder `tasks` with a file, so that the state of tasks cannot be written.
    let tasks = settings.work_dir.join("tasks");
    std::fs::rename(&tasks, settings.work_dir.join("moved")).unwrap();
    std::fs::write(&tasks, "").unwrap();
    master.kill("t1", Duration::from_millis(50));
    master.expect("t1", TaskState::Killed).await;
    wait_for_status(&notify, "cannot store the state");
    master.launch("t2", "exec sleep 1000");
    master.expect("t2", TaskState::Starting).await;

    std::fs::remove_file(&tasks).unwrap();
    master.expect("t2", TaskState::Running).await;
    wait_for_status(&notify, "registered with");
}
