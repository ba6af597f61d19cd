//! The operator's folder during `mesoform rotate`. Each stage changes the folder, and an ordinary `up` then brings that
//! to the hosts. A stage can be repeated any number of times.

use super::{
    OperatorDir, OperatorDirError, REPLACED_PREFIX, SECRETS_KEY_FILE, credential_file, make_folder,
    malformed,
};
use jiff::Timestamp;
use mesoform_api::tokens::TokenInfo;
use mesoform_identity::{
    Authority, IdentityError, Secret, read_secret, write_public, write_secret,
};
use serde::{Deserialize, Serialize};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

/// The subfolder with the old keys. At the end, it gets a name with [`REPLACED_PREFIX`].
pub(super) const FOLDER: &str = "rotation";
/// In [`FOLDER`]. The operator's folder itself has that of another operator's rotation.
const STATE_FILE: &str = "rotation.json";
const NEW_KEYS: &str = "new";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum RotationStage {
    /// All services accept the new CA, too.
    Trust,
    /// The new CA signs all certificates, and its key encrypts the secrets.
    Switch,
    /// The old CA and the old password are refused.
    Revoke,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Rotation {
    /// The operator's folder.
    #[serde(skip)]
    dir: PathBuf,
    pub stage: RotationStage,
    /// With the time of their creation, since the owner of the old keys could create others of the same name.
    pub kept_tokens: Vec<TokenInfo>,
    /// When the other tokens were revoked.
    pub ended_at: Option<Timestamp>,
}

impl Rotation {
    /// Creates the new keys, and copies the old ones.
    ///
    /// # Errors
    /// The folder cannot be written to.
    pub fn begin(old: &OperatorDir, kept_tokens: Vec<TokenInfo>) -> Result<Self, OperatorDirError> {
        let folder = old.dir.join(FOLDER);
        make_folder(&folder.join(NEW_KEYS))?;
        old.authority.create_successor(&folder.join(NEW_KEYS))?;
        old.credential.with_new_password().write(&credential_file(&folder.join(NEW_KEYS)))?;
        write_public(&folder.join("ca.crt"), old.certificate_pem().as_bytes())?;
        if old.authority.has_key() {
            copy_secret("ca.key", &old.dir, &folder)?;
        }
        if let Some(key) = old.secrets_key() {
            write_secret(&folder.join(SECRETS_KEY_FILE), key.expose().as_bytes())?;
        }
        let rotation =
            Self { dir: old.dir.clone(), stage: RotationStage::Trust, kept_tokens, ended_at: None };
        rotation.save().map(|()| rotation)
    }

    pub fn is_unfinished(dir: &Path) -> bool {
        dir.join(FOLDER).join(STATE_FILE).exists()
    }

    /// # Errors
    /// Its file is damaged.
    pub fn unfinished(dir: &Path) -> Result<Option<Self>, OperatorDirError> {
        Self::is_unfinished(dir).then(|| Self::read(dir, &dir.join(FOLDER))).transpose()
    }

    fn read(dir: &Path, folder: &Path) -> Result<Self, OperatorDirError> {
        let path = folder.join(STATE_FILE);
        let stored: Self = serde_json::from_str(read_secret(&path)?.expose())
            .map_err(|error| malformed(&path, &error))?;
        Ok(Self { dir: dir.to_owned(), ..stored })
    }

    /// # Errors
    /// The folder cannot be written to.
    pub fn save(&self) -> Result<(), OperatorDirError> {
        self.write(&self.dir.join(FOLDER))
    }

    fn write(&self, folder: &Path) -> Result<(), OperatorDirError> {
        let path = folder.join(STATE_FILE);
        Ok(write_secret(
            &path,
            &serde_json::to_vec(self).map_err(|error| malformed(&path, &error))?,
        )?)
    }

    /// Gives the operator's folder the files of the current stage.
    ///
    /// # Errors
    /// A key is missing, or the folder cannot be written to.
    pub fn prepare(&self) -> Result<(), OperatorDirError> {
        let (dir, new_keys) = (&self.dir, self.dir.join(FOLDER).join(NEW_KEYS));
        let (old, new) = (Authority::load(&dir.join(FOLDER))?, Authority::load(&new_keys)?);
        let (old, new) = (old.certificate_pem(), new.certificate_pem());
        let trust = |roots: &[&str]| write_public(&dir.join("ca.crt"), roots.concat().as_bytes());
        match self.stage {
            RotationStage::Trust => trust(&[old, new])?,
            RotationStage::Switch => {
                // A folder without the key stays readable, unlike one with the key of another root.
                for path in ["ca.key", SECRETS_KEY_FILE].map(|name| dir.join(name)) {
                    removed(&path, std::fs::remove_file(&path))?;
                }
                trust(&[new, old])?;
                copy_secret("ca.key", &new_keys, dir)?;
            }
            RotationStage::Revoke => {
                trust(&[new])?;
                copy_secret("admin.yml", &new_keys, dir)?;
            }
        }
        Ok(())
    }

    /// Returns the folder with the old keys.
    ///
    /// # Errors
    /// The folder cannot be written to.
    pub fn finish(mut self) -> Result<PathBuf, OperatorDirError> {
        let now = *self.ended_at.insert(Timestamp::now());
        self.save()?;
        let (path, replaced) = (
            self.dir.join(FOLDER),
            self.dir.join(format!("{REPLACED_PREFIX}{}", now.strftime("%Y%m%dT%H%M%SZ"))),
        );
        std::fs::rename(&path, &replaced)
            .map_err(|source| OperatorDirError::Move { path, source })?;
        removed(&replaced, std::fs::remove_dir_all(replaced.join(NEW_KEYS))).map(|()| replaced)
    }

    /// For the hosts, from which other operators learn it: the rotation in `dir`, if it is revoking the old keys.
    pub(crate) fn ending(dir: &Path) -> Option<Self> {
        let own = Self::unfinished(dir).ok()??;
        (own.stage == RotationStage::Revoke).then(|| Self {
            dir: PathBuf::new(),
            ended_at: Some(Timestamp::now()),
            ..own
        })
    }

    /// Follows `mesoform adopt`. `last` is the rotation that the hosts know.
    pub(crate) fn adopt(dir: &Path, last: Option<&Self>) -> Result<(), OperatorDirError> {
        // Its CA has signed nothing, and may not be newer than that of another operator.
        if Self::unfinished(dir)?.is_some_and(|it| it.stage == RotationStage::Trust) {
            removed(dir, std::fs::remove_dir_all(dir.join(FOLDER)))?;
        }
        last.map_or(Ok(()), |last| last.write(dir))
    }

    /// The last completed rotation that the operator's folder `dir` knows.
    pub fn last(dir: &Path) -> Option<Self> {
        replaced_folders(dir)
            .chain([dir.to_owned()])
            .flat_map(|folder| Self::read(dir, &folder))
            .max_by_key(|it| it.ended_at)
    }

    pub fn revokes(&self, token: &TokenInfo) -> bool {
        !self.kept_tokens.contains(token)
            && self.ended_at.is_none_or(|end| token.created.as_second() < end.as_second())
    }
}

impl OperatorDir {
    /// The keys of secrets in earlier backups, one on each line.
    pub(crate) fn former_secrets_keys(&self) -> Option<Secret> {
        let key = |folder: PathBuf| {
            read_secret(&folder.join(SECRETS_KEY_FILE))
                .ok()
                .or_else(|| Authority::load(&folder).ok()?.secrets_key())
        };
        let mut lines = Vec::from_iter(
            replaced_folders(&self.dir).filter_map(key).map(|key| format!("{}\n", key.expose())),
        );
        lines.sort();
        (!lines.is_empty()).then(|| Secret::new(lines.concat()))
    }
}

fn replaced_folders(dir: &Path) -> impl Iterator<Item = PathBuf> {
    let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
    entries
        .filter(|it| it.file_name().to_string_lossy().starts_with(REPLACED_PREFIX))
        .map(|it| it.path())
}

fn copy_secret(name: &str, from: &Path, to: &Path) -> Result<(), IdentityError> {
    write_secret(&to.join(name), read_secret(&from.join(name))?.expose().as_bytes())
}

fn removed(path: &Path, result: io::Result<()>) -> Result<(), OperatorDirError> {
    match result {
        Err(source) if source.kind() != ErrorKind::NotFound => {
            Err(IdentityError::Write { path: path.to_owned(), source }.into())
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use mesoform_identity::{Identity, Root};
    use mesoform_settings::PkiPaths;

    #[test]
    fn each_stage_can_be_repeated_and_the_old_key_of_secrets_is_kept() {
        let dir = tempfile::tempdir().unwrap();
        let open = || OperatorDir::open_or_create(dir.path(), "shop").unwrap();
        let old = open();
        Rotation::begin(&old, Vec::new()).unwrap();
        for (stage, generations) in [
            (RotationStage::Trust, &[0, 1][..]),
            (RotationStage::Switch, &[1, 0]),
            (RotationStage::Revoke, &[1]),
        ] {
            for _ in 0..2 {
                Rotation { stage, ..Rotation::unfinished(dir.path()).unwrap().unwrap() }
                    .prepare()
                    .unwrap();
                let now = open();
                assert_eq!(
                    Vec::from_iter(Root::all(now.certificate_pem()).iter().map(|it| it.generation)),
                    generations
                );
                assert_eq!(
                    now.credential.line() != old.credential.line(),
                    stage == RotationStage::Revoke
                );
                let pki = PkiPaths::in_dir(dir.path(), "operator");
                let identity = Identity::load(&pki).unwrap();
                assert_eq!(
                    identity.ca_fingerprint(),
                    old.fingerprint(),
                    "an external etcd knows this owner"
                );
                assert_eq!(identity.trusts_only(&pki.ca), stage == RotationStage::Revoke);
            }
        }
        Rotation::unfinished(dir.path()).unwrap().unwrap().finish().unwrap();
        assert_eq!(
            open().former_secrets_keys().unwrap().expose().trim(),
            old.secrets_key().unwrap().expose()
        );
        assert_ne!(open().secrets_key(), old.secrets_key());
    }
}
