//! Writes a boot configuration in one of several formats. All formats set up the machine in the
//! same way. If a format lacks a feature, the document runs shell commands instead.

mod cloud_config;
mod coreos;
mod ignition;

use crate::fit::{CompressedFiles, compress_to_fit};
use crate::{BootConfig, RenderContext, RenderError};
use ignition::Spacing;
use std::fmt;

/// A document format for the first boot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Dialect {
    /// `#cloud-config` of cloud-init.
    CloudConfig,
    /// Cloud-config of CoreOS Container Linux.
    Coreos,
    /// Ignition, version 3.3.0.
    Ignition,
}

impl fmt::Display for Dialect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::CloudConfig => "#cloud-config",
            Self::Coreos => "CoreOS cloud-config",
            Self::Ignition => "Ignition",
        })
    }
}

/// Writes a document of at most `limit` bytes. The output is deterministic.
///
/// # Errors
/// The document is too large, a template cannot be rendered, or the format does not support a part
/// of the configuration.
pub fn document(
    dialect: Dialect,
    boot: &BootConfig,
    context: &RenderContext,
    limit: Option<usize>,
) -> Result<String, RenderError> {
    let boot =
        if dialect == Dialect::CloudConfig { boot } else { &*boot.with_preinstalled_engine() };
    let embedded_size = match dialect {
        Dialect::CloudConfig | Dialect::Coreos => cloud_config::embedded_size,
        Dialect::Ignition => ignition::embedded_size,
    };
    let compressor = context.compressor;
    let fit = |boot: &BootConfig| {
        compress_to_fit(boot, compressor, limit, embedded_size, |compressed| {
            write_compressed(dialect, boot, context, compressed)
        })
    };
    match fit(boot) {
        Err(RenderError::TooLarge { .. }) if dialect == Dialect::Ignition => {
            dense_ignition(boot, context, limit)
        }
        Err(RenderError::TooLarge { .. }) => fit(&boot.packed()),
        result => result,
    }
}

/// Writes Ignition without indentation, or else compressed as a whole.
fn dense_ignition(
    boot: &BootConfig,
    context: &RenderContext,
    limit: Option<usize>,
) -> Result<String, RenderError> {
    let write = |compressed: &CompressedFiles| ignition::write(boot, compressed, Spacing::Flat);
    match compress_to_fit(boot, context.compressor, limit, ignition::embedded_size, write) {
        Err(RenderError::TooLarge { host, size, limit, largest }) => {
            let text = ignition::wrap_compressed(&write(&CompressedFiles::new())?)?;
            match text.len() <= limit {
                true => Ok(text),
                false => {
                    Err(RenderError::TooLarge { host, size: size.min(text.len()), limit, largest })
                }
            }
        }
        result => result,
    }
}

/// Writes the document with exactly these files compressed.
pub(crate) fn write_compressed(
    dialect: Dialect,
    boot: &BootConfig,
    context: &RenderContext,
    compressed: &CompressedFiles,
) -> Result<String, RenderError> {
    match dialect {
        Dialect::CloudConfig => cloud_config::write(boot, context, compressed),
        Dialect::Coreos => coreos::write(boot, context.address, compressed),
        Dialect::Ignition => ignition::write(boot, compressed, Spacing::Indented),
    }
}

/// Comments at the start of a document.
fn header_comments(boot: &BootConfig) -> String {
    let mut text = format!(
        "# {} of the cluster {}, rendered by mesoform: change the inventory, not this file.\n",
        boot.host, boot.cluster
    );
    if !boot.missing_parts.is_empty() {
        text.push_str(&format!(
            "# Not included: {}; `mesoform up` installs this.\n",
            boot.missing_parts
        ));
    }
    text
}
