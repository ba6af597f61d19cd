//! Saves one unit of a backup: a volume, a dump, or the volumes of an instance that pauses or stops for them.

use crate::api::transfers::{DUMP_WARNING, Steps, VolumePart, request_for};
use crate::core::State;
use crate::model::{
    AppDefinition, BackupMethod, Claim, DumpTool, Instance, LocalVolume, Timestamp,
};
use mesoform_api::backups::{SavedVolume, UnsavedVolume, VolumeSelection};
use mesoform_api::labels::BACKUP_TIMEOUT_SECONDS;
use mesoform_api::monitoring::excerpt;
use mesoform_api::volumes::{ANCHOR, host_path_of};
use mesoform_backups::{Repository, file_of};
use mesoform_streams::transfer::{CHUNK_SIZE, Channel, Direction, OpenVolume, Receiver, Sender};
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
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
    Snapshot,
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
    /// Held by the instance that pauses.
    pub turn_to_pause: Arc<Mutex<()>>,
}

#[derive(Default)]
pub struct Saved {
    pub volumes: Vec<SavedVolume>,
    pub warning: Option<Warning>,
}

/// Why a saved volume may lack something, and the cure.
pub type Warning = (String, &'static str);

/// An instance whose volumes an app uses.
pub struct Owner {
    pub instance: Arc<Instance>,
    /// `None` if only other apps mount them, as after the rename of a Compose service.
    app: Option<Arc<AppDefinition>>,
    methods: Vec<(String, BackupMethod)>,
}

/// An agent or a command that sends what is saved. The uploads read it on other threads.
struct Source {
    sender: Sender,
    receiver: Arc<Mutex<Receiver>>,
}

pub fn owners(state: &State) -> Vec<Owner> {
    // For each app whose volumes others mount: whether all of these say `none`.
    let mut mounted = BTreeMap::new();
    for app in state.apps.values() {
        for owner in app.volumes_of() {
            *mounted.entry(owner).or_insert(true) &=
                app.default_backup_method() == BackupMethod::None;
        }
    }
    let owner = |instance: Arc<Instance>| {
        let (app, users_say_none) =
            (state.versions_of(&instance.app).serving(), mounted.get(&instance.app));
        let is_used = instance.claim() == Some(Claim::Held)
            || instance.has_usable_volumes() && users_say_none.is_some();
        let default = match &app {
            _ if !is_used || !instance.has_created_volumes() => return None,
            Some(app) => app.default_backup_method(),
            None if *users_say_none? => BackupMethod::None,
            None => BackupMethod::Default,
        };
        let stated = app.as_ref().map(|app| app.backup_methods()).unwrap_or_default();
        let method = |LocalVolume { container_path: path, size, .. }: &LocalVolume| {
            match stated.get(path.as_str()).copied().unwrap_or(default) {
                dump @ (BackupMethod::Dump | BackupMethod::Unstated) if instance.is_active() => {
                    dump
                }
                _ if host_path_of(path, *size).is_some() => BackupMethod::None,
                BackupMethod::Default if path == ANCHOR => BackupMethod::None,
                // The files of a suspended instance are consistent.
                BackupMethod::Dump | BackupMethod::Unstated => BackupMethod::Stop,
                method => method,
            }
        };
        let volumes = instance.all_volumes();
        let methods =
            volumes.map(|volume| (volume.container_path.clone(), method(volume))).collect();
        Some(Owner { instance, app, methods })
    };
    state.with_reservation().into_iter().filter_map(owner).collect()
}

impl Owner {
    pub fn has_volume_with(&self, method: BackupMethod) -> bool {
        self.methods.iter().any(|(_, own)| *own == method)
    }

    fn units(&self, selection: VolumeSelection) -> Vec<Unit> {
        let paths = |wanted: &[BackupMethod]| {
            let selected = self.methods.iter().filter(|(_, method)| wanted.contains(method));
            Vec::from_iter(selected.map(|(path, _)| path.clone()))
        };
        let labels = self.app.as_ref().map(|app| app.labels.clone()).unwrap_or_default();
        let time_limit = Duration::from_secs(BACKUP_TIMEOUT_SECONDS.get_or_default(&labels));
        let unit = |kind, paths| Unit { instance: self.instance.clone(), kind, paths, time_limit };
        let of_snapshot: &[_] = match selection {
            VolumeSelection::All => &[BackupMethod::Snapshot, BackupMethod::Default],
            VolumeSelection::Labelled => &[BackupMethod::Snapshot],
        };
        let mut units = vec![
            unit(Kind::Snapshot, paths(of_snapshot)),
            unit(Kind::Stop, paths(&[BackupMethod::Stop])),
        ];
        units.retain(|unit| !unit.paths.is_empty());
        let tool =
            self.app.as_ref().and_then(|app| app.dump_tool()).filter(|_| self.instance.is_active());
        units.extend(tool.map(|tool| unit(Kind::Dump(tool), paths(&[BackupMethod::Dump]))));
        units.extend(
            paths(&[BackupMethod::Live]).into_iter().map(|path| unit(Kind::Live, vec![path])),
        );
        units
    }
}

impl From<Channel> for Source {
    fn from(Channel { sender, receiver }: Channel) -> Self {
        Self { sender, receiver: Arc::new(Mutex::new(receiver)) }
    }
}

impl Source {
    async fn last_remark(&self) -> Option<String> {
        self.receiver.lock().await.last_remark().as_deref().map(excerpt)
    }
}

impl Unit {
    pub fn all(state: &State, selection: VolumeSelection) -> Vec<Self> {
        owners(state).iter().flat_map(|owner| owner.units(selection)).collect()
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
            match &self.kind {
                Kind::Dump(tool) => self.save_dump(target, tool).await,
                Kind::Stop => {
                    Ok(Saved { volumes: self.save_stopped(target).await?, warning: None })
                }
                Kind::Snapshot => {
                    let warning = self.flush_memory(&target.steps).await;
                    Ok(Saved { volumes: self.save_snapshot(target).await?, warning })
                }
                Kind::Live => {
                    let warning = self.flush_memory(&target.steps).await;
                    Ok(Saved { volumes: vec![self.save_live(target).await?], warning })
                }
            }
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
        let command = &Source::from(command);
        let dump = SavedVolume {
            covers: self.paths.clone(),
            ..self.upload(target, "dump", command).await?
        };
        if dump.bytes == 0 {
            return Err(io::Error::other(
                "its command has printed nothing; it must write the dump to standard output",
            ));
        }
        let (app, remark) = (&self.instance.app, command.last_remark().await.unwrap_or_default());
        let warning = if has_lax_pipe {
            let cause = format!(
                "the shell of {app} has no pipefail, so only the last program of a pipe can fail its dump"
            );
            Some((cause, "use no pipe; backups are compressed anyway"))
        } else {
            let cause =
                remark.strip_prefix(DUMP_WARNING).map(|text| format!("the dump of {app}: {text}"));
            cause.map(|cause| (cause, "repair or drop them"))
        };
        Ok(Saved { volumes: vec![dump], warning })
    }

    /// Asks each Redis that mounts the volumes to save. Returns a warning if its file stays older than its data.
    async fn flush_memory(&self, steps: &Steps) -> Option<Warning> {
        let (view, mut warning) = (steps.handle.view(), None);
        let users = view.state.users_of_volumes(&self.instance.app);
        let others = users.flat_map(|app| view.state.instances_of(&app.id));
        let mut writers = Vec::from_iter(others.filter(|other| other.id != self.instance.id));
        writers.push(&self.instance);
        writers.retain(|writer| writer.is_running() && !writer.is_stopped());
        for writer in writers {
            if let Some(app) = view.state.launched_from(writer)
                && let Some(login) = app.redis_login()
                && let Err(error) = steps.save_redis(writer, login).await
            {
                let cause = format!(
                    "the backup of {} has only what Redis has last saved by itself, since it could not be asked to save: {error}",
                    app.id
                );
                let cure = "give it the variable REDIS_PASSWORD, or the arguments --appendonly yes";
                warning = Some((cause, cure));
            }
        }
        warning
    }

    async fn save_snapshot(&self, target: &Target) -> io::Result<Vec<SavedVolume>> {
        let agent = target.steps.open_snapshot(&self.instance, &self.paths, &target.turn_to_pause);
        let (agent, mut saved) = (&Source::from(agent.await?), Vec::new());
        for path in &self.paths {
            saved.push(SavedVolume {
                is_snapshot: true,
                ..self.upload_files(target, path, agent).await?
            });
        }
        Ok(saved)
    }

    async fn save_live(&self, target: &Target) -> io::Result<SavedVolume> {
        let path = &self.paths.concat();
        let request = OpenVolume {
            finds_databases: true,
            ..request_for(&self.instance, path, Direction::Read)?
        };
        let agent = &Source::from(target.steps.open_with(&self.instance, &request).await?);
        let saved = self.upload_files(target, path, agent).await?;
        Ok(SavedVolume { changed_database: agent.last_remark().await, ..saved })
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
            saved.push(self.upload_files(target, path, &source.into()).await?);
        }
        Ok(saved)
    }

    async fn upload_files(
        &self,
        target: &Target,
        path: &str,
        agent: &Source,
    ) -> io::Result<SavedVolume> {
        agent.sender.end(Ok(())).await?;
        // A number could be that of another volume in a later attempt.
        let kind =
            format!("{}.tar", hex::encode(&<sha2::Sha256 as sha2::Digest>::digest(path)[..4]));
        Ok(SavedVolume {
            container_path: Some(path.to_owned()),
            ..self.upload(target, &kind, agent).await?
        })
    }

    async fn upload(
        &self,
        target: &Target,
        kind: &str,
        source: &Source,
    ) -> io::Result<SavedVolume> {
        let Instance { app, id, .. } = &*self.instance;
        let file = format!("{}.{}.{kind}.gz.age", app.safe_path(), id.short_name());
        let mut receiver = source.receiver.clone().lock_owned().await;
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
