//! Writes JSON Schemas as the types of TypeScript.

use serde_json::{Map, Value};

pub fn declarations(schemas: &Map<String, Value>) -> String {
    let types =
        schemas.iter().map(|(name, schema)| format!("  type {name} = {};\n", of(schema, 1)));
    format!(
        "// The answers of the routes below /mesoform/. A test of mesoform-api writes this file.\n\n\
         declare namespace Api {{\n{}}}\n",
        types.collect::<String>()
    )
}

fn of(schema: &Value, depth: usize) -> String {
    let union = |items: &[Value], of: &dyn Fn(&Value) -> String| {
        items.iter().map(of).collect::<Vec<_>>().join(" | ")
    };
    if let Some(path) = schema["$ref"].as_str() {
        path.rsplit('/').next().unwrap().to_owned()
    } else if let Some(value) = schema.get("const") {
        value.to_string()
    } else if let Some(values) = schema["enum"].as_array() {
        union(values, &Value::to_string)
    } else if let Some(variants) = schema["oneOf"].as_array().or(schema["anyOf"].as_array()) {
        union(variants, &|variant| of(variant, depth))
    } else if let Some(kinds) = schema["type"].as_array() {
        union(kinds, &|kind| of_kind(kind, schema, depth))
    } else {
        of_kind(&schema["type"], schema, depth)
    }
}

fn of_kind(kind: &Value, schema: &Value, depth: usize) -> String {
    match (kind.as_str(), schema["properties"].as_object()) {
        (None, _) => "unknown".to_owned(),
        (Some("integer"), _) => "number".to_owned(),
        (Some("array"), _) => format!("Array<{}>", of(&schema["items"], depth)),
        (Some("object"), None) => {
            format!("Record<string, {}>", of(&schema["additionalProperties"], depth))
        }
        (Some("object"), Some(fields)) => {
            let indent = "  ".repeat(depth);
            let required = schema["required"].as_array().cloned().unwrap_or_default();
            let lines = fields.iter().map(|(name, field)| {
                let mark = if required.contains(&name.as_str().into()) { "" } else { "?" };
                format!("{indent}  {name}{mark}: {};\n", of(field, depth + 1))
            });
            format!("{{\n{}{indent}}}", lines.collect::<String>())
        }
        (Some(other), _) => other.to_owned(),
    }
}
