//! `delivery.json` in a task's folder: the agent says how far it is with the task's stored image and files.

use super::events::{Event, EventSender};
use crate::disk::{self, Stored};
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(20);

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Delivery {
    #[default]
    Pending,
    Working(String),
    Failed(String),
    Done,
}

#[derive(Serialize, Deserialize)]
struct DeliveryFile {
    format: u32,
    state: Delivery,
}

impl Stored for DeliveryFile {
    const FORMAT: u32 = 1;
}

impl Delivery {
    /// Holds the files until they are placed in the sandbox.
    pub fn folder(dir: &Path) -> PathBuf {
        dir.join("content")
    }

    pub fn read(dir: &Path) -> Self {
        disk::read(&dir.join("delivery.json"))
            .ok()
            .flatten()
            .map(|file: DeliveryFile| file.state)
            .unwrap_or_default()
    }

    /// After an error, the launch makes no progress, and is killed for that.
    pub fn write(self, dir: &Path) {
        if let Err(error) = disk::write(
            &dir.join("delivery.json"),
            &DeliveryFile { format: DeliveryFile::FORMAT, state: self },
        ) {
            tracing::warn!(%error, "cannot tell an executor about its content");
        }
    }

    pub fn has_ended(&self) -> bool {
        matches!(self, Self::Failed(_) | Self::Done)
    }

    /// Waits for the agent, and reports its progress.
    pub(super) async fn wait(dir: &Path, events: &EventSender) -> Result<(), String> {
        let mut reported = String::new();
        loop {
            match Self::read(dir) {
                Self::Done => return Ok(()),
                Self::Failed(cause) => return Err(cause),
                Self::Working(text) if text != reported => {
                    reported.clone_from(&text);
                    events.send(Event::Progress(text)).await;
                }
                Self::Pending | Self::Working(_) => tokio::time::sleep(POLL_INTERVAL).await,
            }
        }
    }
}
