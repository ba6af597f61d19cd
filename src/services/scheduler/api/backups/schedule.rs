//! Starts each backup when it is due. The due time follows from the last backup, so a new leader runs a missed one.

use super::run::Run;
use super::{Backups, Progress, times};
use crate::api::role::LeaderHandle;
use crate::api::transfers::Steps;
use crate::model::Timestamp;
use mesoform_api::backups::BackupSettings;
use std::io;
use std::time::Duration;
use tokio::time::sleep;

const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// After a failure of a whole backup. It may have stopped databases, so this is not short.
const RETRY_MILLIS: i64 = 15 * 60 * 1000;
/// A backup is overdue when the next one is due, but not before this time has passed.
const GRACE_MILLIS: i64 = 3600 * 1000;

impl Backups {
    /// Never returns. Drop it when the leadership ends.
    pub async fn keep_schedule(&self, handle: &LeaderHandle) {
        let current = || {
            let view = handle.view();
            (self.settings(&view.state), view.state.is_rehearsal())
        };
        loop {
            let state = current();
            self.progress.send_modify(|progress| {
                let requested_at =
                    progress.requested_at.filter(|at| progress.last_attempt < Some(*at));
                *progress = Progress { requested_at, ..Progress::default() };
            });
            let follow = async {
                match &state {
                    (Some(Ok(settings)), false) if handle.read_only_reason.is_none() => {
                        self.follow(handle, settings).await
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

    async fn follow(&self, handle: &LeaderHandle, settings: &BackupSettings) {
        loop {
            let began = Timestamp::now();
            let error = self.make_next(handle, settings).await.err().map(|error| error.to_string());
            self.progress.send_modify(|it| {
                (it.last_attempt, it.error) =
                    (it.running_since.take().or(Some(began)), error.clone())
            });
            if let Some(error) = error {
                tracing::warn!(error, "the backup has failed");
                self.wait_until(Timestamp::now().plus_millis(RETRY_MILLIS)).await;
            }
        }
    }

    async fn make_next(&self, handle: &LeaderHandle, settings: &BackupSettings) -> io::Result<()> {
        let (repository, times) =
            (self.repository(settings, &handle.view().state)?, times(settings)?);
        let catalog = repository.catalog().await?;
        let after = |time: Timestamp| times.after(time.into()).map_or(Timestamp::NEVER, Into::into);
        // The clock of an earlier leader may have been ahead.
        let last = catalog.0.iter().map(|it| it.time).rfind(|time| *time <= Timestamp::now());
        let due = last.map_or_else(Timestamp::now, after);
        self.progress.send_modify(|it| {
            (it.catalog, it.overdue_at) =
                (catalog, Some(after(due).max(due.plus_millis(GRACE_MILLIS))));
            // Only the reading of the catalog has failed before.
            it.error.take_if(|_| it.last_attempt > last && due > Timestamp::now());
        });
        self.wait_until(due).await;
        let time = Timestamp::now();
        self.progress.send_modify(|it| (it.running_since, it.next_at) = (Some(time), None));
        let steps = Steps {
            handle: handle.clone(),
            agents: self.agents.clone(),
            source: Default::default(),
        };
        let causes = Run {
            backups: self,
            steps,
            repository: &repository,
            recipient: &settings.recipient,
            time,
        }
        .save()
        .await?;
        let keep_millis =
            i64::try_from(settings.keep_seconds.saturating_mul(1000)).unwrap_or(i64::MAX);
        let catalog = repository.prune(time.plus_millis(-keep_millis)).await.map_err(|error| {
            io::Error::other(format!("it is saved, but old ones cannot be pruned: {error}"))
        })?;
        self.progress
            .send_modify(|it| (it.catalog, it.causes, it.overdue_at) = (catalog, causes, None));
        Ok(())
    }

    /// Or until a user asks for a backup.
    async fn wait_until(&self, time: Timestamp) {
        self.progress.send_modify(|it| it.next_at = Some(time));
        let is_requested = |it: &Progress| it.requested_at > it.last_attempt;
        while Timestamp::now() < time && !is_requested(&self.progress.borrow()) {
            sleep(CHECK_INTERVAL).await;
        }
    }
}
