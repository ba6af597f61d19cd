//! Tests of the protection against cross-site request forgery: a web page of another origin makes
//! the browser send a request, and the browser adds the saved password.

use crate::support::{Cluster, PASSWORD, TestServer, plain, settings};
use mesoform_http::{HttpServer, Limits};
use mesoform_identity::Role;
use mesoform_settings::Scheme;
use reqwest::{Client, Method, RequestBuilder, StatusCode};
use serde_json::Value;

/// The headers that Chromium adds to requests of pages of another origin. For plain HTTP to other hosts than
/// loopback it only sends `Origin`.
const CROSS_ORIGIN_HEADERS: [&[(&str, &str)]; 5] = [
    &[("sec-fetch-site", "cross-site"), ("origin", "https://evil.example")],
    &[("sec-fetch-site", "cross-site"), ("origin", "null")],
    // Another port of the same host, such as a web page of a task.
    &[("sec-fetch-site", "same-site"), ("origin", "http://127.0.0.1:31000")],
    &[("origin", "http://127.0.0.1:31000")],
    &[("origin", "null")],
];

fn with_headers(request: RequestBuilder, headers: &[(&str, &str)]) -> RequestBuilder {
    headers.iter().fold(request, |request, (name, value)| request.header(*name, *value))
}

/// Checks that pages of other origins cannot change anything at `url`, and that the server's own
/// pages and other clients can.
async fn expect_protected(client: &Client, url: &str, password: Option<&str>) {
    let request = |method: Method| {
        let request = client.request(method, url).body("123");
        if password.is_some() { request.basic_auth("admin", password) } else { request }
    };
    for method in ["POST", "PUT", "PATCH", "DELETE", "PURGE"] {
        for headers in CROSS_ORIGIN_HEADERS {
            let method = Method::from_bytes(method.as_bytes()).unwrap();
            let reply = with_headers(request(method.clone()), headers).send().await.unwrap();
            assert_eq!(reply.status(), StatusCode::FORBIDDEN, "{method} {url} {headers:?}");
            let message = reply.json::<Value>().await.unwrap()["message"].to_string();
            assert!(message.contains("web page of another origin"), "{message}");
        }
    }
    let own_origin = url.strip_suffix("/size").unwrap();
    for headers in [
        &[][..],
        &[("sec-fetch-site", "same-origin"), ("origin", own_origin)],
        &[("sec-fetch-site", "none")],
        &[("origin", own_origin)],
    ] {
        let reply = with_headers(request(Method::POST), headers).send().await.unwrap();
        assert_eq!(reply.text().await.unwrap(), "3", "{url} {headers:?}");
    }
}

#[tokio::test]
async fn pages_of_other_origins_change_nothing() {
    let cluster = Cluster::new();
    let identity = cluster.identity(Role::Master);
    for credentials in [None, Some(cluster.credentials())] {
        let password = credentials.as_ref().map(|_| PASSWORD);
        let http = settings(Scheme::Http, credentials.clone());
        let api = TestServer::start(&http, Some(&identity), Limits::default()).await;
        expect_protected(&plain(), &api.http("/size"), password).await;
        expect_protected(&cluster.anonymous(), &api.https("/size"), password).await;
        let https = settings(Scheme::Https, credentials);
        let api = TestServer::start(&https, Some(&identity), Limits::default()).await;
        expect_protected(&cluster.anonymous(), &api.https("/size"), password).await;
    }
}

/// An operator's certificate may be installed in a browser; those of services are not.
#[tokio::test]
async fn an_operators_certificate_does_not_allow_cross_origin_changes() {
    let cluster = Cluster::new();
    let identity = cluster.identity(Role::Master);
    let https = settings(Scheme::Https, None);
    let api = TestServer::start(&https, Some(&identity), Limits::default()).await;
    let operator = cluster.member(Role::Operator);
    expect_protected(&operator, &api.https("/size"), None).await;
    let address = ([127, 0, 0, 1], 0).into();
    let roles = [Role::Operator, Role::Scheduler];
    let mutual = TestServer::run(HttpServer::mutual_tls(address, &identity, &roles).await.unwrap());
    expect_protected(&operator, &mutual.https("/size"), None).await;
    let scheduler = cluster.member(Role::Scheduler);
    for url in [api.https("/size"), mutual.https("/size")] {
        let relayed = with_headers(scheduler.post(url).body("123"), CROSS_ORIGIN_HEADERS[0])
            .send()
            .await
            .unwrap();
        assert_eq!(relayed.text().await.unwrap(), "3");
    }
}

/// The port on which new hosts join the cluster has paths that need no certificate, since these
/// hosts have none yet.
#[tokio::test]
async fn paths_without_certificates_are_protected() {
    let cluster = Cluster::new();
    let (address, identity) = (([127, 0, 0, 1], 0).into(), cluster.identity(Role::Master));
    let (roles, public_paths) = ([Role::Agent], ["/size"]);
    let server = HttpServer::mutual_tls_except(address, &identity, &roles, &public_paths).await;
    let server = TestServer::run(server.unwrap());
    expect_protected(&cluster.anonymous(), &server.https("/size"), None).await;
}

/// The response must not show whether the browser has saved the password.
#[tokio::test]
async fn cross_origin_requests_are_refused_before_authentication() {
    let cluster = Cluster::new();
    let https = settings(Scheme::Https, Some(cluster.credentials()));
    let api =
        TestServer::start(&https, Some(&cluster.identity(Role::Master)), Limits::default()).await;
    let reply = with_headers(cluster.anonymous().post(api.https("/size")), CROSS_ORIGIN_HEADERS[0])
        .send()
        .await
        .unwrap();
    assert_eq!(reply.status(), StatusCode::FORBIDDEN);
}
