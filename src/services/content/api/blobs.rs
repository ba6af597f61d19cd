use super::{Parameters, parse};
use crate::disk::Upload;
use crate::error::{ContentError, Result};
use crate::store::{Store, random_id};
use axum::Extension;
use axum::body::Body;
use axum::extract::Request;
use axum::response::{IntoResponse as _, Response};
use http::header::{CONTENT_LENGTH, CONTENT_RANGE, CONTENT_TYPE, RANGE};
use http::{HeaderMap, HeaderName, Method, StatusCode};
use mesoform_access::AuditedCall;
use mesoform_oci::{Digest, OFFSET_HEADER};
use std::io::SeekFrom;
use std::sync::Arc;
use tokio::io::{AsyncReadExt as _, AsyncSeekExt as _};
use tokio_util::io::ReaderStream;

pub const DIGEST_HEADER: HeaderName = HeaderName::from_static("docker-content-digest");
const CHUNK_BYTES: usize = 256 << 10;

/// With `is_local`, only this scheduler's disk counts.
pub async fn read(
    store: &Arc<Store>,
    digest: Digest,
    is_local: bool,
    request: Request,
) -> Result<Response> {
    match request.method().clone() {
        _ if is_local => {}
        // A client that pushes an image relies on the answer.
        Method::HEAD => store.confirm(digest).await?,
        _ => store.obtain(digest).await?,
    }
    let size = store.disk.size(digest).ok_or(ContentError::UnknownBlob(digest))?;
    let part =
        range(request.headers(), &RANGE).filter(|(first, last)| first <= last && *first < size);
    let (first, end) =
        part.map_or((0, size), |(first, last)| (first, size.min(last.saturating_add(1))));
    let mut file = tokio::fs::File::open(store.disk.path(digest)).await?;
    file.seek(SeekFrom::Start(first)).await?;
    let headers = [
        (CONTENT_LENGTH, (end - first).to_string()),
        (CONTENT_TYPE, "application/octet-stream".to_owned()),
        (DIGEST_HEADER, digest.to_string()),
    ];
    let body = Body::from_stream(ReaderStream::with_capacity(file.take(end - first), CHUNK_BYTES));
    let status = if part.is_some() { StatusCode::PARTIAL_CONTENT } else { StatusCode::OK };
    let part = part.map(|_| [(CONTENT_RANGE, format!("bytes {first}-{}/{size}", end - 1))]);
    Ok((status, headers, part, body).into_response())
}

/// mesoform adds two parameters to `POST`: `resume=DIGEST` continues the upload of this blob, and `size` is checked at once.
pub async fn upload(
    store: &Arc<Store>,
    base: &str,
    id: &str,
    query: &Parameters,
    request: Request,
) -> Result<Response> {
    let digest_in = |name: &str| query.get(name).map(|text| parse(text)).transpose();
    let (method, is_new) = (request.method().clone(), id.is_empty());
    if is_new != (method == Method::POST) {
        return Err(ContentError::Unsupported);
    }
    if let Some(digest) = digest_in("mount")?
        && store.keep(digest).await.is_ok()
    {
        return Ok(created(base, digest));
    }
    let id = match is_new {
        true => digest_in("resume")?.unwrap_or_else(random_id),
        false => Digest::from_hex(id).ok_or(ContentError::UnknownUpload)?,
    };
    let expected = digest_in("digest")?;
    let mut upload = store.disk.upload(id, is_new)?;
    match method {
        Method::GET | Method::HEAD => {
            return Ok(progress(StatusCode::NO_CONTENT, base, id, &upload));
        }
        Method::DELETE => {
            return Ok(upload.delete().map(|()| StatusCode::NO_CONTENT.into_response())?);
        }
        Method::PUT if expected.is_none() => {
            return Err(ContentError::Invalid("the parameter `digest` is missing".into()));
        }
        Method::POST | Method::PUT | Method::PATCH => {}
        _ => return Err(ContentError::Unsupported),
    }
    if range(request.headers(), &CONTENT_RANGE).is_some_and(|(first, _)| first != upload.size) {
        return Err(ContentError::WrongOffset(upload.size));
    }
    let length =
        request.headers().get(CONTENT_LENGTH).and_then(|value| value.to_str().ok()?.parse().ok());
    let rest = query
        .get("size")
        .and_then(|size| size.parse::<u64>().ok())
        .map(|size| size.saturating_sub(upload.size));
    upload.require_room(rest.or(length).unwrap_or(0))?;
    upload.append(request.into_body().into_data_stream()).await?;
    let Some(digest) = expected else {
        return Ok(progress(StatusCode::ACCEPTED, base, id, &upload));
    };
    upload.finish(digest).await?;
    store.keep(digest).await.map(|()| created(base, digest))
}

/// The audit log has only the request that ends an upload.
fn progress(status: StatusCode, base: &str, id: Digest, upload: &Upload) -> Response {
    let headers = [
        ("location", format!("{base}/blobs/uploads/{}", id.hex())),
        ("docker-upload-uuid", id.hex()),
        ("range", format!("0-{}", upload.size.saturating_sub(1))),
        (OFFSET_HEADER, upload.size.to_string()),
    ];
    (status, headers, Extension(AuditedCall::Read)).into_response()
}

fn created(base: &str, digest: Digest) -> Response {
    (
        StatusCode::CREATED,
        [("location", format!("{base}/blobs/{digest}"))],
        [(DIGEST_HEADER, digest.to_string())],
    )
        .into_response()
}

/// The first and the last byte in `FIRST-LAST`, `bytes=FIRST-LAST` or `bytes=FIRST-`.
fn range(headers: &HeaderMap, name: &HeaderName) -> Option<(u64, u64)> {
    let text = headers.get(name)?.to_str().ok()?;
    let (first, last) = text.strip_prefix("bytes=").unwrap_or(text).split_once('-')?;
    Some((first.parse().ok()?, if last.is_empty() { u64::MAX } else { last.parse().ok()? }))
}
