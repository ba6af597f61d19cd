//! Many clients read a long list of apps. Meanwhile the scheduler answers other requests quickly,
//! and accepts changes. A part of the test `local_cluster`.

use std::io::{self, Read as _, Write as _};
use std::net::TcpStream;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use mesoform_tests::{Request, Rig};
use serde_json::{Value, json};

/// The scheduler of a local cluster, which needs no password.
const SCHEDULER: &str = "127.0.0.1:8080";
/// The definitions of all apps must fit into an argument of curl.
const APPS: usize = 2000;
const READERS: usize = 60;
const CHANGES: usize = 20;
/// A ping must be this many times faster than listing the apps. A ratio does not depend on the machine's speed.
const MIN_RATIO: u32 = 4;
/// Timeout of each read from the socket.
const READ_TIMEOUT: Duration = Duration::from_secs(60);

pub fn many_readers(rig: &Rig) {
    let app = |number| json!({ "id": format!("/many/{number}"), "cmd": "true", "instances": 0 });
    let apps: Vec<Value> = (0..APPS).map(app).collect();
    let send = |method: &str, path: &str, body: &Value| {
        let request = Request::new(method, &format!("http://{SCHEDULER}{path}"));
        rig.http(&request.body(&body.to_string()))
    };
    send("PUT", "/v2/apps", &json!(apps)).expect_status(200);

    let stopped = Arc::<AtomicBool>::default();
    let readers = start_readers(rig, &stopped);
    let mut pings = Vec::new();
    for number in 0..CHANGES {
        send("POST", "/v2/apps", &app(APPS + number)).expect_status(201);
        let (took, answer) = rig.inside(|| get("/ping")).unwrap();
        assert!(answer.ends_with(b"pong"), "{}", String::from_utf8_lossy(&answer));
        pings.push(took);
    }
    stopped.store(true, Ordering::Relaxed);
    let reads: Vec<Vec<Duration>> =
        readers.into_iter().map(|reader| reader.join().unwrap()).collect();
    assert!(reads.iter().all(|reads| !reads.is_empty()), "some readers got no list");
    let (read, ping) = (median(reads.concat()), median(pings));
    rig.log(&format!(
        "{READERS} clients read {APPS} apps in {read:.1?} each, and a ping takes {ping:.1?}"
    ));
    assert!(ping * MIN_RATIO < read, "a ping waits for the readers: {ping:?}, {read:?}");
    let group = format!("http://{SCHEDULER}/v2/groups/many?force=true");
    rig.http(&Request::new("DELETE", &group)).expect_status(200);
}

/// Starts clients that read the list of apps until `stopped`, or until the scheduler ends. They return the duration of
/// each request.
fn start_readers(rig: &Rig, stopped: &Arc<AtomicBool>) -> Vec<JoinHandle<Vec<Duration>>> {
    let stopped = Arc::clone(stopped);
    // The new threads inherit the test's network namespace.
    rig.inside(move || {
        let reader = |_| {
            let stopped = Arc::clone(&stopped);
            thread::spawn(move || read_apps(&stopped))
        };
        (0..READERS).map(reader).collect()
    })
}

fn read_apps(stopped: &AtomicBool) -> Vec<Duration> {
    let mut reads = Vec::new();
    while !stopped.load(Ordering::Relaxed)
        && let Ok((took, answer)) = get("/v2/apps")
    {
        assert!(answer.ends_with(b"]}"), "{}", String::from_utf8_lossy(&answer));
        reads.push(took);
    }
    reads
}

/// The duration of the request, and the whole response.
fn get(path: &str) -> io::Result<(Duration, Vec<u8>)> {
    let start = Instant::now();
    let mut stream = TcpStream::connect(SCHEDULER)?;
    stream.set_read_timeout(Some(READ_TIMEOUT))?;
    stream.write_all(format!("GET {path} HTTP/1.0\r\nhost: {SCHEDULER}\r\n\r\n").as_bytes())?;
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer)?;
    Ok((start.elapsed(), answer))
}

fn median(mut durations: Vec<Duration>) -> Duration {
    durations.sort_unstable();
    durations[durations.len() / 2]
}
