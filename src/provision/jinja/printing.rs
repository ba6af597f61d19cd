use mesoform_value::{Dict, Result, Value, deeper, text};

/// A value as a part of a rendered text.
pub fn printed(value: &Value) -> Result<String> {
    match value {
        Value::None | Value::Omit => Ok(String::new()),
        Value::Bytes(bytes) => Ok(text::from_bytes(bytes).into_owned()),
        _ => finished(value, 0)?.to_text(),
    }
}

/// Ansible prints unnamed tuples as lists, and leaves out `omit`.
fn finished(value: &Value, depth: usize) -> Result<Value> {
    let inner = |item: &Value| finished(item, deeper(depth)?);
    let is_kept = |item: &Value| !matches!(item, Value::Omit);
    match value {
        Value::Tuple(named) if !named.fields().is_empty() => Ok(value.clone()),
        Value::List(_) | Value::Tuple(_) => {
            value.items()?.iter().filter(|item| is_kept(item)).map(inner).collect()
        }
        Value::Dict(dict) => {
            let copy = Dict::default();
            for (key, item) in dict.entries()?.into_iter().filter(|(_, item)| is_kept(item)) {
                copy.insert(key, inner(&item)?)?;
            }
            Ok(copy.into())
        }
        _ => Ok(value.clone()),
    }
}
