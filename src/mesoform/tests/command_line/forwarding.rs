//! `mesoform app forward`, and the routes of sessions, with the cluster on this machine.

use crate::kit::{REFUSED, USAGE, mesoform};
use crate::local_cluster::Cluster;
use mesoform_skip::Port;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use reqwest::StatusCode;
use serde_json::{Value, json};
use std::io::{self, BufRead as _, BufReader, Lines, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::process::{Child, ChildStdout, Stdio};
use std::time::Duration;

/// A running `app forward`.
struct Forward {
    child: Child,
    events: Lines<BufReader<ChildStdout>>,
}

impl Forward {
    fn start(cluster: &Cluster, arguments: &str) -> Self {
        let line = format!("app forward {arguments} --data-dir data --output json");
        let mut child = cluster.folder.command(&line).stdout(Stdio::piped()).spawn().unwrap();
        Self { events: BufReader::new(child.stdout.take().unwrap()).lines(), child }
    }

    /// A field of the next event, which must be of this kind.
    #[track_caller]
    fn next(&mut self, kind: &str, field: &str) -> String {
        let event: Value = serde_json::from_str(&self.events.next().unwrap().unwrap()).unwrap();
        assert_eq!(event["event"], kind, "{event}");
        event[field].as_str().unwrap().to_owned()
    }
}

impl Drop for Forward {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn get(address: &str) -> io::Result<String> {
    let (mut socket, mut response) = (TcpStream::connect(address)?, String::new());
    socket.set_read_timeout(Some(Duration::from_secs(60)))?;
    socket.write_all(b"GET / HTTP/1.0\r\n\r\n")?;
    socket.read_to_string(&mut response)?;
    Ok(response.rsplit("\r\n").next().unwrap().to_owned())
}

/// Starts a cluster with the app `/shop/web`, which listens at a port that its definition does not declare.
fn cluster_with_app(port: u16) -> Cluster {
    let cluster = Cluster::start();
    let app = json!({
        "id": "/shop/web", "cmd": format!(r#"exec "$MESOFORM_EXECUTABLE" hello --port {port}"#),
        "cpus": 0.1, "mem": 32, "resourceLimits": { "mem": "unlimited" },
        "upgradeStrategy": { "minimumHealthCapacity": 0, "maximumOverCapacity": 0 },
    });
    cluster.folder.write("web.json", app.to_string().as_bytes());
    cluster.call("app deploy web.json").expect_code(0);
    expect_listening(&cluster);
    cluster
}

fn expect_listening(cluster: &Cluster) {
    mesoform_tests::eventually("the instance listens", Duration::from_secs(60), || {
        cluster.call("app logs shop/web --ended 0").stdout.contains("listening on port")
    });
}

#[test]
fn connections_reach_the_current_instance_and_no_other_port() {
    let (own, closed) = (Port::reserve(), Port::reserve());
    let [own, closed] = [&own, &closed].map(|port| port.address().port());
    let other_service = TcpListener::bind("127.0.0.1:0").unwrap();
    let other = other_service.local_addr().unwrap().port();
    let cluster = cluster_with_app(own);

    let mut forward = Forward::start(&cluster, &format!("shop/web 0:{own} 0:{closed} 0:{other}"));
    let causes = [format!("does not listen on it, but on {own}"), "not one of its own".to_owned()];
    for cause in &causes {
        assert!(forward.next("warning", "message").ends_with(cause), "{cause}");
    }
    let [web, failing @ ..] = [(); 3].map(|()| forward.next("listening", "address"));
    assert!(web.starts_with("127.0.0.1:"), "{web}");
    let mut idle = TcpStream::connect(&web).unwrap();
    for (address, cause) in failing.iter().zip(&causes) {
        assert!(get(address).is_err());
        assert!(forward.next("failed", "message").ends_with(cause), "{cause}");
    }
    other_service.set_nonblocking(true).unwrap();
    assert_eq!(other_service.accept().unwrap_err().kind(), io::ErrorKind::WouldBlock);

    let first = get(&web).unwrap();
    assert!(first.starts_with("Hello from shop_web.instance-"), "{first}");
    std::thread::scope(|scope| {
        for _ in 0..40 {
            scope.spawn(|| assert_eq!(get(&web).unwrap(), first));
        }
    });
    idle.write_all(b"GET / HTTP/1.0\r\n\r\n").unwrap();
    assert!(io::read_to_string(idle).unwrap().ends_with(&first));
    let name = &first.split_once("instance-").unwrap().1[..8];
    let mut by_name = Forward::start(&cluster, &format!("{name} 0:{own}"));
    assert_eq!(get(&by_name.next("listening", "address")).unwrap(), first);

    cluster.call("app restart shop/web").expect_code(0);
    expect_listening(&cluster);
    let second = get(&web).unwrap();
    assert!(second.starts_with("Hello from") && second != first, "{second}");
    kill(Pid::from_raw(forward.child.id().cast_signed()), Signal::SIGINT).unwrap();
    assert_eq!(forward.child.wait().unwrap().code(), Some(130));

    let log = cluster.folder.read("data/var/log/scheduler.log");
    let request = format!("POST /mesoform/forward?app=shop/web&port={own}");
    let is_entry = |line: &str| line.contains(&request) && line.contains(name);
    assert!(log.lines().any(is_entry), "{log}");

    let busy = cluster.call(&format!("app forward shop/web {other}:{own}")).expect_code(REFUSED);
    busy.expect_text("the port is in use").expect_text(&format!("any free one with 0:{own}"));
    for line in ["logs web", "exec web -- true", "forward web 0:80"] {
        let unknown = cluster.call(&format!("app {line}")).expect_code(REFUSED);
        unknown.expect_text("has no app /web; did you mean /shop/web?");
    }
    mesoform_tests::eventually("the list shows the use", Duration::from_secs(60), || {
        cluster.call("app list").stdout.contains(" MiB used")
    });
}

#[tokio::test]
async fn variables_of_a_command_are_checked_and_not_logged() {
    let port = Port::reserve();
    let cluster = cluster_with_app(port.address().port());
    let (browser, scheduler) = (cluster.browser(), cluster.address("scheduler"));
    let url = format!("https://{scheduler}/mesoform/exec/custom?app=shop/web&command=true");
    for (body, cause) in [
        (json!({ "variables": { "A=hunter2": "" } }), "a name without `=`"),
        (json!({ "variables": { "A": "hunter2\0" } }), "null byte"),
        (json!({ "variables": { "A": "hunter2".repeat(5000) } }), "larger than 32 KiB"),
        (json!({ "user": "postgres" }), "unknown field"),
    ] {
        let response = browser.post(&url).json(&body).send().await.unwrap();
        assert_eq!(response.status(), 400);
        let text = response.text().await.unwrap();
        assert!(text.contains(cause) && !text.contains("hunter2"), "{text}");
    }
    let log = cluster.folder.read("data/var/log/scheduler.log");
    assert!(log.contains("POST /mesoform/exec/custom") && !log.contains("hunter2"), "{log}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_older_cluster_is_named_as_the_cause() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let line = format!("app forward db 0:5432 --url http://{}", listener.local_addr().unwrap());
    let unknown = (StatusCode::NOT_FOUND, r#"{"message":"URI not found"}"#);
    tokio::spawn(axum::serve(listener, axum::Router::new().fallback(unknown)).into_future());
    mesoform(&line).expect_code(REFUSED).expect_text("`mesoform up` upgrades them");
}

#[test]
fn a_mapping_names_no_other_address() {
    mesoform("app forward db").expect_code(USAGE);
    mesoform("app forward db 0.0.0.0:1:2").expect_code(USAGE).expect_text("always 127.0.0.1");
}
