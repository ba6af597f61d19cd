//! Begins each backup when it is due, and saves its volumes independently of each other.
//!
//! The due time and the unsaved volumes follow from the last index, so a new leader continues.

use super::unit::{Kind, Saved, Target, Unit, Warning};
use super::{Attempt, Backups, DEFAULT_SCHEDULE, Progress, retention, selection, times, writer};
use crate::api::role::LeaderHandle;
use crate::api::transfers::Steps;
use crate::model::Timestamp;
use mesoform_api::backups::{Backup, BackupSettings, UnsavedVolume, VolumeSelection};
use mesoform_api::volumes::lineage;
use mesoform_backups::{FORMAT, Occasion};
use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::sleep;
use tokio_util::task::AbortOnDropHandle;

const CHECK_INTERVAL: Duration = Duration::from_millis(200);
/// The pauses after failures in a row. An attempt may stop a database, so they grow quickly.
const RETRY_MINUTES: [i64; 4] = [1, 5, 15, 60];
/// A backup is overdue when the next one is due, but not before this time has passed.
const GRACE_MILLIS: i64 = 3600 * 1000;
/// Each needs about 100 MB of memory.
const MAX_RUNNING_UNITS: usize = 3;
/// After this time, slow volumes hold up neither the first index of a backup nor the next backup.
const SLOW_SECONDS: f64 = 20.0;

struct Schedule<'a> {
    backups: &'a Arc<Backups>,
    handle: &'a LeaderHandle,
    settings: &'a BackupSettings,
    /// The backup that gets the unsaved volumes.
    target: Option<Target>,
    running: Vec<(Arc<Unit>, AbortOnDropHandle<()>)>,
    needs_index: bool,
    turn_to_pause: Arc<Mutex<()>>,
}

fn retry_time(failures: u32) -> Timestamp {
    Timestamp::now()
        .plus_millis(RETRY_MINUTES[(failures as usize).min(RETRY_MINUTES.len() - 1)] * 60_000)
}

impl Progress {
    fn is_requested(&self) -> bool {
        self.requested_at > self.last_attempt.max(self.running_since)
    }

    /// The clock of an earlier leader may have been ahead.
    pub(super) fn last(&self) -> Option<&Backup> {
        self.catalog.0.iter().rfind(|it| it.time <= Timestamp::now())
    }
}

impl Backups {
    /// Never returns. Drop it when the leadership ends.
    pub async fn keep_schedule(self: &Arc<Self>, handle: &LeaderHandle) {
        let current = || {
            let view = handle.view();
            (self.settings(&view.state), view.state.is_rehearsal())
        };
        loop {
            let state = current();
            self.progress.send_modify(|progress| {
                let requested_at =
                    progress.requested_at.filter(|at| progress.last_attempt < Some(*at));
                *progress = Progress {
                    requested_at,
                    folder: progress.folder.take(),
                    ..Progress::default()
                };
            });
            let follow = async {
                match &state {
                    (Some(Ok(settings)), false) if handle.read_only_reason.is_none() => {
                        Schedule {
                            backups: self,
                            handle,
                            settings,
                            target: None,
                            running: Vec::new(),
                            needs_index: false,
                            turn_to_pause: Arc::default(),
                        }
                        .follow()
                        .await
                    }
                    (Some(Err(error)), _) => {
                        self.progress.send_modify(|it| it.error = Some(error.clone()))
                    }
                    _ => {}
                }
                std::future::pending().await
            };
            let changed = async {
                while current() == state {
                    sleep(CHECK_INTERVAL).await;
                }
            };
            tokio::select! { () = follow => {} () = changed => {} }
        }
    }

    async fn attempt(
        self: Arc<Self>,
        unit: Arc<Unit>,
        target: Target,
        retried_at: Option<Timestamp>,
    ) {
        let (app, result) = (
            unit.instance.app.to_string(),
            async { self.record(&target, unit.save(&target).await?, retried_at).await }.await,
        );
        if let Err(error) = &result {
            tracing::warn!(instance = %unit.instance.id, %error, "a volume was not backed up");
            // If this fails too, the index still has it as unsaved.
            let _ = self
                .edit(&target.repository, target.time, |it| {
                    if !it.failed_apps.contains(&app) {
                        it.failed_apps.push(app)
                    }
                })
                .await;
        }
        self.change_attempts(&unit, |it| {
            (it.is_running, it.retry_at, it.warning) =
                (false, retry_time(it.failures), result.as_ref().ok().cloned().flatten());
            (it.failures, it.error) = (
                it.failures + u32::from(result.is_err()),
                result.as_ref().err().map(ToString::to_string),
            );
        });
    }

    /// Adds the volumes to the index. Returns [`Saved::warning`].
    async fn record(
        &self,
        target: &Target,
        Saved { mut volumes, warning }: Saved,
        retried_at: Option<Timestamp>,
    ) -> io::Result<Option<Warning>> {
        let all = target.steps.handle.view().state.with_reservation();
        let is_gone = |id: &str| {
            !all.iter().any(|it| it.id.lineage() == lineage(id) && it.has_usable_volumes())
        };
        for volume in &mut volumes {
            (volume.shrunk_from, volume.retried_at) =
                (self.progress.borrow().catalog.shrink_of(volume, is_gone), retried_at);
        }
        let keys = BTreeSet::from_iter(volumes.iter().map(|it| it.key()));
        let add = |backup: &mut Backup| {
            backup.unsaved.retain(|it| !keys.contains(&it.key()));
            backup.failed_apps.retain(|app| backup.unsaved.iter().any(|it| it.app == *app));
            backup.volumes.retain(|it| !keys.contains(&it.key()));
            backup.volumes.extend(volumes);
            // An import takes a dump last.
            backup.volumes.sort_by_key(|it| (it.instance.clone(), it.container_path.is_none()));
            backup.verification.iter_mut().for_each(|result| result.is_partial = true);
        };
        self.edit(&target.repository, target.time, add).await.map(|()| warning)
    }

    fn change_attempts(&self, unit: &Unit, change: impl Fn(&mut Attempt)) {
        self.progress.send_modify(|progress| {
            for volume in unit.volumes() {
                change(
                    progress
                        .attempts
                        .entry(volume.key())
                        .or_insert(Attempt { volume, ..Attempt::default() }),
                );
            }
        });
    }
}

impl Schedule<'_> {
    async fn follow(&mut self) {
        let (progress, mut failures) = (&self.backups.progress, 0);
        loop {
            let Err(error) = self.run().await;
            tracing::warn!(%error, "the backup has failed");
            failures = if progress.borrow().error.is_some() { failures + 1 } else { 0 };
            let retry_at = retry_time(failures.min(2));
            progress.send_modify(|it| {
                (it.last_attempt, it.running_since) = (Some(Timestamp::now()), None);
                (it.error, it.next_at) = (Some(error.to_string()), Some(retry_at));
            });
            while Timestamp::now() < retry_at && !progress.borrow().is_requested() {
                sleep(CHECK_INTERVAL).await;
            }
        }
    }

    async fn run(&mut self) -> io::Result<std::convert::Infallible> {
        let (progress, times) = (
            &self.backups.progress,
            times(self.settings.schedule.as_deref().unwrap_or(DEFAULT_SCHEDULE))?,
        );
        let after = |time: Timestamp| times.after(time.into()).map_or(Timestamp::NEVER, Into::into);
        self.resume().await?;
        loop {
            let (now, is_requested, since) = (
                Timestamp::now(),
                progress.borrow().is_requested(),
                progress.borrow().running_since,
            );
            let has_settings = |it: &&Backup| {
                it.recipient.as_ref().is_none_or(|it| *it == self.settings.recipient)
                    && (it.is_of_all_volumes || selection(self.settings) != VolumeSelection::All)
            };
            let due =
                progress.borrow().last().filter(has_settings).map_or(now, |it| after(it.time));
            progress.send_modify(|it| {
                (it.next_at, it.overdue_at) =
                    (Some(due), Some(after(due).max(due.plus_millis(GRACE_MILLIS))))
            });
            let (is_due, is_slow) = (
                is_requested || due <= now,
                since.is_some_and(|at| at.seconds_until(now) > SLOW_SECONDS),
            );
            let is_complete = self.start_units();
            if let Some(target) = &self.target
                && (is_slow || is_complete)
                && std::mem::take(&mut self.needs_index)
            {
                self.backups.edit(&target.repository, target.time, |_| {}).await?;
            }
            match since {
                Some(_) if is_complete || is_slow && is_due => self.finish().await,
                None if is_due => self.begin().await?,
                _ => sleep(CHECK_INTERVAL).await,
            }
        }
    }

    /// Reads the bucket, and continues its last backup if this cluster has begun that.
    async fn resume(&mut self) -> io::Result<()> {
        let (view, progress) = (self.handle.view(), &self.backups.progress);
        let has_catalog = !progress.borrow().catalog.0.is_empty();
        let repository = self.backups.repository(self.settings, &view.state).await?;
        self.backups.refresh(&repository, &view.state).await?;
        // Only the reading has failed before.
        progress
            .send_modify(|it| _ = it.error.take_if(|_| !has_catalog && !it.catalog.0.is_empty()));
        let is_own = |it: &&Backup| {
            it.writer == Some(writer(&view.state))
                && it.recipient.as_ref() == Some(&self.settings.recipient)
        };
        let unfinished = progress
            .borrow()
            .last()
            .filter(is_own)
            .filter(|it| !it.unsaved.is_empty())
            .map(|it| it.time);
        self.target = match unfinished {
            Some(time) => Some(self.target_at(time).await?),
            None => None,
        };
        if progress.borrow().error.is_some() {
            self.begin().await?;
        }
        Ok(())
    }

    async fn target_at(&self, time: Timestamp) -> io::Result<Target> {
        let recipient = self.settings.recipient.clone();
        let repository = self
            .backups
            .repository(self.settings, &self.handle.view().state)
            .await?
            .prepare(&recipient)
            .await?;
        let steps = Steps {
            handle: self.handle.clone(),
            agents: self.backups.agents.clone(),
            source: Default::default(),
        };
        Ok(Target { steps, repository, recipient, time, turn_to_pause: self.turn_to_pause.clone() })
    }

    async fn begin(&mut self) -> io::Result<()> {
        let (backups, time, view) = (self.backups, Timestamp::now(), self.handle.view());
        backups.progress.send_modify(|it| it.running_since = Some(time));
        let repository = backups.repository(self.settings, &view.state).await?;
        let present = backups.refresh(&repository, &view.state).await?;
        let target = self.target_at(time).await?;
        let mut backup = Backup {
            format: FORMAT,
            time,
            has_quorum: true,
            unsaved: Unit::all(&view.state, selection(self.settings))
                .iter()
                .flat_map(Unit::volumes)
                .collect(),
            recipient: Some(target.recipient.clone()),
            writer: Some(writer(&view.state)),
            retention: Some(retention(self.settings)),
            schedule: self.settings.schedule.clone(),
            is_of_all_volumes: selection(self.settings) == VolumeSelection::All,
            ..Backup::default()
        };
        backups.save_cluster(&target.repository, &present, &mut backup, &view.state).await?;
        backups.progress.send_modify(|it| {
            it.attempts.retain(|key, it| {
                it.is_running || backup.unsaved.iter().any(|it| it.key() == *key)
            });
            it.catalog.0.insert(it.catalog.0.partition_point(|it| it.time < time), backup);
            it.error = None;
        });
        (self.target, self.needs_index) = (Some(target), true);
        Ok(())
    }

    async fn finish(&self) {
        let (progress, mut time) = (&self.backups.progress, None);
        progress.send_modify(|it| time = it.running_since.take());
        let result = self
            .backups
            .prune(self.settings, Occasion::AfterBackup, &self.handle.view().state)
            .await;
        let error = result
            .err()
            .map(|error| format!("it is saved, but old ones cannot be pruned: {error}"));
        progress.send_modify(|it| (it.last_attempt, it.error) = (time, error));
    }

    /// Starts the units that are due and have room. Returns whether each has had an attempt in this backup.
    fn start_units(&mut self) -> bool {
        self.running.retain(|(_, task)| !task.is_finished());
        let Some(target) = self.target.clone() else { return true };
        let (mut is_complete, now) = (self.running.is_empty(), Timestamp::now());
        for unit in self.unsaved_units(target.time) {
            let progress = self.backups.progress.borrow();
            let attempts = Vec::from_iter(
                unit.volumes().iter().filter_map(|it| progress.attempts.get(&it.key())),
            );
            let retry_at =
                attempts.iter().find(|it| it.backup == target.time).map(|it| it.retry_at);
            let is_waiting = attempts.iter().any(|it| it.is_running) || retry_at > Some(now);
            let is_retry = retry_at.is_some() || progress.running_since.is_none();
            drop(progress);
            is_complete &= retry_at.is_some();
            if is_waiting || !self.has_room_for(&unit) {
                continue;
            }
            self.backups.change_attempts(&unit, |it| {
                (it.is_running, it.backup, it.failures) =
                    (true, target.time, if is_retry { it.failures } else { 0 })
            });
            let unit = Arc::new(unit);
            let task = tokio::spawn(self.backups.clone().attempt(
                unit.clone(),
                target.clone(),
                is_retry.then_some(now),
            ));
            self.running.push((unit, AbortOnDropHandle::new(task)));
        }
        is_complete
    }

    /// By the present definitions, so that an attempt uses a corrected command, and none is made for a removed app.
    fn unsaved_units(&self, time: Timestamp) -> Vec<Unit> {
        let progress = self.backups.progress.borrow();
        let Some(backup) = progress
            .catalog
            .0
            .iter()
            .rfind(|it| it.time == time)
            .filter(|it| !it.unsaved.is_empty())
        else {
            return Vec::new();
        };
        let saved = BTreeSet::from_iter(backup.volumes.iter().map(|it| it.key()));
        let open = BTreeSet::from_iter(backup.unsaved.iter().map(|it| lineage(&it.instance)));
        let is_unsaved =
            |it: &UnsavedVolume| open.contains(lineage(&it.instance)) && !saved.contains(&it.key());
        Unit::all(&self.handle.view().state, selection(self.settings))
            .into_iter()
            .filter(|unit| unit.volumes().iter().any(is_unsaved))
            .collect()
    }

    /// Never two instances stop at once, nor one that is writing its dump. A move or an import ends first.
    fn has_room_for(&self, unit: &Unit) -> bool {
        let excludes = |other: &Unit| match (&unit.kind, &other.kind) {
            (Kind::Stop, Kind::Stop) => true,
            (Kind::Stop, Kind::Dump(_)) | (Kind::Dump(_), Kind::Stop) => {
                unit.instance.id == other.instance.id
            }
            _ => false,
        };
        let is_busy = self.handle.view().state.transfers.contains_key(&unit.instance.id)
            || unit.instance.trial().is_some_and(|it| !it.has_failed);
        !is_busy
            && self.running.len() < MAX_RUNNING_UNITS
            && !self.running.iter().any(|(other, _)| excludes(other))
    }
}
