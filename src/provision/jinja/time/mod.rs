//! Dates, times and durations.

use crate::environment::Env;
use crate::python::Operator;
use mesoform_value::{Args, Error, Result, Value};

/// An attribute or bound method of a date, time or duration. `None` for other values.
pub fn attribute(_env: &Env, _value: &Value, _name: &str) -> Result<Option<Value>> {
    Ok(None)
}

/// Arithmetic on dates, times and durations. `None` if the operator does not take these types.
pub fn operate(_operator: Operator, _left: &Value, _right: &Value) -> Option<Result<Value>> {
    None
}

/// The method `strftime` of a date or time.
pub fn strftime(_value: &Value, _format: &str) -> Result<String> {
    Err(Error::unsupported("strftime"))
}

/// The function `now`.
pub fn now(_env: &Env, _args: Args) -> Result<Value> {
    Err(Error::unsupported("now"))
}
