//! `/files/read` and `/files/download`: the content of files in sandboxes.

use super::Api;
use super::sandbox::{self, AccessError};
use crate::paths::AgentPaths;
use axum::body::Body;
use axum::extract::{Query, State};
use axum::response::{IntoResponse as _, Response};
use http::{HeaderValue, StatusCode, header};
use mesoform_http::error_response;
use mesoform_mesos::Binary;
use mesoform_mesosapi::OperatorCall;
use serde::Deserialize;
use serde_json::json;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::sync::Arc;

/// Maximum length of a response, in bytes.
const MAX_LENGTH: u64 = 1024 * 1024;
/// The default read length: 16 pages, as in Mesos.
const DEFAULT_LENGTH: u64 = 16 * 4096;

#[derive(Debug, Deserialize)]
pub struct ReadQuery {
    path: String,
    /// -1 stands for the end of the file.
    offset: Option<i64>,
    /// -1 stands for [`DEFAULT_LENGTH`].
    length: Option<i64>,
}

/// `/files/read`: a part of a file as JSON, for pagers in web UIs.
pub async fn read(State(api): State<Arc<Api>>, Query(query): Query<ReadQuery>) -> Response {
    let paths = api.paths.clone();
    let part = tokio::task::spawn_blocking(move || read_part(&paths, &query)).await;
    match part {
        Ok(Ok(Part { data, offset, .. })) => {
            let data = String::from_utf8_lossy(&data).into_owned();
            let part =
                move || axum::Json(json!({ "data": data, "offset": offset })).into_response();
            api.responses.build(part).await
        }
        Ok(Err(error)) => error.response(),
        Err(error) => error_response(StatusCode::INTERNAL_SERVER_ERROR, error.to_string()),
    }
}

/// The response to READ_FILE. It blocks.
pub fn read_file(
    paths: &AgentPaths,
    path: String,
    offset: i64,
    length: Option<i64>,
    call: &OperatorCall,
) -> Response {
    match read_part(paths, &ReadQuery { path, offset: Some(offset), length }) {
        Ok(part) => call.respond(json!({ "size": part.file_size, "data": Binary(part.data) })),
        Err(error) => error.response(),
    }
}

struct Part {
    data: Vec<u8>,
    offset: u64,
    file_size: u64,
}

enum ReadError {
    AccessError(AccessError),
    Invalid(&'static str),
}

impl ReadError {
    fn response(self) -> Response {
        match self {
            Self::AccessError(error) => error.response(),
            Self::Invalid(message) => error_response(StatusCode::BAD_REQUEST, message),
        }
    }
}

impl From<io::Error> for ReadError {
    fn from(error: io::Error) -> Self {
        Self::AccessError(error.into())
    }
}

fn read_part(paths: &AgentPaths, query: &ReadQuery) -> Result<Part, ReadError> {
    let sandbox_file = sandbox::open(paths, &query.path).map_err(ReadError::AccessError)?;
    let metadata = sandbox_file.file.metadata()?;
    if !metadata.is_file() {
        return Err(ReadError::Invalid("the path does not lead to a regular file"));
    }
    // As in Mesos, the reply to an offset past the end has the file's size as its offset, so that a client that
    // follows a log notices that the file was rotated.
    let offset = match query.offset.unwrap_or(0) {
        -1 => metadata.len(),
        offset => {
            u64::try_from(offset).map_err(|_| ReadError::Invalid("the offset is negative"))?
        }
    };
    if offset >= metadata.len() {
        return Ok(Part { data: Vec::new(), offset: metadata.len(), file_size: metadata.len() });
    }
    let length = match query.length {
        None | Some(-1) => DEFAULT_LENGTH,
        Some(length) => {
            u64::try_from(length).map_err(|_| ReadError::Invalid("the length is negative"))?
        }
    };
    let length = length.min(MAX_LENGTH).min(metadata.len() - offset);
    let mut bytes = vec![0; usize::try_from(length).unwrap_or(0)];
    let read = sandbox_file.file.read_at(&mut bytes, offset)?;
    bytes.truncate(read);
    Ok(Part { data: bytes, offset, file_size: metadata.len() })
}

/// `/files/download`: the whole file.
pub async fn download(State(api): State<Arc<Api>>, Query(query): Query<ReadQuery>) -> Response {
    let paths = api.paths.clone();
    let open_task = tokio::task::spawn_blocking(move || {
        let sandbox_file = sandbox::open(&paths, &query.path)?;
        let metadata = sandbox_file.file.metadata()?;
        Ok::<_, AccessError>((sandbox_file, metadata))
    });
    let (sandbox_file, metadata) = match open_task.await {
        Ok(Ok(file_and_metadata)) => file_and_metadata,
        Ok(Err(error)) => return error.response(),
        Err(error) => return error_response(StatusCode::INTERNAL_SERVER_ERROR, error.to_string()),
    };
    if !metadata.is_file() {
        return error_response(StatusCode::BAD_REQUEST, "the path does not lead to a regular file");
    }
    let name = sandbox_file.real_path.file_name().map(|name| name.to_string_lossy().into_owned());
    let file = tokio::fs::File::from_std(sandbox_file.file);
    // The header Content-Length is sent before the content, so what the task appends during the download is left out.
    let bytes = tokio::io::AsyncReadExt::take(file, metadata.len());
    let body = Body::from_stream(tokio_util::io::ReaderStream::new(bytes));
    let mut response = body.into_response();
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_LENGTH, HeaderValue::from(metadata.len()));
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/octet-stream"));
    if let Some(value) = name.as_deref().and_then(attachment) {
        headers.insert(header::CONTENT_DISPOSITION, value);
    }
    response
}

/// The value of Content-Disposition, which suggests a file name. Names come from the task, so characters that could end
/// the quoted string are removed.
fn attachment(name: &str) -> Option<HeaderValue> {
    let plain: String =
        name.chars().filter(|c| c.is_ascii_graphic() && !matches!(c, '"' | '\\')).collect();
    HeaderValue::from_str(&format!("attachment; filename=\"{plain}\"")).ok()
}
