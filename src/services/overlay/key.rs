//! The host's private key for WireGuard.

use crate::error::{OverlayError, Result};
use hex::FromHex;
use mesoform_subnets::PublicKey;
use std::path::Path;
use x25519_dalek::{X25519_BASEPOINT_BYTES, x25519};

/// Has the generation and the key.
const FILE: &str = "wireguard.key";

/// Lacks `Debug`, so that it cannot get into a log.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct PrivateKey(pub [u8; 32]);

impl PrivateKey {
    pub fn random() -> Self {
        let mut bytes: [u8; 32] = rand::random();
        // WireGuard fixes these bits (RFC 7748), and would otherwise report another key than it was given.
        bytes[0] &= 248;
        bytes[31] = bytes[31] & 127 | 64;
        Self(bytes)
    }

    pub fn load(folder: &Path) -> Option<(u32, Self)> {
        let text = std::fs::read_to_string(folder.join(FILE)).ok()?;
        let (generation, key) = text.trim().split_once(' ')?;
        Some((generation.parse().ok()?, Self(FromHex::from_hex(key).ok()?)))
    }

    pub fn load_or_create(folder: &Path, generation: u32) -> Result<Self> {
        if let Some((_, key)) = Self::load(folder).filter(|(found, _)| *found == generation) {
            return Ok(key);
        }
        let (key, path) = (Self::random(), folder.join(FILE));
        let text = format!("{generation} {}\n", hex::encode(key.0));
        let written = mesoform_files::write_durable(&path, text.as_bytes(), 0o600);
        written.map(|()| key).map_err(|cause| OverlayError::File { path, cause })
    }

    pub fn public(self) -> PublicKey {
        PublicKey(x25519(self.0, X25519_BASEPOINT_BYTES))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_lasts_until_a_rotation() {
        let folder = tempfile::tempdir().unwrap();
        let [first, again, rotated] =
            [0, 0, 1].map(|it| PrivateKey::load_or_create(folder.path(), it).unwrap().public());
        assert!(first == again && first != rotated);
    }
}
