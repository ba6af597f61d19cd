//! Runs commands over a connection that the installed `ssh` holds open (`ControlMaster`), since a new login may need a
//! second factor or Kerberos.

use std::path::PathBuf;
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::process::Command;
use tokio::time::timeout;

use super::host_stream::host_and_port;
use crate::channel::Channel;
use crate::local;
use crate::shell::quote;
use crate::target::Target;
use crate::transport::Transport;
use crate::{Result, TransportError};

/// Timeout for `ssh -O check`.
const CHECK_TIMEOUT: Duration = Duration::from_secs(5);
/// The exit code with which `ssh` reports a lost connection.
const LOST_EXIT_CODE: i32 = 255;
/// These options prevent `ssh` from opening a new connection if the master connection has ended.
const OPTIONS: [&str; 6] = ["-F", "none", "-o", "ProxyCommand=false", "-o", "BatchMode=yes"];
/// `ssh` requires the name of a host, but does not use it: the socket belongs to one connection.
const UNUSED_HOST_NAME: &str = "host";

/// An open connection of `ssh` to a host.
pub(super) struct ControlMaster {
    host: Arc<str>,
    socket: PathBuf,
    /// Options of `ssh` for the agent and the variables of commands.
    session_options: Vec<String>,
}

impl ControlMaster {
    /// `None` if `ssh` has no connection to the host.
    pub async fn find(target: &Target) -> Option<Self> {
        let socket = target.control_path.clone()?;
        let mut session_options: Vec<String> = Vec::new();
        let mut variables: Vec<String> = Vec::new();
        for (name, value) in &target.session.environment {
            // The process list shows the values of `SetEnv`, and those of `SendEnv` may be secrets.
            match std::env::var(name).is_ok_and(|own| own == *value) {
                true => session_options.push(format!("-oSendEnv={name}")),
                false => variables.push(quote(&format!("{name}={value}"))),
            }
        }
        let set = (!variables.is_empty()).then(|| format!("-oSetEnv={}", variables.join(" ")));
        let agent = target.session.forward_agent.as_ref().map(|_| "-A".to_owned());
        session_options.extend(set.into_iter().chain(agent));
        let master = Self { host: target.name.as_str().into(), socket, session_options };
        let mut check = master.ssh();
        check.args(["-O", "check", UNUSED_HOST_NAME]);
        check.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        let status = timeout(CHECK_TIMEOUT, check.status()).await.ok()?.ok()?;
        status.success().then_some(master)
    }

    fn ssh(&self) -> Command {
        let mut ssh = Command::new("ssh");
        ssh.args(OPTIONS).arg("-S").arg(&self.socket).kill_on_drop(true);
        ssh
    }

    /// Returns `target` with a ProxyCommand that reaches it through this connection to its jump host.
    pub fn with_proxy_command(&self, target: &Target) -> Target {
        let (socket, address) = (self.socket.to_string_lossy(), host_and_port(target));
        let forward = ["-S", &*socket, "-W", address.as_str(), UNUSED_HOST_NAME];
        let words = OPTIONS.into_iter().chain(forward);
        let words: Vec<String> = words.map(quote).collect();
        let proxy_command = Some(format!("exec ssh {}", words.join(" ")));
        Target { jump_hosts: Vec::new(), proxy_command, ..target.clone() }
    }
}

impl Transport for ControlMaster {
    fn start<'a>(&'a self, command: &'a str) -> BoxFuture<'a, Result<Channel>> {
        Box::pin(async move {
            let mut session = self.ssh();
            session.args(&self.session_options).args(["-T", "--", UNUSED_HOST_NAME, command]);
            local::start(&self.host, session, Some(LOST_EXIT_CODE)).map_err(|cause| {
                TransportError::Lost {
                    host: self.host.to_string(),
                    during: "starting a command",
                    cause,
                }
            })
        })
    }

    /// Does nothing: the connection belongs to `ssh`.
    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(std::future::ready(()))
    }
}
