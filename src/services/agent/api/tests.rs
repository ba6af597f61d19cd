//! Tests of the HTTP API. Each test takes the place of the agent's main loop.

use super::{Api, router};
use crate::condition::HostCondition;
use crate::event::Event;
use crate::master_connection::ConnectionState;
use crate::paths::AgentPaths;
use crate::view::View;
use axum::Router;
use axum::body::Body;
use futures::FutureExt as _;
use http::{Request, StatusCode};
use mesoform_http::SharedResponses;
use mesoform_mesos::AgentInfo;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::SystemTime;
use tokio::sync::{mpsc, watch};
use tower::ServiceExt as _;

struct TestApi {
    router: Router,
    /// The events for the main loop.
    events: mpsc::Receiver<Event>,
    /// Reports changes of the main loop's state.
    changes: watch::Sender<()>,
    connection: watch::Sender<ConnectionState>,
    /// Keeps the channel of `Api::condition` open.
    _condition: watch::Sender<HostCondition>,
}

impl TestApi {
    fn new() -> Self {
        let (sender, events) = mpsc::channel(1);
        let (changes, changed) = watch::channel(());
        let (connection, connected) =
            watch::channel(ConnectionState::Searching { last_error: None });
        let (_condition, condition) = watch::channel(HostCondition::default());
        let tls = rustls::ClientConfig::builder_with_provider(mesoform_tls::provider())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(rustls::RootCertStore::empty())
            .with_no_client_auth();
        let router = router(Api {
            guard: Default::default(),
            events: sender,
            info: AgentInfo::default(),
            connection: connected,
            paths: AgentPaths { work_dir: "/w".into(), run_dir: "/r".into() },
            started: SystemTime::now(),
            condition,
            changes: changed,
            responses: SharedResponses::default(),
            containers: crate::prepare::tests::unprivileged().containers,
            loads: Default::default(),
            feed: None,
            findings: Default::default(),
            lookups: Default::default(),
            content: crate::content::Provider::new(Vec::new(), &tls).unwrap().into(),
        });
        Self { router, events, changes, connection, _condition }
    }
}

fn get(path: &str) -> Request<Body> {
    Request::get(path).body(Body::empty()).unwrap()
}

/// No main loop runs, and the test polls each response only once.
#[tokio::test]
async fn health_does_not_wait_for_the_main_loop() {
    let api = TestApi::new();
    for path in ["/health", "/slave(1)/health"] {
        let response = api.router.clone().oneshot(get(path)).now_or_never();
        assert_eq!(response.expect(path).unwrap().status(), StatusCode::OK);
    }
    assert!(api.router.oneshot(get("/state")).now_or_never().is_none());
}

/// The clock is paused, so that no cached response expires during the test.
#[tokio::test(start_paused = true)]
async fn the_main_loop_is_asked_once_for_each_change() {
    let TestApi { router, mut events, changes, connection, _condition } = TestApi::new();
    let views = Arc::new(AtomicUsize::new(0));
    let sent_views = views.clone();
    tokio::spawn(async move {
        while let Some(event) = events.recv().await {
            let Event::View(reply) = event else { continue };
            sent_views.fetch_add(1, Ordering::SeqCst);
            let _ = reply.send(View {
                custom_executors: Vec::new(),
                volume_usage: Default::default(),
                reserved: Default::default(),
                agent_id: None,
                newest_leader: None,
                registered: false,
                tasks: Vec::new(),
                ended_tasks: BTreeMap::new(),
            });
        }
    });
    for number in 1..=3 {
        for path in ["/state", "/slave(1)/state.json"] {
            let response = router.clone().oneshot(get(path)).await.unwrap();
            assert_eq!(response.status(), StatusCode::OK);
        }
        assert_eq!(views.load(Ordering::SeqCst), number);
        if number == 1 {
            // `/state` contains the name of the master.
            connection.send_replace(ConnectionState::Registered { master: "m1:5055".into() });
        } else {
            changes.send_replace(());
        }
    }
}
