use crate::{Encoding, Rejection, protobuf, views};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use http::{HeaderMap, StatusCode, header};
use mesoform_access::{AuditedCall, hide_secrets};
use mesoform_http::{Access, Caller};
use mesoform_mesos::recordio;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

#[derive(Debug, Clone, Copy)]
pub enum Service {
    Master,
    Agent,
}

impl Service {
    fn package(self) -> &'static str {
        match self {
            Self::Master => "master",
            Self::Agent => "agent",
        }
    }
}

/// A call of the operator API that its sender may make. Its responses hide what the sender must not see.
#[derive(Debug, Clone)]
pub struct OperatorCall {
    /// Such as `GET_STATE`.
    pub kind: String,
    /// The format of the response.
    pub encoding: Encoding,
    /// The message that belongs to `kind`.
    pub arguments: Value,
    service: Service,
    hides_secrets: bool,
}

impl OperatorCall {
    /// # Errors
    /// The request is malformed, or its token does not allow the call.
    pub fn parse(
        service: Service,
        caller: &Caller,
        headers: &HeaderMap,
        body: &[u8],
    ) -> Result<Self, Rejection> {
        let package = service.package();
        let mut call = Encoding::of_request(headers)?.decode(&format!("{package}.Call"), body)?;
        let kind = call["type"]
            .as_str()
            .filter(|kind| protobuf::has(&format!("{package}.Call.Type"), kind));
        let kind =
            kind.ok_or_else(|| invalid(service, "Expecting 'type' to be present"))?.to_owned();
        let arguments = call.get_mut(kind.to_lowercase()).map(Value::take).unwrap_or_default();
        Self::new(service, caller, &kind, arguments, Encoding::of_response(headers)?)
    }

    /// The call for which an older endpoint stands.
    /// # Errors
    /// The caller's token does not allow the call.
    pub fn new(
        service: Service,
        caller: &Caller,
        kind: &str,
        arguments: Value,
        encoding: Encoding,
    ) -> Result<Self, Rejection> {
        let hides_secrets =
            matches!(caller, Caller::Token(holder) if holder.access != Access::Full);
        let call = Self { kind: kind.to_owned(), encoding, arguments, service, hides_secrets };
        if hides_secrets && !call.reads_state() {
            let message = format!(
                "the token is read-only and may not call {kind}; use a token with full access"
            );
            return Err(Rejection(StatusCode::FORBIDDEN, message));
        }
        Ok(call)
    }

    fn reads_state(&self) -> bool {
        self.kind.starts_with("GET_") || self.kind == "SUBSCRIBE"
    }

    /// # Errors
    /// The field `name` of the call's message is invalid, or is missing and `T` is no `Option`.
    pub fn argument<T: DeserializeOwned>(&self, name: &str) -> Result<T, Rejection> {
        let (message, value) = (self.kind.to_lowercase(), &self.arguments[name]);
        let cause = match T::deserialize(value) {
            _ if !self.arguments.is_object() => format!("Expecting '{message}' to be present"),
            Ok(argument) => return Ok(argument),
            Err(_) if value.is_null() => format!("Expecting '{message}.{name}' to be present"),
            Err(error) => format!("'{message}.{name}': {error}"),
        };
        Err(invalid(self.service, &cause))
    }

    /// A list or a flag.
    /// # Errors
    /// The field is invalid.
    pub fn argument_or_default<T: DeserializeOwned + Default>(
        &self,
        name: &str,
    ) -> Result<T, Rejection> {
        self.argument(name).map(Option::unwrap_or_default)
    }

    /// Calls without arguments that have the same key can share a response.
    pub fn cache_key(&self) -> String {
        format!("{} {:?} {}", self.kind, self.encoding, self.hides_secrets)
    }

    pub fn respond(&self, content: Value) -> Response {
        let body = self.encode("Response", views::tagged(&self.kind, content));
        ([(header::CONTENT_TYPE, self.encoding.content_type())], body).into_response()
    }

    /// A record of the response to SUBSCRIBE.
    pub fn event(&self, event: Value) -> Bytes {
        recordio::encode(&self.encode("Event", event))
    }

    fn encode(&self, name: &str, mut message: Value) -> Vec<u8> {
        if self.hides_secrets {
            hide_secrets(&mut message);
        }
        self.encoding.encode(&format!("{}.{name}", self.service.package()), message)
    }

    /// Answers the calls that are the same for masters and agents.
    /// # Errors
    /// The call is not supported.
    pub fn respond_to_common(&self) -> Result<Response, Rejection> {
        let remedy = match self.kind.as_str() {
            "GET_HEALTH" => return Ok(self.respond(json!({ "healthy": true }))),
            "GET_VERSION" => return Ok(self.respond(json!({ "version_info": views::version() }))),
            // This is the verbosity of glog, which has no counterpart.
            "GET_LOGGING_LEVEL" => return Ok(self.respond(json!({ "level": 0 }))),
            // Operations are forgotten when the agent has stored them, and there are no resource providers.
            "GET_OPERATIONS" | "GET_RESOURCE_PROVIDERS" => return Ok(self.respond(json!({}))),
            "SET_LOGGING_LEVEL" => "; set RUST_LOG in the unit of the service",
            kind if kind.contains("CONTAINER") => "; `mesoform app exec` runs commands in tasks",
            _ => "",
        };
        Err(Rejection(
            StatusCode::NOT_IMPLEMENTED,
            format!("mesoform does not support {}{remedy}", self.kind),
        ))
    }

    /// Adds what the audit log needs to know.
    pub fn finish(self, response: impl IntoResponse) -> Response {
        let is_read =
            self.reads_state() || matches!(self.kind.as_str(), "LIST_FILES" | "READ_FILE");
        let mut response = response.into_response();
        response.extensions_mut().insert(if is_read {
            AuditedCall::Read
        } else {
            AuditedCall::Change(self.kind)
        });
        response
    }
}

fn invalid(service: Service, cause: &str) -> Rejection {
    Rejection::bad_request(format!("Failed to validate {}::Call: {cause}", service.package()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use mesoform_http::{TokenDigest, TokenHolder};

    fn call(access: Access, kind: &str, encoding: Encoding) -> Result<OperatorCall, Rejection> {
        let holder =
            TokenHolder { name: "t".into(), access, prefix: None, digest: TokenDigest::of(b"t") };
        OperatorCall::new(Service::Master, &Caller::Token(holder), kind, json!({}), encoding)
    }

    #[test]
    fn a_read_only_token_changes_nothing_and_sees_no_secrets() {
        for kind in ["TEARDOWN", "UPDATE_QUOTA", "READ_FILE", "LIST_FILES"] {
            assert_eq!(call(Access::Read, kind, Encoding::Json).unwrap_err().0, 403);
        }
        let task = json!({"task": {"health_check": {"command": {"value": "hunter2"}}}});
        for encoding in [Encoding::Json, Encoding::Protobuf] {
            let calls =
                [Access::Full, Access::Read].map(|it| call(it, "SUBSCRIBE", encoding).unwrap());
            assert_ne!(calls[0].cache_key(), calls[1].cache_key());
            let events = calls.map(|call| call.event(views::tagged("TASK_ADDED", task.clone())));
            assert_eq!(
                events.map(|it| String::from_utf8_lossy(&it).contains("hunter2")),
                [true, false]
            );
        }
    }
}
