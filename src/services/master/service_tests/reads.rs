//! Tests that read and change a leading master's state through its router and engine, without
//! sockets.

use super::MemoryQuorum;
use crate::api;
use crate::clock::Clock;
use crate::consensus::{Candidate, Consensus as _, Leadership as _};
use crate::core::{Core, Effect, Limits, StreamId, Term};
use crate::engine::{self, EngineError, EngineHandle};
use crate::leader_lookup::LeaderLookup;
use axum::Router;
use axum::body::{Body, to_bytes};
use futures::FutureExt as _;
use http::{Request, StatusCode};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt as _;

async fn leading_master() -> (Router, EngineHandle, MemoryQuorum) {
    let own_candidate =
        Candidate { host: "m1".into(), http: "m1:5050".into(), agents: "m1:5055".into() };
    let quorum = MemoryQuorum::new();
    let leadership = quorum.campaign(&own_candidate, Duration::from_secs(1)).await.unwrap();
    let term = Term {
        fence: leadership.fence(),
        master_id: "M".into(),
        cluster: "test".into(),
        hostname: "m1".into(),
        address: "127.0.0.1:5050".into(),
        started: 0.0,
        elected: 0.0,
    };
    let clock = Clock::start();
    let core = Core::new(term, Limits::default(), Vec::new(), clock.now());
    let (engine, _) = engine::start(core, clock, Arc::new(leadership), CancellationToken::new());
    let (_, engines) = watch::channel(Some(engine.clone()));
    let lookup = LeaderLookup::new(own_candidate, "test".into(), quorum.leader(), engines);
    (api::router(lookup), engine, quorum)
}

fn get(path: &str) -> Request<Body> {
    Request::get(path).body(Body::empty()).unwrap()
}

/// The test polls each response future only once, so the engine's task never gets to run.
#[tokio::test]
async fn health_does_not_wait_for_the_engine() {
    let (router, _engine, _quorum) = leading_master().await;
    for path in ["/health", "/master/health"] {
        let response = router.clone().oneshot(get(path)).now_or_never();
        assert_eq!(response.expect(path).unwrap().status(), StatusCode::OK);
    }
    assert!(router.oneshot(get("/state")).now_or_never().is_none());
}

/// The clock is paused, so that no response becomes too old during the test.
#[tokio::test(start_paused = true)]
async fn the_state_is_serialised_once_for_each_change() {
    let (router, engine, _quorum) = leading_master().await;
    let read = async |path: &str| {
        let response = router.clone().oneshot(get(path)).await.unwrap();
        to_bytes(response.into_body(), usize::MAX).await.unwrap()
    };
    let first = read("/state").await;
    let second = read("/master/state.json").await;
    assert_eq!(first.as_ptr(), second.as_ptr(), "both responses share their memory");
    engine.apply(|_, _| Ok(Vec::new())).await.unwrap();
    let third = read("/state").await;
    assert_ne!(first.as_ptr(), third.as_ptr(), "each command counts as a change");
    assert_eq!(first, third);
}

/// This master has no leader loop to tell the engine that the leadership has ended. So the engine gets no notice,
/// as if the whole process had been paused.
#[tokio::test]
async fn a_change_after_the_leadership_has_expired_is_an_error() {
    let (_router, engine, quorum) = leading_master().await;
    quorum.depose();
    let changed = engine.apply(|_, _| Ok(vec![Effect::Close { stream_id: StreamId(1) }])).await;
    assert!(matches!(changed, Err(EngineError::NotLeading)), "{changed:?}");
}
