use mesoform_settings::BalancerSettings;
use mesoform_tlscert::ServerCertificate;
use sha2::{Digest, Sha256};
use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::PathBuf;

const ACCOUNT: &str = "account.json";

/// The folder with the account and the certificates from one ACME server. All files have mode 0600.
#[derive(Debug, Clone)]
pub(crate) struct Store {
    /// A hash of the server's URL. After a change of the server, its certificates are not used.
    pub(super) server_id: String,
    folder: PathBuf,
}

impl Store {
    /// `None` if ACME is off.
    pub fn of(settings: &BalancerSettings) -> Option<Self> {
        let server_id = hex::encode(&Sha256::digest(&settings.acme.as_ref()?.directory)[..6]);
        Some(Self { folder: settings.feed.data_dir.join("acme").join(&server_id), server_id })
    }

    /// Skips damaged files; their certificates are ordered again.
    pub fn load(&self) -> Vec<ServerCertificate> {
        let paths =
            fs::read_dir(&self.folder).into_iter().flatten().flatten().map(|entry| entry.path());
        let paths =
            paths.filter(|path| path.extension().is_some_and(|extension| extension == "pem"));
        let texts = paths.filter_map(|path| fs::read_to_string(path).ok());
        texts.filter_map(|text| ServerCertificate::parse(&text).ok()).collect()
    }

    pub fn save(&self, host: &str, certificate: &ServerCertificate) -> io::Result<()> {
        self.write(&format!("{host}.pem"), certificate.pem.expose().as_bytes())
    }

    pub(super) fn account(&self) -> Option<Vec<u8>> {
        fs::read(self.folder.join(ACCOUNT)).ok()
    }

    pub(super) fn save_account(&self, json: &[u8]) -> io::Result<()> {
        self.write(ACCOUNT, json)
    }

    pub(super) fn remove_account(&self) {
        let _ = fs::remove_file(self.folder.join(ACCOUNT));
    }

    fn write(&self, name: &str, content: &[u8]) -> io::Result<()> {
        DirBuilder::new().recursive(true).mode(0o700).create(&self.folder)?;
        mesoform_files::write_durable(&self.folder.join(name), content, 0o600)
    }
}
