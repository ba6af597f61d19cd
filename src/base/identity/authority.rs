use crate::Root;
use crate::grant::random_serial;
use crate::key_request::verified_key;
use crate::peer::{CA_NAME_PREFIX, check_cluster, cluster_of};
use crate::{
    ApprovedRequest, CertificateSpec, IdentityError, JoinClaims, KeyRequest, MasterCa, Result,
    Role, Secret, files, inspect, write_public, write_secret, x509,
};
use jiff::{SignedDuration, Timestamp};
use mesoform_settings::PkiPaths;
use nix::fcntl::{Flock, FlockArg};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, KeyUsagePurpose};
use std::fs::{DirBuilder, File};
use std::io::ErrorKind;
use std::net::IpAddr;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

/// Ten years.
const CA_LIFETIME: Duration = Duration::from_secs(3652 * 24 * 3600);

/// The cluster's root CA on the operator's machine, and the key that signs certificates, if there is one.
#[derive(Debug)]
pub struct Authority {
    cluster: String,
    pem: String,
    fingerprint: String,
    /// When the root certificate expires. No certificate that it signs is valid longer.
    not_after: SystemTime,
    signer: Signer,
    paths: CaPaths,
}

/// The CA that signs the cluster's certificates.
#[derive(Debug)]
enum Signer {
    Root {
        key_pem: Secret,
        issuer: Box<Issuer<'static, KeyPair>>,
    },
    /// The intermediate CA of a master. An operator without the root's key signs with this CA.
    Master(Box<MasterCa>),
    /// There is no key, so nothing can be signed.
    Unavailable,
}

impl Authority {
    /// Creates a new root for `cluster`, in memory only.
    ///
    /// # Errors
    /// The name is invalid, or the system's random number generator failed.
    pub fn create(cluster: &str) -> Result<Self> {
        let key_pem = KeyRequest::generate()?.key_pem;
        let pem = self_signed(cluster, &key_pem, None)?;
        Self::from_pem(pem, Some(key_pem), CaPaths::without_dir())
    }

    /// Reads the root in `dir` (`ca.crt`, `ca.key`), or creates it. `dir` is created with mode 0700. Two
    /// processes that call this at the same time get the same root.
    ///
    /// # Errors
    /// The folder contains another cluster's root, or a file is unusable.
    pub fn load_or_create(dir: &Path, cluster: &str) -> Result<Self> {
        check_cluster(cluster)?;
        DirBuilder::new().recursive(true).mode(0o700).create(dir).map_err(write_error(dir))?;
        let _lock = lock_folder(dir)?;
        let paths = CaPaths::in_dir(dir);
        if is_missing(&paths.cert) {
            paths.create(cluster)?;
        }
        Self::load_for_cluster(dir, cluster)
    }

    /// Like [`Authority::load`], but also checks that this is the root of `cluster`.
    ///
    /// # Errors
    /// The root belongs to another cluster; see also [`Authority::load`].
    pub fn load_for_cluster(dir: &Path, cluster: &str) -> Result<Self> {
        let authority = Self::load(dir)?;
        if authority.cluster != cluster {
            let (found, wanted) = (authority.cluster, cluster.to_owned());
            return Err(IdentityError::OtherCluster {
                path: CaPaths::in_dir(dir).cert,
                found,
                wanted,
            });
        }
        Ok(authority)
    }

    /// Reads the root CA in `dir`. If `ca.key` is missing, the returned authority cannot sign.
    ///
    /// # Errors
    /// The certificate is missing, a file is malformed, or other users can read the key.
    pub fn load(dir: &Path) -> Result<Self> {
        let paths = CaPaths::in_dir(dir);
        let pem = files::read_text(&paths.cert)?;
        let key = paths.key.exists().then(|| files::read_secret(&paths.key)).transpose()?;
        Self::from_pem(pem, key, paths)
    }

    /// Creates the authority for an operator who has the root certificate `pem`, but not its key.
    /// The CA of a master (`chain_pem`, `key_pem`) signs instead of the root.
    ///
    /// # Errors
    /// The root has not signed the master's CA, or the key does not belong to that CA.
    pub fn with_master_ca(pem: &str, chain_pem: &str, key_pem: &Secret) -> Result<Self> {
        let root = Self::from_pem(pem.to_owned(), None, CaPaths::without_dir())?;
        let master = MasterCa::from_pem(chain_pem, key_pem, pem)?;
        Ok(Self { signer: Signer::Master(Box::new(master)), ..root })
    }

    fn from_pem(pem: String, key_pem: Option<Secret>, paths: CaPaths) -> Result<Self> {
        let input = paths.cert.display().to_string();
        let malformed = |cause: String| IdentityError::Malformed { input: input.clone(), cause };
        let der = x509::first_certificate(&pem, &input)?;
        let cert = x509::parse(&der)?;
        let signer = match key_pem {
            Some(key_pem) => {
                let key =
                    KeyPair::from_pem(key_pem.expose()).map_err(|e| malformed(e.to_string()))?;
                if cert.public_key().subject_public_key.data != key.public_key_raw() {
                    return Err(malformed("the key belongs to another certificate".into()));
                }
                let issuer = Issuer::from_ca_cert_der(&der, key);
                let issuer = Box::new(issuer.map_err(|e| malformed(e.to_string()))?);
                Signer::Root { key_pem, issuer }
            }
            None => Signer::Unavailable,
        };
        let not_after = cert.validity().not_after.timestamp();
        Ok(Self {
            cluster: cluster_of(&cert)
                .ok_or_else(|| malformed("it is not a mesoform CA".into()))?,
            not_after: SystemTime::UNIX_EPOCH
                + Duration::from_secs(not_after.try_into().unwrap_or(0)),
            fingerprint: x509::fingerprint(&der),
            signer,
            paths,
            pem,
        })
    }

    /// Writes `ca.crt` and `ca.key` of a root that replaces this one into the folder `dir`.
    ///
    /// # Errors
    /// A file cannot be written.
    pub fn create_successor(&self, dir: &Path) -> Result<()> {
        let newest = Root::all(&self.pem).into_iter().max_by_key(|root| root.generation);
        let (paths, key) = (CaPaths::in_dir(dir), KeyRequest::generate()?.key_pem);
        write_secret(&paths.key, key.expose().as_bytes())?;
        write_public(&paths.cert, self_signed(&self.cluster, &key, newest.as_ref())?.as_bytes())
    }

    /// Whether the root's key is available.
    pub fn has_key(&self) -> bool {
        matches!(self.signer, Signer::Root { .. })
    }

    /// Whether there is a key that can sign the certificates of hosts: that of the root, or of a master's CA.
    pub fn can_sign(&self) -> bool {
        !matches!(self.signer, Signer::Unavailable)
    }

    fn key_missing(&self) -> IdentityError {
        IdentityError::KeyMissing { key: self.paths.key.clone() }
    }

    /// The root's certificate, PEM.
    pub fn certificate_pem(&self) -> &str {
        &self.pem
    }

    pub fn cluster(&self) -> &str {
        &self.cluster
    }

    /// SHA-256 of the root certificate's DER, hex.
    pub fn fingerprint(&self) -> String {
        self.fingerprint.clone()
    }

    /// Signs a certificate with the content of `grant` and the public key of the request `csr_pem`, whose
    /// signature is verified. Returns the certificate chain (PEM).
    ///
    /// # Errors
    /// The request is malformed, not signed with its own key or not P-256; a name is invalid; or the root's key
    /// is missing.
    pub fn sign(&self, csr_pem: &str, grant: &CertificateSpec) -> Result<String> {
        self.sign_approved(&ApprovedRequest { key: verified_key(csr_pem)?, grant: grant.clone() })
    }

    /// Signs an approved request. Returns the certificate chain (PEM).
    ///
    /// # Errors
    /// A name for the certificate is invalid, or the root's key is missing.
    pub fn sign_approved(&self, approved: &ApprovedRequest) -> Result<String> {
        match &self.signer {
            Signer::Root { issuer, .. } => {
                let params = approved.grant.params(&self.cluster, self.not_after)?;
                let signed = params.signed_by(&approved.key, issuer);
                signed.map(|cert| cert.pem()).map_err(IdentityError::creation_failed)
            }
            // A master's CA cannot sign another CA.
            Signer::Master(ca) if approved.grant.role != Role::Issuer => {
                ca.sign(approved, Timestamp::now())
            }
            Signer::Master(_) | Signer::Unavailable => Err(self.key_missing()),
        }
    }

    /// The key that encrypts the secrets of apps. It follows from the root's key, so the operator has nothing more to save.
    pub fn secrets_key(&self) -> Option<Secret> {
        let Signer::Root { key_pem, .. } = &self.signer else { return None };
        let text = Secret::new(key_pem.expose().split_whitespace().collect::<String>());
        let key = ring::hmac::Key::new(ring::hmac::HMAC_SHA256, text.expose().as_bytes());
        Some(Secret::new(hex::encode(ring::hmac::sign(&key, b"mesoform secrets"))))
    }

    /// Creates the join token for `claims`. Anyone who has the token can use it.
    ///
    /// # Errors
    /// The root's key is missing, or the system's random number generator failed.
    pub fn sign_join_token(&self, claims: &JoinClaims) -> Result<Secret> {
        match &self.signer {
            Signer::Root { key_pem, .. } => claims.signed(key_pem),
            _ => Err(self.key_missing()),
        }
    }

    /// Creates the server certificate of `mesoform serve` in `dir`: `ca.crt`, `enroller.crt` and
    /// `enroller.key`. Each call creates a new key and certificate. `dns` and `ips` are the
    /// server's names and addresses.
    ///
    /// # Errors
    /// A name is invalid, or a file cannot be written.
    pub fn issue_join_server_certificate(
        &self,
        dir: &Path,
        dns: Vec<String>,
        ips: Vec<IpAddr>,
    ) -> Result<PkiPaths> {
        self.issue(
            dir,
            &CertificateSpec { dns, ips, ..CertificateSpec::new(Role::Enroller, "operator") },
        )
    }

    /// Creates a key and a certificate in `dir`: `ca.crt`, `ROLE.crt` and `ROLE.key`.
    ///
    /// # Errors
    /// A name in `grant` is invalid, or a file cannot be written.
    pub fn issue(&self, dir: &Path, grant: &CertificateSpec) -> Result<PkiPaths> {
        let paths = PkiPaths::in_dir(dir, grant.role.as_str());
        let request = KeyRequest::generate()?;
        let chain = self.sign(&request.csr_pem, grant)?;
        if !files::read_text(&paths.ca).is_ok_and(|pem| pem == self.pem) {
            write_public(&paths.ca, self.pem.as_bytes())?;
        }
        write_secret(&paths.key, request.key_pem.expose().as_bytes())?;
        write_public(&paths.cert, chain.as_bytes())?;
        Ok(paths)
    }

    /// The operator's own certificate in `dir`: `ca.crt`, `operator.crt` and `operator.key`. It is created again if it
    /// is missing, was signed by another root, or has less than half its lifetime left. Without a CA that can sign, the
    /// files stay as they are.
    ///
    /// # Errors
    /// A file cannot be written.
    pub fn issue_operator(&self, dir: &Path) -> Result<PkiPaths> {
        let paths = PkiPaths::in_dir(dir, Role::Operator.as_str());
        if !self.can_sign() || self.has_valid_operator_certificate(dir) {
            return Ok(paths);
        }
        self.issue(dir, &CertificateSpec::new(Role::Operator, "operator"))
    }

    /// Whether the operator's certificate in `dir` is usable, and has more than half its lifetime left.
    pub fn has_valid_operator_certificate(&self, dir: &Path) -> bool {
        let paths = PkiPaths::in_dir(dir, Role::Operator.as_str());
        let half_lifetime = SignedDuration::try_from(crate::LIFETIME / 2).unwrap_or_default();
        let has_time_left = files::read_text(&paths.cert)
            .and_then(|pem| inspect(&pem, &self.pem))
            .is_ok_and(|info| info.not_after > Timestamp::now() + half_lifetime);
        // Loading also checks the key, and `ca.crt` in `dir`.
        has_time_left && crate::Identity::load(&paths).is_ok_and(|id| id.role() == Role::Operator)
    }
}

#[derive(Debug, Clone)]
struct CaPaths {
    cert: PathBuf,
    key: PathBuf,
}

impl CaPaths {
    /// Only the names of the files, for errors about a root that was not read from a folder.
    fn without_dir() -> Self {
        Self::in_dir(Path::new(""))
    }

    fn in_dir(dir: &Path) -> Self {
        Self { cert: dir.join("ca.crt"), key: dir.join("ca.key") }
    }

    /// Creates the key and the certificate of a new root. Writes the key first, so that a crash
    /// cannot leave a certificate without its key. Reuses the key of an interrupted run.
    fn create(&self, cluster: &str) -> Result<()> {
        if is_missing(&self.key) {
            let key = KeyRequest::generate()?.key_pem;
            write_secret(&self.key, key.expose().as_bytes())?;
        }
        let pem = self_signed(cluster, &files::read_secret(&self.key)?, None)?;
        write_public(&self.cert, pem.as_bytes())
    }
}

/// Whether there is nothing at `path`. A dangling symlink counts as present: it may point to an
/// unmounted volume, and must not be replaced by a new root CA.
fn is_missing(path: &Path) -> bool {
    path.symlink_metadata().is_err_and(|error| error.kind() == ErrorKind::NotFound)
}

fn self_signed(cluster: &str, key_pem: &Secret, predecessor: Option<&Root>) -> Result<String> {
    check_cluster(cluster)?;
    let key = KeyPair::from_pem(key_pem.expose()).map_err(IdentityError::creation_failed)?;
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, format!("{CA_NAME_PREFIX}{cluster}"));
    if let Some(root) = predecessor {
        params.distinguished_name.push(DnType::OrganizationName, &root.origin);
        params
            .distinguished_name
            .push(DnType::OrganizationalUnitName, root.generation.saturating_add(1).to_string());
    }
    // The path length of 1 allows one intermediate CA below the root: a master's CA.
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(1));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params.serial_number = Some(random_serial()?);
    let now = SystemTime::now();
    params.not_before = (now - crate::BACKDATE).into();
    params.not_after = (now + CA_LIFETIME).into();
    params.self_signed(&key).map(|cert| cert.pem()).map_err(IdentityError::creation_failed)
}

/// An exclusive lock on a folder, released when dropped.
#[derive(Debug)]
pub struct FolderLock(#[expect(dead_code, reason = "held, not read")] Flock<File>);

/// Locks `dir`. Waits while another process has locked it.
///
/// # Errors
/// The folder does not exist, or cannot be locked.
pub fn lock_folder(dir: &Path) -> Result<FolderLock> {
    let folder = File::open(dir).map_err(write_error(dir))?;
    let lock = Flock::lock(folder, FlockArg::LockExclusive);
    lock.map(FolderLock).map_err(|(_, e)| write_error(dir)(e.into()))
}

fn write_error(path: &Path) -> impl FnOnce(std::io::Error) -> IdentityError {
    let path = path.to_owned();
    move |source| IdentityError::Write { path, source }
}
