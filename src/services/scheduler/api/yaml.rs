//! Reads YAML for the editors of the web UI.

use super::reply::{self, ErrorResponse, HandlerResult};
use super::request::ApiRequest;
use http::StatusCode;
use mesoform_api::routes::ParseYaml;

const MAX_BYTES: usize = 1 << 20;

pub async fn parse(request: &ApiRequest) -> HandlerResult {
    let invalid = |message: String| ErrorResponse::new(StatusCode::BAD_REQUEST, message);
    let text: String =
        serde_json::from_slice(&request.body).map_err(|error| ErrorResponse::bad_json(&error))?;
    if text.len() > MAX_BYTES {
        return Err(invalid("the text has more than 1 MiB; use `mesoform app deploy`".to_owned()));
    }
    let read = move || {
        let options = serde_saphyr::options! { strict_booleans: true, with_snippet: false };
        serde_saphyr::from_str_with_options(&text, options).map_err(|error| error.to_string())
    };
    let value =
        tokio::task::spawn_blocking(read).await.map_err(|error| error.to_string()).flatten();
    Ok(reply::answer(ParseYaml, value.map_err(invalid)?))
}
