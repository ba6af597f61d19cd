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
//! - `worker`: runs a call, with `become` in a `user_process`. `messages` carries calls and files between processes.

mod argument;
mod arguments;
mod background;
mod become_user;
mod call;
mod checksum;
mod custom_module;
mod error;
mod facts;
mod fetch;
mod http;
mod json;
mod json_reader;
mod messages;
mod module;
mod modules;
mod netrc;
mod operator_files;
mod outcome;
mod own_program;
mod package_changes;
mod password_hash;
mod pattern;
mod printed_result;
mod python;
mod registry;
mod rsync_filter;
mod rule;
mod shell_words;
mod substitute;
mod system;
mod unflushed;
mod user_process;
mod worker;

pub use argument::{Argument, ArgumentKind};
pub use arguments::{Arguments, text_of, to_bool, to_integer};
pub use become_user::Become;
pub use call::Call;
pub use checksum::{digest, md5_hex, sha1_hex};
pub use custom_module::imports_module_utils;
pub use error::ModuleError;
pub use fetch::FETCH_MODULE;
pub use json::JsonStyle;
pub use json_reader::read_json;
pub use messages::{ForwardedFiles, Messages};
pub use module::{Module, lacking_arguments, static_argument_errors};
pub use modules::synchronize::{synchronized_files, user_of_rsync};
pub use operator_files::{OfferedFiles, OperatorFiles};
pub use outcome::{Diff, Outcome};
pub use package_changes::{CHANGED_PACKAGES, PACKAGE_ARGUMENTS};
pub use password_hash::{password_hash, salt_length};
pub use pattern::{Captures, Pattern, expand_replacement};
pub use printed_result::SECRETS;
pub use python::{
    MISSING_PACKAGES, PythonArchive, PythonCall, PythonModule, PythonPackage, PythonServers,
};
pub use registry::{ALL, find, names};
pub use rule::Rule;
pub use shell_words::split_words;
pub use substitute::substitute;
pub use system::{
    Attachment, Command, MAX_INLINE, Origin, Output, PredictedFiles, StreamedFile, System,
    user_name,
};
pub use unflushed::UnflushedFiles;
pub use user_process::UserProcesses;
pub use worker::{Worker, serve, serve_calls};

#[cfg(test)]
mod tests;
