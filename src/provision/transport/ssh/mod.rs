//! SSH connections, based on russh.

mod channel_io;
mod client;
mod connect;
mod control_master;
mod host_stream;
mod jump;
mod rate_limit;
mod tcp;

use std::borrow::Cow;
use std::sync::Arc;

use futures::future::BoxFuture;
use russh::client::Handle;
use russh::{ChannelOpenFailure, Disconnect};
use tokio::time::{Duration, timeout};

use crate::auth::{Auth, forwarded_socket};
use crate::channel::Channel;
use crate::target::Target;
use crate::transport::{ByteStream, Transport};
use crate::{Result, TransportError};

use client::Client;
use connect::connect_with_retries;
use control_master::ControlMaster;
use jump::JumpHost;
pub use rate_limit::ConnectionLog;

/// An authenticated connection.
pub(crate) struct Ssh {
    host: Arc<str>,
    handle: Handle<Client>,
    timeout: Duration,
    forwards_agent: bool,
    /// Variables for the commands.
    environment: Vec<(String, String)>,
    /// The jump host that carries this connection. Other hosts may use it, too.
    _jump_host: Option<Arc<JumpHost>>,
}

/// Connects through the jump hosts, if any, and authenticates. If the host refuses the login, falls
/// back to an open `ControlMaster` connection of the installed `ssh`, if there is one.
pub(crate) async fn connect(target: &Target, auth: &Auth) -> Result<Box<dyn Transport>> {
    let Some(master) = ControlMaster::find(target).await else {
        return Ok(Box::new(log_in(target, auth).await?));
    };
    match log_in(target, &auth.without_questions()).await {
        Ok(connected) => Ok(Box::new(connected)),
        Err(error) if error.is_refused_login() => Ok(Box::new(master)),
        Err(error) => Err(error),
    }
}

async fn log_in(target: &Target, auth: &Auth) -> Result<Ssh> {
    let (jump_host, target) = open_jump_host(target, auth).await?;
    let through = jump_host.as_deref().map(|jump_host| &jump_host.handle);
    let handle = connect_with_retries(&target, auth, through).await?;
    let host = target.name.as_str().into();
    let forwards_agent = forwarded_socket(&target, auth).is_some();
    let environment = target.session.environment.clone();
    Ok(Ssh {
        host,
        handle,
        timeout: target.timeout,
        forwards_agent,
        environment,
        _jump_host: jump_host,
    })
}

/// Connects to the last jump host, if there is one, and returns that connection and the target to
/// use. If the jump host refuses the login, but the installed `ssh` has an open `ControlMaster`
/// connection to the jump host, the returned target has a ProxyCommand that uses that connection.
async fn open_jump_host<'a>(
    target: &'a Target,
    auth: &Auth,
) -> Result<(Option<Arc<JumpHost>>, Cow<'a, Target>)> {
    let unchanged = Cow::Borrowed(target);
    let Some(last) = target.jump_hosts.last() else { return Ok((None, unchanged)) };
    let Some(master) = ControlMaster::find(last).await else {
        return Ok((jump::open(&target.jump_hosts, auth).await?, unchanged));
    };
    match jump::open(&target.jump_hosts, &auth.without_questions()).await {
        Ok(open) => Ok((open, unchanged)),
        Err(error) if error.is_refused_login() => {
            Ok((None, Cow::Owned(master.with_proxy_command(target))))
        }
        Err(error) => Err(error),
    }
}

impl Transport for Ssh {
    fn start<'a>(&'a self, command: &'a str) -> BoxFuture<'a, Result<Channel>> {
        Box::pin(async move {
            let result = timeout(self.timeout, self.handle.channel_open_session()).await;
            let channel = match result {
                Ok(Ok(channel)) => channel,
                Ok(Err(error)) => return Err(self.lost(&error.to_string())),
                Err(_) => return Err(self.lost("the host did not open a channel in time")),
            };
            let (read, write) = channel.split();
            let lost = |error: russh::Error| self.lost(&error.to_string());
            if self.forwards_agent {
                write.agent_forward(false).await.map_err(lost)?;
            }
            for (name, value) in &self.environment {
                write.set_env(false, name.as_str(), value.as_str()).await.map_err(lost)?;
            }
            write.exec(true, command).await.map_err(lost)?;
            Ok(channel_io::channel(self.host.clone(), read, write))
        })
    }

    fn forward<'a>(
        &'a self,
        address: &'a str,
        port: u16,
    ) -> BoxFuture<'a, Result<Option<Box<dyn ByteStream>>>> {
        Box::pin(async move {
            let open = self.handle.channel_open_direct_tcpip(address, port.into(), "127.0.0.1", 0);
            let host = self.host.to_string();
            let cause = match timeout(self.timeout, open).await {
                Ok(Ok(channel)) => {
                    return Ok(Some(Box::new(channel.into_stream()) as Box<dyn ByteStream>));
                }
                Ok(Err(russh::Error::ChannelOpenFailure(ChannelOpenFailure::ConnectFailed))) => {
                    let (address, cause) = (address.to_owned(), "connection failed".to_owned());
                    return Err(TransportError::NotForwarded { host, address, port, cause });
                }
                Ok(Err(russh::Error::ChannelOpenFailure(_))) => return Ok(None),
                Ok(Err(error)) => error.to_string(),
                Err(_) => "the host did not open a channel in time".to_owned(),
            };
            Err(TransportError::Lost { host, during: "forwarding a connection", cause })
        })
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let disconnect_request = self.handle.disconnect(Disconnect::ByApplication, "", "");
            let _ = timeout(Duration::from_secs(1), disconnect_request).await;
        })
    }
}

impl Ssh {
    fn lost(&self, cause: &str) -> TransportError {
        TransportError::Lost {
            host: self.host.to_string(),
            during: "starting a command",
            cause: cause.to_owned(),
        }
    }
}
