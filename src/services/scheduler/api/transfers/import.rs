//! Replaces the data of an instance by archives, or by a dump that its app reads. Its old host may be lost.

use super::Operation;
use super::relocate::Copies;
use crate::core::TransferStep;
use crate::model::Instance;
use mesoform_api::agents::AgentState;
use mesoform_api::labels::RESTORE_COMMAND;
use mesoform_streams::exec::{CHUNK_SIZE, Frame, INPUT_WINDOW, Message};
use mesoform_streams::transfer::{Channel, Direction, Receiver};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;

/// A health check may need the data, so the dump is read after this time in any case.
const HEALTH_TIMEOUT: Duration = Duration::from_secs(60);

impl Operation {
    pub(super) async fn import(&mut self) -> io::Result<()> {
        let transfer = self.steps.begin(std::slice::from_ref(&self.instance)).await?;
        let (new, mut others) = (self.reserve().await?, Copies::default());
        self.connect(&self.instance, &new, &mut others).await?;
        for path in &self.paths {
            self.open_for_client(&new, path, Direction::Write)
                .await?
                .deliver(&mut self.client.receiver)
                .await?;
        }
        self.copy_and_switch(transfer, others).await?;
        self.report_switch(&self.instance, &new).await
    }

    pub(super) async fn import_dump(&mut self) -> io::Result<()> {
        let (app, view) = (&self.instance.app, self.steps.handle.view());
        let definition =
            view.state.versions_of(app).serving().filter(|_| self.instance.is_active());
        let cannot_read = || {
            io::Error::other(format!(
                "to read a dump, {app} must run, and have the label {RESTORE_COMMAND}"
            ))
        };
        let script =
            definition.as_ref().and_then(|it| it.restore_command()).ok_or_else(cannot_read)?;
        let transfer = self.steps.begin(std::slice::from_ref(&self.instance)).await?;
        let new = self.reserve().await?;
        transfer.pause().await?;
        transfer.end(TransferStep::Switch { is_loading: true }).await?;
        self.report_switch(&self.instance, &new).await?;
        self.steps.started(&new.id).await?;
        if definition.as_ref().is_some_and(|it| !it.health_checks.is_empty()) {
            let _ = self
                .steps
                .wait(HEALTH_TIMEOUT, "", |view| {
                    view.state.instance(app, &new.id)?.was_ready.then_some(())
                })
                .await;
        }
        let running = self.steps.started(&new.id).await?.ok_or_else(cannot_read)?;
        self.say(format!("{app} reads the dump; until then, it has no name and gets no requests"))
            .await?;
        feed(self.steps.run(&running, script).await?, &mut self.client.receiver).await?;
        self.steps.take(std::slice::from_ref(&new.id), TransferStep::Loaded).await
    }

    /// By default, stays on the host, or joins the volumes that an app mounts together with these.
    async fn reserve(&self) -> io::Result<Arc<Instance>> {
        let (mut host, view) = (self.host.clone(), self.steps.handle.view());
        for instance in view.state.companions(&self.instance) {
            let is_connected = self
                .steps
                .agents
                .all()
                .await
                .iter()
                .any(|it| it.host == instance.host && it.state == AgentState::Active);
            if is_connected && !view.state.drained.contains_key(instance.host.as_str()) {
                host.get_or_insert(instance.host.clone());
            }
        }
        self.steps.reserve(&self.instance, host.as_deref(), &self.avoided).await
    }
}

/// Sends one stream to the standard input of a command, which must take all of it, and succeed.
async fn feed(Channel { sender, mut receiver }: Channel, source: &mut Receiver) -> io::Result<()> {
    let window = Semaphore::new(INPUT_WINDOW);
    let send = async {
        while let Some(mut data) = source.data().await? {
            while !data.is_empty() {
                window
                    .acquire()
                    .await
                    .map_err(|_| io::Error::other("the command has not read the whole dump"))?
                    .forget();
                // If this fails, the command's exit has the cause.
                let _ = sender.send(Frame::Stdin(data.split_to(data.len().min(CHUNK_SIZE)))).await;
            }
        }
        let _ = sender.send(Message::EndOfInput.into()).await;
        Ok::<_, io::Error>(())
    };
    let wait = async {
        while let Some(frame) = receiver.frame().await? {
            window.add_permits(usize::from(frame == Message::InputTaken.into()));
        }
        window.close();
        Ok(())
    };
    tokio::try_join!(send, wait).map(drop)
}
