//! The clients of the web app and of the database. They repeat no request.

use std::net::SocketAddrV4;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{JoinHandle, sleep};
use std::time::Duration;

use mesoform_tests::{Rig, get};

pub const WEB_CLIENTS: usize = 16;
/// Leaves CPU time for the hosts, since the servers fork for each request.
const PAUSE: Duration = Duration::from_millis(250);
const TIMEOUT: Duration = Duration::from_secs(15);

pub struct Clients {
    stop: Arc<AtomicBool>,
    web: Vec<JoinHandle<Tally>>,
    writer: JoinHandle<Tally>,
}

#[derive(Default)]
pub struct Tally {
    /// The database answers with the record that it has stored.
    pub answers: Vec<String>,
    /// Each begins with its time.
    pub failures: Vec<String>,
}

impl Tally {
    pub fn sent(&self) -> usize {
        self.answers.len() + self.failures.len()
    }
}

impl Clients {
    /// The records are `prefix` and a number.
    pub fn start(rig: &Rig, balancer: SocketAddrV4, prefix: &'static str) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let client = |app: &'static str, path: &'static str, delay: Duration| {
            let stop = stop.clone();
            rig.spawn_inside(move || {
                let mut tally = Tally::default();
                sleep(delay);
                while !stop.load(Ordering::Relaxed) {
                    match ask(balancer, app, &format!("{path}?{prefix}-{}", tally.sent())) {
                        Ok(answer) => tally.answers.push(answer),
                        Err(cause) => tally
                            .failures
                            .push(format!("{:.3} {app}: {cause}", jiff::Timestamp::now())),
                    }
                    sleep(PAUSE);
                }
                tally
            })
        };
        let delays = (0..WEB_CLIENTS as u32).map(|number| PAUSE * number / WEB_CLIENTS as u32);
        let web = delays.map(|delay| client("web", "/", delay)).collect();
        let writer = client("db", "/cgi-bin/add", Duration::ZERO);
        Self { stop, web, writer }
    }

    /// Returns the requests to the web app, and the writes.
    pub fn stop(self) -> (Tally, Tally) {
        self.stop.store(true, Ordering::Relaxed);
        let mut requests = Tally::default();
        for tally in self.web.into_iter().map(|client| client.join().unwrap()) {
            requests.answers.extend(tally.answers);
            requests.failures.extend(tally.failures);
        }
        (requests, self.writer.join().unwrap())
    }
}

/// One request through the balancer. A complete answer ends with a line break.
pub fn ask(balancer: SocketAddrV4, app: &str, path: &str) -> Result<String, String> {
    let body = get(balancer, &format!("http://{app}.example.com{path}"), TIMEOUT);
    let body = body.map_err(|error| error.to_string().lines().take(1).collect::<String>())?;
    Ok(body.strip_suffix('\n').ok_or("incomplete answer")?.to_owned())
}
