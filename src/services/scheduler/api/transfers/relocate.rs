//! Copies volumes while their instances run, and stops these only for the last changes.

use super::Operation;
use super::steps::Transfer;
use crate::core::TransferStep;
use crate::model::Instance;
use mesoform_streams::transfer::{Channel, Direction};
use std::io;
use std::time::{Duration, Instant};

/// The instances stop after a pass that took less than this, or after the last pass.
const SHORT_PASS: Duration = Duration::from_secs(1);
const MAX_LIVE_PASSES: usize = 3;

/// The old and the new copy of each volume.
#[derive(Default)]
pub struct Copies(Vec<(Channel, Channel)>);

impl Copies {
    /// Returns the number of bytes.
    async fn update(&mut self) -> io::Result<u64> {
        let mut bytes = 0;
        for (old, new) in &mut self.0 {
            old.sender.end(Ok(())).await?;
            bytes += new.deliver(&mut old.receiver).await?;
        }
        Ok(bytes)
    }
}

impl Operation {
    pub(super) async fn relocate(&mut self) -> io::Result<()> {
        self.paths.clear();
        let mut group = self.steps.handle.view().state.companions(&self.instance);
        group.retain(|instance| Some(&instance.host) != self.host.as_ref());
        if group.is_empty() {
            return self.say(format!("the volumes are on {} already", self.instance.host)).await;
        }
        let transfer = self.steps.begin(&group).await?;
        let (mut copies, mut successors) = (Copies::default(), Vec::new());
        for old in &group {
            let new = self.steps.reserve(old, self.host.as_deref(), &self.avoided).await?;
            self.say(format!(
                "copying the volumes of {} from {} to {}",
                old.app, old.host, new.host
            ))
            .await?;
            self.connect(old, &new, &mut copies).await?;
            self.host = Some(new.host.clone());
            successors.push(new);
        }
        let paused_at = self.copy_and_switch(transfer, copies).await?;
        for (old, new) in group.iter().zip(&successors) {
            self.report_switch(old, new).await?;
            if self.steps.started(&new.id).await?.is_some() {
                self.say(format!(
                    "{} runs again, {:.1} s after it was told to stop",
                    new.app,
                    paused_at.elapsed().as_secs_f64()
                ))
                .await?;
            }
        }
        Ok(())
    }

    /// Adds the volumes that the client does not send.
    pub(super) async fn connect(
        &self,
        old: &Instance,
        new: &Instance,
        copies: &mut Copies,
    ) -> io::Result<()> {
        let paths = Vec::from_iter(
            new.all_volumes().map(|it| &it.container_path).filter(|it| !self.paths.contains(it)),
        );
        for path in paths {
            copies.0.push((
                self.steps.open(old, path, Direction::Read).await?,
                self.steps.open(new, path, Direction::Write).await?,
            ));
        }
        Ok(())
    }

    /// Returns when the instances were told to stop.
    pub(super) async fn copy_and_switch(
        &self,
        transfer: Transfer,
        mut copies: Copies,
    ) -> io::Result<Instant> {
        for _ in 0..if copies.0.is_empty() { 0 } else { MAX_LIVE_PASSES } {
            let began = Instant::now();
            let mebibytes = copies.update().await?.div_ceil(1 << 20);
            self.say(format!("copied {mebibytes} MiB in {:.1} s", began.elapsed().as_secs_f64()))
                .await?;
            if began.elapsed() < SHORT_PASS {
                break;
            }
        }
        self.say("stopping the users of the old copy".to_owned()).await?;
        let paused_at = Instant::now();
        match copies.0.is_empty() {
            true => transfer.pause().await?,
            false => transfer.pause_for_reading().await?,
        }
        copies.update().await?;
        transfer
            .end(TransferStep::Switch {
                is_loading: self.paths.is_empty() && self.instance.is_loading(),
            })
            .await
            .map(|()| paused_at)
    }
}
