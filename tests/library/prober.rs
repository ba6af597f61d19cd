use std::io::{Error, ErrorKind, Read, Result, Write};
use std::net::{SocketAddr, SocketAddrV4, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use crate::rig::Rig;
use crate::task::Task;

/// Generous, since the machine may be busy. A dead instance is still detected at once, since its
/// port refuses connections.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// Pause between requests, since the web server forks a process for each request.
const PAUSE: Duration = Duration::from_millis(100);

/// Sends requests to each instance of an app continuously, and counts the answers.
pub struct Prober {
    stop: Arc<AtomicBool>,
    answers: Arc<AtomicUsize>,
    clients: Vec<JoinHandle<Vec<String>>>,
}

impl Prober {
    pub(crate) fn start(rig: &Rig, tasks: &[Task]) -> Self {
        let (stop, answers) = (Arc::default(), Arc::default());
        let client = |task: &Task| {
            let (task, stop, answers) = (task.clone(), Arc::clone(&stop), Arc::clone(&answers));
            rig.spawn_inside(move || send_requests(&task, &stop, &answers))
        };
        let clients = tasks.iter().map(client).collect();
        Self { stop, answers, clients }
    }

    /// Number of answers so far.
    pub fn answers(&self) -> usize {
        self.answers.load(Ordering::Relaxed)
    }

    /// Stops, and fails if a request was not answered.
    #[track_caller]
    pub fn expect_all_answered(mut self) -> usize {
        self.stop.store(true, Ordering::Relaxed);
        let clients = std::mem::take(&mut self.clients).into_iter();
        let failures: Vec<String> = clients.flat_map(|client| client.join().unwrap()).collect();
        let answers = self.answers();
        assert!(
            failures.is_empty(),
            "{} failed, {answers} answered: {failures:#?}",
            failures.len()
        );
        assert!(answers > 0, "no requests were sent");
        answers
    }
}

impl Drop for Prober {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
    }
}

fn send_requests(task: &Task, stop: &AtomicBool, answers: &AtomicUsize) -> Vec<String> {
    let (start, mut failures) = (Instant::now(), Vec::new());
    while !stop.load(Ordering::Relaxed) {
        match fetch(task.address, REQUEST_TIMEOUT) {
            Ok(body) if body.trim() == task.id => {
                answers.fetch_add(1, Ordering::Relaxed);
            }
            other => failures.push(format!(
                "{} at {} after {:.1} s: {other:?}",
                task.id,
                task.address,
                start.elapsed().as_secs_f32()
            )),
        }
        std::thread::sleep(PAUSE);
    }
    failures
}

/// Content of `/` on a web server.
pub(crate) fn fetch(address: SocketAddrV4, timeout: Duration) -> Result<String> {
    get(address, "/", timeout)
}

/// The body of a response with status 200, over plain HTTP. `timeout` limits the connection, and each read.
pub fn get(address: SocketAddrV4, path: &str, timeout: Duration) -> Result<String> {
    let mut stream = TcpStream::connect_timeout(&SocketAddr::V4(address), timeout)?;
    stream.set_read_timeout(Some(timeout))?;
    stream.set_write_timeout(Some(timeout))?;
    stream.write_all(format!("GET {path} HTTP/1.0\r\n\r\n").as_bytes())?;
    let mut answer = String::new();
    stream.take(1 << 20).read_to_string(&mut answer)?;
    let (head, body) = answer.split_once("\r\n\r\n").ok_or(ErrorKind::UnexpectedEof)?;
    let is_ok = head.split(' ').nth(1) == Some("200");
    if is_ok { Ok(body.to_owned()) } else { Err(Error::other(head.to_owned())) }
}
