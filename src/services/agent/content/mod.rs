//! Gets the images and files of tasks from the cluster's store.
//!
//! Only the agent has a certificate for that. So it works beside the executor, which waits for the [`Delivery`] in the
//! task's folder. After a restart, the agent begins again where that is unfinished.

mod download;
mod image;

use crate::disk;
use crate::engine::PulledImage;
use crate::executor::{Delivery, TaskFile};
use download::{Downloader, Progress};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep};

/// Each attempt begins at another scheduler.
const ATTEMPTS: usize = 4;
const RETRY_PAUSE: Duration = Duration::from_secs(1);
const REPORT_INTERVAL: Duration = Duration::from_secs(3);

pub struct Provider {
    downloader: Downloader,
    /// Images are loaded one at a time, so that no layer travels twice.
    loading: Mutex<()>,
}

impl Provider {
    /// `tls` has the agent's certificate, and accepts only schedulers.
    /// # Errors
    /// The HTTP client cannot be created.
    pub fn new(schedulers: Vec<String>, tls: &rustls::ClientConfig) -> reqwest::Result<Self> {
        Ok(Self { downloader: Downloader::new(schedulers, tls)?, loading: Mutex::default() })
    }

    /// Provides the content of the task in the folder `dir`, if it needs any.
    pub async fn provide(self: Arc<Self>, dir: PathBuf) {
        let Ok(Some(task)) = disk::read::<TaskFile>(&TaskFile::path(&dir)) else { return };
        let has_image =
            task.container.as_ref().is_some_and(|it| it.image.stored_digest().is_some());
        if !has_image && task.stored_files().next().is_none() || Delivery::read(&dir).has_ended() {
            return;
        }
        let (progress, began) = (Progress::default(), Instant::now());
        let report = async {
            loop {
                sleep(REPORT_INTERVAL).await;
                // The time shows that the agent is at work. Each step has a time limit of its own.
                let text = format!(
                    "getting content from the cluster: {} MiB in {} s",
                    progress.bytes() >> 20,
                    began.elapsed().as_secs()
                );
                Delivery::Working(text).write(&dir);
            }
        };
        let result = tokio::select! {
            result = self.with_retries(&task, &dir, &progress) => result,
            () = report => return,
        };
        result.map_or_else(Delivery::Failed, |()| Delivery::Done).write(&dir);
    }

    async fn with_retries(
        &self,
        task: &TaskFile,
        dir: &Path,
        progress: &Progress,
    ) -> Result<(), String> {
        for _ in 1..ATTEMPTS {
            match self.attempt(task, dir, progress).await {
                Ok(()) => return Ok(()),
                Err(cause) => tracing::warn!(
                    task = task.task,
                    cause,
                    "cannot get stored content; trying again"
                ),
            }
            self.downloader.prefer_next_scheduler();
            sleep(RETRY_PAUSE).await;
        }
        self.attempt(task, dir, progress).await
    }

    async fn attempt(
        &self,
        task: &TaskFile,
        dir: &Path,
        progress: &Progress,
    ) -> Result<(), String> {
        for (digest, name) in task.stored_files() {
            disk::create_directory(&Delivery::folder(dir), 0o700)
                .map_err(|error| error.to_string())?;
            let saved = self
                .downloader
                .save(digest, &Delivery::folder(dir).join(digest.hex()), progress)
                .await;
            saved.map_err(|cause| format!("the file {name} cannot be fetched: {cause}"))?;
        }
        let Some(container) = &task.container else { return Ok(()) };
        let _loading = match container.image.stored_digest() {
            Some(_) if image::is_missing(container).await => self.loading.lock().await,
            _ => return Ok(()),
        };
        let loaded = image::load(container, &self.downloader, progress).await;
        let id = loaded.map_err(|cause| {
            format!("the image {} cannot be loaded: {cause}", container.image.repository)
        })?;
        let record = PulledImage { format: 1, name: container.image.to_string(), id, is_new: true };
        disk::write(&PulledImage::path(dir), &record).map_err(|error| error.to_string())
    }
}
