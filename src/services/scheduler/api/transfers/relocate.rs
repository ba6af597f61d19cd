//! Copies volumes while their instances run, and stops these only for the last changes.

use super::Operation;
use super::steps::Transfer;
use crate::core::{Switch, TransferStep};
use crate::model::{Awaited, Instance};
use mesoform_streams::transfer::{Channel, Direction};
use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The instances stop after a pass that took less than this, or after the last pass.
pub const SHORT_PASS: Duration = Duration::from_secs(1);
pub const MAX_LIVE_PASSES: usize = 3;
const PULL_TIME: Duration = Duration::from_secs(600);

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
    pub(super) async fn relocate(&self) -> io::Result<()> {
        let mut group = self.steps.handle.view().state.companions(&self.instance);
        group.retain(|instance| Some(&instance.host) != self.host.as_ref());
        if group.is_empty() {
            return self.say(format!("the volumes are on {} already", self.instance.host)).await;
        }
        let transfer = self.steps.begin(&group).await?;
        let (mut copies, mut successors, mut host) =
            (Copies::default(), Vec::new(), self.host.clone());
        for old in &group {
            let new = self.steps.reserve(old, self.destination(old, host)).await?;
            self.pull_images(old, &new).await?;
            self.say(format!(
                "copying the volumes of {} from {} to {}",
                old.app, old.host, new.host
            ))
            .await?;
            self.connect(old, &new, &[], &mut copies).await?;
            host = Some(new.host.clone());
            successors.push(new);
        }
        let (paused_at, is_stop_confirmed) = self.copy_and_stop(&transfer, copies).await?;
        let origin = Some(format!("a move from {}", self.instance.host));
        transfer
            .end(TransferStep::Switch(Switch { awaits: Awaited::Start, origin, is_stop_confirmed }))
            .await?;
        for (old, new) in group.iter().zip(&successors) {
            if self.await_result(old, new).await? || self.await_start(new).await? {
                self.await_users(new).await?;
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

    /// Fetches the images of all apps that mount the volumes, before these apps stop.
    /// If that fails, the launch tries again, with the app's own login.
    pub(super) async fn pull_images(&self, old: &Instance, new: &Instance) -> io::Result<()> {
        let (view, began) = (self.steps.handle.view(), Instant::now());
        if old.host == new.host {
            return Ok(());
        }
        let owner = view.state.versions_of(&old.app).serving();
        let apps = owner.iter().chain(view.state.users_of_volumes(&old.app));
        let images = BTreeSet::from_iter(apps.flat_map(|app| app.images()));
        for image in images {
            let name = image.split('@').next().unwrap_or(image);
            self.say(format!("pulling {name} on {}", new.host)).await?;
            while began.elapsed() < PULL_TIME
                && self.steps.agents.pull(&new.agent_id, image).await == Ok(false)
            {
                // An agent of version 0.4 answers at once while its engine is away.
                tokio::time::sleep(Duration::from_millis(200)).await;
            }
        }
        Ok(())
    }

    /// Lets the old copy `self.instance` take the place of `current`.
    pub(super) async fn go_back(&self, current: &Arc<Instance>) -> io::Result<()> {
        let (copy, view) = (&self.instance, self.steps.handle.view());
        let (app, host) = (&copy.app, &copy.host);
        if view.state.drained.contains_key(host.as_str()) {
            return Err(io::Error::other(format!(
                "{host} is drained; first run `mesoform undrain {host}`"
            )));
        }
        if view.state.companions(current).iter().skip(1).any(|it| it.host != *host) {
            return Err(io::Error::other(format!(
                "other volumes are mounted together with these; first run `mesoform volume move {app} --to {host}`"
            )));
        }
        for path in Vec::from_iter(copy.all_volumes().map(|it| &it.container_path)) {
            self.steps.open(copy, path, Direction::Read).await?;
        }
        let transfer = self.steps.begin(std::slice::from_ref(current)).await?;
        self.steps
            .take(std::slice::from_ref(&current.id), TransferStep::Choose(copy.id.clone()))
            .await?;
        let is_stop_confirmed = transfer.pause().await?;
        transfer
            .end(TransferStep::Switch(Switch {
                awaits: Awaited::Start,
                origin: None,
                is_stop_confirmed,
            }))
            .await?;
        self.await_result(current, copy).await.map(drop)
    }

    /// Adds the volumes whose paths are not `skipped`.
    pub(super) async fn connect(
        &self,
        old: &Instance,
        new: &Instance,
        skipped: &[String],
        copies: &mut Copies,
    ) -> io::Result<()> {
        let paths = Vec::from_iter(
            new.all_volumes().map(|it| &it.container_path).filter(|it| !skipped.contains(it)),
        );
        for path in paths {
            copies.0.push((
                self.steps.open(old, path, Direction::Read).await?,
                self.steps.open(new, path, Direction::Write).await?,
            ));
        }
        Ok(())
    }

    /// Returns when the instances were told to stop, and whether their agents have confirmed the stop.
    pub(super) async fn copy_and_stop(
        &self,
        transfer: &Transfer,
        mut copies: Copies,
    ) -> io::Result<(Instant, bool)> {
        let announce = || self.say("stopping the users of the old copy".to_owned());
        if copies.0.is_empty() {
            announce().await?;
            return Ok((Instant::now(), transfer.pause().await?));
        }
        for _ in 0..MAX_LIVE_PASSES {
            let began = Instant::now();
            let mebibytes = copies.update().await?.div_ceil(1 << 20);
            self.say(format!("copied {mebibytes} MiB in {:.1} s", began.elapsed().as_secs_f64()))
                .await?;
            if began.elapsed() < SHORT_PASS {
                break;
            }
        }
        announce().await?;
        let paused_at = Instant::now();
        transfer.pause_for_reading().await?;
        copies.update().await.map(|_| (paused_at, true))
    }
}
