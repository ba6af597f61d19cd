use crate::{FactCaching, Host, Value};
use std::path::Path;

/// Evaluates expressions with the variables of a host.
pub trait ExpressionEngine {
    /// Returns the values in the order of the expressions.
    fn evaluate(
        &self,
        host: &Host,
        expressions: &[Expression<'_>],
    ) -> Vec<Result<Value, ExpressionError>>;
}

#[derive(Clone, Copy, Debug)]
pub enum Expression<'a> {
    /// For example `tags.region`. Strings in its value that look like templates are marked as unsafe.
    Value(&'a str),
    /// For example `cores > 4`. Its value is true or false.
    Condition(&'a str),
    /// A template string.
    Text(&'a str),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ExpressionError {
    /// The host lacks a variable.
    Undefined(String),
    Failed(String),
}

/// Calls `work` once with an engine. Its lookups search `folder`, and its expressions see the cached facts of each host.
pub type RunExpressions =
    fn(folder: &Path, facts: &FactCaching, work: &mut (dyn FnMut(&dyn ExpressionEngine) + Send));
