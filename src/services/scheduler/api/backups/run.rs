//! One backup. The volumes come last and one by one, so that no app stops while the bucket fails, and never two at once.

use super::Backups;
use crate::api::transfers::Steps;
use crate::core::{State, TransferStep};
use crate::model::{BackupMethod, Claim, Instance, SecretSource, Timestamp};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use futures::TryStreamExt as _;
use mesoform_api::backups::{Backup, SavedVolume};
use mesoform_backups::{FORMAT, QUORUM_FILE, Repository, SECRETS_FILE, content_file, file_of};
use mesoform_streams::exec::Message;
use mesoform_streams::transfer::{Channel, Direction};
use std::collections::BTreeMap;
use std::io::{self, Read};
use std::sync::Arc;
use std::time::Duration;
use tokio_util::io::{StreamReader, SyncIoBridge};

/// How long a move of the instance, or its return after a stop, is waited for.
const INSTANCE_TIMEOUT: Duration = Duration::from_secs(300);

pub struct Run<'a> {
    pub backups: &'a Backups,
    pub steps: Steps,
    pub repository: &'a Repository,
    pub recipient: &'a str,
    pub time: Timestamp,
}

impl Run<'_> {
    /// Returns why apps have failed.
    pub async fn save(self) -> io::Result<BTreeMap<String, String>> {
        let snapshot = self.backups.coordination.snapshot().await.map_err(io::Error::other)?;
        let view = self.steps.handle.view();
        self.write(
            QUORUM_FILE,
            SyncIoBridge::new(StreamReader::new(snapshot.map_err(io::Error::other))),
        )
        .await?;
        self.write(SECRETS_FILE, io::Cursor::new(self.secrets(&view.state)?)).await?;
        let content = self.save_content().await?;
        let (mut volumes, mut causes) = (Vec::new(), BTreeMap::new());
        for instance in view.state.with_reservation() {
            let method =
                view.state.versions_of(&instance.app).serving().and_then(|app| app.backup_method());
            let Some(method) = method.filter(|_| {
                instance.claim() == Some(Claim::Held) && instance.has_created_volumes()
            }) else {
                continue;
            };
            match self.save_instance(&instance, method).await {
                Ok(saved) => volumes.extend(saved),
                Err(error) => {
                    tracing::warn!(instance = %instance.id, %error, "the volumes were not backed up");
                    causes.insert(instance.app.to_string(), error.to_string());
                }
            }
        }
        let failed_apps = causes.keys().cloned().collect();
        self.repository
            .commit(&Backup {
                format: FORMAT,
                time: self.time,
                has_quorum: true,
                content,
                volumes,
                failed_apps,
            })
            .await?;
        Ok(causes)
    }

    async fn write(&self, name: &str, mut source: impl Read + Send + 'static) -> io::Result<u64> {
        self.repository
            .write(&file_of(self.time, name), self.recipient, move |output| {
                io::copy(&mut source, output)
            })
            .await
    }

    /// In the quorum, they are encrypted with a key that is lost with `.mesoform/`; those in files are not there at all.
    fn secrets(&self, state: &State) -> io::Result<Vec<u8>> {
        let value = |source: String| {
            let value =
                self.backups.secrets.read(&SecretSource { source: source.clone() }, &state.secrets);
            Some((source, BASE64_STANDARD.encode(value.ok()?)))
        };
        Ok(serde_json::to_vec(&BTreeMap::from_iter(
            crate::api::secrets::all_names(state).into_iter().filter_map(value),
        ))?)
    }

    async fn save_content(&self) -> io::Result<Vec<String>> {
        let Some(store) = &self.backups.store else { return Ok(Vec::new()) };
        let (blobs, present) =
            (store.used_files().await.map_err(io::Error::other)?, self.repository.files().await?);
        for (digest, path) in &blobs {
            let file = content_file(digest);
            if !present.contains(&file) {
                let mut blob = std::fs::File::open(path)?;
                self.repository
                    .write(&file, self.recipient, move |output| io::copy(&mut blob, output))
                    .await?;
            }
        }
        Ok(blobs.into_keys().collect())
    }

    async fn save_instance(
        &self,
        listed: &Instance,
        method: BackupMethod,
    ) -> io::Result<Vec<SavedVolume>> {
        let current = self.steps.wait(INSTANCE_TIMEOUT, "its volumes are being copied", |view| {
            let mut all = view.state.with_reservation_of(&listed.app);
            let found =
                all.find(|it| it.id.lineage() == listed.id.lineage() && it.has_usable_volumes());
            found
                .is_none_or(|it| !view.state.transfers.contains_key(&it.id))
                .then(|| found.cloned())
        });
        let Some(instance) = current.await? else { return Ok(Vec::new()) };
        if instance.is_loading() {
            return Err(io::Error::other("it has not read its dump completely"));
        }
        match method {
            BackupMethod::Dump(script) if instance.is_active() => {
                self.save_dump(&instance, &script).await.map(|it| vec![it])
            }
            // The files of a suspended instance are consistent.
            method => self.save_files(&instance, method == BackupMethod::Live).await,
        }
    }

    async fn save_dump(&self, instance: &Instance, script: &str) -> io::Result<SavedVolume> {
        let command = self.steps.run(instance, script).await?;
        command.sender.send(Message::EndOfInput.into()).await?;
        let saved = self.save_stream(instance, "dump", command).await?;
        (saved.bytes > 0).then_some(saved).ok_or_else(|| {
            io::Error::other(
                "its command has printed nothing; it must write the dump to standard output",
            )
        })
    }

    async fn save_files(
        &self,
        instance: &Arc<Instance>,
        is_live: bool,
    ) -> io::Result<Vec<SavedVolume>> {
        let (transfer, mut sources, mut saved) =
            (self.steps.begin(std::slice::from_ref(instance)).await?, Vec::new(), Vec::new());
        for path in Vec::from_iter(instance.all_volumes().map(|it| it.container_path.clone())) {
            sources.push((self.steps.open(instance, &path, Direction::Read).await?, path));
        }
        if !is_live {
            transfer.pause_for_reading().await?;
        }
        for (number, (source, path)) in sources.into_iter().enumerate() {
            source.sender.end(Ok(())).await?;
            saved.push(SavedVolume {
                container_path: Some(path),
                ..self.save_stream(instance, &format!("{number}.tar"), source).await?
            });
        }
        transfer.end(TransferStep::End).await?;
        let serves = |it: &Instance| it.is_running() && !it.is_stopped();
        let is_back = |it: &Arc<Instance>| {
            !it.is_active() || !serves(instance) || serves(it) && it.was_ready >= instance.was_ready
        };
        // An instance that does not return is a problem of its own.
        let _ = self
            .steps
            .wait(INSTANCE_TIMEOUT, "", |view| {
                view.state.instance_with_volumes(&instance.id).is_none_or(is_back).then_some(())
            })
            .await;
        Ok(saved)
    }

    async fn save_stream(
        &self,
        instance: &Instance,
        kind: &str,
        source: Channel,
    ) -> io::Result<SavedVolume> {
        let file =
            format!("{}.{}.{kind}.gz.age", instance.app.safe_path(), instance.id.short_name());
        let Channel { sender: _open, mut receiver } = source;
        let bytes = self
            .repository
            .write(&file_of(self.time, &file), self.recipient, move |output| {
                io::copy(&mut receiver.reader_with_timeout(), output)
            })
            .await?;
        Ok(SavedVolume {
            app: instance.app.to_string(),
            instance: instance.id.to_string(),
            container_path: None,
            file,
            bytes,
        })
    }
}
