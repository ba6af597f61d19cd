//! Reads volumes as they are while their instance is stopped. With a copy on the agent's disk, the instance does not wait for the reader.

use super::relocate::{MAX_LIVE_PASSES, SHORT_PASS};
use super::steps::{Steps, Transfer, request_for};
use crate::core::TransferStep;
use crate::model::Instance;
use mesoform_streams::exec::Frame;
use mesoform_streams::transfer::{Channel, Direction, OpenVolume};
use std::io;
use std::sync::Arc;
use std::time::Instant;

/// A volume by its path in the container, or only one folder in it.
pub struct VolumePart {
    pub path: String,
    pub subfolder: Option<String>,
}

/// Keeps the instance stopped if its volumes could not be copied.
pub struct Pause {
    transfer: Option<Transfer>,
}

impl Pause {
    pub async fn end(self) -> io::Result<()> {
        let Some(transfer) = self.transfer else { return Ok(()) };
        transfer.end(TransferStep::End).await
    }
}

impl Steps {
    /// Returns a channel to the agent for each part. After an empty request, the agent sends the part as a tar archive.
    pub async fn open_stopped(
        &self,
        instance: &Arc<Instance>,
        parts: &[VolumePart],
    ) -> io::Result<(Vec<Channel>, Pause)> {
        let transfer = self.begin(std::slice::from_ref(instance)).await?;
        match self.stage(instance, parts).await {
            Ok(mut copies) => {
                transfer.pause_for_reading().await?;
                update(&mut copies).await?;
                transfer.end(TransferStep::End).await?;
                Ok((copies, Pause { transfer: None }))
            }
            Err(cause) => {
                tracing::warn!(instance = %instance.id, %cause, "without a local copy, the instance stops for the whole upload");
                let sources = self.open_all(instance, parts, Direction::Read).await?;
                transfer.pause_for_reading().await?;
                Ok((sources, Pause { transfer: Some(transfer) }))
            }
        }
    }

    /// Copies the volumes on their agent, while the instance runs.
    async fn stage(&self, instance: &Instance, parts: &[VolumePart]) -> io::Result<Vec<Channel>> {
        let mut copies = self.open_all(instance, parts, Direction::Stage).await?;
        for _ in 0..MAX_LIVE_PASSES {
            let began = Instant::now();
            update(&mut copies).await?;
            if began.elapsed() < SHORT_PASS {
                break;
            }
        }
        Ok(copies)
    }

    async fn open_all(
        &self,
        instance: &Instance,
        parts: &[VolumePart],
        direction: Direction,
    ) -> io::Result<Vec<Channel>> {
        let mut all = Vec::new();
        for VolumePart { path, subfolder } in parts {
            let request = OpenVolume {
                subfolder: subfolder.clone(),
                ..request_for(instance, path, direction)?
            };
            all.push(self.open_with(instance, &request).await?);
        }
        Ok(all)
    }
}

async fn update(copies: &mut [Channel]) -> io::Result<()> {
    for copy in copies {
        // If these fail, the answer has the cause.
        let _ = copy.sender.send(Frame::Stdout("update".into())).await;
        let _ = copy.sender.end(Ok(())).await;
        copy.receiver.finish().await?;
    }
    Ok(())
}
