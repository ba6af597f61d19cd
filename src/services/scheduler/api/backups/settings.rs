//! Checks and stores the settings of the schedule.

use super::{Backups, DEFAULT_SCHEDULE, conflict, kept, retention, selection, times, writer};
use crate::api::reply::{ErrorResponse, HandlerResult};
use crate::api::request::ApiRequest;
use crate::api::role::LeaderHandle;
use crate::core::{Command, Refusal, State};
use crate::model::Timestamp;
use mesoform_api::backups::{BACKUP_SECRET, BackupSettings, Retention, VolumeSelection};
use mesoform_api::risks::{OpenRisks, Risk, RiskKind};
use mesoform_backups::{Catalog, Contents, Occasion, Repository};
use std::io;
use std::time::Duration;

const CHECK_TIMEOUT: Duration = Duration::from_secs(40);
const DAY_SECONDS: u64 = 86_400;
const DEFAULT_KEEP_DAYS: u64 = 14;

impl Backups {
    pub async fn configure(&self, handle: &LeaderHandle, request: &ApiRequest) -> HandlerResult {
        let mut new: BackupSettings = serde_json::from_slice(&request.body)
            .map_err(|error| ErrorResponse::bad_json(&error))?;
        if self.coordination.is_external_etcd() {
            return Err(conflict(
                "scheduled backups need the bundled quorum; save the external etcd with its own tools, and volumes with `mesoform volume export`",
            ));
        }
        let view = handle.view();
        let (state, old) = (&view.state, self.settings(&view.state).and_then(Result::ok));
        let at_same_place = old.as_ref().filter(|old| old.location.url == new.location.url);
        // The same account is at the same server, also for another path.
        if let Some(old) = at_same_place
            .or(old.as_ref().filter(|it| it.location.access_key_id == new.location.access_key_id))
        {
            new.location.endpoint = new.location.endpoint.or(old.location.endpoint.clone());
            new.location.region = new.location.region.or(old.location.region.clone());
        }
        new.schedule = new.schedule.or(old.as_ref().and_then(|it| it.schedule.clone()));
        new.schedule.as_deref().map(times).transpose().map_err(conflict)?;
        new.volumes = new.volumes.or(old.as_ref().map(selection)).or(Some(VolumeSelection::All));
        // This finds the mistakes that need no request.
        let place = Repository::open(&new.location, "").map_err(conflict)?;
        let advice = match place.is_folder() {
            true => {
                "; each master needs the folder below /mnt, writable for the user mesoform-scheduler. If it is full, run `mesoform backup prune --keep 7d`"
            }
            false => "",
        };
        let check = async {
            let repository = self.repository(&new, state).await?.prepare(&new.recipient).await?;
            Ok((repository.contents().await?, repository))
        };
        let (contents, repository) = in_time(check).await.map_err(|error| {
            conflict(format!("the scheduler cannot write to {}: {error}{advice}", new.location.url))
        })?;

        let stored = contents.catalog.0.last().and_then(|it| it.schedule.as_deref());
        new.schedule.get_or_insert(stored.unwrap_or(DEFAULT_SCHEDULE).to_owned());
        let before = at_same_place
            .map_or_else(|| stored_retention(&contents.catalog, old.as_ref()), retention);
        (new.keep_seconds, new.thin_seconds) = (
            new.keep_seconds.or(Some(before.keep_seconds)),
            new.thin_seconds.or(before.thin_seconds),
        );
        let old_key = at_same_place.map(|it| &it.recipient).or(contents
            .catalog
            .0
            .last()
            .and_then(|it| it.recipient.as_ref()));
        let mut risks =
            Vec::from_iter(old_key.filter(|it| **it != new.recipient).map(|_| risk_of_other_key()));
        // While there is a schedule, no version has accepted this unasked.
        if at_same_place.is_some()
            && risks.iter().any(|it| !request.source().consent.allowed.contains(&it.kind))
        {
            return Err(Refusal::Risky(OpenRisks { risks, safeguards: true }).into());
        }
        risks.extend(risk_of_shortening(
            &contents,
            before,
            retention(&new),
            Occasion::AfterBackup,
            state,
        ));
        risks.extend(
            risk_of_second_writer(&contents, state)
                .filter(|_| at_same_place.is_none() && !state.is_rehearsal()),
        );
        handle.take_risks(request, risks).await?;

        let json = serde_json::to_vec(&new).map_err(conflict)?;
        if let Some(change) =
            self.secrets.change(BACKUP_SECRET, &json, true, &state.secrets).map_err(conflict)?
        {
            handle.execute(request, Command::ChangeSecret(Box::new(change))).await?;
        }
        let of_place = super::report::warning_about_place(&repository.url).await;
        self.progress.send_modify(|it| it.warnings = Vec::from_iter(of_place));
        Ok(self.show(&handle.view().state))
    }
}

/// A user waits for `work`, so it is not repeated for as long as a backup is.
pub(super) async fn in_time<T>(work: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    within(CHECK_TIMEOUT, work).await
}

pub(super) async fn within<T>(
    limit: Duration,
    work: impl Future<Output = io::Result<T>>,
) -> io::Result<T> {
    let is_late = |_| {
        io::Error::other(format!(
            "the bucket is busy, or has not answered within {} s",
            limit.as_secs()
        ))
    };
    tokio::time::timeout(limit, work).await.map_err(is_late)?
}

/// That of a folder for which the cluster has no settings. It is not shorter than that of the `other` place.
fn stored_retention(catalog: &Catalog, other: Option<&BackupSettings>) -> Retention {
    let (other, default) = (
        other.map(retention),
        Retention { keep_seconds: DEFAULT_KEEP_DAYS * DAY_SECONDS, thin_seconds: None },
    );
    let Some(last) = catalog.0.last() else { return other.unwrap_or(default) };
    // The indexes of version 0.4 lack it.
    let oldest = catalog.0.iter().find(|it| it.has_quorum).unwrap_or(last);
    let age = (oldest.time.seconds_until(Timestamp::now()) as u64).next_multiple_of(DAY_SECONDS);
    let stored = last
        .retention
        .unwrap_or(Retention { keep_seconds: age.max(default.keep_seconds), ..default });
    Retention {
        keep_seconds: stored.keep_seconds.max(other.unwrap_or_default().keep_seconds),
        ..stored
    }
}

fn risk_of_other_key() -> Risk {
    Risk::new(
        RiskKind::OtherBackupKey,
        "the backups there have another key; the new one cannot open them, and replaces it for their images and files",
        "Name the file of that key with --backup-key, choose another path",
    )
}

pub(super) fn risk_of_shortening(
    contents: &Contents,
    before: Retention,
    after: Retention,
    occasion: Occasion,
    state: &State,
) -> Option<Risk> {
    let [before, after] = [before, after].map(|it| kept(contents, it, occasion, state));
    let (files, mut lost) = (after.files(), before.0);
    lost.retain(|backup| !Catalog(vec![backup.clone()]).files().is_subset(&files));
    let loss = format!(
        "this would delete {} of the backups, those from {} to {}",
        lost.len(),
        lost.first()?.time,
        lost.last()?.time
    );
    Some(Risk::new(RiskKind::ShorterRetention, loss, "Leave --keep and --thin out"))
}

/// Whether another cluster has made a backup since this one was restored.
pub(super) fn risk_of_second_writer(contents: &Contents, state: &State) -> Option<Risk> {
    let restored_at = state.quorum.restored_at?;
    let last = contents
        .catalog
        .0
        .last()
        .filter(|it| it.time > restored_at && it.writer != Some(writer(state)))?;
    Some(Risk::new(
        RiskKind::SecondWriter,
        format!(
            "the original cluster still runs, and has made a backup at {}; both would write to its folder",
            last.time
        ),
        "First give this cluster another path with `mesoform backup schedule`",
    ))
}
