//! Finds the leading scheduler, and follows its table.

use crate::interfaces::own_addresses;
use crate::protocol::{NotLeading, POLL_PATH, Poll, REPORT_PATH, Report, Update};
use crate::traffic::Traffic;
use crate::{Acknowledgement, Encoded, FeedStatus, Role, Table, replica};
use crate::{ContainerFacts, HostFacts};
use mesoform_api::monitoring::{Kind, Problem};
use mesoform_backoff::Backoff;
use mesoform_errors::cause;
use reqwest::{Response, StatusCode};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

const CERTIFICATE_INTERVAL: Duration = Duration::from_secs(600);
/// Hosts renew their certificates 30 days before the end.
const EXPIRY_WARNING: Duration = Duration::from_secs(20 * 24 * 3600);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Time for the head of a response, in addition to [`Report::poll_time`].
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(3);
/// Time for the body of a response, which may be a snapshot of some megabytes.
const BODY_TIMEOUT: Duration = Duration::from_secs(60);
const ADDRESS_INTERVAL: Duration = Duration::from_secs(10);
/// After all schedulers have failed.
const BACKOFF: Backoff = Backoff::from_millis(25, 1000);

pub(crate) struct Client {
    pub tls: Arc<rustls::ClientConfig>,
    pub role: Role,
    pub schedulers: Vec<String>,
    /// Without the next three.
    pub report: watch::Sender<Report>,
    pub acknowledgement: watch::Receiver<Option<Acknowledgement>>,
    pub traffic: watch::Receiver<Traffic>,
    /// The kind of the follower's own problems.
    pub own_kind: Kind,
    /// Adds the follower's findings to those of the client.
    pub add_findings: Box<dyn Fn(&mut Report) + Send + Sync>,
    pub pki: mesoform_settings::PkiPaths,
    pub api_port: watch::Receiver<Option<u16>>,
    pub tables: watch::Sender<Option<Arc<Table>>>,
    /// The client sets `scheduler` and `error`.
    pub status: watch::Sender<FeedStatus>,
    pub containers: watch::Receiver<Vec<ContainerFacts>>,
}

/// Why a scheduler sends no table.
struct Failure {
    cause: String,
    /// `host:port` of the leader, as this scheduler knows it.
    leader: Option<String>,
}

impl From<String> for Failure {
    fn from(cause: String) -> Self {
        Self { cause, leader: None }
    }
}

impl From<reqwest::Error> for Failure {
    fn from(error: reqwest::Error) -> Self {
        cause(&error).into()
    }
}

impl Client {
    /// Never returns.
    pub async fn run(self) {
        let read_addresses = async {
            loop {
                let (sources, host) = (own_addresses(), HostFacts::read(&self.pki));
                self.report.send_modify(|report| (report.sources, report.host) = (sources, host));
                sleep(ADDRESS_INTERVAL).await;
            }
        };
        let check_certificate = async {
            loop {
                let problem = self.expiry();
                let pause = if problem.is_some() { ADDRESS_INTERVAL } else { CERTIFICATE_INTERVAL };
                self.report.send_modify(|report| report.findings = Vec::from_iter(problem));
                sleep(pause).await;
            }
        };
        tokio::join!(biased; read_addresses, check_certificate, self.follow_leaders());
    }

    /// The certificates of a host are renewed together, so this one stands for all.
    fn expiry(&self) -> Option<Problem> {
        let end = mesoform_identity::inspect_file(&self.pki.cert, &self.pki.ca).ok()?.not_after;
        let is_near =
            mesoform_api::Timestamp::now().seconds_until(end.into()) < EXPIRY_WARNING.as_secs_f64();
        is_near.then(|| {
            let cause = format!("its certificate was not renewed, and expires at {end}");
            Problem::new(self.own_kind, "renewal", cause, "`mesoform up` renews it")
        })
    }

    /// Tells all schedulers that the service is being removed. Only the leader cares.
    pub async fn leave(self) {
        let report = Report { is_leaving: true, ..self.report.borrow().clone() };
        self.tell_all(&report).await;
    }

    pub async fn announce_shutdown(self) {
        let host = HostFacts::read(&self.pki);
        let report = Report { is_shutting_down: true, host, ..self.report.borrow().clone() };
        self.tell_all(&report).await;
    }

    async fn tell_all(&self, report: &Report) {
        let Ok(http) = mesoform_client::builder(&self.tls, CONNECT_TIMEOUT).build() else { return };
        let send = |scheduler| {
            let request = http.post(format!("https://{scheduler}{REPORT_PATH}"));
            request.json(report).timeout(RESPONSE_TIMEOUT).send()
        };
        self.schedulers.iter().map(send).collect::<JoinSet<_>>().join_all().await;
    }

    async fn follow_leaders(&self) {
        let mut backoff = BACKOFF;
        loop {
            let mut causes = Vec::new();
            for scheduler in &self.schedulers {
                let mut failure = self.follow(scheduler).await;
                let mut asked = scheduler.clone();
                if let Some(leader) = failure.leader.take() {
                    self.record_loss(&asked, &failure);
                    (failure, asked) = (self.follow(&leader).await, leader);
                }
                if self.record_loss(&asked, &failure) {
                    backoff.reset();
                    causes.clear();
                }
                causes.push(format!("{asked}: {}", failure.cause));
            }
            causes.dedup();
            self.status.send_modify(|status| status.error = Some(causes.join("; ")));
            sleep(backoff.next_with_jitter()).await;
        }
    }

    /// Returns whether the table came from `scheduler` until `failure`.
    fn record_loss(&self, scheduler: &str, failure: &Failure) -> bool {
        let was_following = self.status.borrow().scheduler.is_some();
        if was_following {
            let error = format!("{scheduler}: {}", failure.cause);
            tracing::warn!("keeping the last table of endpoints: {error}");
            self.status
                .send_modify(|status| (status.scheduler, status.error) = (None, Some(error)));
        }
        was_following
    }

    /// Follows one scheduler until it fails. Each call has its own connection, since that of a
    /// failed scheduler may hang.
    async fn follow(&self, scheduler: &str) -> Failure {
        let http = match mesoform_client::builder(&self.tls, CONNECT_TIMEOUT).build() {
            Ok(http) => http,
            Err(error) => return error.into(),
        };
        let polling = async {
            loop {
                if let Err(failure) = self.poll(&http, scheduler).await {
                    return failure;
                }
            }
        };
        tokio::select! {
            failure = polling => failure,
            never = self.send_reports(&http, scheduler) => match never {},
        }
    }

    async fn poll(&self, http: &reqwest::Client, scheduler: &str) -> Result<(), Failure> {
        let old = self.tables.borrow().clone().unwrap_or_default();
        let poll = Poll { position: old.position, report: self.report(), accepts_gzip: true };
        let request = http.post(format!("https://{scheduler}{POLL_PATH}")).json(&poll).send();
        let limit = poll.report.poll_time() + RESPONSE_TIMEOUT;
        let response = timeout(limit, request).await.map_err(|_| no_answer(limit))??;
        let update = timeout(BODY_TIMEOUT, read_update(response)).await;
        let update = update.map_err(|_| no_answer(BODY_TIMEOUT))??;
        if update.to != old.position {
            let table = replica::apply(&old, &update);
            let table = table.ok_or_else(|| "the changes are for another table".to_owned())?;
            self.tables.send_replace(Some(Arc::new(table)));
        }
        if self.status.borrow().scheduler.is_none() {
            tracing::info!("following the table of endpoints of {scheduler}");
            let scheduler = Some(scheduler.to_owned());
            self.status.send_modify(|status| (status.scheduler, status.error) = (scheduler, None));
        }
        Ok(())
    }

    /// Sends each change of the report at once. If that fails, the next poll delivers it.
    async fn send_reports(
        &self,
        http: &reqwest::Client,
        scheduler: &str,
    ) -> std::convert::Infallible {
        let (mut acknowledgement, mut traffic) =
            (self.acknowledgement.clone(), self.traffic.clone());
        let mut api_port = self.api_port.clone();
        acknowledgement.mark_unchanged();
        traffic.mark_unchanged();
        loop {
            tokio::select! {
                Ok(()) = acknowledgement.changed() => {}
                Ok(()) = traffic.changed() => {}
                Ok(()) = api_port.changed() => {}
                else => break,
            }
            let request = http.post(format!("https://{scheduler}{REPORT_PATH}"));
            let _ = request.json(&self.report()).timeout(RESPONSE_TIMEOUT).send().await;
        }
        std::future::pending().await
    }

    fn report(&self) -> Report {
        let acknowledgement = self.acknowledgement.borrow().clone();
        let traffic = Some(self.traffic.borrow().clone());
        let mut report = self.report.borrow().clone();
        let hosts = self
            .tables
            .borrow()
            .as_ref()
            .filter(|_| self.role != Role::Balancer)
            .map_or(0, |it| it.hosts.len());
        (self.add_findings)(&mut report);
        Report {
            known_hosts: u32::try_from(hosts).unwrap_or(u32::MAX),
            acknowledgement,
            traffic,
            api_port: *self.api_port.borrow(),
            containers: self.containers.borrow().clone(),
            host: HostFacts { time: Some(mesoform_api::Timestamp::now()), ..report.host },
            ..report
        }
    }
}

async fn read_update(response: Response) -> Result<Update, Failure> {
    let is_compressed = response.headers().contains_key(http::header::CONTENT_ENCODING);
    let (status, body) = (response.status(), response.bytes().await?);
    if status == StatusCode::OK {
        let invalid = |error| format!("the table is invalid: {error}").into();
        let update = if is_compressed { Encoded::Gzip(body) } else { Encoded::Json(body) };
        return update.decode().map_err(invalid);
    }
    Err(match serde_json::from_slice::<NotLeading>(&body) {
        Ok(NotLeading { message, leader }) => Failure { cause: message, leader },
        Err(_) => format!("it answers with the status {status}").into(),
    })
}

fn no_answer(limit: Duration) -> String {
    format!("no answer within {} s", limit.as_secs())
}
