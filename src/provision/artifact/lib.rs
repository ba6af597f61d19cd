//! Finds, downloads and builds the binaries for hosts, and builds releases.
//!
//! ```text
//! Search::find ─▶ what `up` sends to a host   bundle ─▶ dist/: binaries, archives, checksums, SBOMs
//!       └────────────▶ Checkout::build ◀──────────┘
//! ```

mod artifact;
mod bundle;
mod checkout;
mod elf;
mod error;
mod fetch;
mod find;
mod formats;
mod named;
mod target;

pub use artifact::{Artifact, cache_folder};
pub use bundle::{BundleError, BundleOptions, PackageFormat, ReleaseFile, bundle};
pub use checkout::{BuildEvent, Checkout};
pub use error::ArtifactError;
pub use fetch::ReleaseServer;
pub use find::{Search, SearchScope};
pub use formats::SupportedFormats;
pub use named::{ExplicitBinaries, VERSION_MARKER};
pub use target::{Target, binary_name, static_target};
