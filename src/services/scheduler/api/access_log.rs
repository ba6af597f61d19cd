//! `/mesoform/requests`: merges the access logs of the load balancers.

use super::reply::{self, ErrorResponse, HandlerResult};
use super::request::{ApiRequest, app_id};
use super::role::LeaderHandle;
use super::server::ApiServer;
use crate::model::GroupId;
use http::StatusCode;
use mesoform_api::requests::{MAX_REQUESTS, RequestLog};
use mesoform_api::routes::ReadRequests;
use mesoform_endpoints::access_log::{LOG_PATH, LogPage, LogPosition, LogQuery};

const DEFAULT_TAIL: usize = 100;
/// Limit for the balancers in a position. It also keeps those that are silent for a moment.
const MAX_POSITIONS: usize = 64;
const GAP: &str = "some requests are missing, since more arrived than a log or an answer holds";

pub async fn serve(api: &ApiServer, handle: &LeaderHandle, request: &ApiRequest) -> HandlerResult {
    let query = query(handle, request)?;
    let answers =
        api.balancers()?.ask_all::<LogPage>(&api.feed, "requests", LOG_PATH, &query).await?;
    let (mut requests, mut ends, mut has_gap) = (Vec::new(), Vec::new(), false);
    for page in answers.received {
        requests.extend(page.requests);
        ends.push(page.end);
        has_gap |= page.has_gap;
    }
    requests.sort_by_key(|it| it.time.plus_millis(it.millis as i64));
    has_gap |= requests.drain(..requests.len().saturating_sub(query.tail)).count() > 0;
    let mut notices = answers.notices;
    notices.extend((has_gap && !query.after.is_empty()).then(|| GAP.to_owned()));
    let silent = query.after.iter().filter(|old| ends.iter().all(|end| end.process != old.process));
    let all = ends.iter().chain(silent).take(MAX_POSITIONS);
    let position: Vec<_> = all.map(|it| format!("{}-{}", it.process, it.number)).collect();
    Ok(reply::answer(ReadRequests, RequestLog { requests, position: position.join("."), notices }))
}

fn query(handle: &LeaderHandle, request: &ApiRequest) -> Result<LogQuery, ErrorResponse> {
    let invalid = |name: &str| {
        ErrorResponse::new(StatusCode::BAD_REQUEST, format!("the parameter {name} is invalid"))
    };
    let position = |text: &str| {
        let (process, number) = text.split_once('-')?;
        Some(LogPosition { process: process.parse().ok()?, number: number.parse().ok()? })
    };
    let after = request.param("after").unwrap_or_default().split_terminator('.');
    let after = after.take(MAX_POSITIONS).map(position).collect::<Option<_>>();
    let tail =
        request.param("tail").map_or(Ok(DEFAULT_TAIL), str::parse).map_err(|_| invalid("tail"))?;
    Ok(LogQuery {
        path: existing_path(handle, request.param("app").unwrap_or_default())?,
        tail: tail.min(MAX_REQUESTS),
        only_errors: request.flag_or("errors", false),
        after: after.ok_or_else(|| invalid("after"))?,
    })
}

fn existing_path(handle: &LeaderHandle, text: &str) -> Result<String, ErrorResponse> {
    let parts: Vec<&str> = text.split('/').filter(|part| !part.is_empty()).collect();
    if parts.is_empty() {
        return Ok("/".to_owned());
    }
    let (id, view) = (app_id(&parts)?, handle.view());
    match view.state.apps.contains_key(&id) || view.state.has_group(&GroupId::with_path_of(&id)) {
        true => Ok(id.to_string()),
        false => Err(ErrorResponse::no_such_app(&id)),
    }
}
