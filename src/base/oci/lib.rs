//! The formats of the images and files that a cluster stores: digests, manifests and names. No IO.

mod digest;
mod manifest;
mod name;

pub use digest::{Digest, Hasher};
pub use manifest::{
    Config, Descriptor, MAX_DOCUMENT_BYTES, Manifest, Platform, architecture_of, media_type,
};
pub use name::{OWNERS_SUFFIX, Owners, REGISTRY, Tag, file_digest, file_uri, image_digest};

/// The OCI distribution API for mesoform's own clients. Below `/v2/`, the routes of Marathon hide some names.
pub const API: &str = "/mesoform/content/";
/// Precedes the digest of a blob or a manifest, whatever its repository.
pub const BLOBS: &str = "/mesoform/content/any/blobs/";
/// `POST` with the digest of a blob, or with `?image` that of a manifest: fails unless a majority has all of it.
pub const KEEP: &str = "/mesoform/content/_keep/";
/// `GET`: the descriptors of the stored layers, by the digest of their uncompressed content.
pub const LAYERS: &str = "/mesoform/content/_layers";
/// The number of bytes that an upload has. `Range` says `0-0` for none and for one.
pub const OFFSET_HEADER: &str = "upload-offset";
