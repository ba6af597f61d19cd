//! The routes that start, confirm, prune, mark and read backups.

use super::settings::{in_time, risk_of_second_writer, risk_of_shortening, within};
use super::{Backups, CONFIRM, REHEARSAL, conflict, kept, retention};
use crate::api::reply::{self, ErrorResponse, HandlerResult};
use crate::api::request::{ApiRequest, app_id};
use crate::api::role::LeaderHandle;
use crate::core::{Command, State, TransferStep};
use crate::model::Timestamp;
use futures::TryStreamExt as _;
use mesoform_api::backups::{Backup, BackupSettings, PartState, PrunedBackups, Verification};
use mesoform_api::routes::{PruneBackups, ShowBackups, StartBackup};
use mesoform_backups::{Contents, Occasion, Repository};
use mesoform_streams::exec::Frame;
use mesoform_streams::transfer::{CHUNK_SIZE, PROTOCOL};
use mesoform_streams::upgrade::Upgrade;
use std::io;
use std::time::Duration;

/// The command line waits 10 s for a list, so reading the bucket must end earlier.
const LIST_TIMEOUT: Duration = Duration::from_secs(7);

impl Backups {
    fn scheduled(&self, state: &State) -> Result<BackupSettings, ErrorResponse> {
        let settings = self.settings(state);
        settings
            .ok_or_else(|| conflict("no backups are scheduled; run `mesoform backup schedule`"))?
            .map_err(conflict)
    }

    fn writable(&self, state: &State) -> Result<BackupSettings, ErrorResponse> {
        if state.is_rehearsal() {
            return Err(conflict(format!("{REHEARSAL}; {CONFIRM}")));
        }
        self.scheduled(state)
    }

    async fn contents(&self, settings: &BackupSettings, state: &State) -> io::Result<Contents> {
        in_time(async { self.repository(settings, state).await?.contents().await }).await
    }

    pub fn start(&self, state: &State) -> HandlerResult {
        self.writable(state)?;
        let now = Timestamp::now();
        self.progress.send_modify(|progress| progress.requested_at = Some(now));
        Ok(reply::answer(StartBackup, now))
    }

    /// A bucket that fails must not keep a restored cluster from running its jobs.
    pub async fn confirm(&self, handle: &LeaderHandle, request: &ApiRequest) -> HandlerResult {
        let view = handle.view();
        if view.state.is_rehearsal()
            && let Ok(settings) = self.scheduled(&view.state)
            && let Ok(contents) = self.contents(&settings, &view.state).await
        {
            handle
                .take_risks(request, Vec::from_iter(risk_of_second_writer(&contents, &view.state)))
                .await?;
        }
        handle
            .execute(request, Command::ConfirmRestore)
            .await
            .map(|_| self.show(&handle.view().state))
    }

    /// With `refresh`, the list has what the bucket has at this moment.
    pub async fn list(&self, handle: &LeaderHandle, request: &ApiRequest) -> HandlerResult {
        let view = handle.view();
        if !request.flag_or("refresh", false) {
            return Ok(self.show(&view.state));
        }
        let state = &view.state;
        let refresh = |settings: BackupSettings| async move {
            self.refresh(&self.repository(&settings, state).await?, state).await
        };
        if let Ok(settings) = self.scheduled(state)
            && let Err(error) = within(LIST_TIMEOUT, refresh(settings)).await
        {
            self.progress.send_modify(|it| {
                it.warnings = vec![format!("the list may be out of date: {error}")]
            });
        }
        Ok(reply::answer(ShowBackups, self.status(&view.state)))
    }

    pub async fn prune_on_request(
        &self,
        handle: &LeaderHandle,
        request: &ApiRequest,
    ) -> HandlerResult {
        let view = handle.view();
        let mut settings = self.writable(&view.state)?;
        let (stored, keep) =
            (retention(&settings), request.param("keep").map(str::parse).transpose());
        settings.keep_seconds = keep
            .map_err(|_| conflict("`keep` must be a number of seconds"))?
            .or(settings.keep_seconds);
        let contents = self.contents(&settings, &view.state).await.map_err(conflict)?;
        let times = contents.catalog.lost_in(&kept(
            &contents,
            retention(&settings),
            Occasion::Request,
            &view.state,
        ));
        if !request.flag_or("dryRun", false) {
            let risk = risk_of_shortening(
                &contents,
                stored,
                retention(&settings),
                Occasion::Request,
                &view.state,
            );
            handle.take_risks(request, Vec::from_iter(risk)).await?;
            let pruned = in_time(self.prune(&settings, Occasion::Request, &view.state)).await;
            pruned.map_err(|error| conflict(format!("{error}; repeat the command to go on")))?;
        }
        Ok(reply::answer(PruneBackups, PrunedBackups { times }))
    }

    pub async fn accept_shrink(
        &self,
        handle: &LeaderHandle,
        request: &ApiRequest,
    ) -> HandlerResult {
        let (app, view) = (app_id(&[request.param("app").unwrap_or_default()])?, handle.view());
        let mut shrunk = self.last_copies(&view.state);
        shrunk.retain(|(_, it)| it.app == app.as_str() && it.shrunk_from.is_some());
        let copies =
            view.state.with_reservation_of(&app).filter(|copy| !copy.missing_objects().is_empty());
        let instances = Vec::from_iter(copies.map(|copy| copy.id.clone()));
        let unverified = self.only_read(app.as_str());
        if shrunk.is_empty() && instances.is_empty() && unverified.is_empty() {
            return Err(conflict(format!(
                "the last backup of {app} has not shrunk, and there is nothing else to accept; nothing was changed"
            )));
        }
        if !instances.is_empty() {
            let step = TransferStep::NoteMissing(Vec::new());
            handle.execute(request, Command::Transfer { instances, step }).await?;
        }
        for time in unverified {
            let accept = |backup: &mut Backup| {
                if let Some(result) = &mut backup.verification {
                    result.parts.remove(app.as_str());
                }
            };
            self.edit_on_request(&view.state, time, accept).await?;
        }
        for (time, volume) in shrunk {
            let accept = |backup: &mut Backup| {
                backup
                    .volumes
                    .iter_mut()
                    .filter(|it| it.file == volume.file)
                    .for_each(|it| it.shrunk_from = None)
            };
            self.edit_on_request(&view.state, time, accept).await?;
        }
        Ok(self.show(&view.state))
    }

    /// The times of the backups whose verification could only read the files of `app`.
    fn only_read(&self, app: &str) -> Vec<Timestamp> {
        let is_only_read = |backup: &&Backup| {
            let result = backup.verification.as_ref().and_then(|result| result.parts.get(app));
            result.is_some_and(|result| result.state == PartState::OnlyRead)
        };
        self.progress
            .borrow()
            .catalog
            .0
            .iter()
            .filter(is_only_read)
            .map(|backup| backup.time)
            .collect()
    }

    pub async fn record_verification(
        &self,
        handle: &LeaderHandle,
        request: &ApiRequest,
    ) -> HandlerResult {
        let result: Verification = serde_json::from_slice(&request.body)
            .map_err(|error| ErrorResponse::bad_json(&error))?;
        let time = request
            .param("time")
            .and_then(|it| it.parse().ok())
            .ok_or_else(|| conflict("`time` must be that of a backup"))?;
        let record = |backup: &mut Backup| {
            backup.verification = Some(result.after(backup.verification.take()))
        };
        self.edit_on_request(&handle.view().state, time, record).await?;
        Ok(self.show(&handle.view().state))
    }

    async fn edit_on_request(
        &self,
        state: &State,
        time: Timestamp,
        change: impl FnOnce(&mut Backup),
    ) -> Result<(), ErrorResponse> {
        let settings = self.writable(state)?;
        in_time(async {
            let repository = self.repository(&settings, state).await?;
            self.edit(&repository.prepare(&settings.recipient).await?, time, change).await
        })
        .await
        .map_err(conflict)
    }

    /// For an operator who cannot reach the bucket or the folder. The file stays encrypted.
    pub fn send_file(&self, handle: &LeaderHandle, request: &ApiRequest) -> HandlerResult {
        let upgrade =
            Upgrade::of(PROTOCOL, &request.headers, request.upgrade.clone()).map_err(conflict)?;
        let file = request.param("file").unwrap_or_default();
        if !self.progress.borrow().catalog.files().contains(file) {
            return Err(ErrorResponse::not_found(format!("no backup has the file {file:?}")));
        }
        // The catalog was read from that folder.
        let settings = self.scheduled(&handle.view().state)?;
        let folder = self
            .known_folder(&settings)
            .ok_or_else(|| conflict("the schedule has changed; try again"))?;
        let mut chunks =
            Repository::open(&settings.location, &folder).map_err(conflict)?.download(file);
        Ok(upgrade.serve("the client", |client| async move {
            let send = async {
                while let Some(mut chunk) = chunks.try_next().await? {
                    while !chunk.is_empty() {
                        client
                            .sender
                            .send(Frame::Stdout(chunk.split_to(chunk.len().min(CHUNK_SIZE))))
                            .await?;
                    }
                }
                Ok(())
            };
            let _ = client.sender.end(send.await).await;
        }))
    }
}
