use axum::Json;
use axum::response::{IntoResponse, Response};
use http::StatusCode;
use mesoform_oci::Digest;
use serde_json::json;
use std::io;
use thiserror::Error;

#[derive(Debug, Error)]
pub enum ContentError {
    #[error("no scheduler has {0}; push it again")]
    UnknownBlob(Digest),
    #[error("the cluster has no image {0}; `mesoform image list` shows its images")]
    UnknownImage(String),
    #[error("the upload is unknown: it has expired, or began at another scheduler; begin it again")]
    UnknownUpload,
    #[error("another request still writes to this upload; try again")]
    Busy,
    #[error("the upload continues at byte {0}")]
    WrongOffset(u64),
    #[error("the upload was cut after {0} bytes; it can be continued for an hour")]
    Cut(u64),
    #[error("the upload is damaged, and was deleted: its digest is {found}, not {expected}")]
    Damaged { expected: Digest, found: Digest },
    #[error(
        "the upload does not fit, and was deleted: this scheduler has room for {} MiB of images and files, and keeps {} MiB; \
         run `mesoform image prune --unused-tags 7d`, or raise mesoform_store_limit_mb if its disk has room",
        limit >> 20, used >> 20
    )]
    Full { used: u64, limit: u64 },
    #[error("{0}")]
    Invalid(String),
    #[error("only the cluster's services and full access can use stored content")]
    Forbidden,
    #[error("the registry has no such route")]
    Unsupported,
    #[error(
        "only {copies} of {schedulers} schedulers have the content, which is no majority: {causes}"
    )]
    NoMajority { copies: usize, schedulers: usize, causes: String },
    #[error("the scheduler at {address}: {cause}")]
    Peer { address: String, cause: String },
    #[error("the scheduler's store cannot be used: {0}")]
    Disk(#[from] io::Error),
}

pub(crate) type Result<T> = std::result::Result<T, ContentError>;

impl IntoResponse for ContentError {
    fn into_response(self) -> Response {
        let (status, code) = match self {
            Self::UnknownBlob(_) => (StatusCode::NOT_FOUND, "BLOB_UNKNOWN"),
            Self::UnknownImage(_) => (StatusCode::NOT_FOUND, "MANIFEST_UNKNOWN"),
            Self::UnknownUpload => (StatusCode::NOT_FOUND, "BLOB_UPLOAD_UNKNOWN"),
            Self::Busy => (StatusCode::CONFLICT, "BLOB_UPLOAD_INVALID"),
            Self::WrongOffset(_) => (StatusCode::RANGE_NOT_SATISFIABLE, "BLOB_UPLOAD_INVALID"),
            Self::Cut(_) => (StatusCode::REQUEST_TIMEOUT, "BLOB_UPLOAD_INVALID"),
            Self::Damaged { .. } => (StatusCode::BAD_REQUEST, "DIGEST_INVALID"),
            Self::Full { .. } => (StatusCode::PAYLOAD_TOO_LARGE, "DENIED"),
            Self::Invalid(_) => (StatusCode::BAD_REQUEST, "MANIFEST_INVALID"),
            Self::Forbidden => (StatusCode::FORBIDDEN, "DENIED"),
            Self::Unsupported => (StatusCode::METHOD_NOT_ALLOWED, "UNSUPPORTED"),
            Self::NoMajority { .. } | Self::Peer { .. } => {
                (StatusCode::SERVICE_UNAVAILABLE, "UNAVAILABLE")
            }
            Self::Disk(_) => (StatusCode::INTERNAL_SERVER_ERROR, "UNKNOWN"),
        };
        let message = self.to_string();
        (
            status,
            Json(json!({ "errors": [{ "code": code, "message": message }], "message": message })),
        )
            .into_response()
    }
}
