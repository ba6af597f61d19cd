use async_recursion::async_recursion as boxed;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, PoisonError, Weak};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::Mutex;

use crate::auth::Auth;
use crate::auth_restriction::AuthRestriction;
use crate::channel::Channel;
use crate::exit::Output;
use crate::local::Local;
use crate::root_shell::{self, OUTPUT_LIMIT, RootShell, encode_newlines};
use crate::shell::{with_sh, with_terminal};
use crate::sudo::{self, BecomeMethod, SudoUser};
use crate::target::{ConnectionKind, Target};
use crate::transport::{ByteStream, Transport};
use crate::{Result, TransportError, ssh};
use mesoform_secret::Secret;

/// Time limit for commands run by [`Connection::exec`].
const EXEC_TIMEOUT: Duration = Duration::from_secs(60);

/// See [`Connection::share`]. By the host's name in the inventory.
static SHARED: std::sync::Mutex<BTreeMap<String, Weak<Connection>>> =
    std::sync::Mutex::new(BTreeMap::new());

/// An open, authenticated connection to a host.
pub struct Connection {
    target: Target,
    transport: Box<dyn Transport>,
    /// The idle root shell. `None` if none was started, or while a command is using it.
    root_shell: Mutex<Option<RootShell>>,
    /// The error of sudo, su or doas after it refused the user or the password. Further commands get the same error,
    /// since hosts lock accounts after several wrong passwords.
    become_error: OnceLock<TransportError>,
    /// Set once sudo has asked for a terminal (`requiretty`), if the host can provide one.
    uses_terminal: AtomicBool,
    slow_sudo: Option<SlowSudoCallback>,
    /// The password that sudo has refused in [`Self::keep_root_if_allowed`].
    pub wrong_password: Option<Secret>,
}

/// Called with the time that sudo has taken so far.
type SlowSudoCallback = Arc<dyn Fn(Duration) + Send + Sync>;

impl Connection {
    /// Connects, verifies the host key and authenticates. [`Target::timeout`] applies to the TCP
    /// connection; the key exchange and the login may take longer.
    #[boxed]
    pub async fn open(target: &Target, auth: &Auth) -> Result<Self> {
        let transport: Box<dyn Transport> = match target.kind {
            ConnectionKind::Ssh => ssh::connect(target, auth).await?,
            ConnectionKind::Local => Box::new(Local::new(&target.name)),
        };
        let (target, root_shell, become_error) =
            (target.clone(), Mutex::default(), OnceLock::new());
        Ok(Self {
            target,
            transport,
            root_shell,
            become_error,
            uses_terminal: AtomicBool::new(false),
            slow_sudo: None,
            wrong_password: None,
        })
    }

    /// Lets other parts of this process use the connection while it exists, so that they need no login of their own.
    pub fn share(self: &Arc<Self>) {
        let mut all = SHARED.lock().unwrap_or_else(PoisonError::into_inner);
        all.insert(self.target.name.clone(), Arc::downgrade(self));
    }

    /// The shared connection to this host. It may have been lost.
    pub fn shared(host: &str) -> Option<Arc<Self>> {
        SHARED.lock().unwrap_or_else(PoisonError::into_inner).get(host)?.upgrade()
    }

    /// Calls `on_slow` if sudo takes more than a few seconds.
    #[must_use]
    pub fn on_slow_sudo(self, on_slow: impl Fn(Duration) + Send + Sync + 'static) -> Self {
        Self { slow_sudo: Some(Arc::new(on_slow)), ..self }
    }

    pub fn target(&self) -> &Target {
        &self.target
    }

    /// Returns whether the login user is root, or can become root. If not, all further commands run as the login user.
    ///
    /// # Errors
    /// The connection failed.
    pub async fn keep_root_if_allowed(&mut self) -> Result<bool> {
        if self.target.sudo.is_none() {
            return Ok(self.target.user == "root");
        }
        match self.start_root_shell().await {
            Ok(shell) => *self.root_shell.get_mut() = Some(shell),
            Err(error @ TransportError::Lost { .. }) => return Err(error),
            Err(error) => {
                let password = self.target.sudo.take().and_then(|sudo| sudo.password);
                let is_wrong = matches!(error, TransportError::SudoWrongPassword { .. });
                self.wrong_password = password.filter(|_| is_wrong);
                self.become_error.take();
            }
        }
        Ok(self.target.sudo.is_some())
    }

    /// Runs a command as the login user, for at most 60 s.
    ///
    /// # Errors
    /// The connection failed. A failed command is not an error; see [`Output::exit`].
    pub async fn exec(&self, command: &str, stdin: &[u8]) -> Result<Output> {
        let channel = self.stream(command).await?;
        self.finish(channel, command, stdin).await
    }

    /// Runs a command as root, with the sudo settings of the target. Commands with text as input run
    /// in one root shell, so that sudo is called once. For binary input, that shell `exec`s the
    /// command, as in [`Self::stream_as_root`].
    pub async fn exec_as_root(&self, command: &str, stdin: &[u8]) -> Result<Output> {
        let encoded = encode_newlines(command.as_bytes()).zip(encode_newlines(stdin));
        if let Some((command, input)) = encoded {
            return self.exec_in_root_shell(&command, &input).await;
        }
        let channel = self.stream_as_root(command).await?;
        self.finish(channel, command, stdin).await
    }

    async fn exec_in_root_shell(&self, command: &str, input: &str) -> Result<Output> {
        let mut idle_shell = self.root_shell.lock().await;
        let mut shell = match idle_shell.take() {
            Some(shell) => shell,
            None => self.start_root_shell().await?,
        };
        let timed_out = |_| self.timeout_error(command);
        let result = tokio::time::timeout(EXEC_TIMEOUT, shell.run(command, input)).await;
        let output = result.map_err(timed_out)??;
        *idle_shell = Some(shell);
        Ok(output)
    }

    /// Starts a command as the login user, with `sh`.
    pub async fn stream(&self, command: &str) -> Result<Channel> {
        self.transport.start(&with_sh(command)).await
    }

    /// Same as [`Self::stream`] for a command that may call sudo: it gets a terminal if sudo is known to require one.
    pub async fn stream_for_sudo(&self, command: &str) -> Result<Channel> {
        self.start_for_sudo(&with_sh(command)).await
    }

    async fn start_for_sudo(&self, line: &str) -> Result<Channel> {
        match self.uses_terminal.load(Ordering::Relaxed) {
            true => self.transport.start(&with_terminal(line)).await,
            false => self.transport.start(line).await,
        }
    }

    /// Opens a TCP connection from the host to `address`, like `ssh -W`. Returns `None` if the host
    /// forbids this (`AllowTcpForwarding`), or if this kind of connection cannot do it.
    pub async fn forward(&self, address: &str, port: u16) -> Result<Option<Box<dyn ByteStream>>> {
        self.transport.forward(address, port).await
    }

    /// Starts a command as root, with the sudo settings of the target. The root shell `exec`s the
    /// command, so the next command needs a new root shell.
    pub async fn stream_as_root(&self, command: &str) -> Result<Channel> {
        let Some(encoded) = encode_newlines(command.as_bytes()) else {
            let (host, command) = (self.target.name.clone(), shorten(command));
            return Err(TransportError::InvalidCommand { host, command });
        };
        let idle_shell = self.root_shell.lock().await.take();
        let shell = match idle_shell {
            Some(shell) => shell,
            None => self.start_root_shell().await?,
        };
        shell.into_command(&encoded).await
    }

    async fn start_root_shell(&self) -> Result<RootShell> {
        use TransportError::{BecomeRefused, SudoWrongPassword};
        if let Some(error) = self.become_error.get() {
            return Err(error.clone());
        }
        let mut shell = self.try_root_shell().await;
        let restriction = match &shell {
            Err(BecomeRefused { cause, .. }) => AuthRestriction::find(cause),
            _ => None,
        };
        if restriction == Some(AuthRestriction::TerminalRequired)
            && self.exec(&with_terminal("true"), &[]).await?.exit.success()
        {
            self.uses_terminal.store(true, Ordering::Relaxed);
            shell = self.try_root_shell().await;
        }
        if let Err(error @ (SudoWrongPassword { .. } | BecomeRefused { .. })) = &shell {
            let _ = self.become_error.set(error.clone());
        }
        shell
    }

    async fn try_root_shell(&self) -> Result<RootShell> {
        let marker = marker();
        let shell = root_shell::command(&marker);
        let Target { name, user, .. } = &self.target;
        let Some(sudo) = &self.target.sudo else {
            let channel = self.transport.start(&shell).await?;
            return RootShell::wait_until_ready(name, user, marker, channel, |_| ()).await;
        };
        let command = sudo::wrap(&shell, sudo, &sudo::prompt(&marker));
        let mut channel = self.start_for_sudo(&command).await?;
        let method = sudo.method();
        let password_source =
            sudo.password_from.clone().unwrap_or_else(|| sudo::PASSWORD_VARIABLE.to_owned());
        channel.end.sudo_user = Some(SudoUser {
            user: user.clone(),
            method,
            password_from: sudo.password.is_some().then_some(password_source),
            password: sudo.password.clone(),
        });
        // su always asks for a password. If there is none, an empty line makes su fail at once.
        let empty_password = (method == BecomeMethod::Su).then(|| Secret::new(""));
        if let Some(password) = sudo.password.as_ref().or(empty_password.as_ref()) {
            // Ignore write errors: if the command has already ended, `wait_until_ready` returns the reason.
            let line = Secret::new(format!("{}\n", password.expose()));
            let _ = channel.stdin.write_all(line.expose().as_bytes()).await;
        }
        let slow = |waited| self.slow_sudo.iter().for_each(|on_slow| on_slow(waited));
        RootShell::wait_until_ready(name, user, marker, channel, slow).await
    }

    pub async fn close(&self) {
        self.transport.close().await;
    }

    /// Writes the input and reads the output at the same time, until the command ends.
    async fn finish(&self, channel: Channel, command: &str, stdin: &[u8]) -> Result<Output> {
        let Channel { stdin: mut input, stdout, mut end } = channel;
        let mut output = Vec::new();
        let mut bounded = stdout.take(OUTPUT_LIMIT as u64 + 1);
        let collect_output = async {
            let (_, read) =
                tokio::join!(input.finish_with(stdin), bounded.read_to_end(&mut output));
            if output.len() > OUTPUT_LIMIT {
                let (host, command) = (self.target.name.clone(), shorten(command));
                return Err(TransportError::OutputTooLong { host, command, limit: OUTPUT_LIMIT });
            }
            // A read error is ignored, since `end.wait()` reports a lost connection.
            drop(read);
            let exit = end.wait().await?;
            Ok(Output { exit, stdout: std::mem::take(&mut output), stderr: end.stderr() })
        };
        let timed_out = |_| self.timeout_error(command);
        tokio::time::timeout(EXEC_TIMEOUT, collect_output).await.map_err(timed_out)?
    }

    fn timeout_error(&self, command: &str) -> TransportError {
        let (host, command) = (self.target.name.clone(), shorten(command));
        TransportError::CommandTimeout { host, command, seconds: EXEC_TIMEOUT.as_secs() }
    }
}

/// Returns a random delimiter that no other program prints.
fn marker() -> String {
    format!("mesoform-{:032x}", rand::random::<u128>())
}

fn shorten(command: &str) -> String {
    command.chars().take(80).collect()
}

impl fmt::Debug for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Connection").field("target", &self.target.name).finish()
    }
}
