//! Credentials for a running cluster, from the files of one of its masters.

use super::{
    AdminCredential, OperatorDir, OperatorDirError, REPLACED_PREFIX, SECRETS_KEY_FILE,
    credential_file, make_folder, malformed, rotation,
};
use jiff::Timestamp;
use mesoform_identity::{
    Authority, CaInfo, IdentityError, Secret, inspect, inspect_ca_file, lock_folder,
};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Files of a master's host, read over SSH by an operator without the key of the root CA.
#[derive(Debug)]
pub(crate) struct MasterFiles {
    /// Certificate of the root CA.
    pub ca_pem: String,
    /// Certificate and key of the master's own CA.
    pub master_ca_pem: String,
    pub master_ca_key: Secret,
    /// The line `user:salt:hash` from the master's credentials file; `None` if the APIs need no
    /// password, or if the file was not read.
    pub credentials: Option<String>,
    /// `None` if the file was not read, or an earlier version has set the host up.
    pub secrets_key: Option<Secret>,
}

impl MasterFiles {
    /// Returns an authority that signs with the master's CA. The root CA `ca_pem` must have signed
    /// the master's CA.
    fn authority(&self, ca_pem: &str) -> Result<Authority, OperatorDirError> {
        let authority =
            Authority::with_master_ca(ca_pem, &self.master_ca_pem, &self.master_ca_key)?;
        // A certificate cannot outlive the CA that signed it.
        let expires_at = inspect(&self.master_ca_pem, ca_pem)?.not_after;
        if expires_at <= Timestamp::now() {
            return Err(OperatorDirError::MasterCaExpired(expires_at));
        }
        Ok(authority)
    }
}

impl OperatorDir {
    /// Writes credentials for a running cluster into `dir`: an operator certificate, signed by the
    /// CA of a master, and the hosts' credentials line or a new password. The cluster's `ca.key` is
    /// kept if it is there. Files of another cluster are moved to a subfolder, whose path is
    /// returned.
    ///
    /// # Errors
    /// The files in `files` do not belong together, or the folder cannot be written to.
    pub(crate) fn adopt(
        dir: &Path,
        cluster: &str,
        files: &MasterFiles,
        new_password: bool,
    ) -> Result<(Self, Option<PathBuf>), OperatorDirError> {
        let signer = files.authority(&files.ca_pem)?;
        make_folder(dir)?;
        let lock = lock_folder(dir)?;
        let is_same = |old: CaInfo| old.fingerprint == signer.fingerprint();
        let is_foreign =
            Self::exists(dir) && !inspect_ca_file(&dir.join("ca.crt")).is_ok_and(is_same);
        let replaced = is_foreign.then(|| move_aside(dir)).transpose()?;
        let file = credential_file(dir);
        let existing = AdminCredential::load(&file).ok().flatten();
        let credential = match &files.credentials {
            _ if new_password => AdminCredential::generate(),
            Some(line) => match existing.filter(|existing| existing.line().trim() == line.trim()) {
                Some(existing) => existing,
                None => AdminCredential::of_line(line).map_err(|e| malformed(&file, &e))?,
            },
            None => existing.unwrap_or_else(AdminCredential::generate),
        };
        credential.write(&file)?;
        if let Some(key) = &files.secrets_key {
            let path = dir.join(SECRETS_KEY_FILE);
            mesoform_files::write_durable(&path, key.expose().as_bytes(), 0o600)
                .map_err(|source| IdentityError::Write { path, source })?;
        }
        // This writes `ca.crt` and comes last: from then on, the folder belongs to this cluster.
        signer.issue_operator(dir)?;
        mesoform_identity::write_public(&dir.join("ca.crt"), files.ca_pem.as_bytes())?;
        drop(lock);
        Ok((Self::read(dir, cluster)?, replaced))
    }

    /// Returns a copy that signs with the CA of a master. Renews the operator's certificate if that
    /// is due.
    ///
    /// # Errors
    /// The files in `files` do not belong together or have expired, or the folder cannot be written
    /// to.
    pub(crate) fn with_master_ca(&self, files: &MasterFiles) -> Result<Self, OperatorDirError> {
        let authority = files.authority(self.certificate_pem())?;
        authority.issue_operator(&self.dir)?;
        let (dir, credential) = (self.dir.clone(), self.credential.clone());
        Ok(Self { dir, authority: Arc::new(authority), credential, is_new: self.is_new })
    }
}

/// Moves the CA, certificates and password of another cluster to a new subfolder, and returns its
/// path.
fn move_aside(dir: &Path) -> Result<PathBuf, OperatorDirError> {
    let now = Timestamp::now().strftime("%Y%m%dT%H%M%SZ");
    let backup_dir = dir.join(format!("{REPLACED_PREFIX}{now}"));
    make_folder(&backup_dir)?;
    // `ca.crt` is moved last: until then, the folder belongs to the other cluster, and a new
    // attempt moves the rest.
    for name in [
        rotation::FOLDER,
        "admin.yml",
        SECRETS_KEY_FILE,
        "operator.crt",
        "operator.key",
        "ca.key",
        "ca.crt",
    ] {
        let path = dir.join(name);
        match std::fs::rename(&path, backup_dir.join(name)) {
            Err(source) if source.kind() != ErrorKind::NotFound => {
                return Err(OperatorDirError::Move { path, source });
            }
            _ => {}
        }
    }
    Ok(backup_dir)
}

#[cfg(test)]
mod tests {
    use super::*;
    use mesoform_identity::{CertificateSpec, KeyRequest, Role};
    use std::time::Duration;

    /// Values of `new_password`.
    const NEW_PASSWORD: bool = true;
    const KEEP_PASSWORD: bool = false;

    /// The files on the host of a master in the cluster of `operator_dir`.
    fn master_files(operator_dir: &OperatorDir) -> MasterFiles {
        master_files_with(operator_dir, CertificateSpec::new(Role::Issuer, "h1"))
    }

    /// Same as [`master_files`], but issues the master's CA certificate with `grant`.
    fn master_files_with(operator_dir: &OperatorDir, grant: CertificateSpec) -> MasterFiles {
        let request = KeyRequest::generate().unwrap();
        MasterFiles {
            ca_pem: operator_dir.authority.certificate_pem().to_owned(),
            master_ca_pem: operator_dir.authority.sign(&request.csr_pem, &grant).unwrap(),
            secrets_key: None,
            master_ca_key: request.key_pem,
            credentials: Some(operator_dir.credential.line()),
        }
    }

    #[test]
    fn adopted_folder_has_no_root_key() {
        let [first, second] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let created = OperatorDir::open_or_create(first.path(), "c").unwrap();
        let (adopted, replaced) =
            OperatorDir::adopt(second.path(), "c", &master_files(&created), KEEP_PASSWORD).unwrap();
        assert_eq!(replaced, None);
        for operator_dir in [adopted, OperatorDir::open_or_create(second.path(), "c").unwrap()] {
            assert_eq!(operator_dir.certificate_pem(), created.certificate_pem());
            assert_eq!(operator_dir.credential.line(), created.credential.line());
            assert!(
                operator_dir.credential.password.is_none() && !operator_dir.authority.has_key()
            );
        }
        assert!(
            !second.path().join("ca.key").exists() && !second.path().join("issuer.key").exists()
        );
        let (changed, _) =
            OperatorDir::adopt(second.path(), "c", &master_files(&created), NEW_PASSWORD).unwrap();
        assert!(changed.credential.password.is_some());
        // Adopting into the folder that created the cluster keeps the CA's key and the password.
        let (same, _) =
            OperatorDir::adopt(first.path(), "c", &master_files(&created), KEEP_PASSWORD).unwrap();
        assert!(same.authority.has_key() && same.credential.password.is_some());
    }

    #[test]
    fn expired_master_ca_is_refused() {
        let [first, second] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let created = OperatorDir::open_or_create(first.path(), "c").unwrap();
        let expired = CertificateSpec {
            lifetime: Duration::ZERO,
            ..CertificateSpec::new(Role::Issuer, "h1")
        };
        let files = master_files_with(&created, expired);
        let error =
            OperatorDir::adopt(second.path(), "c", &files, KEEP_PASSWORD).unwrap_err().to_string();
        assert!(error.contains("on the machine that has the key"), "{error}");
        assert!(!OperatorDir::exists(second.path()));
        assert!(matches!(
            created.with_master_ca(&files),
            Err(OperatorDirError::MasterCaExpired(_))
        ));
    }

    #[test]
    fn files_of_another_cluster_are_moved_aside() {
        let [first, second] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let created = OperatorDir::open_or_create(first.path(), "c").unwrap();
        OperatorDir::open_or_create(second.path(), "c").unwrap();
        let (adopted, replaced) =
            OperatorDir::adopt(second.path(), "c", &master_files(&created), KEEP_PASSWORD).unwrap();
        assert_eq!(adopted.authority.fingerprint(), created.authority.fingerprint());
        assert!(!adopted.authority.has_key());
        assert!(replaced.unwrap().join("ca.key").exists());
    }
}
