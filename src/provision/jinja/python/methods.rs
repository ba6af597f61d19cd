use crate::environment::Env;
use mesoform_value::{Result, Value};

/// An attribute or bound method of a string, bytes, number, list, tuple, range or mapping. `None` if Python has none.
pub fn attribute(_env: &Env, _value: &Value, _name: &str) -> Result<Option<Value>> {
    Ok(None)
}
