//! Opens a byte stream to the sshd of a host: directly, through jump hosts, or with a ProxyCommand.

use std::io;
use std::process::Stdio;
use std::time::SystemTime;

use mesoform_backoff::Backoff;
use russh::client::Handle;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, BufReader};
use tokio::process::{ChildStderr, Command};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::timeout;

use super::rate_limit::{ConnectionLog, PERIOD};
use super::{Client, tcp};
use crate::host_messages::HostMessages;
use crate::target::Target;
use crate::tokens::local_shell;
use crate::{ByteStream, Result, TransportError};

/// Limits concurrent ProxyCommand starts. By default, sshd starts to drop connections at ten
/// pending logins (`MaxStartups`).
static PROXY_COMMAND_STARTS: Semaphore = Semaphore::const_new(8);

/// Maximum length in bytes of a line of a ProxyCommand's stderr. Longer lines are split.
const MAX_LINE: u64 = 4096;

/// Waits until a ProxyCommand may start. Returns at once for a target without a ProxyCommand.
pub(super) async fn proxy_command_permit(target: &Target) -> Option<SemaphorePermit<'static>> {
    match target.proxy_command {
        Some(_) => PROXY_COMMAND_STARTS.acquire().await.ok(),
        None => None,
    }
}

/// Opens a stream, through the connection to the jump host if there is one.
pub(super) async fn open_stream(
    target: &Target,
    jump_host: Option<&Handle<Client>>,
    messages: &HostMessages,
) -> Result<Box<dyn ByteStream>> {
    match (jump_host, &target.proxy_command) {
        (Some(jump_host), _) => connect_through(target, jump_host).await,
        (None, Some(command)) => start_proxy_command(target, command, messages),
        (None, None) => connect_within_limit(target).await,
    }
}

/// Waits once if a refusal may come from a limit on new connections.
async fn connect_within_limit(target: &Target) -> Result<Box<dyn ByteStream>> {
    let Some(log) = ConnectionLog::installed() else { return connect_directly(target).await };
    let address = host_and_port(target);
    let stream = async {
        if log.may_be_limited(&address, SystemTime::now()) {
            match timeout(target.timeout, tcp::connect(target))
                .await
                .map_err(|_| no_answer(target))?
            {
                Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => {}
                connected => {
                    let stream =
                        connected.and_then(|stream| stream.set_nodelay(true).map(|()| stream));
                    return Ok(Box::new(stream.map_err(|error| unreachable(target, &error))?) as _);
                }
            }
            (log.report)(&format!(
                "{}: {address} refuses connections after several in a row, as with `ufw limit`; waiting {} s",
                target.name,
                PERIOD.as_secs()
            ));
            tokio::time::sleep(PERIOD).await;
        }
        connect_directly(target).await
    };
    stream.await.inspect(|_| log.record(&address, SystemTime::now()))
}

/// Connects by TCP. Retries within the time limit if the connection is refused or gets no answer,
/// since the host may be booting. Other errors are final.
async fn connect_directly(target: &Target) -> Result<Box<dyn ByteStream>> {
    // The crate `provider` gives an address in the reserved domain `.invalid` (RFC 6761) to hosts
    // whose machine does not exist yet.
    if target.address.ends_with(".invalid") {
        return Err(TransportError::Unreachable {
            host: target.name.clone(),
            address: host_and_port(target),
            cause: "its machine does not exist".to_owned(),
            remedy: "`mesoform up` creates the machines of a cloud provider; for any other host, set ansible_host \
                to its address",
        });
    }
    let mut last_error = None;
    let attempts = async {
        let mut pauses = (0..4).map(|earlier| Backoff::from_millis(100, 1000).pause_after(earlier));
        loop {
            let error = match tcp::connect(target).await {
                Ok(stream) => return stream.set_nodelay(true).map(|()| stream),
                Err(error) => error,
            };
            let may_be_booting =
                matches!(error.kind(), io::ErrorKind::ConnectionRefused | io::ErrorKind::TimedOut);
            let Some(pause) = pauses.next().filter(|_| may_be_booting) else { return Err(error) };
            last_error = Some(unreachable(target, &error));
            tokio::time::sleep(pause).await;
        }
    };
    match timeout(target.timeout, attempts).await {
        Ok(Ok(stream)) => Ok(Box::new(stream)),
        Ok(Err(error)) => Err(unreachable(target, &error)),
        Err(_) => Err(last_error.unwrap_or_else(|| no_answer(target))),
    }
}

async fn connect_through(
    target: &Target,
    jump_host: &Handle<Client>,
) -> Result<Box<dyn ByteStream>> {
    let (address, port) = (target.address.as_str(), u32::from(target.port));
    let open = jump_host.channel_open_direct_tcpip(address, port, "127.0.0.1", 0);
    match timeout(target.timeout, open).await {
        Ok(Ok(channel)) => Ok(Box::new(channel.into_stream())),
        Ok(Err(error)) => Err(TransportError::Unreachable {
            host: target.name.clone(),
            address: host_and_port(target),
            cause: format!("the jump host cannot connect to it: {error}"),
            remedy: "check the host, and whether sshd on the jump host allows TCP forwarding",
        }),
        Err(_) => Err(no_answer(target)),
    }
}

fn start_proxy_command(
    target: &Target,
    command: &str,
    messages: &HostMessages,
) -> Result<Box<dyn ByteStream>> {
    let mut process = Command::new(local_shell());
    process.args(["-c", command]);
    process.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    // An `ssh` in the command must not wait for a password on the terminal, where many hosts would ask at the same time.
    if std::env::var_os("SSH_ASKPASS_REQUIRE").is_none() {
        process.env("SSH_ASKPASS_REQUIRE", "force");
    }
    let spawned = process.spawn();
    let failed = |cause: String| TransportError::Unreachable {
        host: target.name.clone(),
        address: host_and_port(target),
        cause: format!("its ProxyCommand cannot be started: {cause}"),
        remedy: "correct ProxyCommand in ~/.ssh/config or in the inventory's ssh options",
    };
    let mut child = spawned.map_err(|error| failed(error.to_string()))?;
    if let Some(stderr) = child.stderr.take() {
        messages.set_reader(tokio::spawn(collect(stderr, messages.clone())));
    }
    match (child.stdout.take(), child.stdin.take()) {
        // The command exits when its stdin is closed, and tokio then reaps it.
        (Some(stdout), Some(stdin)) => Ok(Box::new(tokio::io::join(stdout, stdin))),
        _ => Err(failed("the ProxyCommand has no input and output".to_owned())),
    }
}

/// Reads the stderr of a ProxyCommand until EOF.
async fn collect(stderr: ChildStderr, messages: HostMessages) {
    let (mut stderr, mut line) = (BufReader::new(stderr), Vec::new());
    loop {
        let read = (&mut stderr).take(MAX_LINE).read_until(b'\n', &mut line).await;
        if !matches!(read, Ok(read) if read > 0) {
            return;
        }
        messages.add(&String::from_utf8_lossy(&line));
        line.clear();
    }
}

fn unreachable(target: &Target, error: &io::Error) -> TransportError {
    let (cause, remedy) = match error.kind() {
        io::ErrorKind::ConnectionRefused => (
            "connection refused".to_owned(),
            "check that sshd is running there, and ansible_port; if the host has `ufw limit`, wait half a minute",
        ),
        io::ErrorKind::TimedOut => return no_answer(target),
        io::ErrorKind::HostUnreachable | io::ErrorKind::NetworkUnreachable => {
            (error.to_string(), "check that the host is running, and the network to it")
        }
        io::ErrorKind::AddrNotAvailable
            if target.address_family.is_some() || target.bind_address.is_some() =>
        {
            let remedy = "correct AddressFamily or BindAddress in ~/.ssh/config or in the inventory's ssh options";
            (error.to_string(), remedy)
        }
        _ if error.to_string().contains("lookup") => {
            (error.to_string(), "set ansible_host to its address, or correct the name")
        }
        _ => (error.to_string(), "check that the host is running, and ansible_host"),
    };
    TransportError::Unreachable {
        host: target.name.clone(),
        address: host_and_port(target),
        cause,
        remedy,
    }
}

fn no_answer(target: &Target) -> TransportError {
    TransportError::Unreachable {
        host: target.name.clone(),
        address: host_and_port(target),
        cause: format!("no answer within {} s", target.timeout.as_secs_f32()),
        remedy: "check that the host is running and that no firewall blocks the connection, or \
            increase ansible_timeout",
    }
}

pub(super) fn host_and_port(target: &Target) -> String {
    if target.address.contains(':') {
        format!("[{}]:{}", target.address, target.port)
    } else {
        format!("{}:{}", target.address, target.port)
    }
}
