//! What a service needs to follow the table: the client, the copy on disk, and the status socket.

use crate::ContainerFacts;
use crate::client::Client;
use crate::protocol::Report;
use crate::traffic::Traffic;
use crate::{Acknowledgement, FeedStatus, Table, copy, status};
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
    /// For `mesoform status` and `mesoform up`. Each warning has a cause and a cure.
    pub warnings: watch::Sender<Vec<String>>,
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
        feed.spawn_copying(settings, client.status.clone(), shutdown);
        // A balancer may have a host without an agent or a voter, which watch their disks themselves.
        if role == Role::Balancer {
            feed.spawn_disk_watch(settings, shutdown);
        }
        feed.spawn_status_socket(settings, statuses.clone(), shutdown);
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
            warnings: watch::Sender::default(),
            findings: watch::Sender::default(),
            containers: watch::Sender::default(),
            host: identity.host().into(),
            status,
        };
        let client = Client {
            tls: identity.client_config_to(&[Role::Scheduler], &[b"h2"])?,
            is_balancer: role == Role::Balancer,
            schedulers: settings.schedulers.clone(),
            report: watch::Sender::new(Report {
                process: rand::random(),
                address: settings.address.clone(),
                services: settings.services.clone(),
                ..Report::default()
            }),
            acknowledgement: feed.acknowledgement.subscribe(),
            traffic: feed.traffic.subscribe(),
            api_port: feed.api_port.subscribe(),
            warnings: feed.warnings.subscribe(),
            findings: feed.findings.subscribe(),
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
                });
                tokio::time::sleep(crate::protocol::POLL_TIME).await;
            }
        }));
    }

    fn spawn_copying(
        &self,
        settings: &FeedSettings,
        status: watch::Sender<FeedStatus>,
        shutdown: &CancellationToken,
    ) {
        let on_result = move |error: Option<String>| {
            let warning = error.map(|error| {
                format!(
                    "the copy of its table cannot be written, so a restart without a scheduler \
                     would serve old endpoints: {error}; repair the disk, or free some space"
                )
            });
            status.send_modify(|status| status.warnings = warning.into_iter().collect());
        };
        let (folder, tables) = (settings.data_dir.clone(), self.tables.clone());
        tokio::spawn(copy::keep_current(folder, tables, on_result, shutdown.clone()));
    }

    fn spawn_status_socket(
        &self,
        settings: &FeedSettings,
        statuses: watch::Receiver<FeedStatus>,
        shutdown: &CancellationToken,
    ) {
        let (tables, warnings) = (self.tables.clone(), self.warnings.subscribe());
        let findings = self.findings.subscribe();
        let current = move || {
            let mut status = statuses.borrow().clone();
            status.findings = findings.borrow().clone();
            status.warnings.extend(warnings.borrow().iter().cloned());
            if let Some(table) = &*tables.borrow() {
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
