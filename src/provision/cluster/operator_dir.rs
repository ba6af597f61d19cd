//! The operator's folder of a cluster, `.mesoform/<cluster>/`, with the root CA and the admin
//! credentials.

mod credential;
mod master_files;
mod rotation;

pub use credential::AdminCredential;
pub(crate) use master_files::MasterFiles;
pub use rotation::{Rotation, RotationStage};

use crate::report::CertificateView;
use jiff::Timestamp;
use mesoform_identity::{Authority, IdentityError, Role, Secret, lock_folder};
use std::fs::DirBuilder;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use thiserror::Error;

/// The operator's folder cannot be used.
#[derive(Debug, Error)]
pub enum OperatorDirError {
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error(
        "{}: {cause}; correct the file, or delete it and run `mesoform adopt` to get new \
         credentials from the cluster",
        path.display()
    )]
    Malformed { path: PathBuf, cause: String },
    #[error("{}: cannot move the file: {source}", path.display())]
    Move { path: PathBuf, source: std::io::Error },
    #[error(
        "the CA of this master expired on {}; run `mesoform up` on the machine that has the key of \
         the cluster's CA (ca.key)",
        .0.strftime("%Y-%m-%d")
    )]
    MasterCaExpired(Timestamp),
}

/// The operator's folder of a cluster, with its credentials.
#[derive(Debug)]
pub struct OperatorDir {
    pub dir: PathBuf,
    pub authority: Arc<Authority>,
    pub credential: AdminCredential,
    /// Whether the folder has no CA yet. `authority` is then a placeholder in memory.
    is_new: bool,
}

/// Prefix of the folders with keys that `mesoform adopt` or `mesoform rotate` has replaced.
const REPLACED_PREFIX: &str = "replaced-";
const SECRETS_KEY_FILE: &str = "secrets.key";
/// Placeholder for the CA's fingerprint and certificate until the first `up` creates the CA.
pub(crate) const PLACEHOLDER: &str = "(created by the first `mesoform up`)";
const PLACEHOLDER_LINE: &str = "(created by the first `mesoform up`)\n";

impl OperatorDir {
    /// Opens the folder, and creates it if needed.
    ///
    /// # Errors
    /// The folder belongs to another cluster, or its files are not valid.
    pub fn open_or_create(dir: &Path, cluster: &str) -> Result<Self, OperatorDirError> {
        make_folder(dir)?;
        let authority = Arc::new(Authority::load_or_create(dir, cluster)?);
        // Two simultaneous first runs must not create two passwords. `Authority::load_or_create`
        // takes the same lock to create the CA.
        let _lock = lock_folder(dir)?;
        let credential = AdminCredential::load_or_create(&credential_file(dir))?;
        authority.issue_operator(dir)?;
        Ok(Self { dir: dir.to_owned(), authority, credential, is_new: false })
    }

    /// Opens the folder without changing it. Missing parts are created in memory only.
    ///
    /// # Errors
    /// The folder belongs to another cluster, or its files are not valid.
    pub fn read(dir: &Path, cluster: &str) -> Result<Self, OperatorDirError> {
        let is_new = !Self::exists(dir);
        let authority = if !is_new {
            Authority::load_for_cluster(dir, cluster)?
        } else {
            Authority::create(cluster)?
        };
        let credential = AdminCredential::load(&credential_file(dir))?;
        let credential = credential.unwrap_or_else(AdminCredential::generate);
        Ok(Self { dir: dir.to_owned(), authority: Arc::new(authority), credential, is_new })
    }

    /// Whether the operator's certificate is missing or has to be renewed.
    pub fn is_renewal_due(&self) -> bool {
        !self.authority.has_valid_operator_certificate(&self.dir)
    }

    /// Creates a temporary CA and password in memory for `mesoform adopt`, which writes the real
    /// credentials into the folder later.
    ///
    /// # Errors
    /// The system's random number generator failed.
    pub fn placeholder(dir: &Path, cluster: &str) -> Result<Self, OperatorDirError> {
        let (authority, credential) =
            (Arc::new(Authority::create(cluster)?), AdminCredential::generate());
        Ok(Self { dir: dir.to_owned(), authority, credential, is_new: true })
    }

    /// Whether the folder had no CA when it was read.
    pub(crate) fn is_new(&self) -> bool {
        self.is_new
    }

    /// Certificate of the root CA, or a placeholder before the first `up`.
    pub fn certificate_pem(&self) -> &str {
        if self.is_new { PLACEHOLDER_LINE } else { self.authority.certificate_pem() }
    }

    /// Fingerprint of the root CA, or a placeholder before the first `up`.
    pub fn fingerprint(&self) -> String {
        if self.is_new { PLACEHOLDER.to_owned() } else { self.authority.fingerprint() }
    }

    /// Returns the operator's certificate and the root CA's certificate, omitting any that is missing.
    pub fn certificates(&self) -> Vec<CertificateView> {
        let operator = CertificateView::of_role(&self.dir, Role::Operator);
        let both = [operator, CertificateView::of_ca(&self.dir)];
        both.into_iter().filter(|view| view.path.exists()).collect()
    }

    /// The key for the secrets of apps. Without `ca.key`, it is the one that `adopt` has found.
    pub fn secrets_key(&self) -> Option<Secret> {
        self.authority.secrets_key().or_else(|| {
            std::fs::read_to_string(self.dir.join(SECRETS_KEY_FILE)).ok().map(Secret::new)
        })
    }

    /// Whether `dir` is the folder of a cluster.
    pub fn exists(dir: &Path) -> bool {
        dir.join("ca.crt").exists()
    }
}

fn credential_file(dir: &Path) -> PathBuf {
    dir.join("admin.yml")
}

fn malformed(path: &Path, cause: &dyn std::fmt::Display) -> OperatorDirError {
    OperatorDirError::Malformed { path: path.to_owned(), cause: cause.to_string() }
}

/// Creates a folder for keys, which neither other users nor git can see.
fn make_folder(dir: &Path) -> Result<(), OperatorDirError> {
    let created = DirBuilder::new().recursive(true).mode(0o700).create(dir);
    let hidden = created.and_then(|()| mesoform_files::hide_folder_from_git(dir));
    hidden.map_err(|source| IdentityError::Write { path: dir.to_owned(), source }.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn read_changes_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let folder = dir.path().join(".mesoform/c");
        let operator_dir = OperatorDir::read(&folder, "c").unwrap();
        assert_eq!(operator_dir.certificate_pem(), format!("{}\n", operator_dir.fingerprint()));
        assert_eq!(operator_dir.fingerprint(), PLACEHOLDER);
        assert!(!OperatorDir::exists(&folder));
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);
    }

    #[test]
    fn created_folder_can_be_read() {
        let dir = tempfile::tempdir().unwrap();
        let created = OperatorDir::open_or_create(dir.path(), "c").unwrap();
        for found in
            [OperatorDir::read(dir.path(), "c"), OperatorDir::open_or_create(dir.path(), "c")]
        {
            let found = found.unwrap();
            assert_eq!(found.fingerprint(), created.authority.fingerprint());
            assert_eq!(found.certificate_pem(), created.authority.certificate_pem());
            assert_eq!(found.credential.line(), created.credential.line());
        }
        let roles: Vec<String> = created.certificates().into_iter().map(|view| view.role).collect();
        assert_eq!(roles, ["operator", "ca"]);
        assert!(OperatorDir::read(dir.path(), "other").is_err());
        assert!(
            !format!("{created:?}")
                .contains(created.credential.password.as_ref().unwrap().expose())
        );
    }

    /// The fixtures are folders that these commits wrote, without their keys and passwords. The
    /// fixtures must never be changed.
    #[test]
    fn certificates_written_by_earlier_releases_are_read() {
        let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures");
        for (commit, cluster, fingerprint) in [
            (
                "c2e32be",
                "local",
                "1901f584ae98d773be48a4e8e0c384bb9efde8db58eb745a3496d3c82533471a",
            ),
            (
                "6e12f08e",
                "test",
                "0d080ec7a68ca52deb4a11af4cfe061f3a7398e3a4b7c338ae6af1b374ecd69a",
            ),
        ] {
            let operator_dir = OperatorDir::read(&fixtures.join(commit), cluster).unwrap();
            assert_eq!(operator_dir.fingerprint(), fingerprint);
            let views = operator_dir.certificates();
            let roles: Vec<&str> = views.iter().map(|view| view.role.as_str()).collect();
            assert_eq!(roles, ["operator", "ca"]);
            assert!(views.iter().all(|view| view.error.is_none()), "{views:?}");
        }
    }

    #[test]
    fn concurrent_first_runs_create_one_ca() {
        let dir = tempfile::tempdir().unwrap();
        let first_run = || OperatorDir::open_or_create(dir.path(), "c").unwrap();
        let created: Vec<OperatorDir> = std::thread::scope(|scope| {
            let runs: Vec<_> = (0..8).map(|_| scope.spawn(first_run)).collect();
            runs.into_iter().map(|run| run.join().unwrap()).collect()
        });
        let kept = OperatorDir::read(dir.path(), "c").unwrap();
        for operator_dir in created {
            assert_eq!(operator_dir.credential.line(), kept.credential.line());
            assert_eq!(operator_dir.authority.fingerprint(), kept.authority.fingerprint());
        }
    }
}
