use super::differences::changed_fields;
use super::reply::{self, ErrorResponse, HandlerResult};
use super::request::{ApiRequest, app_id};
use super::role::LeaderHandle;
use crate::core::{Refusal, View};
use crate::model::{AppDefinition, AppId, Timestamp};
use mesoform_api::apps::{Version, VersionList};
use mesoform_api::routes::ListVersions;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;

/// `GET /v2/apps/<app>/versions`. Below `/mesoform`, it adds the change and the outcome of each.
pub fn list(handle: &LeaderHandle, request: &ApiRequest, app: &[&str]) -> HandlerResult {
    let view = handle.view();
    let versions = versions_of(&view, &app_id(app)?)?;
    let names: Vec<String> = versions.keys().rev().map(Timestamp::to_string).collect();
    if request.parts().first() != Some(&"mesoform") {
        return Ok(reply::ok(json!({ "versions": names })));
    }
    let history = versions.values().rev().map(|app| {
        let before = versions.range(..app.version).next_back();
        let changed = before.map(|(_, before)| Vec::from_iter(changed_fields(before, app)));
        Version {
            version: app.version.to_string(),
            outcome: view.state.outcome(app),
            changed,
            is_undone: view.state.is_undone(app),
            source: view.state.source_of(app.version),
        }
    });
    Ok(reply::answer(ListVersions, VersionList { versions: names, history: history.collect() }))
}

/// `GET /v2/apps/<app>/versions/<version>`.
pub fn show(handle: &LeaderHandle, app: &[&str], version: &str) -> HandlerResult {
    let id = app_id(app)?;
    let view = handle.view();
    let versions = versions_of(&view, &id)?;
    let timestamp: Timestamp = version
        .parse()
        .map_err(|_| ErrorResponse::not_found(format!("'{version}' is not a version of an app")))?;
    let app = versions.get(&timestamp).ok_or(Refusal::NoSuchVersion(id, timestamp))?;
    Ok(reply::ok(app.to_json()))
}

fn versions_of<'a>(
    view: &'a View,
    app: &AppId,
) -> Result<&'a BTreeMap<Timestamp, Arc<AppDefinition>>, ErrorResponse> {
    // Versions of a deleted app may still be stored, since versions of its group refer to them.
    let versions = view.state.versions.get(app).filter(|_| view.state.apps.contains_key(app));
    versions.map(|versions| &**versions).ok_or_else(|| ErrorResponse::no_such_app(app))
}
