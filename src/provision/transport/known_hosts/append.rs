use std::fs::{DirBuilder, File, OpenOptions};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use russh::keys::PublicKey;

use super::check::{KeyStatus, KnownHosts};
use super::pattern::hashed;

/// Held while a key is appended, since connections to several hosts may do so at the same time.
static APPENDING: Mutex<()> = Mutex::new(());

/// Appends a host key to a known_hosts file, unless the file has it already. Returns whether it was added. Creates the
/// file (mode 0600) and its folder (0700) if needed. The line is written in one call, so that a concurrent `ssh` cannot
/// split it.
pub(crate) fn append(file: &Path, name: &str, key: &PublicKey, hash: bool) -> io::Result<bool> {
    let _guard = APPENDING.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(folder) = file.parent().filter(|folder| !folder.as_os_str().is_empty()) {
        DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
    }
    // `UserKnownHostsFile /dev/null` discards new keys. Devices support neither seeking nor syncing.
    if file.metadata().is_ok_and(|metadata| !metadata.is_file()) || is_recorded(file, name, key) {
        return Ok(false);
    }
    let mut handle =
        OpenOptions::new().read(true).append(true).create(true).mode(0o600).open(file)?;
    let start = if ends_with_newline(&mut handle)? { "" } else { "\n" };
    let line = format!("{start}{} {}\n", name_field(name, hash), key_fields(key)?);
    handle.write_all(line.as_bytes())?;
    handle.sync_all()?;
    Ok(true)
}

/// Whether the file already has this key. Another connection to the same jump host may have
/// recorded it in the meantime.
fn is_recorded(file: &Path, name: &str, key: &PublicKey) -> bool {
    let known = KnownHosts::read(&[file.to_path_buf()], name);
    matches!(known.check(key.key_data()), KeyStatus::Known)
}

fn name_field(name: &str, hash: bool) -> String {
    if hash { hashed(name, &rand::random::<[u8; 20]>()) } else { name.to_owned() }
}

/// Type and base64 of the key, without a comment.
fn key_fields(key: &PublicKey) -> io::Result<String> {
    PublicKey::new(key.key_data().clone(), "").to_openssh().map_err(io::Error::other)
}

fn ends_with_newline(file: &mut File) -> io::Result<bool> {
    if file.seek(SeekFrom::End(0))? == 0 {
        return Ok(true);
    }
    file.seek(SeekFrom::End(-1))?;
    let mut last = [0];
    file.read_exact(&mut last)?;
    Ok(last[0] == b'\n')
}
