//! Scheduled backups: their routes and their state. `schedule` decides when one is due, and `run` makes it.
//!
//! The settings are a secret, and all else that lasts is in the bucket.

mod run;
mod schedule;

use super::reply::{self, ErrorResponse, HandlerResult};
use super::request::ApiRequest;
use super::role::LeaderHandle;
use super::streams::Agents;
use crate::core::{Command, State};
use crate::model::job::CronTimes;
use crate::model::{SecretSource, Timestamp};
use crate::secrets::Secrets;
use axum::response::Response;
use http::StatusCode;
use mesoform_api::backups::{BACKUP_SECRET, Backup, BackupSettings, BackupStatus};
use mesoform_api::monitoring::Problem;
use mesoform_api::routes::{ShowBackups, StartBackup};
use mesoform_backups::{Catalog, Repository};
use mesoform_content::Store;
use mesoform_coordination::Coordination;
use sha2::{Digest as _, Sha256};
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;

const CHECK_TIMEOUT: Duration = Duration::from_secs(30);
const REHEARSAL: &str = "the cluster was restored, so it runs no jobs, backups or notifications";
const CONFIRM: &str = "if it replaces the original, run `mesoform backup confirm`";

pub struct Backups {
    pub cluster: String,
    pub secrets: Secrets,
    pub agents: Agents,
    pub coordination: Coordination,
    pub store: Option<Arc<Store>>,
    pub progress: watch::Sender<Progress>,
}

/// What this leader knows about the present settings.
#[derive(Default)]
pub struct Progress {
    catalog: Catalog,
    next_at: Option<Timestamp>,
    overdue_at: Option<Timestamp>,
    running_since: Option<Timestamp>,
    last_attempt: Option<Timestamp>,
    requested_at: Option<Timestamp>,
    /// Of the last attempt as a whole, and of its apps.
    error: Option<String>,
    causes: BTreeMap<String, String>,
}

fn times(settings: &BackupSettings) -> io::Result<CronTimes> {
    let times = CronTimes::parse(&settings.schedule, jiff::tz::TimeZone::UTC).ok();
    let message = format!(
        "{:?} is no schedule; use a cron expression such as \"0 3 * * *\", or @hourly, @daily or @weekly",
        settings.schedule
    );
    times
        .filter(|it| it.after(jiff::Timestamp::now()).is_some())
        .ok_or_else(|| io::Error::other(message))
}

fn conflict(message: impl ToString) -> ErrorResponse {
    ErrorResponse::new(StatusCode::CONFLICT, message.to_string())
}

impl Backups {
    fn settings(&self, state: &State) -> Option<Result<BackupSettings, String>> {
        state.secrets.get(BACKUP_SECRET)?;
        let json = self
            .secrets
            .read(&SecretSource { source: BACKUP_SECRET.to_owned() }, &state.secrets)
            .ok();
        let settings = json.and_then(|json| serde_json::from_slice(&json).ok());
        Some(settings.ok_or_else(|| {
            "its settings cannot be read; run `mesoform backup schedule` again".to_owned()
        }))
    }

    /// Two clusters may have the same name, but not the same id of the framework, which a restore keeps.
    fn folder(&self, state: &State) -> Option<String> {
        Some(format!(
            "{}-{}",
            self.cluster,
            hex::encode(&Sha256::digest(state.framework_id.as_ref()?)[..4])
        ))
    }

    fn repository(&self, settings: &BackupSettings, state: &State) -> io::Result<Repository> {
        let folder = self
            .folder(state)
            .ok_or_else(|| io::Error::other("the scheduler has not reached a master yet"))?;
        Repository::open(&settings.location, &folder)
    }

    pub fn time_of(&self, instance: &str) -> Option<Timestamp> {
        Some(self.progress.borrow().catalog.last_of(instance)?.0)
    }

    pub fn problems(&self, state: &State) -> Vec<Problem> {
        let (progress, mut problems) = (self.progress.borrow(), Vec::new());
        for instance in
            state.with_reservation().iter().filter(|it| it.is_loading() && it.has_usable_volumes())
        {
            let cause = format!(
                "{} has not read its dump completely, so it has no name and gets no requests",
                instance.app
            );
            problems.push(Problem::new(
                "import",
                instance.app.as_str(),
                cause,
                "wait for `mesoform volume import`, or run it again",
            ));
        }
        let mut add = |subject: &str, cause: &str, cure: &str| {
            problems.push(Problem::new("backup", subject, cause, cure))
        };
        let again = "remove the cause, and run `mesoform backup now`";
        if state.is_rehearsal() {
            add("", REHEARSAL, CONFIRM);
        } else if !state.secrets.contains_key(BACKUP_SECRET) {
            if let Some(app) = state
                .all_versions()
                .filter_map(|it| it.serving())
                .find(|app| app.backup_method().is_some())
            {
                add(
                    "",
                    &format!("{} asks for backups, but none are scheduled", app.id),
                    "run `mesoform backup schedule`",
                );
            }
        } else if let Some(error) = &progress.error {
            add("", &format!("the backup has failed: {error}"), again);
        } else if progress.overdue_at.is_some_and(|at| at < Timestamp::now()) {
            add(
                "",
                "the backup is overdue",
                "`mesoform backup list` shows whether one runs; if they take that long, choose a rarer schedule",
            );
        }
        for app in progress.catalog.0.last().iter().flat_map(|last| &last.failed_apps) {
            let cause =
                progress.causes.get(app).map_or("see `mesoform logs scheduler`", String::as_str);
            add(app, &format!("the backup of {app} has failed: {cause}"), again);
        }
        problems
    }

    pub(super) fn show(&self, state: &State) -> Response {
        let (problems, settings) =
            (self.problems(state), self.settings(state).and_then(Result::ok));
        let omitted = state
            .all_versions()
            .filter_map(|it| it.serving())
            .filter(|app| app.is_resident() && app.backup_method().is_none());
        let Progress { catalog, next_at, running_since, last_attempt, .. } =
            &*self.progress.borrow();
        reply::answer(
            ShowBackups,
            BackupStatus {
                url: settings.zip(self.folder(state)).map(|(it, folder)| {
                    format!("{}/{folder}", it.location.url.trim_end_matches('/'))
                }),
                next_at: *next_at,
                running_since: *running_since,
                last_attempt: *last_attempt,
                backups: catalog
                    .0
                    .iter()
                    .map(|it| Backup { content: Vec::new(), ..it.clone() })
                    .collect(),
                problems,
                omitted_apps: omitted.map(|app| app.id.to_string()).collect(),
            },
        )
    }

    pub(super) async fn configure(
        &self,
        handle: &LeaderHandle,
        request: &ApiRequest,
    ) -> HandlerResult {
        let settings: BackupSettings = serde_json::from_slice(&request.body)
            .map_err(|error| ErrorResponse::bad_json(&error))?;
        if self.coordination.is_external_etcd() {
            return Err(conflict(
                "scheduled backups need the bundled quorum; save the external etcd with its own tools, and volumes with `mesoform volume export`",
            ));
        }
        let view = handle.view();
        if self.settings(&view.state).is_some_and(|old| {
            old.is_ok_and(|old| {
                old.recipient != settings.recipient && old.location.url == settings.location.url
            })
        }) {
            return Err(conflict(
                "the backups there have another key; name its file with --backup-key, or choose another path for a new key",
            ));
        }
        let repository = times(&settings)
            .and_then(|_| self.repository(&settings, &view.state))
            .map_err(conflict)?;
        let prepared = timeout(CHECK_TIMEOUT, repository.prepare(&settings.recipient))
            .await
            .map_err(io::Error::from)
            .flatten();
        let advice = if settings.location.url.starts_with('/') {
            "; each master needs the folder below /mnt, writable for the user mesoform-scheduler"
        } else {
            ""
        };
        prepared.map_err(|error| {
            conflict(format!("the scheduler cannot write to {}: {error}{advice}", repository.url))
        })?;
        let json = serde_json::to_vec(&settings).map_err(conflict)?;
        if let Some(change) = self
            .secrets
            .change(BACKUP_SECRET, &json, true, &view.state.secrets)
            .map_err(conflict)?
        {
            handle.execute(request, Command::ChangeSecret(Box::new(change))).await?;
        }
        Ok(self.show(&handle.view().state))
    }

    pub(super) fn start(&self, state: &State) -> HandlerResult {
        if state.is_rehearsal() {
            return Err(conflict(format!("{REHEARSAL}; {CONFIRM}")));
        }
        self.settings(state)
            .ok_or_else(|| conflict("no backups are scheduled; run `mesoform backup schedule`"))?
            .map_err(conflict)?;
        let now = Timestamp::now();
        self.progress.send_modify(|progress| progress.requested_at = Some(now));
        Ok(reply::answer(StartBackup, now))
    }

    pub(super) async fn confirm(
        &self,
        handle: &LeaderHandle,
        request: &ApiRequest,
    ) -> HandlerResult {
        handle
            .execute(request, Command::ConfirmRestore)
            .await
            .map(|_| self.show(&handle.view().state))
    }
}
