//! What Debian's pebble lacks: rate limits (RFC 8555, 6.6) and advice on renewals (RFC 9773).

use super::instance::TestInstance;
use super::test_balancer::{TestBalancer, app};
use super::tls::{generate, named};
use crate::acme::Store;
use axum::routing::{any, get, post};
use axum::{Json, Router};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use http::StatusCode;
use mesoform_settings::AcmeSettings;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::sync::mpsc;

/// Advises to renew each certificate, and refuses each order for an hour. Returns its directory, and the orders.
async fn start_server() -> (String, mpsc::Receiver<Value>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let base = format!("http://{}", listener.local_addr().unwrap());
    let url = |path: &str| format!("{base}/{path}");
    let directory = json!({
        "newNonce": url("nonce"), "newAccount": url("account"), "newOrder": url("order"), "renewalInfo": url("advice"),
    });
    let advice = json!({ "suggestedWindow": { "start": "2020-01-01T00:00:00Z", "end": "2020-01-02T00:00:00Z" } });
    let (nonce, (sender, orders)) = (("replay-nonce", "bm9uY2U"), mpsc::channel(9));
    let account = (
        StatusCode::CREATED,
        [nonce],
        [("location", url("account/1"))],
        Json(json!({ "status": "valid" })),
    );
    let order = async move |Json(jws): Json<Value>| {
        let payload = BASE64_URL_SAFE_NO_PAD.decode(jws["payload"].as_str().unwrap()).unwrap();
        sender.try_send(serde_json::from_slice(&payload).unwrap()).unwrap();
        let problem = json!({ "type": "urn:ietf:params:acme:error:rateLimited", "detail": "too many certificates" });
        (StatusCode::TOO_MANY_REQUESTS, [nonce, ("retry-after", "3600")], Json(problem))
    };
    let routes = Router::new()
        .route("/directory", get(Json(directory)))
        .route("/nonce", any([nonce]))
        .route("/account", post(account))
        .route("/order", post(order))
        .route("/advice/{id}", get(Json(advice)));
    tokio::spawn(axum::serve(listener, routes).into_future());
    (url("directory"), orders)
}

#[tokio::test]
async fn orders_spare_the_limits_of_the_ca() {
    let (web, worker) = (TestInstance::web("web").await, TestInstance::silent("worker"));
    let ((directory, mut orders), mut balancer) = (start_server().await, TestBalancer::new());
    balancer.settings.acme =
        Some(AcmeSettings { directory, email: None, ca: None, external_account: None });
    let mut valid = named("old.example.com");
    valid.use_authority_key_identifier_extension = true;
    let (valid, _) = generate(balancer.dir.path(), valid);
    Store::of(&balancer.settings).unwrap().save("old.example.com", &valid).unwrap();
    let apps = [("/a", &web), ("/b", &web), ("/old", &web), ("/worker", &worker)];
    balancer.set_apps(apps.map(|(id, instance)| app(id, &[], &[instance]))).await;
    balancer.start(Vec::new());

    balancer.expect_warning("no new certificate for old.example.com").await;
    balancer.expect_warning("the CA's rate limit is reached, and the next order is at").await;
    let summary = |order: Value| {
        let names =
            order["identifiers"].as_array().unwrap().iter().map(|it| it["value"].as_str().unwrap());
        (Vec::from_iter(names).join(" "), order["replaces"].is_string())
    };
    let orders = Vec::from_iter(std::iter::from_fn(|| orders.try_recv().ok()).map(summary));
    assert_eq!(
        orders,
        [("a.example.com b.example.com".into(), false), ("old.example.com".into(), true)]
    );
}
