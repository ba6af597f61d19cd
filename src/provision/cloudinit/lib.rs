//! Applies user data (`#cloud-config`, scripts, and MIME messages with both) on hosts without cloud-init.
//!
//! ```text
//! text ──▶ merged parts ──▶ modules in cloud-init's order ──actions (for the state of the host)──▶ changes
//! ```
//!
//! All errors in a document, including unsupported keys, are reported before anything is changed. A
//! [`modules::Module`] reads the host ([`host::HostReader`]) and returns [`Action`]s. Each action is
//! compared with the host again right before it is performed, since earlier actions may have changed
//! the state. All changes go through [`host::HostWriter`], which a dry run does not call.
//!
//! The behaviour is that of cloud-init 22.4 and 25.1 in Debian. Each module runs once per document ([`Record`]):
//! the hash of the document replaces cloud-init's instance id. Comments explain intended differences,
//! and `tests/oracles/cloud_config/differences.txt` lists them.

mod accounts;
mod action;
mod document;
mod document_error;
mod error;
mod executor;
mod fields;
pub mod host;
mod host_state;
pub mod modules;
mod predicted_accounts;
mod record;
mod run;
mod symlinks;
mod user_data;
mod yaml;

#[cfg(test)]
mod unit_tests;

pub use action::{Action, Command, FileAction, Owner};
pub use document::Document;
pub use document_error::{DocumentErrors, Mistake};
pub use error::{CloudInitError, Result};
pub use executor::CloudConfigExecutor;
pub use record::Record;
pub use run::{ApplyContext, ApplyOptions, apply};
pub use user_data::{MAX_DOCUMENT_SIZE, unpack};
