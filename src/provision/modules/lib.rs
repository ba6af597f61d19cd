//! Ansible's modules in Rust. A module changes this machine as the task's arguments describe, and returns a result with
//! the same fields as in Ansible.
//!
//! - `module`: the trait [`Module`]. Its documentation says how to add a module.
//! - `registry`: the table of all modules.
//! - `modules/`: one file per module, or per group of related modules.
//! - `system`: reads and changes the machine for the modules. In check mode it changes nothing, and later modules see
//!   the files as the earlier ones would have left them.
//! - `python`: runs the modules that this crate lacks with the Python of this machine.
//! - `facts`: the facts of `setup`.

mod argument;
mod arguments;
mod background;
mod call;
mod checksum;
mod custom_module;
mod error;
mod facts;
mod http;
mod json;
mod module;
mod modules;
mod outcome;
mod package_changes;
mod password_hash;
mod pattern;
mod python;
mod registry;
mod rule;
mod shell_words;
mod substitute;
mod system;
mod unflushed;
mod worker;

pub use argument::{Argument, ArgumentKind};
pub use arguments::{Arguments, text_of, to_bool, to_integer};
pub use call::Call;
pub use checksum::{digest, md5_hex, sha1_hex};
pub use custom_module::imports_module_utils;
pub use error::ModuleError;
pub use json::JsonStyle;
pub use module::{Module, lacking_arguments, static_argument_errors};
pub use outcome::{Diff, Outcome};
pub use package_changes::{CHANGED_PACKAGES, PACKAGE_ARGUMENTS};
pub use password_hash::password_hash;
pub use pattern::{Pattern, expand_replacement};
pub use python::{MISSING_PACKAGES, PythonArchive, PythonCall, PythonModule, PythonPackage};
pub use registry::{ALL, find, names};
pub use rule::Rule;
pub use shell_words::split_words;
pub use substitute::substitute;
pub use system::{Attachment, Command, Output, PredictedFiles, System, user_name};
pub use unflushed::UnflushedFiles;
pub use worker::{Become, Worker, serve};

#[cfg(test)]
mod tests;
