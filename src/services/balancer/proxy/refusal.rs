use super::response_body::ResponseBody;
use crate::access_log::Entry;
use http::header::{CACHE_CONTROL, CONTENT_TYPE, X_CONTENT_TYPE_OPTIONS};
use http::{HeaderValue, Response, StatusCode};
use std::io;
use std::time::Duration;
use thiserror::Error;

/// Why the balancer answers a request itself. Anyone can read the texts, so they contain no
/// addresses of instances.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub(super) enum Refusal {
    #[error("The request must have exactly one valid Host header.")]
    BadHost,
    #[error("The path must begin with a slash, and must not have the segments \".\" and \"..\".")]
    BadPath,
    #[error("The request's body is malformed or incomplete.")]
    BadBody,
    #[error("The request is not valid HTTP. Check its headers, and escape blanks in its URL.")]
    Malformed,
    #[error("The proxy's header of the PROXY protocol is invalid.")]
    BadProxyHeader,
    #[error("This app needs a user name and a password.")]
    NoLogin,
    #[error("The user name or the password is wrong.")]
    WrongLogin,
    #[error("Your address has too many open requests.")]
    TooManyRequests,
    #[error("This app does not accept requests from your address.")]
    Forbidden,
    #[error("No app has this host name.")]
    UnknownHost,
    #[error("No app has this path on this host name.")]
    UnknownPath,
    #[error("The method CONNECT is not supported.")]
    Connect,
    #[error("The request's body timed out.")]
    SlowBody,
    #[error("The request's body is larger than {0} bytes (label MESOFORM_MAX_BODY_MB).")]
    LargeBody(u64),
    #[error(
        "The request's path and headers are larger than {0} bytes, or it has more than 100 headers."
    )]
    LargeHead(u32),
    #[error("The only supported transfer encoding is \"chunked\".")]
    TransferEncoding,
    #[error(
        "No instance of the app accepts connections. Does it listen on its assigned port? ({0})"
    )]
    Unreachable(io::ErrorKind),
    #[error("The app's instance closed the connection, or sent no valid HTTP response.")]
    BadResponse,
    #[error("The load balancer has not received the list of apps yet.")]
    NoTable,
    #[error("The app has no running, healthy instance.")]
    NoInstance,
    #[error("The app did not start within {0:?} (label MESOFORM_SCALE_HOLD_SECONDS).")]
    NotStarted(Duration),
    #[error("The app has too many open requests.")]
    Overloaded,
    #[error("The app did not answer within {0:?} (label MESOFORM_TIMEOUT_SECONDS).")]
    Timeout(Duration),
}

impl Refusal {
    fn status(self) -> StatusCode {
        match self {
            Self::BadHost
            | Self::BadPath
            | Self::BadBody
            | Self::Malformed
            | Self::BadProxyHeader => StatusCode::BAD_REQUEST,
            Self::NoLogin | Self::WrongLogin => StatusCode::UNAUTHORIZED,
            Self::TooManyRequests => StatusCode::TOO_MANY_REQUESTS,
            Self::Forbidden => StatusCode::FORBIDDEN,
            Self::UnknownHost | Self::UnknownPath => StatusCode::NOT_FOUND,
            Self::Connect => StatusCode::METHOD_NOT_ALLOWED,
            Self::SlowBody => StatusCode::REQUEST_TIMEOUT,
            Self::LargeBody(_) => StatusCode::PAYLOAD_TOO_LARGE,
            Self::LargeHead(_) => StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE,
            Self::TransferEncoding => StatusCode::NOT_IMPLEMENTED,
            Self::Unreachable(_) | Self::BadResponse => StatusCode::BAD_GATEWAY,
            Self::NoTable | Self::NoInstance | Self::NotStarted(_) | Self::Overloaded => {
                StatusCode::SERVICE_UNAVAILABLE
            }
            Self::Timeout(_) => StatusCode::GATEWAY_TIMEOUT,
        }
    }

    fn text(self) -> String {
        format!("{}\n\n{self}\n\nmesoform load balancer\n", self.status())
    }

    pub fn into_response(self) -> Response<ResponseBody> {
        let mut response = text_response(self.status(), self.text());
        response.extensions_mut().insert(self);
        response
    }

    /// The whole response, as the last one on its connection.
    pub fn to_http1(self) -> String {
        let (status, text) = (self.status(), self.text());
        let headers = "content-type: text/plain; charset=utf-8\r\nconnection: close";
        format!("HTTP/1.1 {status}\r\n{headers}\r\ncontent-length: {}\r\n\r\n{text}", text.len())
    }

    pub fn record(self, entry: &mut Entry) {
        let status = self.status();
        (entry.status, entry.cause) = (Some(status.as_u16()), Some(self.to_string().into()));
        entry.has_failed = status.is_server_error() && self != Self::TransferEncoding;
    }

    /// gRPC has its own status codes, and its clients would read a text as a message.
    pub fn into_grpc_response(self) -> Response<ResponseBody> {
        let code: u16 = match self.status() {
            StatusCode::GATEWAY_TIMEOUT => 4,         // DEADLINE_EXCEEDED
            StatusCode::FORBIDDEN => 7,               // PERMISSION_DENIED
            StatusCode::TOO_MANY_REQUESTS => 8,       // RESOURCE_EXHAUSTED
            StatusCode::UNAUTHORIZED => 16,           // UNAUTHENTICATED
            StatusCode::NOT_FOUND => 12,              // UNIMPLEMENTED
            status if status.is_server_error() => 14, // UNAVAILABLE
            _ => 13,                                  // INTERNAL
        };
        let mut response = Response::new(ResponseBody::Text(None));
        let headers = response.headers_mut();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
        headers.insert("grpc-status", code.into());
        if let Ok(message) = HeaderValue::try_from(self.to_string()) {
            headers.insert("grpc-message", message);
        }
        response
    }
}

pub(super) fn text_response(status: StatusCode, text: String) -> Response<ResponseBody> {
    let mut response = Response::new(ResponseBody::Text(Some(text.into())));
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("text/plain; charset=utf-8"));
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}
