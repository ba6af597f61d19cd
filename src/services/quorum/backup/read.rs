use super::{BLOCK_BYTES, BackupInfo, DIGEST_BYTES, MAGIC, MAX_INFO_BYTES};
use crate::error::{QuorumError, Result};
use crate::levels::NEWEST;
use sha2::{Digest, Sha256};
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom};

const RECOVERY_HINT: &str = "use another copy of the file, or an older backup";

fn unusable(cause: impl ToString) -> QuorumError {
    QuorumError::Backup { cause: cause.to_string() }
}

/// Verifies the checksum of a backup, and returns its header.
///
/// # Errors
/// The file is not a backup, is damaged, incomplete or in a newer format, or cannot be read.
pub fn check(file: &mut File) -> Result<BackupInfo> {
    let length = file.seek(SeekFrom::End(0)).map_err(unusable)?;
    if length < BLOCK_BYTES || length % BLOCK_BYTES != DIGEST_BYTES {
        let info = read_info(file)?;
        return Err(unusable(format!(
            "it is an incomplete backup of `{}` at revision {}; {RECOVERY_HINT}",
            info.cluster, info.revision
        )));
    }
    let info = read_info(file)?;
    file.rewind().map_err(unusable)?;
    let found = digest(file, length - DIGEST_BYTES).map_err(unusable)?;
    let mut stored = [0; DIGEST_BYTES as usize];
    file.seek(SeekFrom::Start(length - DIGEST_BYTES)).map_err(unusable)?;
    file.read_exact(&mut stored).map_err(unusable)?;
    if found != stored {
        return Err(unusable(format!(
            "its checksum is wrong, so the file was damaged after the backup; {RECOVERY_HINT}"
        )));
    }
    Ok(info)
}

/// Like [`check`], and sets the file's position to the first record.
///
/// # Errors
/// See [`check`].
pub fn open(file: &mut File) -> Result<BackupInfo> {
    check(file)?;
    read_info(file)
}

/// Reads the header, and sets the file's position to the first record.
fn read_info(file: &mut File) -> Result<BackupInfo> {
    file.rewind().map_err(unusable)?;
    let mut magic = vec![0; MAGIC.len()];
    let read = file.read_exact(&mut magic);
    if read.is_err() || magic != MAGIC {
        return Err(unusable(
            "it is not a backup of a mesoform quorum; name a file that `mesoform backup` has written",
        ));
    }
    let mut line = Vec::new();
    // Buffer only one byte, since a larger buffer would move the file's position beyond the line.
    let mut head = BufReader::with_capacity(1, (&mut *file).take(MAX_INFO_BYTES));
    head.read_until(b'\n', &mut line).map_err(unusable)?;
    #[derive(serde::Deserialize)]
    struct Format {
        format: u32,
        #[serde(default)]
        version: String,
    }
    let damaged =
        |e: serde_json::Error| unusable(format!("its header is damaged: {e}; {RECOVERY_HINT}"));
    let Format { format: found, version } = serde_json::from_slice(&line).map_err(damaged)?;
    if found > NEWEST {
        return Err(unusable(format!(
            "it is in format {found}, but this version of mesoform ({}) knows formats up to {NEWEST}; \
             use the version that wrote it ({version}), or a later one",
            env!("CARGO_PKG_VERSION")
        )));
    }
    serde_json::from_slice(&line).map_err(damaged)
}

fn digest(file: &mut File, mut length: u64) -> io::Result<[u8; DIGEST_BYTES as usize]> {
    let (mut hash, mut buffer) = (Sha256::new(), vec![0; 1 << 18]);
    while length > 0 {
        let part = usize::try_from(length).unwrap_or(usize::MAX).min(buffer.len());
        file.read_exact(&mut buffer[..part])?;
        hash.update(&buffer[..part]);
        length -= part as u64;
    }
    Ok(hash.finalize().into())
}
