use axum::extract::Request;
use axum::response::Response;
use futures::StreamExt;
use http::StatusCode;
use mesoform_http::error_response;

/// Status 403. Reads the body first, within the server's limits: otherwise the stream is reset, and
/// clients such as curl report an error of HTTP/2 in place of the message.
pub(crate) async fn refuse(request: Request, message: &str) -> Response {
    let mut chunks = request.into_body().into_data_stream();
    while let Some(Ok(_)) = chunks.next().await {}
    error_response(StatusCode::FORBIDDEN, message)
}
