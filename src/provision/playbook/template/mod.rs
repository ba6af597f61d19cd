//! Ansible's templates. Variables are rendered when they are used, in the context of the task. A
//! template that consists of a single expression keeps the type of the expression's value.
//!
//! Values that differ between machines, such as times and paths, are requested from the operator's machine, so that
//! hosts get the same results.
//!
//! - `scope`: the layers of variables, and the methods that render stored values.
//! - `evaluation`: what `mesoform-jinja` can reach while it evaluates a template.
//! - `host_vars`, `magic`: the variables that no layer holds.
//! - `resolve`: evaluates a template on the operator's machine until all its requests are answered.
//! - `conditions`, `source`: `when` and other conditions.
//! - `early`: whether a loop item can be rendered before the earlier items have run.
//! - `lookups`, `sequences`: the lookups that only transform values. Add one to `lookups::built_in`.
//! - `plugins`: filters, tests and lookups in Python.

mod conditions;
mod early;
mod evaluation;
mod host_vars;
mod lookups;
mod magic;
mod plugins;
mod random;
mod resolve;
mod scope;
mod sequences;
mod source;
mod values;

pub use conditions::is_name_or_number;
pub use early::EarlyRendering;
pub use magic::{CONNECTION, CONNECTION_KEYWORDS, KEYWORDS, MANAGED, PLAY_HOSTS, file_vars};
pub use mesoform_jinja::{TemplateOptions, is_template};
pub use mesoform_value::stored::OMIT;
pub use plugins::{is_built_in, old_filter};
pub use random::{Random, random_salt};
pub use resolve::resolve;
pub use scope::{Layer, Scope, TaskContext};
pub use values::{is_truthy, python_text, type_name, unsafe_value};

use crate::request::ControllerRequest;
use thiserror::Error;

/// Why a template could not be rendered, or why a task could not run.
#[derive(Debug, Clone, Error)]
pub enum EvalError {
    /// The task needs an answer from the operator's machine, and is evaluated again when the answer is available.
    #[error("an answer of the operator's machine is missing")]
    Unanswered(Box<ControllerRequest>),
    /// The host of the task, or the one that the task is delegated to, cannot be reached.
    #[error("Failed to connect to the host: {0}")]
    Unreachable(String),
    #[error("{0}")]
    Undefined(String),
    #[error("{0}")]
    Failed(String),
}

#[cfg(test)]
mod unit;
