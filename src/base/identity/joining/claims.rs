use super::JoinRefusal;
use crate::{IdentityError, Result, Role, Secret};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jiff::Timestamp;
use ring::rand::{SecureRandom, SystemRandom};
use ring::signature::{
    ECDSA_P256_SHA256_FIXED, ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, UnparsedPublicKey,
};
use rustls_pki_types::PrivatePkcs8KeyDer;
use rustls_pki_types::pem::PemObject;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::net::IpAddr;

/// The first part of a token. The number is the format's version.
const PREFIX: &str = "mesoform-join-1";
/// Prefix of the signed data. The root CA's key signs both tokens and certificates. No certificate begins with this
/// prefix, so the signature of a certificate is never valid for a token, nor the reverse.
const SIGNATURE_DOMAIN: &[u8] = b"mesoform join token 1\n";
/// Typical tokens have a few hundred bytes.
const MAX_TOKEN_BYTES: usize = 8 * 1024;
const ID_BYTES: usize = 16;

/// The server that accepts a token and records its use. A token is valid for only one server, since
/// two servers with separate records would each accept it once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum JoinServer {
    /// `mesoform serve` on the operator's machine.
    Operator,
    /// The cluster's masters, which record used tokens in the quorum (the key-value store).
    Masters,
}

impl fmt::Display for JoinServer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Operator => "`mesoform serve`",
            Self::Masters => "the masters",
        })
    }
}

/// The signed content of a token: which host may join, and what its certificates contain. Serialised names are part of
/// the token's format, so they stay when a field is renamed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct JoinClaims {
    /// A random id, by which used tokens are recorded.
    pub id: String,
    pub cluster: String,
    /// `desk` is the name of this field in tokens.
    #[serde(rename = "desk")]
    pub server: JoinServer,
    /// The host that may join. Empty if `unlisted_hosts` is set.
    pub host: String,
    /// If set, the token is for hosts that are not in the inventory, and this is the maximum number
    /// of such hosts. `guests` is the name of this field in tokens.
    #[serde(rename = "guests", default, skip_serializing_if = "Option::is_none")]
    pub unlisted_hosts: Option<u32>,
    pub roles: Vec<Role>,
    pub dns: Vec<String>,
    pub ips: Vec<IpAddr>,
    /// When the token was created, as a Unix timestamp. A host that has joined after this time cannot use
    /// the token to join again with other keys.
    #[serde(rename = "made", default)]
    pub issued_at: i64,
    /// When the token expires, as a Unix timestamp.
    #[serde(rename = "until")]
    pub expires_at: i64,
}

impl JoinClaims {
    /// Creates an id of 128 random bits, in hexadecimal.
    ///
    /// # Errors
    /// The system's random number generator failed.
    pub fn new_id() -> Result<String> {
        let mut id = [0; ID_BYTES];
        SystemRandom::new().fill(&mut id).map_err(IdentityError::creation_failed)?;
        Ok(hex::encode(id))
    }

    /// Creates the token, signed with the root CA's key (PKCS#8, PEM).
    pub(crate) fn signed(&self, key_pem: &Secret) -> Result<Secret> {
        let der = PrivatePkcs8KeyDer::from_pem_slice(key_pem.expose().as_bytes())
            .map_err(IdentityError::creation_failed)?;
        let random = SystemRandom::new();
        let pkcs8 = der.secret_pkcs8_der();
        let key = EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, pkcs8, &random)
            .map_err(IdentityError::creation_failed)?;
        let claims = serde_json::to_vec(self).map_err(IdentityError::creation_failed)?;
        let signature = key
            .sign(&random, &[SIGNATURE_DOMAIN, &claims].concat())
            .map_err(IdentityError::creation_failed)?;
        let text = |bytes: &[u8]| URL_SAFE_NO_PAD.encode(bytes);
        Ok(Secret::new(format!("{PREFIX}.{}.{}", text(&claims), text(signature.as_ref()))))
    }

    /// Reads a token and verifies its signature with the root CA's public key.
    pub(super) fn read(token: &str, root_key: &[u8]) -> std::result::Result<Self, JoinRefusal> {
        let parts: Vec<&str> = token.trim().split('.').collect();
        let &[PREFIX, claims, signature] = parts.as_slice() else {
            return Err(JoinRefusal::InvalidToken);
        };
        if token.len() > MAX_TOKEN_BYTES {
            return Err(JoinRefusal::InvalidToken);
        }
        let bytes =
            |text: &str| URL_SAFE_NO_PAD.decode(text).map_err(|_| JoinRefusal::InvalidToken);
        let (claims, signature) = (bytes(claims)?, bytes(signature)?);
        UnparsedPublicKey::new(&ECDSA_P256_SHA256_FIXED, root_key)
            .verify(&[SIGNATURE_DOMAIN, &claims].concat(), &signature)
            .map_err(|_| JoinRefusal::InvalidToken)?;
        serde_json::from_slice(&claims).map_err(|_| JoinRefusal::InvalidToken)
    }

    /// When the token expires.
    pub fn expires_at(&self) -> Timestamp {
        Timestamp::from_second(self.expires_at).unwrap_or(Timestamp::MIN)
    }
}
