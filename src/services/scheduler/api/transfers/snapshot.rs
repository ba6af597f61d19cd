//! Lets an agent copy the volumes of an instance as they are at one moment.

use super::{Steps, request_for};
use crate::core::Command;
use crate::model::Instance;
use mesoform_streams::transfer::{Channel, Direction};
use std::io;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::timeout;

/// The agent resumes the writers by itself, so this only limits how long a silent one holds up others.
const TURN_TIMEOUT: Duration = Duration::from_secs(60);

impl Steps {
    /// After an empty request, the agent sends the next volume as a tar archive. Only the holder of `turn` may pause.
    pub async fn open_snapshot(
        &self,
        instance: &Instance,
        paths: &[String],
        turn: &Mutex<()>,
    ) -> io::Result<Channel> {
        let mut requests =
            paths.iter().map(|path| request_for(instance, path, Direction::Snapshot));
        let mut request = requests.next().ok_or_else(|| io::Error::other("it has no volume"))??;
        request.further_ids = requests.map(|further| Ok(further?.id)).collect::<io::Result<_>>()?;
        let mut agent = self.open_with(instance, &request).await?;
        while agent.receiver.data().await?.is_some() {
            agent.receiver.finish().await?;
            let _turn = turn.lock().await;
            self.execute(Command::NotePause { has_ended: false }).await?;
            agent.sender.end(Ok(())).await?;
            timeout(TURN_TIMEOUT, agent.receiver.finish()).await??;
            self.execute(Command::NotePause { has_ended: true }).await?;
        }
        Ok(agent)
    }
}
