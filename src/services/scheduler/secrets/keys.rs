//! The keys that encrypt secrets, with ChaCha20-Poly1305. They are on the schedulers' disks, and never in the quorum.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use mesoform_settings::StoreSettings;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::hmac;
use ring::rand::{SecureRandom as _, SystemRandom};
use std::path::PathBuf;

const NO_KEY: &str = "this scheduler has no key for secrets; run `mesoform up` on the machine that has the cluster's ca.key";

#[derive(Debug, Clone, Default)]
pub struct KeyRing {
    /// The file that `up` writes.
    current: PathBuf,
    /// The folder with each key that this scheduler has had, by id.
    all: PathBuf,
}

pub struct Key {
    pub id: String,
    root: hmac::Key,
}

impl KeyRing {
    pub fn of(store: &StoreSettings) -> Self {
        Self { current: store.secrets_key.clone(), all: store.dir.join("keys") }
    }

    pub fn current(&self) -> Result<Key, String> {
        let bytes = std::fs::read(&self.current).map_err(|_| NO_KEY)?;
        let key = Key::new(&bytes);
        let copy = self.all.join(&key.id);
        if !copy.exists() {
            let written = std::fs::create_dir_all(&self.all)
                .and_then(|()| mesoform_files::write_durable(&copy, &bytes, 0o600));
            written.map_err(|error| format!("{}: {error}", copy.display()))?;
        }
        Ok(key)
    }

    pub fn get(&self, id: &str) -> Result<Key, String> {
        let files = [&self.current, &self.all.join(id)].map(std::fs::read);
        let former =
            std::fs::read_to_string(self.current.with_file_name(StoreSettings::FORMER_KEYS_FILE))
                .unwrap_or_default();
        files.into_iter().flatten().chain(former.lines().map(Vec::from)).map(|bytes| Key::new(&bytes)).find(|key| key.id == id).ok_or_else(|| {
            "this scheduler lacks the key that has encrypted it; run `mesoform up` with that cluster's ca.key, or set the secret again".to_owned()
        })
    }
}

impl Key {
    fn new(bytes: &[u8]) -> Self {
        let root = hmac::Key::new(hmac::HMAC_SHA256, bytes);
        Self { id: hex::encode(&hmac::sign(&root, b"id").as_ref()[..8]), root }
    }

    pub fn fingerprint(&self, name: &str, value: &[u8]) -> String {
        hex::encode(hmac::sign(
            &self.root,
            &[b"fingerprint ", name.as_bytes(), b"\0", value].concat(),
        ))
    }

    /// The nonce, the encrypted value and its tag. It opens only under the same name.
    pub fn seal(&self, name: &str, value: &[u8]) -> Result<String, String> {
        let (mut nonce, mut bytes) = ([0; NONCE_LEN], value.to_vec());
        let sealed = SystemRandom::new().fill(&mut nonce).and_then(|()| {
            self.cipher()?.seal_in_place_append_tag(
                Nonce::assume_unique_for_key(nonce),
                Aad::from(name),
                &mut bytes,
            )
        });
        sealed
            .map(|()| BASE64_STANDARD.encode([&nonce[..], &bytes].concat()))
            .map_err(|_| "it cannot be encrypted".to_owned())
    }

    pub fn open(&self, name: &str, sealed: &str) -> Result<Vec<u8>, String> {
        let open = || {
            let mut bytes = BASE64_STANDARD.decode(sealed).ok()?;
            let (nonce, rest) = bytes.split_first_chunk_mut()?;
            Some(
                self.cipher()
                    .ok()?
                    .open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::from(name), rest)
                    .ok()?
                    .to_vec(),
            )
        };
        open().ok_or_else(|| "its record is damaged; set it again".to_owned())
    }

    fn cipher(&self) -> Result<LessSafeKey, ring::error::Unspecified> {
        UnboundKey::new(&CHACHA20_POLY1305, hmac::sign(&self.root, b"encryption").as_ref())
            .map(LessSafeKey::new)
    }
}
