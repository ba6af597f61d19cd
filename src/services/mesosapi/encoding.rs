use crate::protobuf;
use axum::response::{IntoResponse, Response};
use http::{HeaderMap, StatusCode, header};
use mesoform_http::AcceptHeader;
use serde_json::Value;

/// Why a call has failed: a status, and a message in plain text.
#[derive(Debug)]
pub struct Rejection(pub StatusCode, pub String);

impl Rejection {
    pub fn bad_request(message: impl Into<String>) -> Self {
        Self(StatusCode::BAD_REQUEST, message.into())
    }
}

impl IntoResponse for Rejection {
    fn into_response(self) -> Response {
        (self.0, self.1).into_response()
    }
}

/// The format of a message. Clients match on the error messages, so they are those of Mesos.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Encoding {
    Json,
    Protobuf,
}

impl Encoding {
    const ALL: [Self; 2] = [Self::Json, Self::Protobuf];

    pub fn content_type(self) -> &'static str {
        match self {
            Self::Json => "application/json",
            Self::Protobuf => "application/x-protobuf",
        }
    }

    /// # Errors
    /// The header `Content-Type` is missing, or names another format.
    pub fn of_request(headers: &HeaderMap) -> Result<Self, Rejection> {
        let missing = || Rejection::bad_request("Expecting 'Content-Type' to be present");
        let kind = headers.get(header::CONTENT_TYPE).ok_or_else(missing)?;
        let kind = kind.to_str().unwrap_or("").split(';').next().unwrap_or("").trim();
        let message = "Expecting 'Content-Type' of application/json or application/x-protobuf";
        let found = Self::ALL.into_iter().find(|it| it.content_type().eq_ignore_ascii_case(kind));
        found.ok_or_else(|| Rejection(StatusCode::UNSUPPORTED_MEDIA_TYPE, message.to_owned()))
    }

    /// JSON if the client accepts it, whatever the format of its request.
    /// # Errors
    /// The header `Accept` excludes both formats.
    pub fn of_response(headers: &HeaderMap) -> Result<Self, Rejection> {
        let accept = AcceptHeader::of(headers);
        let message = "Expecting 'Accept' to allow 'application/x-protobuf' or 'application/json'";
        let found = Self::ALL.into_iter().find(|it| accept.allows(it.content_type()));
        found.ok_or_else(|| Rejection(StatusCode::NOT_ACCEPTABLE, message.to_owned()))
    }

    /// Reads a message of the type `name`.
    /// # Errors
    /// The body is malformed.
    pub fn decode(self, name: &str, body: &[u8]) -> Result<Value, Rejection> {
        let failed = |cause| Rejection::bad_request(format!("Failed to parse body into {cause}"));
        if self == Self::Protobuf {
            return protobuf::decode(name, body)
                .map_err(|cause| failed(format!("Call protobuf: {cause}")));
        }
        let mut message =
            serde_json::from_slice(body).map_err(|cause| failed(format!("JSON: {cause}")))?;
        protobuf::normalize(name, &mut message);
        Ok(message)
    }

    /// Writes those fields of `message` that the type `name` has.
    pub fn encode(self, name: &str, mut message: Value) -> Vec<u8> {
        if self == Self::Protobuf {
            return protobuf::encode(name, &message);
        }
        protobuf::prune(name, &mut message);
        serde_json::to_vec(&message).unwrap_or_default()
    }
}

/// The JSON in a single RecordIO record that this process has written.
pub fn parse_record(record: &[u8]) -> Value {
    let json = record.splitn(2, |byte| *byte == b'\n').last().unwrap_or_default();
    serde_json::from_slice(json).unwrap_or_default()
}
