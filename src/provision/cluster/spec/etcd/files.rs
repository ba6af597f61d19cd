//! Certificate files for an external etcd, on the operator's machine.

use super::{EtcdSpec, EtcdTlsSpec};
use crate::spec::SpecErrors;
use crate::spec::paths::NamedFile;
use mesoform_identity::{ExternalIdentity, Secret};
use mesoform_settings::{EtcdClient, EtcdTls};
use sha2::{Digest, Sha256};

/// Contents of the certificate files. `Debug` does not print the key.
#[derive(Debug, Clone)]
pub struct EtcdFiles {
    pub ca: String,
    /// A certificate and its key.
    pub client: Option<(String, Secret)>,
}

impl EtcdFiles {
    /// SHA-256 of the key in hex, which plans contain instead of the key.
    pub(crate) fn key_sha256(key: &Secret) -> String {
        hex::encode(Sha256::digest(key.expose()))
    }
}

impl EtcdSpec {
    /// Reads the files. Returns `None` without TLS.
    ///
    /// # Errors
    /// A file is unreadable or invalid. Each error has the file and line of the inventory variable
    /// that names the faulty file.
    pub fn read_files(&self) -> Result<Option<EtcdFiles>, SpecErrors> {
        let Some(tls) = &self.tls else { return Ok(None) };
        let mut spec_errors = SpecErrors::default();
        let files = tls.read(&mut spec_errors);
        if spec_errors.errors.is_empty() {
            tls.validate(&mut spec_errors);
        }
        spec_errors.into_result(files)
    }
}

impl EtcdTlsSpec {
    fn read(&self, spec_errors: &mut SpecErrors) -> Option<EtcdFiles> {
        let ca = self.ca.read_text(spec_errors);
        let client = self
            .client
            .as_ref()
            .map(|(cert, key)| (cert.read_text(spec_errors), key.read_key(spec_errors)));
        let client = match client {
            Some((cert, key)) => Some((cert?, key?)),
            None => None,
        };
        Some(EtcdFiles { ca: ca?, client })
    }

    /// Checks that the files are valid and belong together. Loads them again, as masters and
    /// schedulers do.
    fn validate(&self, spec_errors: &mut SpecErrors) {
        let client = self.client.as_ref();
        let client =
            client.map(|(cert, key)| EtcdClient { cert: cert.path.clone(), key: key.path.clone() });
        let Err(error) = ExternalIdentity::load(&EtcdTls { ca: self.ca.path.clone(), client })
        else {
            return;
        };
        // Report the error at the position of the file that its message names.
        let text = error.to_string();
        let is_named = |file: &&NamedFile| text.contains(&file.path.display().to_string());
        let mut files = self.client.iter().flat_map(|(cert, key)| [cert, key]).chain([&self.ca]);
        let file = files.find(is_named).unwrap_or(&self.ca);
        spec_errors.add(&file.origin, text, "");
    }
}
