use crate::driver::{self, Command, Readiness};
use crate::{Crashes, SuperviseError, SupervisorEvent, SupervisorLock, Unit};
use std::time::Duration;
use tokio::sync::{mpsc, oneshot, watch};

/// Starts units.
pub struct Supervisor;

impl Supervisor {
    /// Starts the units in a task of the current tokio runtime. The lock is released after all of
    /// them have stopped.
    ///
    /// # Errors
    /// The names or dependencies are not valid (see [`SuperviseError`]), or the folder for sockets
    /// cannot be created. Failures of single units are reported by the handle and through `events`.
    pub fn start(
        lock: SupervisorLock,
        units: Vec<Unit>,
        events: mpsc::Sender<SupervisorEvent>,
    ) -> Result<Handle, SuperviseError> {
        let names = units.iter().map(|unit| unit.name.clone()).collect();
        let (commands, readiness) = driver::start(lock, units, events)?;
        Ok(Handle { names, commands, readiness })
    }
}

/// Controls a running supervisor. Dropping it kills all units.
#[derive(Debug)]
pub struct Handle {
    names: Vec<String>,
    commands: mpsc::Sender<Command>,
    readiness: watch::Receiver<Readiness>,
}

impl Handle {
    /// Waits until all units have been ready, without a time limit.
    ///
    /// # Errors
    /// A unit ended before it was ready, or the supervisor was stopped before all units were ready.
    /// [`SuperviseError::Failed`] has the first such unit and its last output. The supervisor still
    /// restarts that unit.
    pub async fn wait_until_ready(&self) -> Result<(), SuperviseError> {
        let mut readiness = self.readiness.clone();
        let result = readiness.wait_for(|r| !matches!(r, Readiness::Pending)).await;
        match result.as_deref() {
            Ok(Readiness::Ready) => Ok(()),
            Ok(Readiness::Failed(failure)) => Err(SuperviseError::Failed(failure.clone())),
            Ok(Readiness::Pending | Readiness::Stopped) | Err(_) => Err(SuperviseError::Stopped),
        }
    }

    /// Restarts a unit, and waits until it is ready. Dependent units continue to run.
    ///
    /// # Errors
    /// The unit does not exist, it ended before it was ready, or the supervisor is stopping.
    pub async fn restart(&self, name: &str) -> Result<(), SuperviseError> {
        let unit = self.names.iter().position(|known| known == name).ok_or_else(|| {
            SuperviseError::UnknownUnit { name: name.to_owned(), known: self.names.clone() }
        })?;
        self.send_command(|reply| Command::Restart { unit, reply }).await
    }

    /// The crashes of the units that have had any. Empty if the supervisor has stopped.
    pub async fn crashes(&self) -> Vec<Crashes> {
        let (reply, response) = oneshot::channel();
        // If this fails, `reply` is dropped, which ends the wait.
        let _ = self.commands.send(Command::Crashes { reply }).await;
        response.await.unwrap_or_default()
    }

    /// Stops all units, dependent ones first: sends SIGTERM, and SIGKILL after `grace`. Then waits
    /// for leftover processes. A second call can shorten the time limit.
    ///
    /// # Errors
    /// Leftover processes are still running ([`SuperviseError::Leftover`]).
    pub async fn stop(&self, grace: Duration) -> Result<(), SuperviseError> {
        match self.send_command(|reply| Command::Stop { grace, reply }).await {
            // Already stopped.
            Err(SuperviseError::Stopped) => Ok(()),
            other => other,
        }
    }

    async fn send_command(
        &self,
        command: impl FnOnce(oneshot::Sender<Result<(), SuperviseError>>) -> Command,
    ) -> Result<(), SuperviseError> {
        let (reply, response) = oneshot::channel();
        self.commands.send(command(reply)).await.map_err(|_| SuperviseError::Stopped)?;
        response.await.unwrap_or(Err(SuperviseError::Stopped))
    }
}
