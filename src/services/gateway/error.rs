use axum::response::{IntoResponse, Response};
use http::StatusCode;
use mesoform_http::error_response;
use mesoform_identity::IdentityError;
use thiserror::Error;

/// Why the gateway cannot start.
#[derive(Debug, Error)]
pub enum GatewayError {
    #[error("the certificate cannot be used for requests to other services: {0}")]
    Identity(#[from] IdentityError),
    #[error("cannot create the client for other services: {0}")]
    Client(#[from] reqwest::Error),
}

/// Why a request has failed. The response has the body `{"message": "…"}`.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{message}")]
pub struct ApiError {
    pub status: StatusCode,
    pub message: String,
}

impl ApiError {
    pub fn new(status: StatusCode, message: impl Into<String>) -> Self {
        Self { status, message: message.into() }
    }

    pub fn bad_request(message: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, message)
    }

    pub fn not_found(message: impl Into<String>) -> Self {
        Self::new(StatusCode::NOT_FOUND, message)
    }

    pub(crate) fn bad_gateway(message: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_GATEWAY, message)
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        error_response(self.status, self.message)
    }
}
