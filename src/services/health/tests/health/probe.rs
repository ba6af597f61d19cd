//! Probes of servers on loopback addresses.

use mesoform_health::Probe;
use rustls::pki_types::{PrivateKeyDer, PrivatePkcs8KeyDer};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

/// Much longer than any response takes.
const TEST_TIMEOUT: Duration = Duration::from_secs(60);
const SHORT_TIMEOUT: Duration = Duration::from_millis(50);

/// Sends `response` to the first request, returns that request, and keeps the connection open.
async fn server(response: &'static [u8]) -> (SocketAddr, tokio::task::JoinHandle<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let served = tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        let mut request = Vec::new();
        while !request.ends_with(b"\r\n\r\n") && stream.read_buf(&mut request).await.unwrap() > 0 {}
        stream.write_all(response).await.unwrap();
        let mut rest = [0; 16];
        let _ = stream.read(&mut rest).await;
        String::from_utf8(request).unwrap()
    });
    (address, served)
}

fn http_probe(address: SocketAddr, path: &str) -> Probe {
    let host = address.ip().to_string();
    Probe::Http { tls: false, address, host, path: path.into(), ignore_1xx: false }
}

async fn result_of(response: &'static [u8], timeout: Duration) -> Option<Result<(), String>> {
    http_probe(server(response).await.0, "/health").run(timeout).await
}

fn failure(cause: &str) -> Option<Result<(), String>> {
    Some(Err(cause.to_owned()))
}

#[tokio::test]
async fn a_status_from_200_to_399_is_healthy() {
    for response in [
        &b"HTTP/1.1 200 OK\r\n\r\n"[..],
        b"HTTP/1.0 302 Found\r\nLocation: /x\r\n\r\n",
        b"HTTP/1.1 399\n",
    ] {
        assert_eq!(result_of(response, TEST_TIMEOUT).await, Some(Ok(())));
    }
    let unavailable = b"HTTP/1.1 503 Service Unavailable\r\n\r\n";
    assert_eq!(result_of(unavailable, TEST_TIMEOUT).await, failure("status 503"));
    assert_eq!(result_of(b"HTTP/1.1 400 \r\n\r\n", TEST_TIMEOUT).await, failure("status 400"));
}

/// An HTTP server that sends `response(path)` for each request.
async fn http_server(response: impl Fn(&str) -> String + Send + 'static) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        loop {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut request = Vec::new();
            while !request.ends_with(b"\r\n\r\n")
                && stream.read_buf(&mut request).await.unwrap() > 0
            {}
            let request = String::from_utf8(request).unwrap();
            let response = response(request.split(' ').nth(1).unwrap());
            stream.write_all(format!("HTTP/1.1 {response}\r\n\r\n").as_bytes()).await.unwrap();
        }
    });
    address
}

#[tokio::test]
async fn mesos_checks_follow_redirects_and_evaluate_the_last_response() {
    let other = http_server(|path| if path == "/in?a=b" { "204 x" } else { "404 x" }.into()).await;
    // Bound but not listening: connections are refused, and no other process can take the port.
    let closed = tokio::net::TcpSocket::new_v4().unwrap();
    closed.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let refused = closed.local_addr().unwrap();
    let address = http_server(move |path| match path {
        "/relative" => "302 Found\r\nlocation: unhealthy".into(),
        "/other" => format!("301 x\r\nServer: y\r\nLocation:  http://{other}/in?a=b "),
        // `localhost` may resolve to ::1 first, where the server does not listen.
        "/name" => format!("302 x\r\nLocation: http://localhost:{}/in?a=b", other.port()),
        "/refused" => format!("307 x\r\nLocation: http://{refused}/"),
        "/mail" => "308 x\r\nLocation: mailto:a@b".into(),
        "/loop" => "302 x\r\nLocation: /loop".into(),
        "/plain" => "304 Not Modified".into(),
        _ => "503 x".into(),
    })
    .await;
    let port = refused.port();
    let refused =
        failure(&format!("after a redirect to 127.0.0.1, port {port}: connection refused"));
    for (path, expected) in [
        ("/relative", failure("status 503")),
        ("/other", Some(Ok(()))),
        ("/name", Some(Ok(()))),
        ("/refused", refused),
        ("/mail", failure("a redirect to mailto, not to http or https")),
        ("/loop", failure("more than 50 redirects")),
        ("/plain", Some(Ok(()))),
    ] {
        let probe = http_probe(address, path);
        assert_eq!(
            Some(probe.final_status(TEST_TIMEOUT).await.and_then(Probe::judge)),
            expected,
            "{path}"
        );
        assert_eq!(probe.run(TEST_TIMEOUT).await, Some(Ok(())), "without redirects: {path}");
    }
}

#[tokio::test]
async fn the_path_is_escaped_in_the_request() {
    let (address, served) = server(b"HTTP/1.1 200 OK\r\n\r\n").await;
    let path = "a b\r\nX-Evil: é#part".into();
    let probe = Probe::Http { tls: false, address, host: "app".into(), path, ignore_1xx: false };
    assert_eq!(probe.run(TEST_TIMEOUT).await, Some(Ok(())));
    let request = served.await.unwrap();
    let lines: Vec<&str> = request.lines().collect();
    let host = format!("Host: app:{}", address.port());
    assert_eq!(lines[..2], ["GET /a%20b%0D%0AX-Evil:%20%C3%A9 HTTP/1.1", &host]);
    assert!(lines.contains(&"Connection: close"));
}

#[tokio::test]
async fn informational_statuses_can_be_ignored() {
    let response = b"HTTP/1.1 101 Switching Protocols\r\n\r\n";
    assert_eq!(result_of(response, TEST_TIMEOUT).await, failure("status 101"));
    let address = server(response).await.0;
    let probe = Probe::Http {
        tls: false,
        address,
        host: "app".into(),
        path: String::new(),
        ignore_1xx: true,
    };
    assert_eq!(probe.run(TEST_TIMEOUT).await, None);
}

#[tokio::test]
async fn an_invalid_response_reports_the_cause() {
    assert_eq!(
        result_of(b"SSH-2.0-x\r\n", TEST_TIMEOUT).await,
        failure("the response is not HTTP")
    );
    assert_eq!(result_of(b"", SHORT_TIMEOUT).await, failure("no response within 50ms"));
    assert_eq!(result_of(b"HTTP/1.1 20", SHORT_TIMEOUT).await, failure("no response within 50ms"));
    let endless = result_of(&[b'x'; 10_000], TEST_TIMEOUT).await;
    assert_eq!(endless, failure("the response is not HTTP: its first line is too long"));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let closing = tokio::spawn(async move { drop(listener.accept().await.unwrap()) });
    let cause = http_probe(address, "/").run(TEST_TIMEOUT).await.unwrap().unwrap_err();
    closing.await.unwrap();
    // The cause depends on whether the request arrives before the connection is closed.
    let possible_causes = ["connection reset", "the connection was closed without a response"];
    assert!(possible_causes.contains(&cause.as_str()), "{cause}");
}

#[tokio::test]
async fn a_tcp_probe_is_healthy_if_a_server_listens() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let probe = Probe::Tcp { address };
    assert_eq!(probe.run(TEST_TIMEOUT).await, Some(Ok(())));
    drop(listener);
    assert_eq!(probe.run(TEST_TIMEOUT).await, failure("connection refused"));
    assert_eq!(http_probe(address, "/").run(TEST_TIMEOUT).await, failure("connection refused"));
}

#[tokio::test]
async fn any_certificate_is_accepted() {
    let certified = rcgen::generate_simple_self_signed(["elsewhere".to_owned()]).unwrap();
    let key = PrivateKeyDer::Pkcs8(PrivatePkcs8KeyDer::from(certified.signing_key.serialize_der()));
    let provider = mesoform_tls::provider();
    let config = rustls::ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![certified.cert.der().clone()], key)
        .unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        let acceptor = tokio_rustls::TlsAcceptor::from(Arc::new(config));
        loop {
            let (stream, _) = listener.accept().await.unwrap();
            let Ok(mut stream) = acceptor.accept(stream).await else { continue };
            let mut request = [0; 4096];
            let _ = stream.read(&mut request).await;
            let _ = stream.write_all(b"HTTP/1.1 204 No Content\r\n\r\n").await;
            let _ = stream.shutdown().await;
        }
    });
    for host in ["app.example", "127.0.0.1", "not a name"] {
        let path = "/".into();
        let probe = Probe::Http { tls: true, address, host: host.into(), path, ignore_1xx: false };
        assert_eq!(probe.run(TEST_TIMEOUT).await, Some(Ok(())), "{host}");
    }
}
