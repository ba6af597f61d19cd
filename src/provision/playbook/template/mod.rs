//! Ansible's templates. Variables are rendered when they are used, in the context of the task. A
//! template that consists of a single expression keeps the type of the expression's value.
//!
//! Values that differ between machines, such as times and paths, are requested from the operator's machine, so that
//! hosts get the same results.
//!
//! - `scope`, `objects`, `magic`: the variables that a template sees, and how they are rendered.
//! - `cache`: the computed values of variables, and when they are freed.
//! - `rendering`: recursion limits and error tracking for variables that refer to other variables.
//! - `resolve`: evaluates a template on the operator's machine until all its requests are answered.
//! - `conditions`: `when` and other conditions.
//! - `source`, `rewrite`, `blocks`, `macros`, `mutable`, `subtraction`: prepare templates that minijinja reads differently from Jinja2.
//! - `plugins`: filters, tests and lookups in Python.
//! - `used_names`: the filters and lookups that a template uses, for checks before the run.
//! - `filters`, `tests`, `lookups`: functions over JSON values. To add a filter or test, add it to the table at the top of
//!   its file, and a lookup to `lookups::evaluate`.

mod blocks;
mod cache;
mod conditions;
mod conversions;
mod environment;
mod filters;
mod lookup_terms;
mod lookups;
mod macros;
mod magic;
mod methods;
mod mutable;
mod objects;
mod options;
mod plugins;
mod python_random;
mod query;
mod random;
mod rendering;
mod resolve;
mod rewrite;
mod scope;
mod sequences;
mod source;
mod subtraction;
mod tests;
mod time;
mod used_names;
mod values;
mod versions;

pub use conditions::is_name_or_number;
pub use filters::{old_filter, type_name};
pub use magic::{CONNECTION, MANAGED, PLAY_HOSTS, file_vars};
pub use options::TemplateOptions;
pub use plugins::is_built_in;
pub use random::{Random, random_salt};
pub use resolve::resolve;
pub use scope::{Layer, Scope, TaskContext, unsafe_value};
pub use used_names::{filter_names, lookup_names, test_names};
pub use values::{OMIT, is_truthy, python_text};

use crate::request::ControllerRequest;
use serde_json::{Map, Value};
use std::sync::Arc;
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

/// The items of a `with_NAME` loop: the results of the lookup `name`.
///
/// # Errors
/// The terms are invalid, or the operator's machine has not yet answered the lookup's request.
pub fn lookup(scope: &Arc<Scope>, name: &str, terms: Vec<Value>) -> Result<Vec<Value>, EvalError> {
    lookups::evaluate(scope, name, terms, Map::new())
}

/// Whether a string contains templates.
pub fn is_template(text: &str) -> bool {
    text.contains("{{")
        || text.contains("{%")
        || text.contains("{#")
        || text.starts_with("#jinja2:")
}

#[cfg(test)]
mod unit;
