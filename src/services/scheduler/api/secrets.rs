//! Sets, lists and removes secrets, and notes the changes of those in files.

use super::reply::{self, ErrorResponse, HandlerResult};
use super::request::ApiRequest;
use super::role::{LeaderHandle, Role};
use crate::core::{AppChange, Command, RequestSource, SecretChange, State, View};
use crate::model::{AppDefinition, AppId, EnvValue, GroupId, SecretSource, Timestamp};
use crate::secrets::Secrets;
use axum::response::IntoResponse as _;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use http::StatusCode;
use mesoform_alerts::Receiver;
use mesoform_api::apps::{AppProblem, ProblemKind};
use mesoform_api::risks::{Risk, RiskKind};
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

/// Why the tasks of `app` could not get their secrets.
pub fn missing(secrets: &Secrets, state: &State, app: &AppDefinition) -> Vec<String> {
    let values = secrets.of(app, &state.secrets);
    let of_containers = app
        .pod()
        .into_iter()
        .flat_map(|pod| &pod.containers)
        .flat_map(|it| it.environment.values());
    let variables = Vec::from_iter(app.env.values().chain(of_containers));
    let cause =
        |name: &String| match variables.contains(&&EnvValue::Secret { secret: name.clone() }) {
            true => values.text(name).err(),
            false => values.bytes(name).err(),
        };
    app.secrets.keys().filter_map(cause).collect()
}

/// Warns if a new database takes its password from the same secret as a database in another group.
/// That happens when a project is copied for staging.
pub fn shared_passwords(state: &State, changes: &[AppChange]) -> Vec<String> {
    let mut warnings = Vec::new();
    for new in changes.iter().filter(|it| it.before.is_none()).flat_map(|it| &it.after) {
        for secret in new.database_passwords() {
            let mut users =
                state.apps.values().filter(|app| app.database_passwords().any(|it| it == secret));
            let other = users
                .find(|app| GroupId::parent_of_app(&app.id) != GroupId::parent_of_app(&new.id));
            warnings.extend(other.map(|other| format!(
                "{}: the secret {secret} is also the password of {}, so the clients of each can log in to both; give a copy its own secret",
                new.id, other.id
            )));
        }
    }
    warnings
}

/// At most one problem for each app. It adds those that the core cannot see, since it reads no secret.
pub fn app_problems(secrets: &Secrets, view: &View, now: Timestamp) -> Vec<AppProblem> {
    let lacks_secret = |id: &AppId| {
        let app = view.state.versions_of(id).serving().filter(|app| app.instances > 0)?;
        Some(AppProblem {
            cause: format!(
                "its next start would fail: {}",
                missing(secrets, &view.state, &app).pop()?
            ),
            app: id.to_string(),
            kind: ProblemKind::Secret,
            remedy: Some("`mesoform secret list` shows all secrets".to_owned()),
            ..AppProblem::default()
        })
    };
    let mut problems = Vec::from_iter(view.app_problems(now));
    let known = BTreeSet::from_iter(problems.iter().map(|it| it.app.clone()));
    problems.extend(
        view.state.apps.keys().filter(|id| !known.contains(id.as_str())).filter_map(lacks_secret),
    );
    problems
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
    // The message of the parser is left out, since it may quote the value.
    let value = decode(serde_json::from_slice(&request.body).unwrap_or_default())?;
    store(secrets, handle, request, name(path)?, &value).await
}

pub async fn roll_back(
    secrets: &Secrets,
    handle: &LeaderHandle,
    request: &ApiRequest,
    path: &[&str],
) -> HandlerResult {
    let name = name(path)?;
    let previous =
        handle.view().state.secrets.get(name.as_str()).and_then(|it| secrets.previous(it));
    let previous = previous.ok_or_else(|| {
        ErrorResponse::not_found(format!(
            "no previous value of {name} is kept; `mesoform secret list` shows the secrets that have one"
        ))
    })?;
    store(secrets, handle, request, name, &previous).await
}

/// The changes that give the secrets of a release their values.
pub fn changes(
    secrets: &Secrets,
    state: &State,
    values: BTreeMap<String, SecretValue>,
) -> Result<(Vec<SecretChange>, Vec<Risk>), ErrorResponse> {
    let (mut changes, mut risks) = (Vec::new(), Vec::new());
    for (path, value) in values {
        let name = name(&Vec::from_iter(path.split('/').filter(|it| !it.is_empty())))?;
        let value = decode(value)?;
        let Some(change) = change(secrets, state, &name, &value)? else { continue };
        let previous = state.secrets.get(name.as_str()).and_then(|it| secrets.previous(it));
        if change.has_new_value && previous.is_some_and(|it| it[..] == value[..]) {
            risks.push(Risk::new(
                RiskKind::EarlierSecret,
                format!("this would bring back the previous value of the secret {name}, which may have leaked"),
                "Put the current value into its file",
            ));
        }
        changes.push(change);
    }
    Ok((changes, risks))
}

/// The changes that give these secrets their previous values, in a rollback.
pub fn returns(
    secrets: &Secrets,
    state: &State,
    names: &[String],
) -> Result<Vec<SecretChange>, ErrorResponse> {
    let mut changes = Vec::new();
    for name in names {
        let previous = state.secrets.get(name.as_str()).and_then(|it| secrets.previous(it));
        let change = previous.map(|value| change(secrets, state, name, &value)).transpose()?;
        changes.extend(change.flatten());
    }
    // The corrected release will bring the newer value again, which has not leaked.
    changes.iter_mut().for_each(|change| change.after.previous = None);
    Ok(changes)
}

fn change(
    secrets: &Secrets,
    state: &State,
    name: &str,
    value: &[u8],
) -> Result<Option<SecretChange>, ErrorResponse> {
    if Receiver::SECRETS.contains(&name) {
        Receiver::parse_all(name, value).map_err(invalid)?;
    }
    secrets
        .change(name, value, true, &state.secrets)
        .map_err(|cause| ErrorResponse::new(StatusCode::CONFLICT, cause))
}

async fn store(
    secrets: &Secrets,
    handle: &LeaderHandle,
    request: &ApiRequest,
    name: String,
    value: &[u8],
) -> HandlerResult {
    // A file of this name may have the same value.
    refresh(secrets, handle, vec![name.clone()]).await;
    if let Some(change) = change(secrets, &handle.view().state, &name, value)? {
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
        let apps = users.apps.iter().filter_map(|app| state.apps.get(app));
        let databases = apps.filter(|app| app.database_passwords().any(|it| it == name));
        SecretInfo {
            databases: databases.map(|app| app.id.to_string()).collect(),
            origin: match &problem {
                _ if record.is_some_and(|record| record.sealed.is_some()) => SecretOrigin::Stored,
                None => SecretOrigin::File,
                Some(_) => SecretOrigin::Missing,
            },
            changed_at: record.and_then(|record| record.changed_at),
            stale_apps: stale.map(ToString::to_string).collect(),
            apps: users.apps.iter().map(ToString::to_string).collect(),
            jobs: Vec::from_iter(users.jobs),
            has_old_key: record.is_some_and(|record| secrets.has_old_key(record)),
            has_previous: record.is_some_and(|record| record.previous.is_some()),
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
        .filter(|name| (1..=MAX_NAME).contains(&name.len()) && path.iter().all(is_part))
        .ok_or_else(|| invalid(message))
}

fn decode(value: SecretValue) -> Result<Vec<u8>, ErrorResponse> {
    let value = match value {
        SecretValue { value: Some(text), base64: None } => Some(text.into_bytes()),
        SecretValue { value: None, base64: Some(text) } => BASE64_STANDARD.decode(text).ok(),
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
