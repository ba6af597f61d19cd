use super::{expect_file, typescript};
use crate::Route;
use crate::routes::{self, Content, Permission, RouteInfo};
use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, SchemaGenerator};
use serde_json::{Map, Value, json};
use std::any::TypeId;

pub struct OpenApi {
    paths: Value,
    responses: SchemaGenerator,
    /// Has its own generator, since a field with a default is optional only in a request.
    requests: SchemaGenerator,
}

impl OpenApi {
    pub fn add<R: Route<Request: JsonSchema + 'static, Response: JsonSchema>>(&mut self) {
        let route = R::ID.info();
        let schema = json!({ "schema": self.responses.subschema_for::<R::Response>() });
        let mut response = json!({ "description": "Success." });
        match route.content {
            Content::Json => response["content"] = json!({ "application/json": schema }),
            Content::Events => response["content"] = json!({ "text/event-stream": schema }),
            Content::Bytes => response["content"] = json!({ "application/octet-stream": {} }),
            Content::Empty => {}
        }
        let mut operation = json!({
            "operationId": format!("{:?}", route.id),
            "summary": route.description.trim(),
            "description": who_may_call(route.permission),
            "parameters": parameters(route),
            "responses": {
                route.status.to_string(): response,
                "default": { "$ref": "#/components/responses/Error" },
            },
        });
        if TypeId::of::<R::Request>() != TypeId::of::<()>() {
            let schema = json!({ "schema": self.requests.subschema_for::<R::Request>() });
            operation["requestBody"] = json!({ "content": { "application/json": schema } });
        }
        self.paths[route.path.replace('*', "")][route.method.as_str().to_lowercase()] = operation;
    }
}

fn who_may_call(permission: Permission) -> &'static str {
    match permission {
        Permission::Read => "Read-only tokens may call it.",
        Permission::ReadFiltered => "Read-only tokens may call it, but see no secrets.",
        Permission::Demand => "A token needs full access, or the access `demand` for this app.",
        Permission::Full => "A token needs full access.",
        Permission::Operator => "It needs the admin password or the operator's certificate.",
    }
}

fn parameters(route: &RouteInfo) -> Vec<Value> {
    let names = route.path.split('/').filter_map(|it| it.strip_prefix('{')?.strip_suffix('}'));
    let in_path = names.map(|name| {
        let mut parameter =
            json!({ "name": name.replace('*', ""), "in": "path", "required": true });
        if name.starts_with('*') {
            parameter["description"] = "an id, which may contain slashes".into();
        }
        parameter
    });
    let in_query = route.query.iter().copied().flatten();
    let in_query =
        in_query.map(|(name, text)| json!({ "name": name, "in": "query", "description": text }));
    let mut all: Vec<Value> = in_path.chain(in_query).collect();
    all.iter_mut().for_each(|parameter| parameter["schema"] = json!({ "type": "string" }));
    all
}

/// The paths, and the schemas of the responses.
fn describe() -> (Value, Map<String, Value>) {
    let settings = || {
        SchemaSettings::draft2020_12().with(|it| it.definitions_path = "/components/schemas".into())
    };
    let mut api = OpenApi {
        paths: json!({}),
        responses: settings().for_serialize().into_generator(),
        requests: settings().with(|it| it.inline_subschemas = true).into_generator(),
    };
    routes::describe_all(&mut api);
    let mut schemas = api.responses.take_definitions(true);
    schemas.sort_keys();
    (api.paths, schemas)
}

#[test]
fn the_openapi_document_is_current() {
    let (paths, schemas) = describe();
    let message = json!({ "type": "object", "properties": { "message": { "type": "string" } } });
    let mut document = json!({
        "openapi": "3.1.0",
        "info": {
            "title": "mesoform",
            "version": "1",
            "description": "The routes below /mesoform/. Each master (port 5050) and each scheduler (port 8080) serves them.",
        },
        "security": [{ "token": [] }, { "password": [] }],
        "paths": paths,
        "components": {
            "securitySchemes": {
                "token": { "type": "http", "scheme": "bearer" },
                "password": { "type": "http", "scheme": "basic" },
            },
            "responses": {
                "Error": {
                    "description": "After status 502, 503 or 504, try again.",
                    "content": { "application/json": { "schema": message } },
                },
            },
            "schemas": schemas,
        },
    });
    tidy(&mut document);
    expect_file("docs/reference/openapi.json", &format!("{document:#}\n"));
}

#[test]
fn the_types_of_the_web_ui_are_current() {
    expect_file("src/services/ui/pages/api.d.ts", &typescript::declarations(&describe().1));
}

/// Removes Rust's names of number types, and defaults, which only say how clients read older answers.
fn tidy(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(tidy),
        Value::Object(fields) => {
            if ["type", "$ref", "anyOf"].iter().any(|key| fields.contains_key(*key)) {
                fields.retain(|name, _| name != "format" && name != "default");
            }
            fields.values_mut().for_each(tidy);
        }
        _ => {}
    }
}
