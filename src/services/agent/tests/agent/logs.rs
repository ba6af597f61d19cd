//! The output of tasks as lines.

use super::start_agent;
use mesoform_api::logs::LogStream;
use mesoform_identity::Role;
use mesoform_mesos::TaskState;
use mesoform_streams::agent::{
    FoundTask, IdPattern, READ_PATH, Read, ReadFrom, SEARCH_PATH, Search, TaskOutput, TaskRead,
    TaskRef,
};

#[tokio::test(flavor = "multi_thread")]
async fn an_ended_task_is_found_and_read_through_its_rotated_files() {
    let (cluster, mut master, agent) = start_agent().await;
    master.run("other.1", "exec sleep 1000").await;
    // A file has at most 1 MiB.
    master.launch("web.1", "seq 200000; printf 'no line end'");
    master.expect("web.1", TaskState::Finished).await;
    let client = cluster.client(Role::Scheduler, "s1");
    let post = |path: &str| client.post(format!("https://{}{path}", agent.api));

    let search = Search { patterns: vec![IdPattern::StartsWith("web.".into())], max_ended: 1 };
    let found = post(SEARCH_PATH).json(&search).send().await.unwrap();
    let [found]: [FoundTask; 1] = found.json().await.unwrap();
    assert!(found.has_ended && found.updated > 0.0);

    let (mut from, mut lines, mut is_finished) = (ReadFrom::Start, Vec::new(), false);
    while !is_finished {
        let streams = vec![(LogStream::Stdout, from.clone())];
        let tasks = vec![TaskRead {
            is_exact: false,
            task: found.task.clone(),
            streams,
            stop_at_end: false,
            period: Default::default(),
        }];
        let read = post(READ_PATH).json(&Read { tasks, max_bytes: 1, wait: true });
        let [output]: [TaskOutput; 1] = read.send().await.unwrap().json().await.unwrap();
        is_finished = output.is_finished;
        for chunk in output.chunks {
            lines.extend(chunk.lines);
            from = chunk.next;
        }
    }
    assert_eq!(lines.pop().unwrap(), "no line end");
    assert!(lines.into_iter().eq((1..=200_000).map(|number| number.to_string())));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_latest_task_with_an_id_is_read() {
    let (cluster, mut master, agent) = start_agent().await;
    for command in ["echo first", "echo second"] {
        master.launch("web.1", command);
        master.expect("web.1", TaskState::Finished).await;
    }
    let task = TaskRef { framework: "f".into(), task: "web.1".into(), run: 0 };
    let streams = vec![(LogStream::Stdout, ReadFrom::Start)];
    let tasks = vec![TaskRead {
        is_exact: false,
        task,
        streams,
        stop_at_end: true,
        period: Default::default(),
    }];
    let post =
        cluster.client(Role::Scheduler, "s1").post(format!("https://{}{READ_PATH}", agent.api));
    let read = post.json(&Read { tasks, max_bytes: 100, wait: false });
    let [output]: [TaskOutput; 1] = read.send().await.unwrap().json().await.unwrap();
    assert_eq!(output.chunks[0].lines, ["second"]);
}
