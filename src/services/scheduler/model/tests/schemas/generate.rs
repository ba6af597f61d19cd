//! Turns the table in `fields.txt` into JSON Schemas of draft 7.
//!
//! `errorMessage` and `doNotSuggest` are extensions of VS Code and yaml-language-server.

use mesoform_api::labels;
use serde_json::{Map, Value, json};

/// The objects that can be a whole file. They are in `definitions`; all others are written in place.
const TOP_LEVEL: [&str; 4] = ["app", "pod", "group", "job"];
/// The parser also reads numbers in strings, such as `".25"`.
const NUMBER: &str = r"^\s*[+-]?([0-9]+\.?[0-9]*|\.[0-9]+)([eE][+-]?[0-9]+)?\s*$";

pub fn app_schema() -> Value {
    let table = Table::read(false);
    let is_group = ["apps", "pods", "groups"].map(|name| json!({ "required": [name] }));
    let is_pod = has("containers", json!({ "type": "array", "minItems": 1 }));
    let definition = json!({
        "if": { "anyOf": is_group },
        "then": reference("group"),
        "else": { "if": is_pod, "then": reference("pod"), "else": reference("app") },
    });
    // A saved response of `GET /v2/apps` is a list, not a group.
    let mut is_list = has("apps", json!({ "type": "array" }));
    is_list["not"] = json!({ "anyOf": [{ "required": ["id"] }, { "required": ["groups"] }] });
    let single = json!({
        "if": is_list,
        "then": { "properties": { "apps": { "items": reference("definition") } } },
        "else": reference("definition"),
    });
    let description = "For `mesoform app deploy`: an app, a pod, a group, or a list of them.";
    let mut schema = file("app", description, "definition", single);
    schema["definitions"] = json!({
        "definition": definition,
        "app": table.object("app"),
        "pod": table.object("pod"),
        "group": table.object("group"),
    });
    schema
}

pub fn job_schema() -> Value {
    let description = "For `mesoform job deploy`: a job, or a list of jobs.";
    let mut schema = file("job", description, "job", reference("job"));
    schema["definitions"] = json!({ "job": Table::read(true).object("job") });
    schema
}

/// A list of `item`, a saved response with one `item` in the field `noun`, or else `single`.
fn file(noun: &str, description: &str, item: &str, single: Value) -> Value {
    json!({
        "$schema": "http://json-schema.org/draft-07/schema#",
        "$comment": "Generated from src/services/scheduler/model/tests/schemas/fields.txt.",
        "title": format!("mesoform {noun} file"),
        "description": description,
        "type": ["object", "array"],
        "if": { "type": "array" },
        "then": { "items": reference(item) },
        "else": {
            "if": has(noun, json!({ "type": "object" })),
            "then": { "properties": { noun: reference(item) } },
            "else": single,
        },
    })
}

struct Table {
    text: String,
    is_for_jobs: bool,
}

impl Table {
    fn read(is_for_jobs: bool) -> Self {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/model/tests/schemas/fields.txt");
        Self { text: std::fs::read_to_string(path).unwrap(), is_for_jobs }
    }

    fn object(&self, name: &str) -> Value {
        let header = format!("{name}: ");
        let block = self.text.split("\n\n").find_map(|block| block.strip_prefix(&header));
        let mut lines = block.unwrap_or_else(|| panic!("unknown type '{name}'")).lines();
        let description = lines.next();
        let (mut properties, mut required) = (Map::new(), Vec::new());
        for line in lines {
            let columns =
                Vec::from_iter(line.split("  ").map(str::trim).filter(|it| !it.is_empty()));
            let [field, kind, meaning] = columns[..] else { panic!("not 3 columns: {line}") };
            let mut schema = self.of_type(kind);
            match field.strip_suffix('*') {
                Some(field) => required.push(field),
                None => schema = or_null(schema),
            }
            schema["description"] = meaning.into();
            properties.insert(field.trim_end_matches('*').to_owned(), schema);
        }
        let comments = if TOP_LEVEL.contains(&name) { r"^(_|\$schema$)" } else { "^_" };
        json!({
            "title": name,
            "description": description,
            "type": ["object"],
            "required": required,
            "properties": properties,
            "patternProperties": { comments: {} },
            // For the parser, a field with null is missing, whatever its name.
            "additionalProperties": { "type": "null", "errorMessage": "Unknown field." },
        })
    }

    fn of_type(&self, kind: &str) -> Value {
        if let Some(item) = kind.strip_prefix("list of ") {
            json!({ "type": ["array"], "items": self.of_type(item) })
        } else if let Some(value) = kind.strip_prefix("map of ") {
            json!({ "type": ["object"], "additionalProperties": or_null(self.of_type(value)) })
        } else if let Some((first, second)) = kind.split_once(" or ") {
            json!({ "anyOf": [self.of_type(first), self.of_type(second)] })
        } else if let Some(words) = kind.strip_prefix("one of ") {
            one_of(words)
        } else if let Some(word) = kind.strip_prefix("word ") {
            json!({ "type": ["string"], "enum": [word] })
        } else if let Some(operators) = kind.strip_prefix("constraint with ") {
            let items = [self.of_type("text"), one_of(operators), or_null(self.of_type("text"))];
            json!({ "type": ["array"], "items": items, "minItems": 2, "maxItems": 3 })
        } else {
            self.named(kind)
        }
    }

    fn named(&self, name: &str) -> Value {
        let integer = json!({ "type": ["integer", "string"], "minimum": 0, "pattern": NUMBER });
        match name {
            "string" | "boolean" => json!({ "type": [name] }),
            // The parser converts numbers and booleans, or the command line does so in YAML files.
            "text" => json!({ "type": ["string", "number", "boolean"] }),
            "number" => json!({ "type": ["number", "string"], "pattern": NUMBER }),
            "integer" => integer,
            "port" => with(integer, "maximum", u16::MAX.into()),
            "duration" => json!({ "type": ["number", "string"], "minimum": 0 }),
            "flag" if self.is_for_jobs => {
                json!({ "type": ["boolean", "string"], "pattern": in_any_case("true false") })
            }
            "flag" => self.named("boolean"),
            "ignored" => json!({ "doNotSuggest": true }),
            "refused" => json!({ "not": {}, "doNotSuggest": true }),
            "labels" => self.labels(),
            _ if TOP_LEVEL.contains(&name) => reference(name),
            _ => self.object(name),
        }
    }

    fn labels(&self) -> Value {
        let mut schema = self.of_type("map of text");
        for label in labels::ALL {
            let (meaning, values) = (label.meaning.trim(), label.kind.expected());
            let description = format!("{meaning} Value: {values}. Default: {}.", label.default);
            schema["properties"][label.name] =
                with(or_null(self.of_type("text")), "description", description.into());
        }
        let names = Vec::from_iter(labels::ALL.iter().map(|label| label.name));
        let names = json!({ "if": { "pattern": "^MESOFORM_" }, "then": { "enum": names } });
        with(schema, "propertyNames", names)
    }
}

/// Editors suggest the words of `enum`; the parser takes them in any case.
fn one_of(words: &str) -> Value {
    let list = Vec::from_iter(words.split(' '));
    json!({ "type": ["string"], "anyOf": [{ "enum": list }, { "pattern": in_any_case(words) }] })
}

/// The patterns of JSON Schema have no flags.
fn in_any_case(words: &str) -> String {
    let parts = words.chars().map(|c| match c {
        ' ' => "|".to_owned(),
        'a'..='z' | 'A'..='Z' => format!("[{}{}]", c.to_ascii_uppercase(), c.to_ascii_lowercase()),
        _ => c.to_string(),
    });
    format!("^({})$", String::from_iter(parts))
}

fn or_null(mut schema: Value) -> Value {
    if let Some(Value::Array(words)) = schema.get_mut("enum") {
        words.push(Value::Null);
    }
    if let Some(Value::Array(types)) = schema.get_mut("type") {
        types.push("null".into());
    } else if let Some(Value::Array(alternatives)) = schema.get_mut("anyOf") {
        alternatives.push(json!({ "type": "null" }));
    } else if let Some(refused) = schema.get_mut("not") {
        refused["not"] = json!({ "type": "null" });
    }
    schema
}

fn with(mut schema: Value, keyword: &str, value: Value) -> Value {
    schema[keyword] = value;
    schema
}

fn has(field: &str, schema: Value) -> Value {
    json!({ "required": [field], "properties": { field: schema } })
}

fn reference(name: &str) -> Value {
    json!({ "$ref": format!("#/definitions/{name}") })
}
