use mesoform_value::{Error, Result, Value};

/// Python's `template % arguments`. The template is a string or bytes.
pub fn format(_template: &Value, _arguments: &Value) -> Result<Value> {
    Err(Error::unsupported("%"))
}
