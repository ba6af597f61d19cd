//! Reads known_hosts files as OpenSSH does (hostfile.c, match.c, sshd(8) "SSH_KNOWN_HOSTS FILE
//! FORMAT"): hashed names, wildcards, negation, `[host]:port`, `@cert-authority`, `@revoked`.

mod append;
mod check;
mod command;
mod entry;
mod new_host_keys;
mod pattern;
mod revoked;

use std::path::PathBuf;

pub(crate) use append::append;
pub(crate) use check::fingerprint;
pub use check::{KeyStatus, KnownHosts};
pub(crate) use command::known_hosts_of_command;
pub use entry::{KnownHost, Marker};
pub use new_host_keys::{NewHostKey, NewHostKeys};
pub(crate) use pattern::matches_wildcards;
pub(crate) use revoked::{check_revoked, revoked_certificate, revoked_key};

/// The names of the files, for a message.
pub(crate) fn file_names(files: &[PathBuf]) -> String {
    if files.is_empty() {
        return "no known_hosts file".to_owned();
    }
    files.iter().map(|file| file.display().to_string()).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests;
