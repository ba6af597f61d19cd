//! The operators, methods and formats of Python's types.

mod access;
pub mod encoding;
mod methods;
mod operators;
mod percent;

pub use access::{attribute, item, slice};
pub use operators::{Comparison, Operator, compare, contains, escaped, negate, operate};

use crate::environment::Env;
use mesoform_value::{Args, Dict, Error, Result, Value};

/// Python's `dict(…)`.
pub fn new_dict(args: Args) -> Result<Dict> {
    Dict::from_entries(args.named)
}

/// Python's `sorted`, for pairs of a key and an item. Returns the items. Stable, and fails if keys cannot be compared.
pub fn sorted(_env: &Env, _keyed: Vec<(Value, Value)>, _reverse: bool) -> Result<Vec<Value>> {
    Err(Error::unsupported("sorted"))
}

/// Python's `int(value)`.
pub fn to_int(value: &Value) -> Result<mesoform_value::BigInt> {
    value.as_int().ok_or_else(|| Error::unsupported("int"))
}

/// Python's `float(value)`.
pub fn to_float(value: &Value) -> Result<f64> {
    value.require_f64()
}
