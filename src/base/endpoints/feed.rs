//! What a service needs to follow the table: the client, the copy on disk, and the status socket.

use crate::ContainerFacts;
use crate::client::Client;
use crate::protocol::Report;
use crate::traffic::Traffic;
use crate::{Acknowledgement, FeedStatus, OverlayFindings, Repairs, Table, copy, status};
use mesoform_api::Timestamp;
use mesoform_api::monitoring::{Kind, Problem};
use mesoform_disks::DiskWatch;
use mesoform_identity::{Identity, IdentityError, Role};
use mesoform_settings::FeedSettings;
use std::sync::Arc;
use std::time::Duration;
use thiserror::Error;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// How long a starting service waits for a current table before it uses its copy.
const FIRST_TABLE_TIMEOUT: Duration = Duration::from_millis(500);
/// Each poll repeats them.
const MAX_OWN_PROBLEMS: usize = 16;

/// A service's access to the table of endpoints.
#[derive(Debug, Clone)]
pub struct Feed {
    /// `None`: there is no copy on disk, and no scheduler has answered yet.
    pub tables: watch::Receiver<Option<Arc<Table>>>,
    /// A balancer acknowledges each table, and again when a draining instance becomes idle.
    pub acknowledgement: watch::Sender<Option<Acknowledgement>>,
    /// A balancer's requests, for the autoscaler.
    pub traffic: watch::Sender<Traffic>,
    /// The port of a balancer's API, while it has one.
    pub api_port: watch::Sender<Option<u16>>,
    /// What keeps the service itself from working, with its own kind, such as [`Kind::BalancerReport`].
    pub problems: watch::Sender<Vec<Problem>>,
    /// The parts of the network that the service has restored.
    pub repairs: watch::Sender<Repairs>,
    /// Whether the service passes on the [`OverlayFindings`]. If the host has an agent, only the agent does.
    pub reports_overlay: bool,
    /// The name of this host.
    pub host: Arc<str>,
    /// Whether a scheduler sends the table, or why not.
    pub status: watch::Receiver<FeedStatus>,
    /// What the service has measured on its host, for `mesoform status` and alerts.
    pub findings: watch::Sender<Vec<Problem>>,
    /// See [`Report::containers`].
    pub containers: watch::Sender<Vec<ContainerFacts>>,
}

/// A service cannot follow the table.
#[derive(Debug, Error)]
pub enum FeedError {
    #[error(transparent)]
    Identity(#[from] IdentityError),
}

impl Feed {
    /// Follows the table with the certificate of `role` until `shutdown`.
    ///
    /// # Errors
    /// The certificate is unusable. A full or read-only disk is no error.
    pub async fn start(
        settings: &FeedSettings,
        role: Role,
        shutdown: &CancellationToken,
    ) -> Result<Self, FeedError> {
        let (feed, client) = Self::new(settings, role, copy::load(&settings.data_dir))?;
        let mut statuses = feed.status.clone();
        feed.spawn_copying(settings, role, client.status.clone(), shutdown);
        // A balancer may have a host without an agent or a voter, which watch their disks themselves.
        if role == Role::Balancer {
            feed.spawn_disk_watch(settings, shutdown);
        }
        feed.spawn_status_socket(settings, shutdown);
        tokio::spawn(shutdown.clone().run_until_cancelled_owned(client.run()));
        let has_tried = |status: &FeedStatus| status.scheduler.is_some() || status.error.is_some();
        let _ = tokio::time::timeout(FIRST_TABLE_TIMEOUT, statuses.wait_for(has_tried)).await;
        Ok(feed)
    }

    /// Like [`Self::start`], without the copy and the status socket. Returns at once.
    ///
    /// # Errors
    /// The certificate is unusable.
    pub fn start_in_memory(
        settings: &FeedSettings,
        role: Role,
        shutdown: &CancellationToken,
    ) -> Result<Self, FeedError> {
        let (feed, client) = Self::new(settings, role, None)?;
        tokio::spawn(shutdown.clone().run_until_cancelled_owned(client.run()));
        Ok(feed)
    }

    /// Announces that the stopped service is being removed, if a scheduler answers.
    pub async fn leave(settings: &FeedSettings, role: Role) {
        if let Ok((_, client)) = Self::new(settings, role, None) {
            client.leave().await;
        }
    }

    /// Call this when the service has stopped. If its host is shutting down, the schedulers learn that, and wait
    /// some minutes before they send an alert.
    pub async fn announce_shutdown(settings: &FeedSettings, role: Role) {
        if crate::host_facts::is_shutting_down().await
            && let Ok((_, client)) = Self::new(settings, role, None)
        {
            client.announce_shutdown().await;
        }
    }

    /// See [`Repairs::record`].
    pub fn record_repair(&self, part: &str) {
        self.repairs.send_modify(|repairs| repairs.record(part, Timestamp::now()));
    }

    /// The findings of the overlay service, and one for all recent repairs of the host's network.
    pub fn network_findings(&self) -> Vec<Problem> {
        let OverlayFindings { mut findings, mut repairs } =
            if self.reports_overlay { OverlayFindings::read() } else { OverlayFindings::default() };
        repairs.add_all(&self.repairs.borrow());
        findings.extend(repairs.finding(Timestamp::now()));
        findings
    }

    fn add_findings(&self, report: &mut Report) {
        let mut problems = [std::mem::take(&mut report.findings), self.own_problems()].concat();
        problems.truncate(MAX_OWN_PROBLEMS);
        report.problem = problems.first().map(as_text);
        report.findings = self.all_findings(problems);
    }

    /// [`Self::problems`], and that of the copy on disk.
    fn own_problems(&self) -> Vec<Problem> {
        [&self.status.borrow().findings[..], &self.problems.borrow()].concat()
    }

    /// The problems of the service come last, since a balancer may have one for each of its names.
    fn all_findings(&self, own_problems: Vec<Problem>) -> Vec<Problem> {
        let mut findings = self.network_findings();
        findings.extend(self.findings.borrow().iter().cloned());
        findings.extend(own_problems.into_iter().map(with_service_name));
        findings
    }

    fn new(
        settings: &FeedSettings,
        role: Role,
        table: Option<Table>,
    ) -> Result<(Self, Client), FeedError> {
        let identity = Identity::load(&settings.pki)?.require(role, &settings.cluster)?;
        let (table_sender, tables) = watch::channel(table.map(Arc::new));
        let (status_sender, status) = watch::channel(FeedStatus::default());
        let feed = Self {
            tables,
            acknowledgement: watch::Sender::default(),
            traffic: watch::Sender::default(),
            api_port: watch::Sender::default(),
            problems: watch::Sender::default(),
            repairs: watch::Sender::default(),
            reports_overlay: role == Role::Agent
                || !settings.services.contains_key(Role::Agent.as_str()),
            findings: watch::Sender::default(),
            containers: watch::Sender::default(),
            host: identity.host().into(),
            status,
        };
        let client = Client {
            tls: identity.client_config_to(&[Role::Scheduler], &[b"h2"])?,
            role,
            schedulers: settings.schedulers.clone(),
            report: watch::Sender::new(Report {
                process: rand::random(),
                address: settings.address.clone(),
                services: settings.services.clone(),
                has_typed_findings: true,
                ..Report::default()
            }),
            acknowledgement: feed.acknowledgement.subscribe(),
            traffic: feed.traffic.subscribe(),
            api_port: feed.api_port.subscribe(),
            own_kind: kind_of(role),
            add_findings: Box::new({
                let feed = feed.clone();
                move |report| feed.add_findings(report)
            }),
            containers: feed.containers.subscribe(),
            pki: settings.pki.clone(),
            tables: table_sender,
            status: status_sender,
        };
        Ok((feed, client))
    }

    fn spawn_disk_watch(&self, settings: &FeedSettings, shutdown: &CancellationToken) {
        let (folder, findings) = (settings.data_dir.clone(), self.findings.clone());
        let disks = DiskWatch::start(move || vec![folder.clone()]);
        tokio::spawn(shutdown.clone().run_until_cancelled_owned(async move {
            loop {
                findings.send_modify(|all| {
                    all.retain(|it| it.kind == Kind::Responses);
                    all.extend(disks.warnings());
                    all.extend(mesoform_notify::recent_restarts());
                });
                tokio::time::sleep(crate::protocol::POLL_TIME).await;
            }
        }));
    }

    fn spawn_copying(
        &self,
        settings: &FeedSettings,
        role: Role,
        status: watch::Sender<FeedStatus>,
        shutdown: &CancellationToken,
    ) {
        let on_result = move |error: Option<String>| {
            let problem = error.map(|error| {
                let cause = format!(
                    "the copy of its table cannot be written, so a restart without a scheduler \
                     would serve old endpoints: {error}"
                );
                Problem::new(kind_of(role), "copy", cause, "repair the disk, or free some space")
            });
            status.send_modify(|status| status.findings = problem.into_iter().collect());
        };
        let (folder, tables) = (settings.data_dir.clone(), self.tables.clone());
        tokio::spawn(copy::keep_current(folder, tables, on_result, shutdown.clone()));
    }

    fn spawn_status_socket(&self, settings: &FeedSettings, shutdown: &CancellationToken) {
        let feed = self.clone();
        let current = move || {
            let problems = feed.own_problems();
            let mut status = feed.status.borrow().clone();
            status.warnings = problems.iter().map(as_text).collect();
            status.findings = feed.all_findings(problems);
            status.has_typed_findings = true;
            if let Some(table) = &*feed.tables.borrow() {
                status.has_table = true;
                status.apps = table.apps.len();
                status.instances = table.apps.values().map(|app| app.instances.len()).sum();
            }
            status
        };
        match status::listen(&settings.data_dir) {
            Ok(listener) => {
                let serving = status::serve(listener, current);
                tokio::spawn(shutdown.clone().run_until_cancelled_owned(serving));
            }
            Err(error) => {
                let folder = settings.data_dir.display();
                tracing::warn!("the socket for `mesoform status` in {folder} is missing: {error}");
            }
        }
    }
}

/// The kind of the problems that a follower has itself.
fn kind_of(role: Role) -> Kind {
    match role {
        Role::Balancer => Kind::BalancerReport,
        Role::Dns => Kind::DnsReport,
        _ => Kind::AgentReport,
    }
}

/// Older schedulers and command lines read this form, and name the service themselves.
fn as_text(problem: &Problem) -> String {
    format!("{}; {}", problem.cause, problem.cure)
}

fn with_service_name(problem: Problem) -> Problem {
    let service = match problem.kind {
        Kind::BalancerReport => Role::Balancer,
        Kind::DnsReport => Role::Dns,
        _ => return problem,
    };
    Problem { cause: format!("{service}: {}", problem.cause), ..problem }
}
