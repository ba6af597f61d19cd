//! Saves what belongs to no volume. It comes first, so that no app stops while the bucket fails.

use super::Backups;
use crate::core::State;
use crate::model::{SecretSource, Timestamp};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use futures::TryStreamExt as _;
use mesoform_api::backups::Backup;
use mesoform_backups::{
    Contents, QUORUM_FILE, Repository, SECRETS_FILE, content_file, file_of, unless_locked,
};
use std::collections::BTreeMap;
use std::io::{self, Read};
use tokio_util::io::{StreamReader, SyncIoBridge};

/// Images and files are uploaded again after this time, so that a rule of the bucket that expires old files spares them.
const MAX_CONTENT_SECONDS: f64 = 7.0 * 86_400.0;

impl Backups {
    pub(super) async fn save_cluster(
        &self,
        repository: &Repository,
        present: &Contents,
        backup: &mut Backup,
        state: &State,
    ) -> io::Result<()> {
        let recipient = backup.recipient.clone().unwrap_or_default();
        let snapshot = self.coordination.snapshot().await.map_err(io::Error::other)?;
        let snapshot = SyncIoBridge::new(StreamReader::new(snapshot.map_err(io::Error::other)));
        write(repository, &file_of(backup.time, QUORUM_FILE), &recipient, snapshot).await?;
        let secrets = io::Cursor::new(serde_json::to_vec(
            &self.values_of_secrets(state, &mut backup.omissions),
        )?);
        write(repository, &file_of(backup.time, SECRETS_FILE), &recipient, secrets).await?;

        let Some(store) = &self.store else { return Ok(()) };
        // Any other file may be encrypted for another key.
        let last = present.catalog.0.last().filter(|it| it.recipient == backup.recipient);
        for (digest, path) in store.used_files().await.map_err(io::Error::other)? {
            let file = content_file(&digest);
            let uploaded = present
                .files
                .get(&file)
                .filter(|_| last.is_some_and(|it| it.content.binary_search(&digest).is_ok()));
            let is_fresh = uploaded.is_some_and(|at| {
                repository.is_folder() || at.seconds_until(Timestamp::now()) < MAX_CONTENT_SECONDS
            });
            match path {
                Some(path) if !is_fresh => {
                    let result =
                        write(repository, &file, &recipient, std::fs::File::open(path)?).await;
                    // A locked file cannot expire. It serves if it has the present key.
                    if uploaded.is_some() { unless_locked(result)? } else { result? }
                }
                None if uploaded.is_none() => {
                    backup.omissions.push(format!("the image or file {digest}"));
                    continue;
                }
                _ => {}
            }
            backup.content.push(digest);
        }
        Ok(())
    }

    /// In the quorum, they are encrypted with a key that is lost with `.mesoform/`; those in files are not there at all.
    fn values_of_secrets(
        &self,
        state: &State,
        omissions: &mut Vec<String>,
    ) -> BTreeMap<String, String> {
        let mut values = BTreeMap::new();
        for name in crate::api::secrets::all_names(state) {
            match self.secrets.read(&SecretSource { source: name.clone() }, &state.secrets) {
                Ok(value) => _ = values.insert(name, BASE64_STANDARD.encode(value)),
                // One that was never set is not lost.
                Err(_) => omissions
                    .extend(state.secrets.get(name.as_str()).map(|_| format!("the secret {name}"))),
            }
        }
        values
    }
}

async fn write(
    repository: &Repository,
    file: &str,
    recipient: &str,
    mut source: impl Read + Send + 'static,
) -> io::Result<()> {
    repository.write(file, recipient, move |output| io::copy(&mut source, output)).await.map(drop)
}
