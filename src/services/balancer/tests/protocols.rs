use super::instance::TestInstance;
use super::test_balancer::{TestBalancer, app, assert_contains};
use super::{eventually, exchange, read_to_end};
use futures::StreamExt as _;
use futures::stream::{self, BoxStream};
use mesoform_etcd::client::HealthClient;
use mesoform_etcd::pb::{HealthCheckRequest, HealthCheckResponse};
use mesoform_etcd::server::{Health, HealthServer};
use mesoform_skip::Port;
use std::time::Duration;
use tokio::io::AsyncWriteExt as _;
use tokio::net::{TcpListener, TcpStream};
use tonic::transport::server::TcpIncoming;
use tonic::transport::{Endpoint, Server};
use tonic::{Code, Request, Response, Status};

#[tokio::test]
async fn headers_are_rewritten_for_each_hop() {
    let web = TestInstance::web("web").await;
    let balancer = TestBalancer::serving([app("/www", &[], &[&web])]).await;
    let answer = balancer
        .send(
            "GET /echo?a=%20 HTTP/1.1\r\nHost: www.example.com\r\nAccept: */*\r\n\
            Connection: x-hop, host, x-forwarded-for, upgrade\r\nX-Hop: 1\r\nKeep-Alive: 5\r\nUpgrade: h2c\r\n\
            X-Forwarded-For: 192.0.2.1\r\nX_Forwarded_For: 192.0.2.1\r\nForwarded: for=192.0.2.1\r\n\
            X-Real-IP: 192.0.2.1\r\nX-Forwarded-Proto: https\r\nProxy: other\r\n\
            Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nbody\r\n0\r\n\r\n",
        )
        .await;
    let (head, seen) = answer.split_once("\r\n\r\n").unwrap();
    assert!(!head.contains("x-private"), "{head}");
    let port = balancer.http.address().port();
    let expected = format!(
        "GET /echo?a=%20\naccept: */*\nhost: www.example.com\ntransfer-encoding: chunked\n\
        x-forwarded-for: 127.0.0.1\nx-forwarded-host: www.example.com\nx-forwarded-port: {port}\n\
        x-forwarded-proto: http\n\nbody"
    );
    assert_eq!(seen, expected);
}

#[tokio::test]
async fn ambiguous_requests_are_refused() {
    let web = TestInstance::web("web").await;
    let balancer = TestBalancer::serving([app("/www", &[], &[&web])]).await;
    for (head, status) in [
        ("GET / HTTP/1.1", 400),
        ("GET / HTTP/1.1\r\nHost: www.example.com\r\nHost: other", 400),
        ("GET / HTTP/1.1\r\nHost: www.example.com/x", 400),
        ("GET http://user@www.example.com/ HTTP/1.1", 400),
        ("POST / HTTP/1.1\r\nHost: www.example.com\r\nContent-Length: 1\r\nContent-Length: 2", 400),
        ("POST / HTTP/1.1\r\nHost: www.example.com\r\nTransfer-Encoding: gzip, chunked", 501),
        ("CONNECT www.example.com:80 HTTP/1.1\r\nHost: www.example.com", 405),
    ] {
        assert_contains(
            &balancer.send(&format!("{head}\r\n\r\n")).await,
            &format!("HTTP/1.1 {status}"),
        );
    }
}

#[tokio::test]
#[ignore = "needs curl"]
async fn http2_and_http10_reach_an_instance_with_http1() {
    let (web, mut old) = (TestInstance::web("web").await, TestInstance::silent("old"));
    old.serve(async |mut stream| {
        exchange(&mut stream, "", "\r\n\r\n").await;
        stream.write_all(b"HTTP/1.0 200 OK\r\n\r\nold").await.unwrap();
    })
    .await;
    let balancer =
        TestBalancer::serving([app("/www", &[], &[&web]), app("/old", &[], &[&old])]).await;
    let cookies = ["-H", "Cookie: a=1", "-H", "Cookie: b=2"];
    let post =
        ["--http2-prior-knowledge", "-d", "data", "-w", " %{http_version}", "www.example.com/echo"];
    let answer = balancer.curl(&[&cookies[..], &post].concat()).await;
    assert_contains(&answer, "cookie: a=1; b=2\nhost: www.example.com\n");
    assert!(answer.starts_with("POST /echo\n") && answer.ends_with("\ndata 2"), "{answer}");
    assert_eq!(balancer.curl(&["--http1.0", "www.example.com"]).await, "web");
    let head =
        ["--http2-prior-knowledge", "-Io/dev/null", "-w%{http_code} %{exitcode}", "unknown.test"];
    assert_eq!(balancer.curl(&head).await, "404 0");
    assert_contains(&balancer.curl(&["--head", "www.example.com"]).await, "content-length: 3\r\n");
    assert_eq!(
        balancer.curl(&["-w", "%{num_connects} ", "old.example.com/[1-2]"]).await,
        "old1 old0 "
    );
}

#[tokio::test]
async fn websocket_survives_changes_and_keeps_its_instance_busy() {
    let web = TestInstance::web("web").await;
    let balancer = TestBalancer::serving([app("/www", &[], &[&web])]).await;
    let mut stream = balancer.connect().await;
    let handshake = "GET /upgrade HTTP/1.1\r\nHost: www.example.com\r\nConnection: keep-alive, Upgrade\r\n\
        Upgrade: websocket\r\nSec-WebSocket-Key: key\r\nSec-WebSocket-Version: 13\r\n\r\n";
    let head = exchange(&mut stream, handshake, "\r\n\r\n").await;
    for part in
        ["HTTP/1.1 101", "connection: Upgrade", "upgrade: websocket", "sec-websocket-accept: key"]
    {
        assert_contains(&head, part);
    }
    assert_eq!(exchange(&mut stream, "first", "t").await, "first");
    balancer.set_apps([]).await;
    assert_eq!(exchange(&mut stream, "second", "d").await, "second");
    assert_eq!(balancer.busy_tasks(), ["web"]);
    drop(stream);
    eventually("the instance is idle", async || balancer.busy_tasks().is_empty()).await;
}

struct HealthService;

#[tonic::async_trait]
impl Health for HealthService {
    type WatchStream = BoxStream<'static, Result<HealthCheckResponse, Status>>;

    async fn check(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<HealthCheckResponse>, Status> {
        Ok(Response::new(HealthCheckResponse { status: request.get_ref().service.len() as i32 }))
    }

    async fn watch(
        &self,
        _: Request<HealthCheckRequest>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        let last = async {
            // Without a pause, tonic would send the status in place of the message.
            tokio::task::yield_now().await;
            Err(Status::aborted("in the trailers"))
        };
        let first = stream::iter([Ok(HealthCheckResponse { status: 1 })]);
        Ok(Response::new(first.chain(stream::once(last)).boxed()))
    }
}

#[tokio::test]
async fn grpc_keeps_streams_and_trailers() {
    let (dead, grpc) = (TestInstance::silent("dead"), TestInstance::silent("grpc"));
    let incoming = TcpIncoming::from(TcpListener::bind(grpc.port.address()).await.unwrap());
    tokio::spawn(Server::builder().serve_with_incoming(HealthServer::new(HealthService), incoming));
    let balancer = TestBalancer::serving([app("/rpc", &[], &[&dead, &grpc])]).await;
    let endpoint = Endpoint::from_shared(format!("http://{}", balancer.http.address())).unwrap();
    let channel =
        endpoint.origin("http://rpc.example.com".parse().unwrap()).connect().await.unwrap();
    let mut client = HealthClient::new(channel);
    let request = || HealthCheckRequest { service: "ab".into() };
    assert_eq!(client.check(request()).await.unwrap().get_ref().status, 2);
    let mut messages = client.watch(request()).await.unwrap().into_inner();
    assert_eq!(messages.message().await.unwrap().unwrap().status, 1);
    let status = messages.message().await.unwrap_err();
    assert_eq!((status.code(), status.message()), (Code::Aborted, "in the trailers"));
    balancer.set_apps([app("/rpc", &[], &[])]).await;
    assert_eq!(client.check(request()).await.unwrap_err().code(), Code::Unavailable);
}

#[tokio::test]
async fn service_port_needs_a_group_and_a_free_port() {
    let (dead, mut echo) = (TestInstance::silent("dead"), TestInstance::silent("echo"));
    // Answers only after the client's FIN.
    echo.serve(async |mut stream| {
        let text = read_to_end(&mut stream).await;
        stream.write_all(text.as_bytes()).await.unwrap();
    })
    .await;
    let port = Port::reserve();
    let number = port.address().port().to_string();
    let labels = [("HAPROXY_0_PORT", &*number), ("HAPROXY_GROUP", "external")];
    let mut balancer = TestBalancer::new();
    balancer.limits.port_free = Duration::from_millis(50);
    balancer.start(Vec::new());
    balancer.set_apps([app("/db", &labels[..1], &[&dead, &echo])]).await;
    let other_program = TcpListener::bind(port.address()).await.unwrap();

    balancer.set_apps([app("/db", &labels, &[&dead, &echo])]).await;
    assert_contains(&balancer.warnings(), &format!("port {number} for the app /db is in use"));
    drop(other_program);
    eventually("the port is open", async || balancer.warnings().is_empty()).await;
    let mut stream = TcpStream::connect(port.address()).await.unwrap();
    stream.write_all(b"query").await.unwrap();
    stream.shutdown().await.unwrap();
    assert_eq!(read_to_end(&mut stream).await, "query");

    balancer.set_apps([]).await;
    eventually("the port is closed", async || TcpStream::connect(port.address()).await.is_err())
        .await;
}
