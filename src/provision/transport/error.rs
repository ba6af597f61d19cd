use std::path::PathBuf;

use thiserror::Error;

use crate::file_line::FileLine;
use crate::shell::shell_word;

/// A host cannot be reached, or a connection failed.
///
/// Each message names the host, the cause, and a suggested fix (`remedy`).
/// [`TransportError::exit_code`] returns the exit code for the command line.
#[derive(Debug, Clone, Error)]
pub enum TransportError {
    #[error("{host}: no connection to {address}: {cause}; {remedy}")]
    Unreachable { host: String, address: String, cause: String, remedy: &'static str },
    #[error(
        "{host}: the connection was lost while {during}: {cause}; run the command again to \
         continue"
    )]
    Lost { host: String, during: &'static str, cause: String },
    #[error(
        "{host}: its {} host key {} is unknown ({} is not in {files}); compare the fingerprint \
         with the key on the host, then add it with `{scan}`, or {alternative}",
        shown.kind, shown.fingerprint, shown.lookup
    )]
    HostKeyUnknown {
        host: String,
        shown: Box<PresentedKey>,
        files: String,
        scan: String,
        alternative: &'static str,
    },
    #[error(
        "{host}: HOST KEY CHANGED: {} has {} {} for {lookup}, but the host shows {} {}. Either \
         the host was reinstalled, or somebody intercepts the connection. Nothing was sent. If \
         the new key is right, run `ssh-keygen -R {lookup:?} -f {}`",
        old.at, old.kind, old.fingerprint, shown.kind, shown.fingerprint,
        shell_word(old.at.file.display()),
        lookup = shown.lookup
    )]
    HostKeyChanged { host: String, shown: Box<PresentedKey>, old: Box<RecordedKey> },
    #[error(
        "{host}: its host key is {}, but the provider's labels record a different host key. Either the host was \
         reinstalled, or somebody intercepts the connection. Nothing was sent. `mesoform hosts reinstall {host}` \
         reinstalls it with a known key", shown.fingerprint
    )]
    HostKeyDiffersAtProvider { host: String, shown: Box<PresentedKey> },
    /// `at` is `file:line`, or only the file if it is a binary key revocation list.
    #[error(
        "{host}: its host key {fingerprint} is revoked in {at}; create a new host key (remove the \
         old one and run `ssh-keygen -A`) and record it"
    )]
    HostKeyRevoked { host: String, at: String, fingerprint: String },
    /// `at` is as in [`Self::HostKeyRevoked`].
    #[error(
        "{host}: its host certificate, signed by the CA {authority}, is revoked in {at}; have a CA \
         that is not revoked sign the host key again"
    )]
    HostCertificateRevoked { host: String, at: String, authority: String },
    /// A line of `RevokedHostKeys` is invalid. This is an error, since it may be meant to revoke this host's key.
    #[error(
        "{host}: cannot check whether its host key is revoked: {at} is not a public key; correct \
         or remove this line"
    )]
    InvalidRevokedKey { host: String, at: FileLine },
    #[error(
        "{host}: its host certificate is not valid: {cause}; have the CA sign the host key again \
         for the name {lookup}"
    )]
    HostCertificate { host: String, lookup: String, cause: String },
    #[error("{host}: the private key {} cannot be used: {cause}; correct \
        ansible_ssh_private_key_file, or the owner and mode (0600) of the file", path.display())]
    KeyUnusable { host: String, path: PathBuf, cause: String },
    #[error(
        "{host}: the private key {} is encrypted; add it to an ssh-agent first: `ssh-add {}`",
        path.display(), shell_word(path.display())
    )]
    KeyEncrypted { host: String, path: PathBuf },
    /// `answer` names the methods that the host accepts, and a suggested fix.
    #[error("{host}: login as {user} failed; tried {tried}; {answer}")]
    Authentication { host: String, user: String, tried: String, answer: String },
    #[error("{host}: the host refuses user {user}: {message}; {remedy}")]
    UserRefused { host: String, user: String, message: String, remedy: String },
    #[error(
        "{host}: user {user} needs a sudo password; set ansible_become_password for the host, or allow {user} NOPASSWD in sudoers"
    )]
    SudoPassword { host: String, user: String },
    #[error("{host}: sudo refused the password of user {user}; correct {variable}")]
    SudoWrongPassword { host: String, user: String, variable: String },
    #[error("{host}: sudo refused user {user}: {cause}; correct the host's sudoers")]
    SudoRefused { host: String, user: String, cause: String },
    #[error(
        "{host}: sudo is not installed, and {user} is not root; install sudo on the host, or connect as root (ansible_user=root)"
    )]
    SudoMissing { host: String, user: String },
    #[error(
        "{host}: sudo has not answered for {seconds} s; the host may be unable to resolve its own name (see \
         `time sudo -n true` there): add it to its /etc/hosts"
    )]
    SudoSilent { host: String, seconds: u64 },
    /// `context` names the failed command or setting, or how the files were read.
    #[error(
        "{host}: the OpenSSH configuration cannot be read ({context}): {cause}; correct \
         ~/.ssh/config"
    )]
    SshConfig { host: String, context: String, cause: String },
    #[error("{host}: {program} refused user {user}: {cause}; {remedy}")]
    BecomeRefused {
        host: String,
        program: &'static str,
        user: String,
        cause: String,
        remedy: Box<str>,
    },
    /// The host refuses the login as root, and names the user to log in as. Images of cloud
    /// providers do this.
    #[error("{host}: the host refuses user {user}: {message}; set ansible_user={instead}")]
    OtherUser { host: String, user: String, message: String, instead: String },
    #[error("{host}: the host cannot connect to port {port} of {address}: {cause}")]
    NotForwarded { host: String, address: String, port: u16, cause: String },
    /// The login has succeeded, but the host starts no command.
    #[error("{host}: the host does not run commands: {cause}; use an account with a shell")]
    CommandRefused { host: String, cause: String },
    #[error(
        "{host}: `{command}` did not end within {seconds} s; check the load of the host and try \
         again"
    )]
    CommandTimeout { host: String, command: String, seconds: u64 },
    #[error("{host}: the command {command:?} contains a control character; remove it")]
    InvalidCommand { host: String, command: String },
    #[error("{host}: `{command}` printed more than {limit} bytes")]
    OutputTooLong { host: String, command: String, limit: usize },
    #[error("{host}: cannot start a shell on this machine: {cause}")]
    LocalShell { host: String, cause: String },
    #[error("{}: cannot read the binary to upload: {cause}; build it again", path.display())]
    BinaryUnreadable { path: PathBuf, cause: String },
    #[error(
        "{host}: the disk is full: the binary needs {needed} bytes in {path}, {free} are free; \
         free some space (see `df -h` and `df -i`) and run the command again"
    )]
    DiskFull { host: String, path: String, needed: u64, free: String },
    #[error(
        "{host}: no folder can hold the binary: {reasons}; make one of them writable, with \
         {needed_mib} MiB free and without noexec"
    )]
    NoFolderForBinary { host: String, reasons: String, needed_mib: u64 },
    #[error("{host}: cannot install the binary in {path}: {cause}")]
    BinaryNotInstalled { host: String, path: String, cause: String },
    #[error("{host}: {path} does not start as a server for other hosts: {cause}")]
    BinaryNotServed { host: String, path: String, cause: String },
    #[error("{host}: the binary {version} is missing in {path}; run `mesoform up` first")]
    BinaryMissing { host: String, path: String, version: String },
}

/// The key that a host presents.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PresentedKey {
    /// Name of the host in known_hosts.
    pub lookup: String,
    /// For example `ssh-ed25519`.
    pub kind: String,
    /// `SHA256:…`.
    pub fingerprint: String,
}

/// The key in known_hosts that differs from the presented one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordedKey {
    pub at: FileLine,
    pub kind: String,
    pub fingerprint: String,
}

impl TransportError {
    /// Ansible's exit codes: 4 if the host is unreachable (including failed logins and wrong host
    /// keys), 1 for errors before any connection, 2 if the host failed.
    pub fn exit_code(&self) -> u8 {
        match self {
            Self::Unreachable { .. }
            | Self::Lost { .. }
            | Self::HostKeyUnknown { .. }
            | Self::HostKeyChanged { .. }
            | Self::HostKeyDiffersAtProvider { .. }
            | Self::HostKeyRevoked { .. }
            | Self::HostCertificateRevoked { .. }
            | Self::HostCertificate { .. }
            | Self::OtherUser { .. }
            | Self::UserRefused { .. }
            | Self::Authentication { .. } => 4,
            Self::KeyUnusable { .. }
            | Self::KeyEncrypted { .. }
            | Self::SshConfig { .. }
            | Self::InvalidRevokedKey { .. }
            | Self::BinaryUnreadable { .. } => 1,
            _ => 2,
        }
    }

    /// Whether the login failed for lack of credentials that the host accepts.
    pub(crate) fn is_refused_login(&self) -> bool {
        matches!(
            self,
            Self::Authentication { .. } | Self::KeyEncrypted { .. } | Self::UserRefused { .. }
        )
    }

    /// Whether the host did not answer at all, so that a later attempt may succeed.
    pub fn is_unreachable(&self) -> bool {
        matches!(self, Self::Unreachable { .. } | Self::Lost { .. })
    }
}
