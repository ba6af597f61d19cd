//! Brings the images and files of a backup into the cluster's store.

use crate::cli::RestoreArgs;
use crate::commands::backup_source::Source;
use crate::commands::image::upload::{Blob, keep};
use crate::commands::session::Session;
use anyhow::ensure;
use mesoform_api::Route as _;
use mesoform_api::backups::Backup;
use mesoform_api::routes::ListImages;
use mesoform_backups::content_file;
use std::time::Duration;
use tokio::task::spawn_blocking;

/// The cluster is often down before a restore.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// Fills the store while the cluster still has its old quorum, since the restored one starts its apps at once.
/// This ends quietly at the first failure. [`send_missing`] then tries again, and reports.
pub async fn send_early(args: &RestoreArgs, source: &Source, backup: &Backup) {
    if backup.content.is_empty() {
        return;
    }
    let connect = async {
        let session = Session::new(&args.hosts.api(args.output)).await.ok()?;
        session.client.ask(ListImages.call()).await.ok().map(|_| session)
    };
    let Ok(Some(session)) = tokio::time::timeout(ANSWER_TIMEOUT, connect).await else { return };
    for digest in &backup.content {
        if send_blob(&session, source, digest).await.is_err() {
            return;
        }
    }
}

/// Returns whether the store has all content of the backup.
pub async fn send_missing(session: &Session, source: &Source, backup: &Backup) -> bool {
    let mut is_complete = true;
    for digest in &backup.content {
        if let Err(error) = send_blob(session, source, digest).await {
            let file = content_file(digest);
            session.warn(&format!("{file}: {error:#}; deploy its app again with --push"));
            is_complete = false;
        }
    }
    is_complete
}

async fn send_blob(session: &Session, source: &Source, digest: &str) -> anyhow::Result<()> {
    if keep(session, digest).await? {
        return Ok(());
    }
    let mut content = source.read(&content_file(digest)).await?;
    let blob =
        spawn_blocking(move || Blob::write(|file| std::io::copy(&mut content, file).map(drop)))
            .await??;
    ensure!(blob.digest.to_string() == digest, "it has other content");
    blob.upload(session, "images and files").await.map(drop)
}
