//! The route out of the machines' network (`--internet`). slirp4netns receives the machines' packets at the bridge, and
//! opens their connections as a normal process of the host. So the host needs no forwarding and no firewall rules, and
//! its VPN and name resolution apply to the machines, too.

use super::cgroup::ControlGroups;
use super::{SLIRP, detached};
use crate::MachineError;
use crate::network::{GATEWAY_INTERFACE, Network};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// For the start and for the end of the process.
const TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(25);

pub(super) struct Gateway<'a> {
    network: &'a Network,
    group: ControlGroups,
    log: PathBuf,
}

impl<'a> Gateway<'a> {
    pub fn new(dir: &Path, network: &'a Network) -> Self {
        let group = ControlGroups::new(format!("{}-gateway", network.namespace_name()));
        Self { network, group, log: dir.join("gateway.log") }
    }

    /// Starts the gateway unless it runs, and connects it to the bridge.
    pub async fn start(&self) -> Result<(), MachineError> {
        if self.network.attach_gateway().await.is_ok() {
            return Ok(());
        }
        // A process without an interface belongs to a namespace that was deleted.
        self.stop().await?;
        let mut command = detached::command(&self.group, &self.log)?;
        command.arg(SLIRP.path()).arg(format!("--cidr={}", self.network.cidr()));
        // Services that listen only on the host's loopback interface stay private.
        command.args(["--disable-host-loopback", "--netns-type=path"]);
        command.arg(self.network.namespace()).arg(GATEWAY_INTERFACE);
        let mut process = command.spawn().map_err(|error| failure(error.to_string()))?;
        let started_at = Instant::now();
        while let Err(error) = self.network.attach_gateway().await {
            if !matches!(process.try_wait(), Ok(None)) {
                let log = std::fs::read_to_string(&self.log).unwrap_or_default();
                return Err(failure(log.trim().to_owned()));
            }
            if started_at.elapsed() > TIMEOUT {
                return Err(error);
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    pub async fn stop(&self) -> Result<(), MachineError> {
        let started_at = Instant::now();
        while !self.group.remove() {
            if started_at.elapsed() > TIMEOUT {
                let cause = format!("these processes do not end: {:?}", self.group.processes());
                return Err(MachineError::Stop { machine: SLIRP.name.to_owned(), cause });
            }
            self.group.kill();
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }
}

fn failure(cause: String) -> MachineError {
    MachineError::Command { command: SLIRP.name.to_owned(), cause }
}
