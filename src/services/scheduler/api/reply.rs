//! Responses in Marathon's format.

use crate::core::Refusal;
use crate::engine::CommandError;
use crate::model::{AppId, Problems, Timestamp};
use axum::Json;
use axum::response::{IntoResponse, Response};
use http::{HeaderName, HeaderValue, StatusCode, header};
use mesoform_api::Route;
use mesoform_api::deploy::Started;
use serde::Serialize;
use serde_json::{Value, json};

/// The methods of read-only resources.
pub const READ_METHODS: &str = "GET, HEAD, OPTIONS";
pub const DEPLOYMENT_ID: HeaderName = HeaderName::from_static("marathon-deployment-id");

/// Maximum number of `Warning` headers. Some clients limit the size of response headers.
const MAX_WARNINGS: usize = 20;

/// An error response: a status code, and a body in Marathon's format.
#[derive(Debug)]
pub struct ErrorResponse {
    status: StatusCode,
    body: Value,
    /// The allowed methods.
    allow: Option<String>,
    /// The request had no effect, and may succeed soon.
    may_be_repeated: bool,
}

/// The result of a request handler.
pub type HandlerResult = Result<Response, ErrorResponse>;

impl ErrorResponse {
    pub fn new(status: StatusCode, message: impl Into<String>) -> Self {
        Self::with_body(status, json!({ "message": message.into() }))
    }

    pub fn with_body(status: StatusCode, body: Value) -> Self {
        Self { status, body, allow: None, may_be_repeated: false }
    }

    pub fn not_found(message: impl Into<String>) -> Self {
        Self::new(StatusCode::NOT_FOUND, message)
    }

    pub fn no_such_app(app: &AppId) -> Self {
        Self::not_found(format!("App '{app}' does not exist"))
    }

    pub fn no_such_job(name: &str) -> Self {
        Refusal::NoSuchJob(name.to_owned()).into()
    }

    pub fn into_parts(self) -> (StatusCode, Value) {
        (self.status, self.body)
    }

    pub fn unavailable(message: impl Into<String>) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, message)
    }

    pub fn no_such_route() -> Self {
        Self::not_found("URI not found")
    }

    /// Status 405: the resource supports only the methods in `allow`.
    pub fn method_not_allowed(allow: &str) -> Self {
        let response = Self::new(StatusCode::METHOD_NOT_ALLOWED, "Method Not Allowed");
        Self { allow: Some(allow.to_owned()), ..response }
    }

    pub fn bad_json(cause: &serde_json::Error) -> Self {
        let body = json!({ "message": "Invalid JSON", "details": cause.to_string() });
        Self::with_body(StatusCode::BAD_REQUEST, body)
    }
}

impl From<Problems> for ErrorResponse {
    fn from(problems: Problems) -> Self {
        Self::with_body(StatusCode::UNPROCESSABLE_ENTITY, problems.to_json())
    }
}

impl From<mesoform_gateway::ApiError> for ErrorResponse {
    fn from(error: mesoform_gateway::ApiError) -> Self {
        Self::new(error.status, error.message)
    }
}

impl From<Refusal> for ErrorResponse {
    fn from(refusal: Refusal) -> Self {
        let message = refusal.to_string();
        match refusal {
            Refusal::Invalid(problems) => problems.into(),
            Refusal::Locked(ids) => {
                let ids: Vec<Value> = ids.into_iter().map(|id| json!({ "id": id })).collect();
                let body = json!({ "message": message, "deployments": ids });
                Self::with_body(StatusCode::CONFLICT, body)
            }
            Refusal::Outdated => Self::with_body(
                StatusCode::CONFLICT,
                json!({ "message": message, "isOutdated": true }),
            ),
            Refusal::Risky(open) => {
                let body = json!({ "message": message, "risks": open.risks, "safeguards": open.safeguards });
                Self::with_body(StatusCode::CONFLICT, body)
            }
            Refusal::Exists(_)
            | Refusal::PodExists(_)
            | Refusal::GroupExists(_)
            | Refusal::AppAtPath(_) => Self::new(StatusCode::CONFLICT, message),
            Refusal::NotAutoscaled(_) | Refusal::NotPushed(_) | Refusal::VolumesInUse(..) => {
                Self::new(StatusCode::CONFLICT, message)
            }
            Refusal::NotFound(_) => Self::not_found(message),
            Refusal::JobConflict(_) | Refusal::Canary(_) | Refusal::Conflict(_) => {
                Self::new(StatusCode::CONFLICT, message)
            }
            Refusal::TooMany { .. } | Refusal::NoSuchGroupVersion(..) => {
                Self::new(StatusCode::UNPROCESSABLE_ENTITY, message)
            }
            Refusal::NoSuchApp(_)
            | Refusal::NoSuchVersion(..)
            | Refusal::NoSuchGroup(_)
            | Refusal::NoSuchDeployment(_)
            | Refusal::NoSuchJob(_)
            | Refusal::NoSuchVolumes(_)
            | Refusal::NotQueued(_) => Self::not_found(message),
        }
    }
}

impl From<CommandError> for ErrorResponse {
    fn from(failure: CommandError) -> Self {
        match failure {
            CommandError::Refused(refusal) => refusal.into(),
            CommandError::NotCommitted(_) => {
                Self { may_be_repeated: true, ..Self::unavailable(failure.to_string()) }
            }
            CommandError::Unknown(_) => Self::unavailable(failure.to_string()),
        }
    }
}

impl IntoResponse for ErrorResponse {
    fn into_response(self) -> Response {
        let allow = self.allow.map(|methods| [(header::ALLOW, methods)]);
        let retry = self.may_be_repeated.then_some([(header::RETRY_AFTER, "1")]);
        (self.status, allow, retry, Json(self.body)).into_response()
    }
}

/// Status 200 with the allowed methods.
pub fn options(allow: &str) -> Response {
    [(header::ALLOW, allow)].into_response()
}

/// Status 200 with JSON.
pub fn ok(body: Value) -> Response {
    Json(body).into_response()
}

/// The successful response of one of mesoform's own routes.
pub fn answer<R: Route<Response: Serialize>>(_: R, body: R::Response) -> Response {
    let status = StatusCode::from_u16(R::ID.info().status).unwrap_or_default();
    (status, Json(body)).into_response()
}

/// Status 200 with `{"<name>": [<items>]}`. Items are serialised one at a time, since a JSON value
/// of the whole list would need many times the memory of the response.
pub fn list(name: &str, items: impl Iterator<Item = Value>) -> Response {
    enclosed_items(format!("{{\"{name}\":["), items, "]}")
}

/// Like [`list`], without the object around the items.
pub fn array(items: impl Iterator<Item = Value>) -> Response {
    enclosed_items("[".to_owned(), items, "]")
}

fn enclosed_items(start: String, items: impl Iterator<Item = Value>, end: &str) -> Response {
    let mut body = start.into_bytes();
    for (number, item) in items.enumerate() {
        if number > 0 {
            body.push(b',');
        }
        // This cannot fail: every `Value` has a JSON form, and a `Vec` accepts all bytes.
        drop(serde_json::to_writer(&mut body, &item));
    }
    body.extend_from_slice(end.as_bytes());
    ([(header::CONTENT_TYPE, "application/json")], body).into_response()
}

/// Status 200 with plain text.
pub fn text(body: String) -> Response {
    ([(header::CONTENT_TYPE, "text/plain")], body).into_response()
}

/// The response to a change, with the id of its deployment.
pub fn deployment(status: StatusCode, id: &str, version: Timestamp) -> Response {
    let body = Json(Started { version: version.to_string(), deployment_id: id.to_owned() });
    with_deployment((status, body).into_response(), id)
}

/// Adds headers (`Warning: 299 mesoform "…"`) for parts of a definition that have no effect. The
/// body does not contain them, since some clients reject unknown fields.
pub fn with_warnings(mut response: Response, warnings: &[String]) -> Response {
    for warning in warnings.iter().take(MAX_WARNINGS) {
        tracing::warn!(warning, "a change was accepted with a warning");
        let plain = |c: char| if c == '"' || !(' '..='~').contains(&c) { '\'' } else { c };
        let text: String = warning.chars().map(plain).collect();
        if let Ok(value) = HeaderValue::from_str(&format!("299 mesoform \"{text}\"")) {
            response.headers_mut().append(header::WARNING, value);
        }
    }
    response
}

/// Adds the header with the deployment's id.
pub fn with_deployment(mut response: Response, id: &str) -> Response {
    if let Ok(value) = HeaderValue::from_str(id) {
        response.headers_mut().insert(DEPLOYMENT_ID, value);
    }
    response
}
