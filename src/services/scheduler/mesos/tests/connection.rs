//! The connection to a scripted master, over real sockets.

use crate::core::{Effect, Input, TaskRef, View};
use crate::mesos::FrameworkConnection;
use crate::secrets::Secrets;
use axum::body::{Body, Bytes};
use axum::extract::State;
use axum::response::Response;
use axum::routing::post;
use http::StatusCode;
use mesoform_coordination::Leader;
use mesoform_mesos::{ClientOptions, FrameworkInfo, SchedulerClient};
use serde_json::{Value, json};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::{CancellationToken, DropGuard};

#[derive(Clone)]
struct Master {
    calls: mpsc::Sender<Value>,
    /// Whether the master refuses all calls except subscriptions.
    refuses_calls: Arc<AtomicBool>,
    /// Whether the master answers no calls except subscriptions.
    hangs: Arc<AtomicBool>,
    has_removed_framework: Arc<AtomicBool>,
}

async fn serve(State(master): State<Master>, body: Bytes) -> Response {
    let call: Value = serde_json::from_slice(&body).unwrap();
    let subscribes = call["type"] == "SUBSCRIBE";
    let hangs = master.hangs.load(Ordering::SeqCst);
    master.calls.send(call).await.unwrap();
    let status = |code| Response::builder().status(code).body(Body::empty()).unwrap();
    if !subscribes {
        if hangs {
            std::future::pending::<()>().await;
        }
        let refuses = master.refuses_calls.load(Ordering::SeqCst);
        return status(if refuses { StatusCode::BAD_REQUEST } else { StatusCode::ACCEPTED });
    }
    let event = if master.has_removed_framework.load(Ordering::SeqCst) {
        json!({ "type": "ERROR", "error": { "message": "Framework has been removed" } })
    } else {
        json!({ "type": "SUBSCRIBED", "subscribed": {
            "framework_id": { "value": "F-1" }, "heartbeat_interval_seconds": 15.0,
        } })
    };
    let record = format!("{}\n{event}", event.to_string().len());
    let first = futures::stream::iter([Ok::<_, std::io::Error>(Bytes::from(record))]);
    let stream = futures::StreamExt::chain(first, futures::stream::pending());
    Response::builder()
        .header("content-type", "application/json")
        .header("mesos-stream-id", "s1")
        .body(Body::from_stream(stream))
        .unwrap()
}

struct Harness {
    inputs: mpsc::Receiver<Input>,
    effects: mpsc::Sender<Effect>,
    calls: mpsc::Receiver<Value>,
    master: Master,
    /// The election of masters.
    leader: watch::Sender<Option<Leader>>,
    _stop: DropGuard,
}

/// A leading master that was elected at `revision`. Its record has no address, so it counts as
/// different from the master of these tests.
fn elected(revision: i64) -> Option<Leader> {
    Some(Leader { revision, value: Vec::new() })
}

async fn harness() -> Harness {
    let (call_sender, calls) = mpsc::channel(64);
    let master = Master {
        calls: call_sender,
        refuses_calls: Arc::default(),
        hangs: Arc::default(),
        has_removed_framework: Arc::default(),
    };
    let router =
        axum::Router::new().route("/api/v1/scheduler", post(serve)).with_state(master.clone());
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move { axum::serve(listener, router).await.unwrap() });
    let (input_sender, inputs) = mpsc::channel(64);
    let (effects, effect_queue) = mpsc::channel(64);
    let (leader, masters) = watch::channel(elected(1));
    let stop = CancellationToken::new();
    let options = ClientOptions { masters: vec![address], ..ClientOptions::default() };
    let connection = FrameworkConnection {
        client: SchedulerClient::new(options).unwrap(),
        describe_framework: Box::new(|id| FrameworkInfo {
            id,
            ..FrameworkInfo::new("marathon", "root")
        }),
        inputs: input_sender,
        view: watch::channel(Arc::new(View::default())).1,
        list_reservations: Arc::new(|_| Box::pin(std::future::pending())),
        secrets: Secrets::new("/nowhere".into()),
        privacy: Default::default(),
        masters,
        stop: stop.clone(),
    };
    tokio::spawn(connection.run(effect_queue));
    Harness { inputs, effects, calls, master, leader, _stop: stop.drop_guard() }
}

async fn within_timeout<T>(future: impl Future<Output = Option<T>>) -> T {
    tokio::time::timeout(Duration::from_secs(90), future).await.unwrap().unwrap()
}

fn kill() -> Effect {
    Effect::Kill(TaskRef { task_id: "t1".to_owned(), agent_id: None })
}

#[tokio::test]
async fn calls_are_sent_once_subscribed() {
    let mut harness = harness().await;
    assert_eq!(within_timeout(harness.calls.recv()).await["type"], "SUBSCRIBE");
    let connected = within_timeout(harness.inputs.recv()).await;
    assert!(matches!(connected, Input::Connected { framework_id, .. } if framework_id == "F-1"));
    harness.effects.send(kill()).await.unwrap();
    let call = within_timeout(harness.calls.recv()).await;
    assert_eq!((&call["type"], &call["kill"]["task_id"]["value"]), (&json!("KILL"), &json!("t1")));
    assert_eq!(call["framework_id"]["value"], "F-1");
}

#[tokio::test]
async fn a_failed_call_causes_a_new_subscription() {
    let mut harness = harness().await;
    within_timeout(harness.calls.recv()).await;
    within_timeout(harness.inputs.recv()).await;
    harness.master.refuses_calls.store(true, Ordering::SeqCst);
    harness.effects.send(kill()).await.unwrap();
    assert_eq!(within_timeout(harness.calls.recv()).await["type"], "KILL");
    assert!(matches!(within_timeout(harness.inputs.recv()).await, Input::Disconnected));
    assert_eq!(within_timeout(harness.calls.recv()).await["type"], "SUBSCRIBE");
    assert!(matches!(within_timeout(harness.inputs.recv()).await, Input::Connected { .. }));
}

/// If the master's host crashes, the TCP connection is not closed, so the scheduler's pending call
/// never gets a response.
#[tokio::test]
async fn a_call_without_an_answer_does_not_disturb_the_next_subscription() {
    let mut harness = harness().await;
    within_timeout(harness.calls.recv()).await;
    within_timeout(harness.inputs.recv()).await;
    harness.master.hangs.store(true, Ordering::SeqCst);
    harness.effects.send(kill()).await.unwrap();
    assert_eq!(within_timeout(harness.calls.recv()).await["type"], "KILL");
    harness.master.hangs.store(false, Ordering::SeqCst);
    harness.leader.send_replace(elected(2));
    assert!(matches!(within_timeout(harness.inputs.recv()).await, Input::Disconnected));
    assert_eq!(within_timeout(harness.calls.recv()).await["type"], "SUBSCRIBE");
    assert!(matches!(within_timeout(harness.inputs.recv()).await, Input::Connected { .. }));
    harness.effects.send(kill()).await.unwrap();
    assert_eq!(within_timeout(harness.calls.recv()).await["type"], "KILL");
    assert!(harness.inputs.try_recv().is_err(), "the new subscription must stay open");
}

#[tokio::test]
async fn the_core_is_told_that_the_framework_was_removed() {
    let mut harness = harness().await;
    within_timeout(harness.inputs.recv()).await;
    harness.master.has_removed_framework.store(true, Ordering::SeqCst);
    // A refused call causes a new subscription.
    harness.master.refuses_calls.store(true, Ordering::SeqCst);
    harness.effects.send(kill()).await.unwrap();
    assert!(matches!(within_timeout(harness.inputs.recv()).await, Input::Disconnected));
    assert!(matches!(within_timeout(harness.inputs.recv()).await, Input::FrameworkRemoved));
}
