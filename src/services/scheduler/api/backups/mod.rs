//! Scheduled backups. The settings are a secret, and all else that lasts is in the bucket.
//!
//! | file | job |
//! |---|---|
//! | `schedule.rs` | begins each backup, starts and repeats its volumes, and prunes |
//! | `cluster.rs`, `unit.rs` | save the quorum, secrets and images; save a volume or a dump |
//! | `settings.rs`, `requests.rs` | change the settings, with their risks; the other routes that change something |
//! | `report.rs` | the list, the problems and the metrics |
//! | `coverage.rs`, `verification.rs` | the problems of data that is not saved, and of data that did not load |

mod cluster;
mod coverage;
mod report;
mod requests;
mod schedule;
mod settings;
mod unit;
mod verification;

use super::reply::ErrorResponse;
use super::streams::Agents;
use crate::core::State;
use crate::model::job::CronTimes;
use crate::model::{SecretSource, Timestamp};
use crate::secrets::Secrets;
use http::StatusCode;
use mesoform_api::backups::{
    BACKUP_SECRET, Backup, BackupSettings, Retention, UnsavedVolume, VolumeKey, VolumeSelection,
};
use mesoform_backups::{Catalog, Contents, Occasion, Repository};
use mesoform_content::Store;
use mesoform_coordination::Coordination;
use sha2::{Digest as _, Sha256};
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use tokio::sync::{Mutex, watch};

const REHEARSAL: &str = "the cluster was restored, so it runs no jobs, backups or notifications";
const CONFIRM: &str = "if it replaces the original, run `mesoform backup confirm`";
const DEFAULT_SCHEDULE: &str = "0 3 * * *";

pub struct Backups {
    pub cluster: String,
    pub secrets: Secrets,
    pub agents: Agents,
    pub coordination: Coordination,
    pub store: Option<Arc<Store>>,
    pub progress: watch::Sender<Progress>,
    /// Held while the indexes are read or changed.
    pub writing: Mutex<()>,
}

/// What this leader knows about the present settings.
#[derive(Default)]
pub struct Progress {
    catalog: Catalog,
    /// The last backup of another cluster that writes to the same folder.
    foreign_at: Option<Timestamp>,
    warnings: Vec<String>,
    next_at: Option<Timestamp>,
    overdue_at: Option<Timestamp>,
    running_since: Option<Timestamp>,
    last_attempt: Option<Timestamp>,
    requested_at: Option<Timestamp>,
    /// Of the last backup as a whole.
    error: Option<String>,
    attempts: BTreeMap<VolumeKey, Attempt>,
    /// The URL of a location, and the name of this cluster's folder there.
    folder: Option<(String, String)>,
}

/// The last attempt to save one volume.
#[derive(Default)]
struct Attempt {
    volume: UnsavedVolume,
    backup: Timestamp,
    is_running: bool,
    /// In this backup.
    failures: u32,
    retry_at: Timestamp,
    error: Option<String>,
    warning: Option<unit::Warning>,
}

fn times(schedule: &str) -> io::Result<CronTimes> {
    let times = CronTimes::parse(schedule, jiff::tz::TimeZone::UTC).ok();
    let message = format!(
        "{:?} is no schedule; use a cron expression such as \"0 3 * * *\", or @hourly, @daily or @weekly",
        schedule
    );
    times
        .filter(|it| it.after(jiff::Timestamp::now()).is_some())
        .ok_or_else(|| io::Error::other(message))
}

fn retention(settings: &BackupSettings) -> Retention {
    Retention {
        keep_seconds: settings.keep_seconds.unwrap_or(u64::MAX),
        thin_seconds: settings.thin_seconds,
    }
}

fn selection(settings: &BackupSettings) -> VolumeSelection {
    settings.volumes.unwrap_or(VolumeSelection::Labelled)
}

/// Two clusters may have the same name, but not the same id of the framework, which a restore keeps.
fn cluster_id(state: &State) -> Option<String> {
    Some(hex::encode(&Sha256::digest(state.framework_id.as_ref()?)[..4]))
}

fn writer(state: &State) -> String {
    format!("{:016x}", state.quorum_id)
}

/// What pruning keeps. The backups of another cluster displace none of this one.
fn kept(contents: &Contents, retention: Retention, occasion: Occasion, state: &State) -> Catalog {
    let mut own = contents.catalog.clone();
    let foreign = own.split_off_foreign(&writer(state));
    let mut all =
        [own, foreign].map(|it| it.pruned(retention, Timestamp::now(), occasion).0).concat();
    all.sort_by_key(|it| it.time);
    Catalog(all)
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

    /// `None` without a schedule.
    fn selection(&self, state: &State) -> Option<VolumeSelection> {
        Some(self.settings(state)?.as_ref().map_or(VolumeSelection::Labelled, selection))
    }

    fn known_folder(&self, settings: &BackupSettings) -> Option<String> {
        let (url, folder) = self.progress.borrow().folder.clone()?;
        (url == settings.location.url).then_some(folder)
    }

    async fn repository(&self, settings: &BackupSettings, state: &State) -> io::Result<Repository> {
        let location = &settings.location;
        if let Some(folder) = self.known_folder(settings) {
            return Repository::open(location, &folder);
        }
        let id = cluster_id(state)
            .ok_or_else(|| io::Error::other("the scheduler has not reached a master yet"))?;
        let Some(folder) = Repository::folder_of(location, &self.cluster, &id).await? else {
            return Repository::open(location, &format!("{}-{id}", self.cluster));
        };
        let repository = Repository::open(location, &folder)?;
        self.progress
            .send_modify(|progress| progress.folder = Some((location.url.clone(), folder)));
        Ok(repository)
    }

    /// Reads the bucket again.
    async fn refresh(&self, repository: &Repository, state: &State) -> io::Result<Contents> {
        let _lock = self.writing.lock().await;
        let contents = repository.contents().await?;
        if repository.is_folder() && !contents.has_marker && contents.files.is_empty() {
            return Err(io::Error::other(format!(
                "{} is empty; mount it on each master, or run `mesoform backup schedule` again",
                repository.url
            )));
        }
        self.publish(contents.catalog.clone(), state);
        let of_place = report::warning_about_place(&repository.url).await;
        self.progress.send_modify(|it| {
            it.warnings = contents.warnings().into_iter().chain(of_place).collect()
        });
        Ok(contents)
    }

    fn publish(&self, mut catalog: Catalog, state: &State) {
        let foreign_at = catalog.split_off_foreign(&writer(state)).0.last().map(|it| it.time);
        self.progress.send_modify(|progress| {
            // The running backup may have no index yet.
            let running =
                progress.catalog.0.iter().find(|it| Some(it.time) == progress.running_since);
            if let Some(running) = running
                && let Err(index) = catalog.0.binary_search_by_key(&running.time, |it| it.time)
            {
                catalog.0.insert(index, running.clone());
            }
            (progress.catalog, progress.foreign_at) = (catalog, foreign_at);
        });
    }

    /// Changes the index of the backup of `time`.
    async fn edit(
        &self,
        repository: &Repository,
        time: Timestamp,
        change: impl FnOnce(&mut Backup),
    ) -> io::Result<()> {
        let _lock = self.writing.lock().await;
        let found = self.progress.borrow().catalog.0.iter().find(|it| it.time == time).cloned();
        let mut backup = found
            .ok_or_else(|| io::Error::other(format!("this cluster has no backup of {time}")))?;
        change(&mut backup);
        repository.commit(&backup).await?;
        self.progress.send_modify(|progress| {
            progress
                .catalog
                .0
                .iter_mut()
                .filter(|it| it.time == time)
                .for_each(|it| it.clone_from(&backup))
        });
        Ok(())
    }

    async fn prune(
        &self,
        settings: &BackupSettings,
        occasion: Occasion,
        state: &State,
    ) -> io::Result<()> {
        let (repository, _lock) =
            (self.repository(settings, state).await?, self.writing.lock().await);
        let before = repository.contents().await?;
        let running = {
            let progress = self.progress.borrow();
            Vec::from_iter(
                progress
                    .attempts
                    .values()
                    .filter(|it| it.is_running)
                    .map(|it| it.backup)
                    .chain(progress.running_since),
            )
        };
        let mut rest = kept(&before, retention(settings), occasion, state);
        rest.0.retain(|it| !running.contains(&it.time));
        rest.0.extend(before.catalog.0.iter().filter(|it| running.contains(&it.time)).cloned());
        rest.0.sort_by_key(|it| it.time);
        repository.prune(&before, &rest, &running).await?;
        let (changed, repository) =
            (before.catalog.lost_in(&rest), repository.prepare(&settings.recipient).await?);
        for backup in &rest.0 {
            if changed.contains(&backup.time) {
                repository.commit(backup).await?;
            }
        }
        self.publish(rest, state);
        Ok(())
    }
}
