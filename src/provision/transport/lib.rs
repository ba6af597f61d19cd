//! Connections to hosts over SSH, and to this machine.
//!
//! [`TargetOptions`] holds the connection variables of an inventory. [`TargetOptions::resolve`]
//! adds the settings of OpenSSH's configuration and returns a [`Target`]. [`Connection::open`]
//! connects, verifies the host key like OpenSSH, and authenticates. A connection can run a command
//! ([`Connection::exec`]), start a command with open input and output ([`Connection::stream`]), and
//! start a session with a specific mesoform binary, which is uploaded if the host does not have it
//! ([`Connection::session`]).

mod auth;
mod auth_restriction;
mod binary;
mod channel;
mod connection;
mod error;
mod exit;
mod file_line;
mod host_messages;
mod known_hosts;
mod local;
mod one_line;
mod resolve;
mod root_shell;
mod session_options;
mod shell;
mod ssh;
mod ssh_arguments;
mod ssh_config;
mod sudo;
mod target;
mod target_options;
mod tokens;
mod transport;

pub use auth::{Auth, Prompt};
pub use binary::{
    Artifact, BinaryServer, BinaryStatus, BinaryUrl, FetchResult, SESSION_ARGUMENTS, UploadMode,
    UploadProgress, VERSIONS_DIR, WaitingHost, serving_message,
};
pub use channel::{Channel, ChannelEnd, ChannelReader, ChannelWriter};
pub use connection::Connection;
pub use error::{PresentedKey, RecordedKey, TransportError};
pub use exit::{Exit, Output};
pub use file_line::FileLine;
pub use known_hosts::{KeyStatus, KnownHost, KnownHosts, Marker, NewHostKey, NewHostKeys};
pub use mesoform_secret::Secret;
pub use session_options::ignored_ssh_arguments;
pub use shell::shell_word;
pub use ssh::ConnectionLog;
pub use sudo::{BecomeMethod, SudoOptions};
pub use target::{AddressFamily, ConnectionKind, HostKeyChecking, SessionOptions, Target};
pub use target_options::TargetOptions;
pub use transport::{ByteStream, Transport};

pub type Result<T, E = TransportError> = std::result::Result<T, E>;
