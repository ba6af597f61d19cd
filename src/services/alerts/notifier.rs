//! Sends the changes of alerts to each receiver until it accepts them, and stores how far it has come.

use crate::message::sentence;
use crate::receiver::{Failure, Receiver, ReceiverKind};
use crate::relay::Sender;
use crate::stored::Stored;
use crate::tracker::{Alert, Record, Tracker};
use mesoform_api::Timestamp;
use mesoform_api::monitoring::{Kind, PastEvent, Problem, ProblemList, ReceiverStatus};
use mesoform_coordination::Coordination;
use mesoform_problems::Verdict;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::Instant;

const KEY: &str = "/mesoform/alerts";
/// Between two calls of a receiver. It doubles with each failure, up to [`REPEAT_INTERVAL`].
const MIN_PAUSE: Duration = Duration::from_secs(2);
const MAX_RETRY_AFTER: Duration = Duration::from_secs(600);
/// Of heartbeats, and of open alerts for Alertmanager, which ends one that is not repeated.
const REPEAT_INTERVAL: Duration = Duration::from_secs(60);
/// From this number of failures in a row, a receiver is a problem itself.
const MAX_FAILURES: u32 = 3;
/// How often an alert that is refused on its own is repeated before it is skipped.
const MAX_REPEATS: u32 = 2;

pub struct Observation {
    pub verdict: Verdict,
    /// The kinds and subjects of the problems that are listed, but need no message.
    pub quiet: BTreeSet<(Kind, String)>,
    pub receivers: Vec<Receiver>,
}

/// Lives as long as one leadership.
pub struct Notifier {
    sender: Sender,
    tracker: Tracker,
    stored: Stored<Record>,
    /// By the id of the receiver.
    channels: BTreeMap<String, Channel>,
}

struct Channel {
    receiver: Receiver,
    /// At most one. It returns the number of the last change that it has delivered.
    call: JoinSet<Result<u64, Failure>>,
    paused_until: Instant,
    repeat_at: Instant,
    failures: u32,
    /// The number of alerts in the last call.
    batch_size: usize,
    /// Halved by each refusal, until all waiting alerts are delivered.
    batch_limit: usize,
    /// Of single alerts, since the last success.
    refusals: u32,
    error: Option<String>,
}

impl Notifier {
    /// # Errors
    /// The quorum does not answer.
    pub async fn load(
        sender: Sender,
        coordination: &Coordination,
    ) -> mesoform_coordination::Result<Self> {
        let stored = Stored::<Record>::load(coordination, KEY).await?;
        let tracker = Tracker::new(stored.value.clone(), Timestamp::now());
        Ok(Self { sender, tracker, stored, channels: BTreeMap::new() })
    }

    /// The problems that the receivers have been told about and that have not ended, with their beginnings.
    pub fn open(&self) -> Vec<(Problem, Timestamp)> {
        self.tracker.record.open().map(|alert| (alert.problem.clone(), alert.began)).collect()
    }

    /// The problems of the open alerts that still exist. An alert stays open for a while after its problem has ended.
    pub fn unresolved(&self) -> impl Iterator<Item = &Problem> {
        self.tracker.unresolved().map(|alert| &alert.problem)
    }

    /// One for each receiver that keeps failing.
    pub fn findings(&self) -> Vec<Problem> {
        self.channels.values().filter_map(Channel::problem).collect()
    }

    /// The hosts that were removed on purpose.
    pub fn retired_hosts(&mut self) -> &mut BTreeSet<String> {
        &mut self.tracker.record.retired
    }

    /// Call this about each second. It waits for no receiver. Returns the beginnings and ends of problems.
    pub fn update(
        &mut self,
        Observation { verdict, quiet, receivers }: Observation,
    ) -> Vec<PastEvent> {
        let mut earlier = std::mem::take(&mut self.channels);
        for (id, receiver) in receivers.into_iter().map(|it| (it.id(), it)) {
            self.channels.entry(id).or_insert_with_key(|id| {
                earlier.remove(id).unwrap_or_else(|| Channel::new(receiver))
            });
        }
        let changes = self.tracker.observe(verdict, &quiet, Timestamp::now());
        let record = &mut self.tracker.record;
        record.delivered.retain(|id, _| self.channels.contains_key(id));
        for (id, channel) in &mut self.channels {
            if let Some(number) = channel.finish_call() {
                record.delivered.insert(id.clone(), number);
            }
            // A new receiver gets the open problems, but not the past.
            if !record.delivered.contains_key(id) && record.open().next().is_none() {
                record.delivered.insert(id.clone(), record.last_number());
            }
            channel.call_if_due(&self.sender, record, record.delivered.get(id).copied());
        }
        changes.iter().filter(|alert| !alert.is_expired_notice()).map(event).collect()
    }

    /// Call this after [`Self::update`].
    pub async fn save(&mut self) {
        self.stored.update(&self.tracker.record).await;
    }

    pub fn list(&self) -> ProblemList {
        let status =
            |it: &Channel| ReceiverStatus { name: it.receiver.name(), error: it.error.clone() };
        let (warnings, problems) =
            self.tracker.current().into_iter().partition(|it| it.problem.warning);
        ProblemList { problems, warnings, receivers: self.channels.values().map(status).collect() }
    }
}

fn event(alert: &Alert) -> PastEvent {
    let Problem { kind, subject, apps, .. } = &alert.problem;
    let apps = if *kind == Kind::App { vec![subject.clone()] } else { apps.clone() };
    let timestamp = alert.ended.unwrap_or(alert.began);
    PastEvent {
        timestamp,
        kind: "problem".into(),
        apps,
        message: sentence(alert),
        ..PastEvent::default()
    }
}

fn skip_notice() -> Alert {
    let cure = "read it with `mesoform app events --since 1h`";
    let problem = Problem::new(Kind::Receiver, "", "this webhook has refused an alert", cure);
    Alert::new(problem, Timestamp::now())
}

impl Channel {
    fn new(receiver: Receiver) -> Self {
        let now = Instant::now();
        Self {
            receiver,
            call: JoinSet::new(),
            paused_until: now,
            repeat_at: now,
            failures: 0,
            batch_size: 0,
            batch_limit: usize::MAX,
            refusals: 0,
            error: None,
        }
    }

    fn problem(&self) -> Option<Problem> {
        let (name, error) =
            (self.receiver.name(), self.error.as_ref().filter(|_| self.failures >= MAX_FAILURES)?);
        let cure = "repair it, or correct its URL; `mesoform alerts --test` tries it";
        Some(Problem::new(Kind::Receiver, &name, format!("the {name} fails: {error}"), cure))
    }

    fn finish_call(&mut self) -> Option<u64> {
        match self.call.try_join_next()?.ok()? {
            Ok(number) => {
                (self.failures, self.error, self.repeat_at) =
                    (0, None, Instant::now() + REPEAT_INTERVAL);
                self.refusals = 0;
                Some(number)
            }
            Err(Failure { is_refusal: true, .. }) if self.batch_size > 1 => {
                self.batch_limit = self.batch_size / 2;
                None
            }
            Err(Failure { cause, retry_after, is_refusal, .. }) => {
                self.refusals = self.refusals.saturating_add(u32::from(is_refusal));
                tracing::warn!(
                    receiver = self.receiver.name(),
                    cause,
                    "a notification has failed; trying again"
                );
                let pause = (MIN_PAUSE * 2u32.saturating_pow(self.failures)).min(REPEAT_INTERVAL);
                self.paused_until = Instant::now() + retry_after.clamp(pause, MAX_RETRY_AFTER);
                (self.failures, self.error) = (self.failures.saturating_add(1), Some(cause));
                None
            }
        }
    }

    fn call_if_due(&mut self, sender: &Sender, record: &Record, delivered: Option<u64>) {
        let (now, kind) = (Instant::now(), self.receiver.kind);
        let is_new = |alert: &Alert| {
            delivered.map_or(alert.ended.is_none(), |number| alert.number > number)
                && !(kind == ReceiverKind::Webhook && alert.is_expired_notice())
        };
        let has_news = record.alerts.iter().any(is_new);
        if !has_news {
            self.batch_limit = usize::MAX;
        }
        let is_due = match kind {
            ReceiverKind::Webhook => has_news,
            ReceiverKind::Alertmanager => has_news || self.repeat_at <= now,
            ReceiverKind::Heartbeat => self.repeat_at <= now,
        };
        if is_due && self.call.is_empty() && self.paused_until <= now {
            let is_sent = |alert: &&Alert| {
                is_new(alert) || kind == ReceiverKind::Alertmanager && alert.ended.is_none()
            };
            let mut alerts = Vec::from_iter(record.alerts.iter().filter(is_sent).cloned());
            let first_postponed = alerts.get(self.batch_limit);
            let number =
                first_postponed.map_or(record.last_number(), |it| it.number.saturating_sub(1));
            alerts.truncate(self.batch_limit);
            self.batch_size = alerts.len();
            let may_skip = alerts.len() == 1 && self.refusals >= MAX_REPEATS;
            let (receiver, sender) = (self.receiver.clone(), sender.clone());
            self.call.spawn(async move {
                match sender.send(&receiver, &alerts).await {
                    Err(failure) if failure.is_refusal && may_skip => {
                        // Some services also answer wrong credentials with 400. They refuse the
                        // notice too, and the alert is kept.
                        sender.send(&receiver, &[skip_notice()]).await?;
                        tracing::warn!(
                            receiver = receiver.name(),
                            cause = failure.cause,
                            "skipped a refused alert"
                        );
                        Ok(number)
                    }
                    result => result.map(|()| number),
                }
            });
            self.paused_until = now + MIN_PAUSE;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use mesoform_api::monitoring::WEBHOOK_SECRET;
    use mesoform_download::{ClientSettings, Proxies};
    use reqwest::StatusCode;
    use serde_json::Value;
    use std::sync::{Arc, Mutex};

    /// Sends the alerts `/1` to `/6` to a webhook, whose status follows from the number of the
    /// request and its body. Returns the subjects that it has accepted.
    async fn accepted(status: fn(u32, &str) -> u16) -> Vec<Value> {
        let state = Arc::new(Mutex::new((0_u32, Vec::<Value>::new())));
        let shared = Arc::clone(&state);
        let webhook = move |body: String| {
            let mut guard = shared.lock().unwrap();
            let (requests, subjects) = &mut *guard;
            *requests += 1;
            let status = StatusCode::from_u16(status(*requests, &body)).unwrap();
            if status.is_success() {
                let body: Value = body.parse().unwrap();
                let alerts = body["alerts"].as_array().unwrap();
                subjects.extend(alerts.iter().map(|it| it["labels"]["subject"].clone()));
            }
            std::future::ready(status)
        };
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/", listener.local_addr().unwrap());
        let routes = axum::Router::new().route("/", axum::routing::post(webhook));
        tokio::spawn(axum::serve(listener, routes).into_future());

        let alert = |number: u64| {
            let problem = Problem::new(Kind::App, &format!("/{number}"), "x".repeat(500), "wait");
            Alert { number, ..Alert::new(problem, Timestamp::default()) }
        };
        let record = Record { alerts: (1..=6).map(alert).collect(), ..Record::default() };
        let receiver = Receiver::parse_all(WEBHOOK_SECRET, url.as_bytes()).unwrap().remove(0);
        let (mut channel, mut delivered) = (Channel::new(receiver), None);
        let settings = ClientSettings::new(Proxies::of_this_process(), Duration::from_secs(1));
        let client = settings.build(|builder| builder).unwrap();
        let sender = Sender { cluster: "shop".into(), client, peers: Vec::new() };
        for _ in 0..30 {
            channel.paused_until = Instant::now();
            channel.call_if_due(&sender, &record, delivered);
            while !channel.call.is_empty() {
                tokio::time::sleep(Duration::from_millis(1)).await;
                delivered = channel.finish_call().or(delivered);
            }
        }
        state.lock().unwrap().1.clone()
    }

    const ALL: [&str; 6] = ["/1", "/2", "/3", "/4", "/5", "/6"];

    #[tokio::test]
    async fn a_refused_message_arrives_in_parts() {
        assert_eq!(accepted(|_, body| if body.len() > 4096 { 400 } else { 200 }).await, ALL);
    }

    #[tokio::test]
    async fn a_notice_replaces_an_alert_that_stays_refused() {
        let subjects = accepted(|_, body| if body.contains("/2") { 400 } else { 200 }).await;
        assert_eq!(subjects, ["/1", "", "/3", "/4", "/5", "/6"]);
    }

    #[tokio::test]
    async fn an_outage_loses_no_alert() {
        let subjects = accepted(|request, _| match request {
            1..=8 => 400,
            9 => 401,
            10 => 429,
            11 => 502,
            _ => 200,
        });
        assert_eq!(subjects.await, ALL);
    }
}
