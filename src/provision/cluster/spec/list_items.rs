use mesoform_inventory::Value;

/// The items of a list or a comma-separated string; `None` for other types.
pub(super) fn list_items(value: &Value) -> Option<Vec<String>> {
    match value {
        Value::String(text) => {
            let words = text.split(',').map(str::trim).filter(|word| !word.is_empty());
            Some(words.map(str::to_owned).collect())
        }
        Value::Array(items) => {
            items.iter().map(|item| Some(item.as_str()?.trim().to_owned())).collect()
        }
        _ => None,
    }
}
