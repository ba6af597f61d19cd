//! The file with the used join tokens and the hosts that used them, in the operator's folder of the cluster.

use super::error::EnrolmentError;
use mesoform_identity::{
    FolderLock, IdentityError, JoinRefusal, UsedTokens, lock_folder, read_secret_up_to,
    write_secret,
};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

const FILE_NAME: &str = "joined.json";

/// The content of the file, with a lock on its folder. Other processes wait until this value is
/// dropped.
pub struct UsedTokensFile {
    pub tokens: UsedTokens,
    path: PathBuf,
    _lock: FolderLock,
}

impl UsedTokensFile {
    /// Opens and locks the file in the operator's folder.
    pub fn open(dir: &Path) -> Result<Self, EnrolmentError> {
        let _lock = lock_folder(dir).map_err(EnrolmentError::Internal)?;
        let path = dir.join(FILE_NAME);
        let tokens = match read_secret_up_to(&path, UsedTokens::MAX_BYTES) {
            Ok(text) => serde_json::from_str(text.expose()).map_err(|e| malformed(&path, &e))?,
            // Only a missing file means that no token was used. With any other error, the file may exist.
            Err(IdentityError::Read { source, .. }) if source.kind() == ErrorKind::NotFound => {
                UsedTokens::default()
            }
            Err(error) => return Err(EnrolmentError::Internal(error)),
        };
        Ok(Self { tokens, path, _lock })
    }

    /// Saves the tokens. Must be called before a certificate is signed, so that no token works twice.
    pub fn save(&self) -> Result<(), EnrolmentError> {
        let text = serde_json::to_string(&self.tokens).map_err(|e| malformed(&self.path, &e))?;
        if text.len() as u64 > UsedTokens::MAX_BYTES {
            return Err(JoinRefusal::TooManyTokens.into());
        }
        write_secret(&self.path, text.as_bytes()).map_err(EnrolmentError::Internal)
    }
}

fn malformed(path: &Path, cause: &serde_json::Error) -> EnrolmentError {
    EnrolmentError::TokensFile { path: path.to_owned(), cause: cause.to_string() }
}
