//! The parts of the OCI image specification 1.1 that mesoform reads. Docker's schema 2 has the same fields.

use crate::Digest;
use serde::{Deserialize, Serialize};

/// Limit for a manifest or a configuration. The specification asks registries to take this much.
pub const MAX_DOCUMENT_BYTES: usize = 4 << 20;

pub mod media_type {
    pub const INDEX: &str = "application/vnd.oci.image.index.v1+json";
    pub const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";
    pub const CONFIG: &str = "application/vnd.oci.image.config.v1+json";
    pub const GZIP_LAYER: &str = "application/vnd.oci.image.layer.v1.tar+gzip";
    pub const ZSTD_LAYER: &str = "application/vnd.oci.image.layer.v1.tar+zstd";
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Descriptor {
    pub media_type: String,
    pub digest: Digest,
    pub size: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub platform: Option<Platform>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Platform {
    /// As in Go: `amd64` or `arm64`.
    pub architecture: String,
    pub os: String,
}

/// The manifest of an image, or an index of those for several platforms.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Manifest {
    schema_version: u32,
    media_type: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub config: Option<Descriptor>,
    /// Docker writes null for an image without layers.
    #[serde(skip_serializing_if = "Option::is_none")]
    layers: Option<Vec<Descriptor>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub manifests: Vec<Descriptor>,
}

/// The configuration of an image.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Config {
    #[serde(flatten)]
    pub platform: Platform,
    rootfs: RootFs,
}

#[derive(Debug, Default, Deserialize)]
struct RootFs {
    diff_ids: Option<Vec<Digest>>,
}

impl Descriptor {
    pub fn new(media_type: &str, digest: Digest, size: u64) -> Self {
        Self { media_type: media_type.to_owned(), digest, size, platform: None }
    }
}

impl Manifest {
    pub fn of_image(config: Descriptor, layers: Vec<Descriptor>) -> Self {
        let (media_type, config, layers) =
            (media_type::MANIFEST.into(), Some(config), Some(layers));
        Self { schema_version: 2, media_type, config, layers, manifests: Vec::new() }
    }

    pub fn of_platforms(manifests: Vec<Descriptor>) -> Self {
        Self {
            schema_version: 2,
            media_type: media_type::INDEX.into(),
            manifests,
            ..Self::default()
        }
    }

    /// # Errors
    /// A message for users.
    pub fn parse(bytes: &[u8]) -> Result<Self, String> {
        match serde_json::from_slice::<Self>(bytes) {
            Ok(manifest) if manifest.config.is_some() == manifest.manifests.is_empty() => {
                Ok(manifest)
            }
            Ok(_) => Err("a manifest needs either `config` or `manifests`".to_owned()),
            Err(error) => Err(format!("the manifest is invalid: {error}")),
        }
    }

    pub fn media_type(&self) -> &str {
        match (self.media_type.as_str(), &self.config) {
            ("", Some(_)) => media_type::MANIFEST,
            ("", None) => media_type::INDEX,
            (named, _) => named,
        }
    }

    pub fn layers(&self) -> &[Descriptor] {
        self.layers.as_deref().unwrap_or_default()
    }
}

impl Config {
    /// # Errors
    /// A message for users.
    pub fn parse(bytes: &[u8]) -> Result<Self, String> {
        serde_json::from_slice(bytes)
            .map_err(|error| format!("the image's configuration is invalid: {error}"))
    }

    /// The digests of the uncompressed layers.
    pub fn diff_ids(&self) -> &[Digest] {
        self.rootfs.diff_ids.as_deref().unwrap_or_default()
    }
}

/// The name in images for an architecture as Linux names it.
pub fn architecture_of(machine: &str) -> &str {
    match machine {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    }
}
