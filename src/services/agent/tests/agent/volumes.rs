//! Reservations and persistent volumes.

use super::start_agent;
use crate::support::cluster::{AgentMessage, Master, content, framework};
use crate::support::eventually;
use mesoform_mesos::agent_protocol::{MasterMessageKind, Pong};
use mesoform_mesos::{
    AgentId, CommandInfo, Conversion, Operation, PersistentVolume, Reservation, TaskInfo,
    TaskState, VolumeMode, agent_capability,
};
use std::path::PathBuf;
use std::time::Duration;

fn volume() -> PersistentVolume {
    PersistentVolume {
        reservations: vec![Reservation::dynamic("db", [("owner", "pg")])],
        id: "pg#data#1".into(),
        principal: None,
        milli: 100_000,
        container_path: "var/data".into(),
        mode: VolumeMode::Rw,
    }
}

fn send_operations(master: &Master, sequence: u64, operations: &[Operation]) {
    let conversions = operations.iter().map(|o| Conversion::of(o).unwrap()).collect();
    master.send(MasterMessageKind::ApplyOperations { sequence, conversions });
}

async fn next_pong(master: &mut Master) -> Pong {
    loop {
        if let AgentMessage::Pong(pong) = master.next_message().await {
            return pong;
        }
    }
}

/// Returns the folder of the volume.
async fn create_volume(master: &mut Master) -> PathBuf {
    let operations = [Operation::reserve(&volume().disk()), Operation::create(&volume().into())];
    send_operations(master, 1, &operations);
    loop {
        let pong = next_pong(master).await;
        assert_eq!(pong.applied_operations, Some(1));
        if let Some(usage) = pong.volumes.first() {
            assert_eq!(usage.used_bytes, Some(0));
            return PathBuf::from(&usage.path);
        }
        master.send(MasterMessageKind::Ping);
    }
}

fn launch(master: &Master, id: &str, command: &str) {
    let (agent, command) = (AgentId::new("agent-1"), CommandInfo::shell(command));
    let tasks = vec![TaskInfo::command(id, agent, command, vec![volume().to_message()])];
    master.send(MasterMessageKind::Launch { framework: Box::new(framework()), tasks });
}

#[tokio::test(flavor = "multi_thread")]
async fn data_outlives_tasks_and_the_id_of_the_agent_until_it_is_destroyed() {
    let (cluster, mut master, agent) = start_agent().await;
    let folder = create_volume(&mut master).await;
    launch(&master, "t1", "echo one >> var/data/rows");
    master.expect("t1", TaskState::Finished).await;
    agent.kill();
    std::fs::remove_file(cluster.dir.path().join("work/agent.json")).unwrap();
    std::fs::remove_dir_all(cluster.dir.path().join("work/tasks")).unwrap();

    let agent = cluster.agent(&[&master]);
    let subscribe = master.accept_agent().await;
    assert_eq!((subscribe.agent_id, subscribe.reserved), (None, volume().into()));
    assert!(subscribe.capabilities.iter().any(|name| name == agent_capability::RESERVATIONS));
    assert_eq!(agent.json("/state").await["reserved_resources"]["db"]["disk"], 100.0);
    launch(&master, "t2", "echo two >> var/data/rows");
    master.expect("t2", TaskState::Finished).await;
    assert_eq!(content(&folder.join("rows")).unwrap(), "one\ntwo\n");

    send_operations(&master, 2, &[Operation::destroy(&volume().into())]);
    assert_eq!(next_pong(&mut master).await.applied_operations, Some(2));
    assert!(!folder.exists());
    let destroyed = folder.with_file_name(".destroyed");
    eventually("the data is deleted", || {
        (destroyed.read_dir().unwrap().count() == 0).then_some(())
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn a_volume_in_use_is_neither_mounted_again_nor_destroyed() {
    let (_cluster, mut master, _agent) = start_agent().await;
    let folder = create_volume(&mut master).await;
    launch(&master, "t1", "sleep 60");
    master.expect("t1", TaskState::Running).await;
    launch(&master, "t2", "true");
    let refused = master.expect("t2", TaskState::Failed).await;
    assert_eq!(refused.message.unwrap(), "volume 'pg#data#1' is in use by task t1 of f");

    send_operations(&master, 2, &[Operation::destroy(&volume().into())]);
    assert_eq!(master.accept_agent().await.reserved, volume().into());
    assert!(folder.is_dir());
    master.kill("t1", Duration::ZERO);
}

#[tokio::test(flavor = "multi_thread")]
async fn no_task_starts_without_the_folder_of_its_volume() {
    let (_cluster, mut master, _agent) = start_agent().await;
    launch(&master, "t1", "true");
    let refused = master.expect("t1", TaskState::Failed).await;
    assert_eq!(refused.message.unwrap(), "this agent has no volume 'pg#data#1'");
    let folder = create_volume(&mut master).await;
    std::fs::remove_dir(&folder).unwrap();
    launch(&master, "t2", "true");
    let message = master.expect("t2", TaskState::Failed).await.message.unwrap();
    assert!(message.contains("is missing; restore it"), "{message}");
    assert!(!folder.exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_agent_registers_again_if_it_cannot_store_operations() {
    let (cluster, mut master, _agent) = start_agent().await;
    std::fs::write(cluster.dir.path().join("work/volumes"), "not a folder").unwrap();
    send_operations(&master, 1, &[Operation::reserve(&volume().disk())]);
    assert!(master.accept_agent().await.reserved.is_empty());
}
