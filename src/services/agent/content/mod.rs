//! Gets the images and files of tasks from the cluster's store.
//!
//! Only the agent has a certificate for that. So it works beside the executor, which waits for the [`Delivery`] in the
//! task's folder. After a restart, the agent begins again where that is unfinished.

mod download;
mod image;

use crate::container::ImageName;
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

    /// Loads a stored image before a task needs it.
    /// # Errors
    /// The schedulers or the engine have failed.
    pub async fn load_in_advance(&self, engine: &Path, name: &ImageName) -> Result<(), String> {
        self.load(engine, name, &Progress::default()).await.map(drop)
    }

    /// Returns the id of the image.
    async fn load(
        &self,
        engine: &Path,
        name: &ImageName,
        progress: &Progress,
    ) -> Result<String, String> {
        if let Some(id) = image::find(engine, name).await {
            return Ok(id);
        }
        let _loading = self.loading.lock().await;
        let loaded = image::load(engine, name, &self.downloader, progress).await;
        loaded.map_err(|cause| format!("the image {} cannot be loaded: {cause}", name.repository))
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
        let container = task.container.as_ref().filter(|it| it.image.stored_digest().is_some());
        let Some(container) = container else { return Ok(()) };
        // Also records an image that was loaded in advance, so that it is removed once it is unused.
        let id = self.load(&container.engine, &container.image, progress).await?;
        let record = PulledImage { format: 1, name: container.image.to_string(), id, is_new: true };
        disk::write(&PulledImage::path(dir), &record).map_err(|error| error.to_string())
    }
}
