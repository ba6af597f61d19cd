//! What `mesoform status` must say while a fault lasts.

use std::time::{Duration, Instant};

use mesoform_tests::{Cluster, Fault, Host};
use serde_json::Value;

/// Time limit until `status` names a fault.
const TIMEOUT: Duration = Duration::from_secs(60);
const PAUSE: Duration = Duration::from_millis(500);

/// A problem in the output of `status`.
#[derive(Debug)]
pub enum Symptom {
    /// The host does not answer.
    Host(String),
    /// A service of the host has a problem whose message contains `text`.
    Service { host: String, service: &'static str, text: &'static str },
    /// One of the hosts cannot connect to the other.
    Connection([String; 2]),
    /// A problem of no single host, whose message contains this text.
    Cluster(&'static str),
    /// A problem that has all these texts in its host, message or remedy.
    Texts(&'static [&'static str]),
}

impl Symptom {
    pub fn of(fault: &Fault) -> Self {
        match fault {
            Fault::Kill { host, service } | Fault::Hang { host, service, .. } => {
                Self::service(host, service, "does not answer")
            }
            Fault::Disconnect { hosts, .. } => {
                Self::Connection(hosts.each_ref().map(|host| host.name().to_owned()))
            }
            Fault::Isolate { host, .. }
            | Fault::Freeze { host, .. }
            | Fault::PowerCut { host, .. } => Self::Host(host.name().to_owned()),
        }
    }

    pub fn service(host: &Host, service: &'static str, text: &'static str) -> Self {
        Self::Service { host: host.name().to_owned(), service, text }
    }

    /// Waits until `status` names this problem with a remedy, and for at least `time`.
    pub fn expect_for(&self, cluster: &Cluster<'_>, time: Duration) -> Result<(), String> {
        let start = Instant::now();
        loop {
            let problems = cluster.health()["ailments"].take();
            if problems.as_array().into_iter().flatten().any(|problem| self.matches(problem)) {
                std::thread::sleep(time.saturating_sub(start.elapsed()));
                return Ok(());
            }
            if start.elapsed() > TIMEOUT {
                return Err(format!("`status` does not name {self:?}, but {problems}"));
            }
            std::thread::sleep(PAUSE);
        }
    }

    fn matches(&self, problem: &Value) -> bool {
        let field = |name: &str| problem[name].as_str().unwrap_or_default();
        let (host, message) = (field("host"), field("what"));
        let is_named = match self {
            Self::Host(name) => host == name && field("service").is_empty(),
            Self::Service { host: name, service, text } => {
                host == name && field("service") == *service && message.contains(text)
            }
            Self::Connection([one, other]) => {
                let names = |from: &str, to: &str| host == from && message.contains(to);
                message.contains("cannot connect") && (names(one, other) || names(other, one))
            }
            Self::Texts(texts) => texts.iter().all(|text| problem.to_string().contains(text)),
            Self::Cluster(text) => host.is_empty() && message.contains(text),
        };
        is_named && !field("cure").is_empty()
    }
}
