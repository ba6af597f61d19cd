//! The client against masters that misbehave.

use super::*;
use crate::recordio::encode;
use crate::scheduler::{CallBody, Event};
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

const HEAD: &str = "HTTP/1.1 200 OK\r\nMesos-Stream-Id: s1\r\nContent-Type: application/json\r\n\
                    Connection: close\r\n\r\n";

/// Starts a master that sends `response` to every request, then closes or keeps the connection. Returns its address.
async fn master(response: String, after: AfterResponse) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    tokio::spawn(answer_requests(listener, response, after));
    address
}

async fn answer_requests(listener: TcpListener, response: String, after: AfterResponse) {
    let mut open = Vec::new();
    loop {
        let (mut stream, _) = listener.accept().await.unwrap();
        read_request(&mut stream).await;
        stream.write_all(response.as_bytes()).await.unwrap();
        if after == AfterResponse::KeepOpen {
            open.push(stream);
        }
    }
}

fn redirect_to(location: &str) -> String {
    format!(
        "HTTP/1.1 307 Temporary Redirect\r\nLocation: {location}\r\nContent-Length: 0\r\n\
         Connection: close\r\n\r\n"
    )
}

#[derive(PartialEq)]
enum AfterResponse {
    Close,
    KeepOpen,
}

/// Reads a request up to its content length.
async fn read_request(stream: &mut TcpStream) -> String {
    let mut received = Vec::new();
    loop {
        let mut buffer = [0; 4096];
        let read = stream.read(&mut buffer).await.unwrap();
        received.extend_from_slice(&buffer[..read]);
        let text = String::from_utf8_lossy(&received).into_owned();
        if let Some((head, body)) = text.split_once("\r\n\r\n") {
            let length = head.to_ascii_lowercase();
            let length = length.lines().find_map(|l| l.strip_prefix("content-length: "));
            if body.len() >= length.map_or(0, |l| l.parse().unwrap()) {
                return text;
            }
        }
        assert!(read > 0, "{text}");
    }
}

fn subscribed(interval: f64) -> String {
    let event = json!({"type": "SUBSCRIBED", "subscribed": {
        "framework_id": {"value": "f1"}, "heartbeat_interval_seconds": interval,
    }});
    String::from_utf8(encode(event.to_string().as_bytes()).to_vec()).unwrap()
}

fn client(masters: &[String]) -> SchedulerClient {
    let masters = masters.to_vec();
    SchedulerClient::new(ClientOptions { masters, ..ClientOptions::default() }).unwrap()
}

async fn subscribe(masters: &[String]) -> Result<Subscription, ClientError> {
    client(masters).subscribe(FrameworkInfo::new("web", "root")).await
}

/// All events, and the error that ended the subscription.
async fn drain(mut subscription: Subscription) -> (Vec<Event>, ClientError) {
    let mut events = Vec::new();
    loop {
        match subscription.next().await.unwrap() {
            ClientEvent::Event(event) => events.push(event),
            ClientEvent::Disconnected(cause) => {
                assert!(subscription.next().await.is_none());
                return (events, cause);
            }
        }
    }
}

/// An address without a listener.
async fn unused_address() -> String {
    TcpListener::bind("127.0.0.1:0").await.unwrap().local_addr().unwrap().to_string()
}

#[tokio::test]
async fn dead_masters_and_standbys_are_skipped() {
    let leader = master(format!("{HEAD}{}", subscribed(15.0)), AfterResponse::Close).await;
    let standby = redirect_to(&format!("//{leader}/api/v1/scheduler"));
    let standby = master(standby, AfterResponse::Close).await;
    let without_leader =
        "HTTP/1.1 503 Service Unavailable\r\nContent-Length: 0\r\nConnection: close\r\n\r\n";
    let without_leader = master(without_leader.to_owned(), AfterResponse::Close).await;
    let subscription = subscribe(&[unused_address().await, without_leader, standby]).await.unwrap();
    let port = leader.rsplit_once(':').unwrap().1;
    assert_eq!(subscription.caller().master().port(), port.parse().ok());
    let (events, cause) = drain(subscription).await;
    assert!(matches!(events[..], [Event::Subscribed(_)]));
    assert!(matches!(cause, ClientError::Ended { .. }), "{cause}");
}

#[tokio::test]
async fn missing_heartbeats_end_the_subscription() {
    let silent = master(format!("{HEAD}{}", subscribed(0.02)), AfterResponse::KeepOpen).await;
    let (_, cause) = drain(subscribe(&[silent]).await.unwrap()).await;
    assert!(matches!(cause, ClientError::Heartbeats { .. }), "{cause}");
}

#[tokio::test]
async fn a_malformed_stream_ends_the_subscription() {
    for (body, expected) in
        [("5\nhello", "sent an invalid event:"), ("hello\n", "sent an invalid event stream")]
    {
        let malformed = master(format!("{HEAD}{body}"), AfterResponse::KeepOpen).await;
        let (_, cause) = drain(subscribe(&[malformed]).await.unwrap()).await;
        assert!(cause.to_string().contains(expected), "{cause}");
    }
}

#[tokio::test]
async fn refusals_and_invalid_redirects_are_reported() {
    let refusal = "HTTP/1.1 400 Bad Request\r\nContent-Length: 3\r\nConnection: close\r\n\r\nno!";
    let refusing = master(refusal.to_owned(), AfterResponse::Close).await;
    let other = unused_address().await;
    let error = subscribe(&[refusing, other.clone()]).await.err().unwrap();
    assert!(error.is_refusal() && error.to_string().ends_with("answered 400: no!"), "{error}");

    for location in ["https://127.0.0.1:1/", "", "/api/v1/scheduler"] {
        let redirecting = master(redirect_to(location), AfterResponse::Close).await;
        let error = subscribe(&[redirecting]).await.err().unwrap();
        assert!(matches!(error, ClientError::Redirect { .. }), "{error}");
    }
    let error = subscribe(&[other]).await.err().unwrap();
    assert!(matches!(error, ClientError::Unreachable { .. }), "{error}");
}

#[tokio::test]
async fn the_error_for_a_redirect_loop_names_both_masters() {
    let one = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let other = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addresses = [&one, &other].map(|listener| listener.local_addr().unwrap().to_string());
    let [to_one, to_other] =
        addresses.each_ref().map(|address| redirect_to(&format!("//{address}")));
    tokio::spawn(answer_requests(one, to_other, AfterResponse::Close));
    tokio::spawn(answer_requests(other, to_one, AfterResponse::Close));
    let error = subscribe(&addresses[..1]).await.err().unwrap().to_string();
    assert!(error.contains("too many redirects"), "{error}");
    assert!(addresses.iter().all(|address| error.contains(address)), "{error}");
}

#[tokio::test]
async fn calls_contain_the_ids_of_the_stream_and_the_framework() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let server = tokio::spawn(async move {
        let (mut events, _) = listener.accept().await.unwrap();
        read_request(&mut events).await;
        events.write_all(format!("{HEAD}{}", subscribed(15.0)).as_bytes()).await.unwrap();
        let (mut call, _) = listener.accept().await.unwrap();
        let request = read_request(&mut call).await;
        call.write_all(b"HTTP/1.1 202 Accepted\r\nContent-Length: 0\r\n\r\n").await.unwrap();
        request
    });
    let mut subscription = subscribe(&[address]).await.unwrap();
    let caller = subscription.caller().clone();
    let early = caller.call(CallBody::Teardown).await;
    assert!(matches!(early, Err(ClientError::NotSubscribed)));
    assert!(matches!(subscription.next().await, Some(ClientEvent::Event(Event::Subscribed(_)))));
    caller.call(CallBody::Teardown).await.unwrap();
    let request = server.await.unwrap();
    assert!(request.contains("mesos-stream-id: s1"), "{request}");
    assert!(request.ends_with(r#"{"framework_id":{"value":"f1"},"type":"TEARDOWN"}"#), "{request}");
}

#[test]
fn invalid_addresses_are_reported() {
    for text in ["ftp://x", "https://x:1", "http://", "a b"] {
        let masters = vec![text.to_owned()];
        let options = ClientOptions { masters, ..ClientOptions::default() };
        assert!(
            matches!(SchedulerClient::new(options), Err(ClientError::Address { .. })),
            "{text}"
        );
    }
    assert!(matches!(SchedulerClient::new(ClientOptions::default()), Err(ClientError::NoMasters)));
}
