//! Sets, lists and removes secrets, and notes the changes of those in files.

use super::reply::{self, ErrorResponse, HandlerResult};
use super::request::ApiRequest;
use super::role::{LeaderHandle, Role};
use crate::core::{Command, RequestSource, State};
use crate::model::SecretSource;
use crate::secrets::Secrets;
use axum::response::IntoResponse as _;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use http::StatusCode;
use mesoform_alerts::Receiver;
use mesoform_api::routes::{ListSecrets, SetSecret};
use mesoform_api::secrets::{SecretInfo, SecretList, SecretOrigin, SecretValue};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::spawn_blocking;

const CHECK_INTERVAL: Duration = Duration::from_secs(3);
const MAX_NAME: usize = 200;

/// Never returns.
pub async fn follow_secrets(secrets: Secrets, role: watch::Receiver<Role>) {
    loop {
        let role = role.borrow().clone();
        if let (true, Role::Leading(handle)) = (secrets.has_key(), role) {
            refresh(&secrets, &handle, Vec::new()).await;
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

/// Brings the records of all secrets in use up to date, and those of `further` ones.
pub async fn refresh(secrets: &Secrets, handle: &LeaderHandle, further: Vec<String>) {
    let (secrets, view) = (secrets.clone(), handle.view());
    let find = move || {
        let mut names = all_names(&view.state);
        names.extend(further);
        secrets.updates(names.into_iter(), &view.state.secrets)
    };
    for change in spawn_blocking(find).await.unwrap_or_default() {
        // The next check repeats it.
        let _ = handle
            .execute_from(RequestSource::default(), Command::ChangeSecret(Box::new(change)))
            .await;
    }
}

/// Why tasks could not get these secrets.
pub fn missing(
    secrets: &Secrets,
    state: &State,
    sources: &BTreeMap<String, SecretSource>,
) -> Vec<String> {
    sources
        .iter()
        .filter_map(|(name, source)| {
            Some(format!("the secret '{name}': {}", secrets.read(source, &state.secrets).err()?))
        })
        .collect()
}

pub async fn list(secrets: &Secrets, handle: &LeaderHandle) -> HandlerResult {
    refresh(secrets, handle, Vec::new()).await;
    let (secrets, view) = (secrets.clone(), handle.view());
    let respond = move || {
        reply::answer(
            ListSecrets,
            SecretList { secrets: describe(&secrets, &view.state, all_names(&view.state)) },
        )
    };
    Ok(handle.responses.build(respond).await)
}

pub async fn set(
    secrets: &Secrets,
    handle: &LeaderHandle,
    request: &ApiRequest,
    path: &[&str],
) -> HandlerResult {
    let (name, value) = (name(path)?, value(request)?);
    if Receiver::SECRETS.contains(&name.as_str()) {
        Receiver::parse_all(&name, &value).map_err(invalid)?;
    }
    // A file of this name may have the same value.
    refresh(secrets, handle, vec![name.clone()]).await;
    let change = secrets.change(&name, &value, true, &handle.view().state.secrets);
    if let Some(change) = change.map_err(|cause| ErrorResponse::new(StatusCode::CONFLICT, cause))? {
        handle.execute(request, Command::ChangeSecret(Box::new(change))).await?;
    }
    let info = describe(secrets, &handle.view().state, [name].into()).pop();
    Ok(reply::answer(SetSecret, info.ok_or_else(ErrorResponse::no_such_route)?))
}

pub async fn remove(handle: &LeaderHandle, request: &ApiRequest, path: &[&str]) -> HandlerResult {
    let command =
        Command::RemoveSecret { name: name(path)?, force: request.flag_or("force", false) };
    handle.execute(request, command).await.map(|_| StatusCode::NO_CONTENT.into_response())
}

pub fn all_names(state: &State) -> BTreeSet<String> {
    let stored = state.secrets.values().filter(|record| record.sealed.is_some());
    stored.map(|record| record.name.clone()).chain(state.secret_users().into_keys()).collect()
}

fn describe(secrets: &Secrets, state: &State, names: BTreeSet<String>) -> Vec<SecretInfo> {
    let mut users = state.secret_users();
    let info = |name: String| {
        let (record, users) =
            (state.secrets.get(name.as_str()), users.remove(&name).unwrap_or_default());
        let problem = secrets.read(&SecretSource { source: name.clone() }, &state.secrets).err();
        let stale = users.apps.iter().filter(|app| state.old_secrets_of(app).contains(&name));
        SecretInfo {
            origin: match &problem {
                _ if record.is_some_and(|record| record.sealed.is_some()) => SecretOrigin::Stored,
                None => SecretOrigin::File,
                Some(_) => SecretOrigin::Missing,
            },
            changed_at: record.and_then(|record| record.changed_at),
            stale_apps: stale.map(ToString::to_string).collect(),
            apps: users.apps.iter().map(ToString::to_string).collect(),
            jobs: users.jobs,
            problem,
            name,
        }
    };
    names.into_iter().map(info).collect()
}

fn name(path: &[&str]) -> Result<String, ErrorResponse> {
    let is_part = |part: &&str| {
        !part.starts_with('.')
            && part.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c))
    };
    let message = format!(
        "the name of a secret has up to {MAX_NAME} letters, digits and characters of `._-/`, and no part begins with a dot"
    );
    Some(path.join("/"))
        .filter(|name| name.len() <= MAX_NAME && path.iter().all(is_part))
        .ok_or_else(|| invalid(message))
}

/// The message of the parser is left out, since it may quote the value.
fn value(request: &ApiRequest) -> Result<Vec<u8>, ErrorResponse> {
    let value = match serde_json::from_slice(&request.body) {
        Ok(SecretValue { value: Some(text), base64: None }) => Some(text.into_bytes()),
        Ok(SecretValue { value: None, base64: Some(text) }) => BASE64_STANDARD.decode(text).ok(),
        _ => None,
    };
    match value.ok_or_else(|| invalid(r#"send {"value": "TEXT"} or {"base64": "BYTES"}"#))? {
        value if value.is_empty() => Err(invalid("the value is empty")),
        value if value.len() > SecretSource::MAX_BYTES => {
            Err(invalid(format!("a secret has at most {} KiB", SecretSource::MAX_BYTES >> 10)))
        }
        value => Ok(value),
    }
}

fn invalid(message: impl Into<String>) -> ErrorResponse {
    ErrorResponse::new(StatusCode::BAD_REQUEST, message)
}
