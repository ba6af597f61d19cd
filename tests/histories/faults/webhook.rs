//! The operator's webhook, and a server outside the cluster that containers call.

use mesoform_tests::Rig;
use serde_json::Value;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

pub const WEBHOOK_PORT: u16 = 9100;
pub const OUTSIDE_PORT: u16 = 9101;
pub const ANSWER: &str = "ok";
const READ_TIMEOUT: Duration = Duration::from_secs(5);

/// The beginning of a problem, or a warning.
#[derive(Debug, Clone)]
pub struct Alert {
    pub arrived: Instant,
    pub kind: String,
    pub subject: String,
    pub cause: String,
    pub cure: String,
    starts_at: String,
}

pub struct Webhook {
    alerts: Arc<Mutex<Vec<Alert>>>,
}

impl Webhook {
    /// The servers run until the program ends.
    pub fn start(rig: &Rig) -> Self {
        let alerts = Arc::<Mutex<Vec<Alert>>>::default();
        for port in [WEBHOOK_PORT, OUTSIDE_PORT] {
            let address = SocketAddr::from((rig.operator_address(), port));
            let listener = rig.inside(move || TcpListener::bind(address).unwrap());
            let alerts = Arc::clone(&alerts);
            std::thread::spawn(move || {
                for stream in listener.incoming().flatten() {
                    let alerts = Arc::clone(&alerts);
                    std::thread::spawn(move || serve(&stream, &alerts));
                }
            });
        }
        Self { alerts }
    }

    pub fn alerts_since(&self, time: Instant) -> Vec<Alert> {
        self.alerts.lock().unwrap().iter().filter(|alert| alert.arrived >= time).cloned().collect()
    }

    pub fn has_heard_of(&self, kind: &str) -> bool {
        self.alerts.lock().unwrap().iter().any(|alert| alert.kind == kind)
    }
}

fn serve(mut stream: &TcpStream, alerts: &Mutex<Vec<Alert>>) -> Option<()> {
    stream.set_read_timeout(Some(READ_TIMEOUT)).ok()?;
    let (mut reader, mut length) = (BufReader::new(stream), 0);
    for line in reader.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty()) {
        if let Some(value) = line.to_lowercase().strip_prefix("content-length:") {
            length = value.trim().parse().ok()?;
        }
    }
    let mut body = vec![0; length];
    reader.read_exact(&mut body).ok()?;
    let message: Value = serde_json::from_slice(&body).unwrap_or_default();
    record(&message, &mut alerts.lock().unwrap());
    let head = format!("HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {}", ANSWER.len());
    stream.write_all(format!("{head}\r\n\r\n{ANSWER}").as_bytes()).ok()
}

fn record(message: &Value, alerts: &mut Vec<Alert>) {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let entries = message["alerts"].as_array().into_iter().flatten();
    for entry in entries {
        // A warning about something that is over may have an end, too.
        let is_warning = entry["labels"]["severity"] == "warning";
        let alert = Alert {
            arrived: Instant::now(),
            kind: text(&entry["labels"]["kind"]),
            subject: text(&entry["labels"]["subject"]),
            cause: text(&entry["annotations"]["summary"]),
            cure: text(&entry["annotations"]["description"]),
            starts_at: text(&entry["startsAt"]),
        };
        // A new leader may repeat the last message.
        let is_known = alerts.iter().any(|earlier| earlier.identity() == alert.identity());
        if !is_known && (is_warning || entry["endsAt"].is_null()) {
            alerts.push(alert);
        }
    }
}

impl Alert {
    fn identity(&self) -> [&str; 3] {
        [&self.kind, &self.subject, &self.starts_at]
    }

    /// Repeated repairs and kills are sent with pauses, so this one may belong to an earlier fault.
    pub fn has_happened_before(&self, time: Instant) -> bool {
        let time = jiff::Timestamp::now() - time.elapsed();
        ["repaired", "memory-kill"].contains(&self.kind.as_str())
            && self.starts_at.parse::<jiff::Timestamp>().unwrap() < time
    }

    /// Whether the text that a chat shows has one of these words.
    pub fn says_one_of(&self, words: &[impl AsRef<str>]) -> bool {
        let cause = self.cause.to_lowercase();
        words.iter().any(|word| cause.contains(word.as_ref()))
    }
}
