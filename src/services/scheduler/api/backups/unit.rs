//! Saves one unit of a backup: a volume, a dump, or the volumes of an instance that stops for them.

use crate::api::transfers::{Steps, VolumePart};
use crate::core::State;
use crate::model::{BackupMethod, Claim, DumpTool, Instance, Timestamp};
use mesoform_api::backups::{SavedVolume, UnsavedVolume};
use mesoform_api::labels::BACKUP_TIMEOUT_SECONDS;
use mesoform_backups::{Repository, file_of};
use mesoform_streams::transfer::{CHUNK_SIZE, Channel, Direction};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// How long the return of an instance after its stop is waited for.
const RETURN_TIMEOUT: Duration = Duration::from_secs(300);

pub struct Unit {
    pub instance: Arc<Instance>,
    pub kind: Kind,
    /// For a dump, those that it covers.
    paths: Vec<String>,
    time_limit: Duration,
}

#[derive(PartialEq, Eq)]
pub enum Kind {
    Stop,
    Live,
    Dump(DumpTool),
}

/// Where units are saved.
#[derive(Clone)]
pub struct Target {
    pub steps: Steps,
    pub repository: Repository,
    pub recipient: String,
    pub time: Timestamp,
}

#[derive(Default)]
pub struct Saved {
    pub volumes: Vec<SavedVolume>,
    pub has_lax_pipe: bool,
}

impl Unit {
    /// All that the apps ask for.
    pub fn all(state: &State) -> Vec<Self> {
        let is_shared = |it: &Instance| {
            it.has_usable_volumes()
                && state.apps.get(&it.app).is_some_and(|app| app.shares_own_volumes())
        };
        let held = state.with_reservation().into_iter().filter(|it| {
            (it.claim() == Some(Claim::Held) || is_shared(it)) && it.has_created_volumes()
        });
        held.flat_map(|instance| Self::of(&instance, state)).collect()
    }

    fn of(instance: &Arc<Instance>, state: &State) -> Vec<Self> {
        let Some(app) = state.versions_of(&instance.app).serving() else { return Vec::new() };
        let methods = app.backup_methods();
        let method_of =
            |path: &str| match methods.get(path).copied().unwrap_or(app.default_backup_method()) {
                // The files of a suspended instance are consistent.
                BackupMethod::Dump | BackupMethod::Unstated if !instance.is_active() => {
                    BackupMethod::Stop
                }
                method => method,
            };
        let paths = |method| {
            Vec::from_iter(
                instance
                    .all_volumes()
                    .map(|it| it.container_path.clone())
                    .filter(|it| method_of(it) == method),
            )
        };
        let time_limit = Duration::from_secs(BACKUP_TIMEOUT_SECONDS.get_or_default(&app.labels));
        let unit = |kind, paths| Self { instance: instance.clone(), kind, paths, time_limit };
        let stopped =
            Some(unit(Kind::Stop, paths(BackupMethod::Stop))).filter(|it| !it.paths.is_empty());
        let dump = app
            .dump_tool()
            .filter(|_| instance.is_active())
            .map(|tool| unit(Kind::Dump(tool), paths(BackupMethod::Dump)));
        stopped
            .into_iter()
            .chain(dump)
            .chain(paths(BackupMethod::Live).into_iter().map(|path| unit(Kind::Live, vec![path])))
            .collect()
    }

    pub fn volumes(&self) -> Vec<UnsavedVolume> {
        let volume = |container_path| UnsavedVolume {
            app: self.instance.app.to_string(),
            instance: self.instance.id.to_string(),
            container_path,
        };
        match self.kind {
            Kind::Dump(_) => vec![volume(None)],
            _ => self.paths.iter().cloned().map(Some).map(volume).collect(),
        }
    }

    pub async fn save(&self, target: &Target) -> io::Result<Saved> {
        if self.instance.is_hidden() {
            return Err(io::Error::other("its import has not finished"));
        }
        let save = async {
            let volumes = match &self.kind {
                Kind::Dump(tool) => return self.save_dump(target, tool).await,
                Kind::Live => {
                    let sources = target
                        .steps
                        .open_all(&self.instance, &self.parts(), Direction::Read)
                        .await?;
                    self.upload_all(target, sources).await?
                }
                Kind::Stop => self.save_stopped(target).await?,
            };
            Ok(Saved { volumes, ..Saved::default() })
        };
        let is_late = |_| {
            io::Error::other(format!(
                "it has not finished within {} s ({BACKUP_TIMEOUT_SECONDS})",
                self.time_limit.as_secs()
            ))
        };
        timeout(self.time_limit, save).await.map_err(is_late)?
    }

    async fn save_dump(&self, target: &Target, tool: &DumpTool) -> io::Result<Saved> {
        let (command, has_lax_pipe) = target.steps.write_dump(&self.instance, tool).await?;
        let dump = SavedVolume {
            covers: self.paths.clone(),
            ..self.upload(target, "dump", command).await?
        };
        if dump.bytes == 0 {
            return Err(io::Error::other(
                "its command has printed nothing; it must write the dump to standard output",
            ));
        }
        Ok(Saved { volumes: vec![dump], has_lax_pipe })
    }

    async fn save_stopped(&self, target: &Target) -> io::Result<Vec<SavedVolume>> {
        let (steps, instance) = (&target.steps, &self.instance);
        let (sources, pause) = steps.open_stopped(instance, &self.parts()).await?;
        let saved = self.upload_all(target, sources).await;
        let saved = pause.end().await.and(saved);
        let serves = |it: &Instance| it.is_running() && !it.is_stopped();
        let is_back = |it: &Arc<Instance>| {
            !it.is_active() || !serves(instance) || serves(it) && it.was_ready >= instance.was_ready
        };
        // An instance that does not return is a problem of its own.
        let _ = steps
            .wait(RETURN_TIMEOUT, "", |view| {
                view.state.instance_with_volumes(&instance.id).is_none_or(is_back).then_some(())
            })
            .await;
        saved
    }

    fn parts(&self) -> Vec<VolumePart> {
        self.paths.iter().map(|path| VolumePart { path: path.clone(), subfolder: None }).collect()
    }

    async fn upload_all(
        &self,
        target: &Target,
        sources: Vec<Channel>,
    ) -> io::Result<Vec<SavedVolume>> {
        let mut saved = Vec::new();
        for (path, source) in self.paths.iter().zip(sources) {
            source.sender.end(Ok(())).await?;
            // A number could be that of another volume in a later attempt.
            let kind =
                format!("{}.tar", hex::encode(&<sha2::Sha256 as sha2::Digest>::digest(path)[..4]));
            saved.push(SavedVolume {
                container_path: Some(path.clone()),
                ..self.upload(target, &kind, source).await?
            });
        }
        Ok(saved)
    }

    async fn upload(
        &self,
        target: &Target,
        kind: &str,
        source: Channel,
    ) -> io::Result<SavedVolume> {
        let Instance { app, id, .. } = &*self.instance;
        let file = format!("{}.{}.{kind}.gz.age", app.safe_path(), id.short_name());
        let Channel { sender: _open, mut receiver } = source;
        let fill = move |output: &mut dyn io::Write| {
            io::copy(
                &mut io::BufReader::with_capacity(CHUNK_SIZE, receiver.reader_with_timeout()),
                output,
            )
        };
        let bytes =
            target.repository.write(&file_of(target.time, &file), &target.recipient, fill).await?;
        Ok(SavedVolume {
            app: app.to_string(),
            instance: id.to_string(),
            file,
            bytes,
            ..SavedVolume::default()
        })
    }
}
