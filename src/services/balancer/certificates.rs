//! Selects the certificate for a TLS handshake. A change applies to the next handshake, and leaves
//! open connections alone.

use arc_swap::ArcSwap;
use jiff::{SignedDuration, Timestamp};
use mesoform_api::monitoring::{Kind, Problem};
use mesoform_tlscert::{ServerCertificate, parse_bundle};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::SystemTime;

const EXPIRY_WARNING: SignedDuration = SignedDuration::from_hours(14 * 24);
/// Browsers show it in their warning.
const SELF_SIGNED_NAME: &str = "no-certificate-yet.invalid";

type ByName = BTreeMap<String, Arc<ServerCertificate>>;

#[derive(Debug, Default)]
pub(crate) struct Certificates {
    of_operator: ArcSwap<ByName>,
    /// Those from the ACME server.
    issued: ArcSwap<ByName>,
    /// For names whose certificate the ACME server has not issued yet.
    self_signed: OnceLock<Arc<ServerCertificate>>,
}

impl Certificates {
    /// The operator's certificate for `host`, if it has not expired.
    pub fn of_operator(&self, host: &str) -> Option<Arc<ServerCertificate>> {
        let now = Timestamp::now();
        self.candidates(host).find(|certificate| certificate.not_after > now)
    }

    fn candidates(&self, host: &str) -> impl Iterator<Item = Arc<ServerCertificate>> + use<> {
        let by_name = self.of_operator.load();
        let wildcard =
            host.split_once('.').and_then(|(_, parent)| by_name.get(&format!("*.{parent}")));
        [by_name.get(host).cloned(), wildcard.cloned()].into_iter().flatten()
    }

    pub fn issued(&self, host: &str) -> Option<Arc<ServerCertificate>> {
        self.issued.load().get(host).cloned()
    }

    /// A proxy in front, such as Cloudflare, may redirect the CA to HTTPS. Its challenge then needs a handshake before
    /// the first certificate exists.
    pub fn add_self_signed(&self) -> Result<(), Box<dyn std::error::Error>> {
        let made = rcgen::generate_simple_self_signed([SELF_SIGNED_NAME.to_owned()])?;
        let certificate =
            ServerCertificate::parse(&(made.signing_key.serialize_pem() + &made.cert.pem()))?;
        self.self_signed.get_or_init(|| Arc::new(certificate));
        Ok(())
    }

    /// Only one task may call this.
    pub fn add_issued(&self, certificates: impl IntoIterator<Item = ServerCertificate>) {
        let mut by_name = ByName::clone(&self.issued.load());
        certificates
            .into_iter()
            .for_each(|certificate| add(&mut by_name, certificate, issue_order));
        self.issued.store(Arc::new(by_name));
    }

    pub fn expiries_of_operator(&self) -> Vec<(String, Timestamp)> {
        self.of_operator.load().iter().map(|(name, it)| (name.clone(), it.not_after)).collect()
    }

    pub fn expiries(&self) -> BTreeMap<String, Timestamp> {
        let mut expiries = BTreeMap::new();
        for (name, certificate) in self.of_operator.load().iter().chain(self.issued.load().iter()) {
            let expiry = expiries.entry(name.clone()).or_insert(certificate.not_after);
            *expiry = certificate.not_after.max(*expiry);
        }
        expiries
    }
}

impl ResolvesServerCert for Certificates {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let host =
            hello.server_name().unwrap_or_default().trim_end_matches('.').to_ascii_lowercase();
        // With a certificate that does not fit, the client can tell its user what is wrong.
        let certificate = self
            .of_operator(&host)
            .or_else(|| self.issued(&host))
            .or_else(|| self.candidates(&host).next())
            .or_else(|| self.of_operator.load().values().next().cloned())
            .or_else(|| self.self_signed.get().cloned())?;
        Some(certificate.key.clone())
    }
}

/// Ranks certificates from the ACME server. The replacement of a revoked one may expire earlier.
pub(crate) fn issue_order(certificate: &ServerCertificate) -> (Timestamp, Timestamp) {
    (certificate.not_before, certificate.not_after)
}

/// Of two certificates for a name, the one with the higher rank stays.
fn add<R: Ord>(
    by_name: &mut ByName,
    certificate: ServerCertificate,
    rank: impl Fn(&ServerCertificate) -> R,
) {
    let certificate = Arc::new(certificate);
    for name in &certificate.names {
        if by_name.get(name).is_none_or(|other| rank(other) <= rank(&certificate)) {
            by_name.insert(name.clone(), certificate.clone());
        }
    }
}

/// The file with the operator's certificates.
#[derive(Debug)]
pub(crate) struct OperatorFile {
    path: PathBuf,
    /// Inode and time of the version that is in use.
    loaded: Option<(u64, SystemTime)>,
}

impl OperatorFile {
    pub fn new(path: PathBuf) -> Self {
        Self { path, loaded: None }
    }

    /// Loads the file if it has changed, and returns its problems. A bad file changes nothing.
    pub fn refresh(&mut self, certificates: &Certificates) -> Vec<Problem> {
        let remedy = "in mesoform_balancer_certificates, and run `mesoform up`";
        let failure = self.load(certificates).err().map(|cause| {
            let cause = format!("{} cannot be used: {cause}", self.path.display());
            Problem::new(
                Kind::BalancerReport,
                "certificates",
                cause,
                format!("check the files {remedy}"),
            )
        });
        let soon = Timestamp::now() + EXPIRY_WARNING;
        let in_use = certificates.of_operator.load();
        let expiring = in_use.iter().filter(|(_, certificate)| certificate.not_after < soon);
        let expiring = expiring.map(|(name, certificate)| {
            let end = certificate.not_after;
            let cause = format!("the certificate for {name} is valid only until {end}");
            Problem::new(
                Kind::BalancerReport,
                &format!("expiry {name}"),
                cause,
                format!("replace it {remedy}"),
            )
        });
        failure.into_iter().chain(expiring).collect()
    }

    fn load(&mut self, certificates: &Certificates) -> Result<(), Box<dyn std::error::Error>> {
        let metadata = self.path.metadata()?;
        let version = Some((metadata.ino(), metadata.modified()?));
        if self.loaded != version {
            let mut by_name = ByName::new();
            for certificate in parse_bundle(&std::fs::read_to_string(&self.path)?)? {
                add(&mut by_name, certificate, |it| it.not_after);
            }
            certificates.of_operator.store(Arc::new(by_name));
            self.loaded = version;
        }
        Ok(())
    }
}
