//! Mesos' older endpoints for operators. Each stands for a call of the operator API.

use super::{operator, views};
use crate::core::{Core, Selection};
use crate::leader_lookup::LeaderLookup;
use axum::extract::{OriginalUri, Path, State};
use axum::response::Response;
use axum::routing::{MethodFilter, MethodRouter, delete, get, on};
use axum::{Extension, Router};
use mesoform_http::Caller;
use mesoform_mesosapi::{Encoding, OperatorCall, Rejection, Service, protobuf, views::tagged};
use percent_encoding::percent_decode_str;
use serde_json::{Value, json};

type Arguments = Result<Value, Rejection>;

pub fn router() -> Router<LeaderLookup> {
    let post = |kind, field| change(MethodFilter::POST, kind, field, from_json);
    let post_form = |kind, field| change(MethodFilter::POST, kind, field, from_form);
    let put_weights = change(MethodFilter::PUT, "UPDATE_WEIGHTS", "weight_infos", from_json);
    let post_schedule = post("UPDATE_MAINTENANCE_SCHEDULE", "schedule");
    let remove_quota = |lookup, uri, caller, Path(role): Path<String>| {
        call(lookup, uri, caller, "REMOVE_QUOTA", Ok(json!({ "role": role })))
    };
    let framework = |field: &str, form: &str| {
        Ok(json!({ field: { "value": form_field(form, "frameworkId")? } }))
    };
    Router::new()
        .route("/weights", show("GET_WEIGHTS", "weight_infos").merge(put_weights))
        .route("/quota", show("GET_QUOTA", "status").merge(post("SET_QUOTA", "quota_request")))
        .route("/quota/{*role}", delete(remove_quota))
        .route(
            "/maintenance/schedule",
            show("GET_MAINTENANCE_SCHEDULE", "schedule").merge(post_schedule),
        )
        .route("/maintenance/status", show("GET_MAINTENANCE_STATUS", "status"))
        .route("/machine/down", post("START_MAINTENANCE", "machines"))
        .route("/machine/up", post("STOP_MAINTENANCE", "machines"))
        .route("/reserve", post_form("RESERVE_RESOURCES", "resources"))
        .route("/unreserve", post_form("UNRESERVE_RESOURCES", "resources"))
        .route("/create-volumes", post_form("CREATE_VOLUMES", "volumes"))
        .route("/destroy-volumes", post_form("DESTROY_VOLUMES", "volumes"))
        .route("/teardown", change(MethodFilter::POST, "TEARDOWN", "framework_id", framework))
}

/// Shows one field of the response to a call.
fn show(kind: &'static str, field: &'static str) -> MethodRouter<LeaderLookup> {
    let view = move |core: &Core, _: &Selection| {
        let mut response = tagged(kind, Core::view_of_call(kind).map(|view| view(core)).into());
        protobuf::prune("master.Response", &mut response);
        response[kind.to_lowercase()].get_mut(field).map_or(json!([]), Value::take).into()
    };
    get(move |lookup, uri| views::show(lookup, uri, kind, view))
}

/// `read` takes the name of the call's main field, and the body.
fn change(
    method: MethodFilter,
    kind: &'static str,
    field: &'static str,
    read: fn(&str, &str) -> Arguments,
) -> MethodRouter<LeaderLookup> {
    on(method, move |lookup, uri, caller, body: String| {
        call(lookup, uri, caller, kind, read(field, &body))
    })
}

async fn call(
    State(lookup): State<LeaderLookup>,
    OriginalUri(uri): OriginalUri,
    Extension(caller): Extension<Caller>,
    kind: &'static str,
    arguments: Arguments,
) -> Response {
    let call = arguments.and_then(|arguments| {
        let mut call = tagged(kind, arguments);
        protobuf::normalize("master.Call", &mut call);
        OperatorCall::new(
            Service::Master,
            &caller,
            kind,
            call[kind.to_lowercase()].take(),
            Encoding::Json,
        )
    });
    operator::serve(&lookup, &uri, &caller, call).await
}

fn from_json(field: &str, text: &str) -> Arguments {
    let invalid =
        |error| Rejection::bad_request(format!("Failed to parse '{field}' as JSON: {error}"));
    Ok(json!({ field: serde_json::from_str::<Value>(text).map_err(invalid)? }))
}

fn from_form(field: &str, form: &str) -> Arguments {
    let agent_id = form_field(form, "slaveId")?;
    let mut arguments = from_json(field, &form_field(form, field)?)?;
    arguments["agent_id"] = json!({ "value": agent_id });
    if let Ok(source) = form_field(form, "source") {
        arguments["source"] = from_json("source", &source)?["source"].take();
    }
    Ok(arguments)
}

fn form_field(form: &str, name: &str) -> Result<String, Rejection> {
    let mut pairs = form.trim().split('&').filter_map(|pair| pair.split_once('='));
    let value = pairs.find(|(key, value)| *key == name && !value.is_empty());
    let value = value.and_then(|(_, it)| {
        Some(percent_decode_str(&it.replace('+', " ")).decode_utf8().ok()?.into_owned())
    });
    value.ok_or_else(|| {
        Rejection::bad_request(format!("Missing '{name}' query parameter in the request body"))
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn ids_are_read_from_form_bodies() {
        let id = |form| super::form_field(form, "frameworkId").ok();
        assert_eq!(id("frameworkId=a-0001\n").as_deref(), Some("a-0001"));
        assert_eq!(id("x=1&frameworkId=my%2Fown+id%C3%A9").as_deref(), Some("my/own id\u{e9}"));
        assert_eq!(id("frameworkId=%ff"), None);
        assert_eq!(id("frameworkId="), None);
    }
}
