//! Renders a host's plan (the steps that set it up) as user data for the machine's first boot.
//!
//! ```text
//! Plan ──BootConfig::of──▶ BootConfig ──document──▶ #cloud-config | Ignition | CoreOS cloud-config
//!                                     ──tree──────▶ unit files and settings
//! ```
//!
//! The plan is the same as for `mesoform up`. [`BootConfig`] groups its steps by kind, and each
//! format writes the same [`BootConfig`]. Keys, certificates and credentials must not be in a
//! document (the rendered user data), since all processes on a host can read it. [`MissingParts`]
//! counts these omitted parts. To add a format, add a file below `dialect/` and a variant of
//! [`Dialect`].

mod boot;
mod commands;
mod compressor;
mod context;
mod dialect;
mod engine;
mod error;
mod fit;
mod hostname;
mod lasting;
mod missing_parts;
mod pack;
mod parallel;
mod resources;
mod tree;

pub use boot::BootConfig;
pub use compressor::Compressor;
pub use context::{JoinTicket, RenderContext};
pub use dialect::{Dialect, document};
pub use engine::Engine;
pub use error::RenderError;
pub use hostname::hostname;
pub use lasting::LastingDocument;
pub use missing_parts::MissingParts;
pub use parallel::render_in_parallel;
pub use resources::{Directory, File, Link, User};
pub use tree::{Entry, FileTree, tree};

#[cfg(test)]
mod unit_tests;
