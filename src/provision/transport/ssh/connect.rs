use std::borrow::Cow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use russh::client::{Config, Handle};
use russh::keys::Algorithm;
use russh::{Preferred, cipher, client, kex, mac};
use tokio::time::timeout;

use super::Client;
use super::client::{ClientError, add_lines_of_command};
use super::host_stream::{host_and_port, open_stream, proxy_command_permit};
use crate::auth::{Auth, Keys, forwarded_socket, log_in};
use crate::host_messages::HostMessages;
use crate::known_hosts::KnownHosts;
use crate::target::{HostKeyChecking, Target};
use crate::{ByteStream, Result, TransportError};

/// The default interval of keepalive messages.
const KEEPALIVE: Duration = Duration::from_secs(5);
/// By default, the connection counts as lost after this number of unanswered keepalive messages.
const KEEPALIVE_COUNT: u16 = 3;
/// How long the host may at least take no data. russh sends no keepalive messages while a write waits.
const WRITE_TIMEOUT: Duration = Duration::from_secs(40);

/// Number of retries if the host closes the connection before the login, as a busy sshd does (`MaxStartups`).
const DROPPED_RETRIES: u32 = 6;
/// Maximum delay between two attempts, in seconds.
const MAX_BACKOFF_SECS: u32 = 30;
/// The key exchange may take this many times the target's timeout. That timeout is for the TCP connection, like
/// `ConnectTimeout`, and a slow host needs longer for the key exchange.
const KEY_EXCHANGE_FACTOR: u32 = 3;

/// Why an attempt failed.
struct Failure {
    error: TransportError,
    /// The host accepted the connection, and then closed it before the login had succeeded.
    is_dropped: bool,
}

impl From<TransportError> for Failure {
    fn from(error: TransportError) -> Self {
        Self { error, is_dropped: false }
    }
}

/// Connects and logs in. If the host cannot be reached, retries as often as `ansible_ssh_retries`
/// says. If the host drops the connection, retries at least [`DROPPED_RETRIES`] times.
pub(super) async fn connect_with_retries(
    target: &Target,
    auth: &Auth,
    jump_host: Option<&Handle<Client>>,
) -> Result<Handle<Client>> {
    let keys = Keys::load(target).await?;
    let mut failures = 0;
    loop {
        let Failure { error, is_dropped } = match attempt(target, auth, jump_host, &keys).await {
            Ok(handle) => return Ok(handle),
            Err(failure) => failure,
        };
        let retries = if is_dropped { target.retries.max(DROPPED_RETRIES) } else { target.retries };
        if failures >= retries || !error.is_unreachable() {
            return Err(error);
        }
        failures += 1;
        tokio::time::sleep(backoff(failures, is_dropped)).await;
    }
}

/// Ansible's exponential backoff: 0, 1, 3, 7 seconds, and so on. After a busy sshd drops the connection, the delay
/// is short and jittered, so that the many hosts behind one jump host do not all retry at the same time.
fn backoff(failures: u32, is_dropped: bool) -> Duration {
    if is_dropped {
        return Duration::from_millis(rand::random_range(100..500) * u64::from(failures));
    }
    Duration::from_secs(
        2_u32.saturating_pow(failures - 1).saturating_sub(1).min(MAX_BACKOFF_SECS).into(),
    )
}

async fn attempt(
    target: &Target,
    auth: &Auth,
    jump_host: Option<&Handle<Client>>,
    keys: &Keys,
) -> Result<Handle<Client>, Failure> {
    let messages = HostMessages::default();
    let (mut handle, key_differs) = {
        // Held until the host has answered, since the ProxyCommand may log in to a jump host.
        let _permit = proxy_command_permit(target).await;
        let stream = open_stream(target, jump_host, &messages).await?;
        exchange_keys(target, stream, &messages, auth).await?
    };
    // A changed host key may indicate a man-in-the-middle attack, so send no password, as in OpenSSH.
    let allows_password = !key_differs;
    let login_result = log_in(&mut handle, target, auth, keys, &messages, allows_password).await;
    // A host that is still booting closes the connection, like a busy sshd, and gets the same
    // retries.
    login_result.map_err(|error| Failure { is_dropped: error.is_unreachable(), error })?;
    Ok(handle)
}

/// Performs the key exchange. Also returns whether known_hosts has another key for the host, which
/// is only tolerated if host key checking is off.
async fn exchange_keys(
    target: &Target,
    stream: Box<dyn ByteStream>,
    messages: &HostMessages,
    auth: &Auth,
) -> Result<(Handle<Client>, bool), Failure> {
    let mut known = match target.host_keys.is_empty() {
        true => KnownHosts::read(&target.known_hosts_files(), &target.lookup_name()),
        false => KnownHosts::of_keys(&target.host_keys, &target.lookup_name()),
    };
    add_lines_of_command(&mut known, target, None).await?;
    let portless = portless(target);
    let config = Arc::new(config(target, &known, &portless));
    let key_differs = Arc::new(AtomicBool::new(false));
    let client = Client {
        target: Arc::new(target.clone()),
        known: Arc::new(known),
        portless: Arc::new(portless),
        messages: messages.clone(),
        new_host_keys: auth.new_host_keys.clone(),
        forwarded_agent: forwarded_socket(target, auth),
        key_differs: Arc::clone(&key_differs),
    };
    let limit = target.timeout.saturating_mul(KEY_EXCHANGE_FACTOR);
    let mut stream = tokio_io_timeout::TimeoutWriter::new(stream);
    let (interval, count) = keepalive(target);
    stream.set_timeout(Some(WRITE_TIMEOUT.max(interval * (u32::from(count) + 1))));
    match timeout(limit, client::connect_stream(config, Box::pin(stream), client)).await {
        Ok(Ok(handle)) => Ok((handle, key_differs.load(Ordering::Relaxed))),
        Ok(Err(ClientError::Host(error))) => Err(Failure::from(*error)),
        Ok(Err(ClientError::Ssh(error))) => {
            messages.wait_for_reader().await;
            let is_dropped = is_dropped(&error) && !messages.contain_refusal();
            Err(Failure { error: ssh_failed(target, &error.to_string(), messages), is_dropped })
        }
        Err(_) => Err(ssh_failed(target, "the key exchange timed out", messages).into()),
    }
}

fn is_dropped(error: &russh::Error) -> bool {
    use std::io::ErrorKind::{BrokenPipe, ConnectionAborted, ConnectionReset, UnexpectedEof};
    match error {
        russh::Error::Disconnect | russh::Error::HUP => true,
        russh::Error::IO(error) => {
            [BrokenPipe, ConnectionAborted, ConnectionReset, UnexpectedEof].contains(&error.kind())
        }
        _ => false,
    }
}

/// The lines of known_hosts for the address without its port (see [`Client::portless`]).
fn portless(target: &Target) -> KnownHosts {
    if target.port == 22 || target.host_key_alias.is_some() || !target.host_keys.is_empty() {
        return KnownHosts::default();
    }
    KnownHosts::read(&target.known_hosts_files(), &target.address.to_lowercase())
}

/// The interval of keepalive messages, and how many may stay unanswered.
fn keepalive(target: &Target) -> (Duration, u16) {
    // For russh, a count of 0 would mean no limit.
    let count = target.session.keepalive_count.unwrap_or(KEEPALIVE_COUNT).max(1);
    (target.session.keepalive_interval.unwrap_or(KEEPALIVE), count)
}

fn config(target: &Target, known: &KnownHosts, portless: &KnownHosts) -> Config {
    let mut config = Config::default();
    let (interval, count) = keepalive(target);
    config.keepalive_interval = Some(interval);
    config.keepalive_max = count.into();
    config.nodelay = true;
    // Limits the output that is kept for a slow reader. OpenSSH has the same window.
    config.window_size = 2 << 20;
    config.preferred = preferred_algorithms(target, known, portless);
    config
}

/// Prefers the key types in known_hosts, so that the host presents a known key. Requests
/// certificates only if known_hosts has a CA for the host.
fn preferred_algorithms(target: &Target, known: &KnownHosts, portless: &KnownHosts) -> Preferred {
    let mut preferred = default_algorithms();
    let known_kinds = known.kinds();
    let is_known = |kind: &Algorithm| {
        known_kinds.iter().any(|known| known == kind || (is_rsa(known) && is_rsa(kind)))
    };
    let all = preferred.key.to_vec();
    let (first, rest): (Vec<_>, Vec<_>) = all.iter().cloned().partition(is_known);
    preferred.key = Cow::Owned([first, rest].concat());
    let is_checked = target.host_key_checking != HostKeyChecking::Off;
    if is_checked && known.authorities().chain(portless.authorities()).next().is_some() {
        preferred.host_key_certificates = Cow::Owned(all);
    }
    preferred
}

/// The defaults of russh, and the other algorithms that it supports and `ssh` offers by default.
fn default_algorithms() -> Preferred {
    let mut preferred = Preferred::DEFAULT;
    let key_exchanges = preferred.kex.to_mut();
    // As in OpenSSH, the NIST curves come before the slow Diffie-Hellman groups.
    let at = key_exchanges.iter().position(|name| *name == kex::DH_GEX_SHA256).unwrap_or_default();
    let curves = [kex::ECDH_SHA2_NISTP256, kex::ECDH_SHA2_NISTP384, kex::ECDH_SHA2_NISTP521];
    key_exchanges.splice(at..at, curves);
    let at = key_exchanges.iter().position(|name| *name == kex::DH_G14_SHA256).unwrap_or_default();
    let groups = [kex::DH_G16_SHA512, kex::DH_G18_SHA512, kex::DH_G17_SHA512, kex::DH_G15_SHA512];
    key_exchanges.splice(at..at, groups);
    preferred.cipher.to_mut().push(cipher::AES_128_GCM);
    // sshd needs a fraction of the time for AES-GCM that it needs for ChaCha20, which shortens uploads.
    preferred.cipher.to_mut().sort_by_key(|name| *name != cipher::AES_256_GCM);
    preferred.mac.to_mut().extend([mac::HMAC_SHA1_ETM, mac::HMAC_SHA1]);
    preferred
}

/// All RSA signature algorithms use the same key type.
fn is_rsa(kind: &Algorithm) -> bool {
    matches!(kind, Algorithm::Rsa { .. })
}

fn ssh_failed(target: &Target, cause: &str, messages: &HostMessages) -> TransportError {
    let remedy = if messages.contain_refusal() {
        "correct the login to the jump host (with ProxyJump instead of ProxyCommand, mesoform asks for its password)"
    } else {
        "run `ssh -v` to find the reason (the log of sshd on the host has more details)"
    };
    TransportError::Unreachable {
        host: target.name.clone(),
        address: host_and_port(target),
        cause: format!("the SSH connection failed: {cause}{}", messages.quoted()),
        remedy,
    }
}
