//! The figures of a canary, and its promotion.

use super::apps::deployment_response;
use super::reply::{self, ErrorResponse, HandlerResult};
use super::request::{ApiRequest, app_id};
use super::role::LeaderHandle;
use super::server::ApiServer;
use crate::core::{Command, Refusal, State};
use crate::model::AppId;
use http::StatusCode;
use mesoform_api::requests::CanaryFigures;
use mesoform_api::routes::ShowCanary;
use mesoform_endpoints::access_log::{CANARY_PATH, CanaryQuery, Tallies};
use mesoform_settings::DiscoverySettings;
use std::collections::BTreeSet;

/// The parameter `canary` of a deployment.
pub fn percent(request: &ApiRequest) -> Result<Option<u8>, ErrorResponse> {
    let parse = |text: &str| {
        let invalid = || {
            ErrorResponse::new(
                StatusCode::BAD_REQUEST,
                "canary must be a whole number from 0 to 100",
            )
        };
        text.parse().ok().filter(|percent| *percent <= 100).ok_or_else(invalid)
    };
    request.param("canary").map(parse).transpose()
}

pub async fn show(api: &ApiServer, handle: &LeaderHandle, path: &[&str]) -> HandlerResult {
    let app = app_id(path)?;
    let canary = handle.view().state.canary(&app).ok_or_else(|| Refusal::no_canary(&app))?;
    let query = CanaryQuery { app: app.to_string(), version: canary.candidate.version.to_string() };
    let answers =
        api.balancers()?.ask_all::<Tallies>(&api.feed, "requests", CANARY_PATH, &query).await?;
    let mut sum = Tallies::default();
    for tallies in &answers.received {
        sum.stable.add(&tallies.stable);
        sum.canary.add(&tallies.canary);
    }
    let figures = CanaryFigures {
        stable: sum.stable.figures(canary.stable.version.to_string()),
        canary: sum.canary.figures(query.version),
        notices: answers.notices,
    };
    Ok(reply::answer(ShowCanary, figures))
}

pub async fn promote(handle: &LeaderHandle, request: &ApiRequest, path: &[&str]) -> HandlerResult {
    deployment_response(handle.execute(request, Command::Promote { app: app_id(path)? }).await?)
}

/// The apps that may get the canary of a release of several: the one that the request names, or else those with a URL.
pub fn preferred_apps(
    request: &ApiRequest,
    state: &State,
    discovery: &DiscoverySettings,
) -> Result<BTreeSet<AppId>, ErrorResponse> {
    match (request.param("canary"), request.param("canaryApp")) {
        (None, _) => Ok(BTreeSet::new()),
        (_, Some(app)) => Ok([app_id(&[app])?].into()),
        (_, None) => {
            let routed = super::addresses::of_all(state, discovery)
                .into_iter()
                .filter(|(_, it)| !it.urls.is_empty());
            Ok(routed.flat_map(|(app, _)| AppId::parse(&app)).collect())
        }
    }
}
