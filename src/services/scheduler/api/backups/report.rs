//! What lists, `mesoform status`, alerts and metrics say about backups.

use super::unit::Unit;
use super::{
    Backups, CONFIRM, Progress, REHEARSAL, cluster_id, coverage, retention, selection,
    verification, writer,
};
use crate::api::reply;
use crate::core::State;
use crate::model::{AppId, BackupMethod, Claim, Instance, Timestamp};
use axum::response::Response;
use mesoform_api::backups::{BACKUP_SECRET, Backup, BackupStatus, SavedVolume, UnsavedVolume};
use mesoform_api::labels::BACKUP;
use mesoform_api::monitoring::{Kind, Problem};
use mesoform_api::routes::ShowBackups;
use mesoform_api::volumes::{Volume, lineage};
use mesoform_exposition::Exposition;
use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::MetadataExt as _;

const AGAIN: &str = "it is tried again; remove the cause, and run `mesoform backup now`";
const COMPLETE: &str = "some apps lack their data: if the restore was interrupted, repeat its command with --data-only; \
    then, if the cluster replaces the original, run `mesoform backup confirm`";
/// A volume is overdue if the next backup has waited for it for this long.
const LATE_SECONDS: f64 = 600.0;
const LATER_WRITES_SECONDS: f64 = 7.0 * 86_400.0;

/// The warning for a copy that was replaced while its host did not answer.
fn later_writes(copy: &Instance) -> Option<Problem> {
    let history = copy.reservation.as_ref()?.history.as_ref().filter(|it| it.may_have_run_on)?;
    let is_recent = history.left_at?.seconds_until(Timestamp::now()) < LATER_WRITES_SECONDS;
    (is_recent && copy.is_stopped() && copy.claim() == Some(Claim::Replaced)).then(|| {
        let Instance { app, host, .. } = copy;
        let cause =
            format!("the old copy of {app} on {host} may have writes that the imported one lacks");
        let cure =
            "save what you need of it, and then wipe it; `mesoform volume list` has the commands";
        Problem::new(Kind::OldCopy, app.as_str(), cause, cure).into_warning()
    })
}

/// Whether an instance of the backup still waits for its volumes.
fn awaits_restored_data(state: &State) -> bool {
    state.with_reservation().iter().any(|instance| {
        instance.is_active()
            && (instance.is_stopped() || instance.unreachable_since.is_some())
            && Some(instance.staged_at) <= state.quorum.restored_at
    })
}

impl Backups {
    /// The time of the last backup that is known to have the volume.
    pub fn time_of(&self, volume: &Volume, state: &State) -> Option<Timestamp> {
        let (path, app) =
            (&volume.container_path, state.versions_of(&AppId::parse(&volume.app).ok()?).serving());
        let is_dumped = app.is_some_and(|app| {
            app.backup_methods().get(path.as_str()) == Some(&BackupMethod::Dump)
        });
        let has_it = |it: &SavedVolume| match &it.container_path {
            Some(saved) => saved == path,
            None => it.covers.contains(path) || it.covers.is_empty() && is_dumped,
        };
        // After `volume use`, the latest backups may be those of the copy that it has left.
        let is_of_later_copy = |time: Timestamp, it: &SavedVolume| {
            it.instance.rsplit('.').next() != volume.instance.rsplit('.').next()
                && volume.history.as_ref().is_some_and(|own| own.created_at < Some(time))
        };
        let progress = self.progress.borrow();
        let (time, saved) = progress.catalog.copies().rfind(|(time, it)| {
            lineage(&it.instance) == lineage(&volume.instance)
                && has_it(it)
                && it.changed_database.is_none()
                && !is_of_later_copy(*time, it)
        })?;
        Some(saved.retried_at.unwrap_or(time))
    }

    /// What the schedule saves.
    fn selected_volumes(&self, state: &State) -> Vec<UnsavedVolume> {
        let units = self.selection(state).map(|selection| Unit::all(state, selection));
        units.iter().flatten().flat_map(Unit::volumes).collect()
    }

    /// Of the volumes that the schedule saves.
    pub(super) fn last_copies(&self, state: &State) -> Vec<(Timestamp, SavedVolume)> {
        let mut wanted =
            BTreeSet::from_iter(self.selected_volumes(state).iter().map(|it| it.key()));
        let (progress, count) = (self.progress.borrow(), wanted.len());
        progress
            .catalog
            .copies()
            .rev()
            .filter(|(_, it)| wanted.remove(&it.key()))
            .take(count)
            .map(|(time, it)| (time, it.clone()))
            .collect()
    }

    pub fn problems(&self, state: &State) -> Vec<Problem> {
        let mut problems = Vec::from_iter(
            self.problem_of_schedule(state)
                .map(|(cause, cure)| Problem::new(Kind::Backup, "", cause, cure)),
        );
        for instance in state
            .with_reservation()
            .iter()
            .filter(|it| it.is_loading() && it.has_usable_volumes() && it.trial().is_none())
        {
            let cause = format!(
                "{} has not read its dump completely, so it has no name and gets no requests",
                instance.app
            );
            problems.push(Problem::new(
                Kind::Import,
                instance.app.as_str(),
                cause,
                "run `mesoform volume import` again, or `mesoform volume use COPY`",
            ));
        }
        problems.extend(state.with_reservation().iter().filter_map(|it| later_writes(it)));
        problems.extend(verification::of_imports(state));
        if !state.is_rehearsal() {
            problems.extend(coverage::warnings(state, self.selection(state)));
        }
        if !state.is_rehearsal() && state.secrets.contains_key(BACKUP_SECRET) {
            for attempt in self.progress.borrow().attempts.values() {
                let Some((cause, cure)) = &attempt.warning else { continue };
                problems.push(
                    Problem::new(Kind::BackupGap, &attempt.volume.app, cause, cure).into_warning(),
                );
            }
            problems.dedup();
            problems.extend(verification::of_backups(&self.progress.borrow().catalog, state));
            problems.extend(
                self.problems_of_apps(state)
                    .into_iter()
                    .map(|(app, (cause, cure))| Problem::new(Kind::Backup, &app, cause, cure)),
            );
        }
        problems
    }

    /// Its cause and its cure.
    fn problem_of_schedule(&self, state: &State) -> Option<(String, &'static str)> {
        let progress = self.progress.borrow();
        let previous = progress.catalog.0.iter().nth_back(1).map(|it| it.time);
        Some(if state.is_rehearsal() {
            (REHEARSAL.to_owned(), if awaits_restored_data(state) { COMPLETE } else { CONFIRM })
        } else if !state.secrets.contains_key(BACKUP_SECRET) {
            let app = state
                .all_versions()
                .filter_map(|it| it.serving())
                .find(|app| app.wants_backups())?;
            (
                format!("{} asks for backups, but none are scheduled", app.id),
                "run `mesoform backup schedule`",
            )
        } else if let Some(error) = &progress.error {
            (format!("the backup has failed: {error}"), AGAIN)
        } else if progress.overdue_at.is_some_and(|at| at < Timestamp::now()) {
            (
                "the backup is overdue".to_owned(),
                "`mesoform backup list` shows whether one runs; if they take that long, choose a rarer schedule",
            )
        } else if let Some(time) = progress.foreign_at.filter(|at| Some(*at) > previous) {
            (
                format!("another cluster writes backups to the same folder, last at {time}"),
                "run `mesoform backup unschedule` for the one that is a copy",
            )
        } else {
            let omissions = &progress.last()?.omissions;
            let others = if omissions.len() > 1 {
                format!(", and {} more", omissions.len() - 1)
            } else {
                String::new()
            };
            (
                format!(
                    "the backup lacks {}{others}, which the cluster cannot read",
                    omissions.first()?
                ),
                "set or deploy it again, and run `mesoform backup now`",
            )
        })
    }

    /// A cause and a cure for each app.
    fn problems_of_apps(&self, state: &State) -> BTreeMap<String, (String, String)> {
        let mut problems = BTreeMap::new();
        for (_, saved) in self.last_copies(state) {
            let app = &saved.app;
            if let Some(file) = &saved.changed_database {
                let cause = format!(
                    "the backup of {app} may be damaged: {file} in {} is a file of a database, and has changed during the live copy",
                    saved.unsaved().name()
                );
                let cure = format!(
                    "replace live by snapshot in the label {BACKUP}, and run `mesoform backup now`"
                );
                problems.insert(app.clone(), (cause, cure));
            }
            let Some(large) = saved.shrunk_from else { continue };
            let cause = format!(
                "the backup of {app} has shrunk: {} has {} KiB after {} KiB",
                saved.unsaved().name(),
                saved.bytes >> 10,
                large >> 10
            );
            problems.insert(
                app.clone(),
                (cause, format!("the last large one is kept; if the small one is right, run `mesoform backup accept {app}`")),
            );
        }
        let (selected, progress) = (self.selected_volumes(state), self.progress.borrow());
        let Some(last) = progress.last() else { return problems };
        for volume in selected {
            let (attempt, app, name) =
                (progress.attempts.get(&volume.key()), &volume.app, volume.name());
            let is_late = attempt.is_some_and(|it| {
                it.is_running
                    && it.backup < last.time
                    && last.time.seconds_until(Timestamp::now()) > LATE_SECONDS
            });
            let is_lost = last.failed_apps.contains(app)
                && last.volumes.iter().all(|it| it.key() != volume.key())
                && attempt.is_none_or(|it| !it.is_running);
            let (cause, cure) = match attempt.and_then(|it| it.error.as_ref()) {
                Some(error) => (format!("has failed for {name}: {error}"), AGAIN),
                None if is_late => (
                    format!("is overdue, since {name} is still being saved"),
                    "if it takes that long, choose a rarer schedule",
                ),
                None if is_lost && !problems.contains_key(app) => {
                    (format!("lacks {name}"), "run `mesoform backup now`")
                }
                None => continue,
            };
            problems.insert(app.clone(), (format!("the backup of {app} {cause}"), cure.to_owned()));
        }
        problems
    }

    fn warnings(&self, state: &State) -> Vec<String> {
        let (mut new, progress) = (self.selected_volumes(state), self.progress.borrow());
        let saved = BTreeSet::from_iter(progress.catalog.copies().map(|(_, volume)| volume.key()));
        new.retain(|volume| {
            !saved.contains(&volume.key()) && !progress.attempts.contains_key(&volume.key())
        });
        let apps =
            Vec::from_iter(BTreeSet::from_iter(new.iter().map(|volume| volume.app.as_str())))
                .join(", ");
        let is_waiting =
            !apps.is_empty() && progress.last().is_some() && progress.running_since.is_none();
        let of_new = is_waiting.then(|| format!("{apps} will be in the next backup, and in none so far; `mesoform backup now` makes one"));
        progress.warnings.iter().cloned().chain(of_new).collect()
    }

    /// With only the backups that have finished.
    pub(super) fn show(&self, state: &State) -> Response {
        let mut status = self.status(state);
        status.backups.retain(|it| Some(it.time) != status.running_since);
        reply::answer(ShowBackups, status)
    }

    pub(super) fn status(&self, state: &State) -> BackupStatus {
        let (mut problems, mut warnings, settings) =
            (self.problems(state), self.warnings(state), self.settings(state).and_then(Result::ok));
        let early = problems.extract_if(.., |problem| problem.warning);
        let early = early.filter(|problem| problem.kind != Kind::UnsavedVolume);
        warnings.extend(early.map(|problem| format!("{}; {}", problem.cause, problem.cure)));
        let omitted = coverage::omitted_apps(state, self.selection(state));
        let url = settings.as_ref().and_then(|settings| {
            let usual = || Some(format!("{}-{}", self.cluster, cluster_id(state)?));
            let folder = self.known_folder(settings).or_else(usual)?;
            Some(format!("{}/{folder}", settings.location.url.trim_end_matches('/')))
        });
        let Progress { catalog, next_at, running_since, last_attempt, attempts, .. } =
            &*self.progress.borrow();
        let running = BTreeSet::from_iter(
            attempts.values().filter(|it| it.is_running).map(|it| it.volume.app.clone()),
        );
        BackupStatus {
            url,
            next_at: next_at.filter(|_| running_since.is_none()),
            running_since: *running_since,
            last_attempt: *last_attempt,
            backups: catalog
                .0
                .iter()
                .map(|it| Backup { content: Vec::new(), ..it.clone() })
                .collect(),
            omitted_apps: omitted.iter().map(AppId::to_string).collect(),
            running_apps: running.into_iter().collect(),
            retention: settings.as_ref().map(retention),
            volumes: settings.as_ref().map(selection),
            schedule: settings.and_then(|it| it.schedule),
            writer: Some(writer(state)),
            problems,
            warnings,
        }
    }

    pub fn add_metrics(&self, out: &mut Exposition, state: &State) {
        let copies = self.last_copies(state);
        let mut add = |name, help, value: fn(Timestamp, &SavedVolume) -> u64| {
            out.metric(name, "gauge", help);
            for (time, it) in &copies {
                out.sample(
                    &[
                        ("app", &it.app),
                        ("copy", lineage(&it.instance)),
                        ("volume", it.container_path.as_deref().unwrap_or("dump")),
                    ],
                    value(*time, it),
                );
            }
        };
        add(
            "mesoform_volume_backup_timestamp_seconds",
            "The time of the last good backup",
            |time, _| time.millis().unsigned_abs() / 1000,
        );
        add("mesoform_volume_backup_bytes", "Its size before compression", |_, it| it.bytes);
        if let Some(last) = self.progress.borrow().catalog.0.iter().rfind(|it| it.has_quorum) {
            out.metric(
                "mesoform_backup_timestamp_seconds",
                "gauge",
                "The time of the last backup of the quorum",
            )
            .sample(&[], last.time.millis() / 1000);
        }
    }
}

/// Warns of a folder that is on the same disk as this master's system.
pub(super) async fn warning_about_place(url: &str) -> Option<String> {
    let (folder, root) =
        (tokio::fs::metadata(url).await.ok()?, tokio::fs::metadata("/").await.ok()?);
    (folder.dev() == root.dev()).then(|| {
        format!("{url} is no mounted share, so the backups would be lost with this master's disk")
    })
}
