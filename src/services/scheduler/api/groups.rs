use super::app_json::{Embed, app_json};
use super::apps::{deployment_response, internal_error};
use super::reply::{self, ErrorResponse, HandlerResult};
use super::request::ApiRequest;
use super::role::LeaderHandle;
use crate::core::{Command, CommandResult, GroupOptions, State, View};
use crate::model::{AppDefinition, AppId, GroupChange, GroupId, GroupVersion, Problems, Timestamp};
use axum::response::{IntoResponse, Response};
use http::header;
use serde_json::{Value, json};
use std::sync::Arc;

/// Which optional parts a group's JSON contains.
struct GroupEmbed<'a> {
    view: &'a View,
    /// The subgroups.
    groups: bool,
    apps: bool,
    pods: bool,
    /// The optional parts of the apps; `None`: only their definitions.
    details: Option<Embed>,
}

/// Apps and groups at one point in time.
struct Tree {
    state: State,
    /// The version to show for every group; `None`: the latest version of anything in the group.
    version: Option<Timestamp>,
}

/// `GET /v2/groups/<path>`. `path` may end with `apps`, `versions` or `versions/<version>`.
pub fn show(handle: &LeaderHandle, request: &ApiRequest, path: &[&str]) -> HandlerResult {
    let view = handle.view();
    // First try the whole path as a group, since a group may be called `apps`. The name `versions`
    // is reserved.
    if let Ok(id) = group_id(path)
        && view.state.has_group(&id)
    {
        let tree = Tree { state: view.state.clone(), version: None };
        return Ok(reply::ok(GroupEmbed::of(&view, request).group_json(&tree, &id)));
    }
    match path {
        [group @ .., "versions"] => versions(&view, &group_id(group)?),
        [group @ .., "versions", version] => version_of(&view, request, &group_id(group)?, version),
        [group @ .., "apps"] => apps(&view, &group_id(group)?),
        _ => Err(no_such_group(&group_id(path)?)),
    }
}

fn no_such_group(id: &GroupId) -> ErrorResponse {
    ErrorResponse::not_found(format!("Group '{id}' does not exist"))
}

fn group_id(path: &[&str]) -> Result<GroupId, ErrorResponse> {
    // No group can have an invalid id, so the response is the one for an unknown group.
    let path = format!("/{}", path.join("/"));
    GroupId::parse_in(&path, &GroupId::root())
        .map_err(|_| ErrorResponse::not_found(format!("Group '{path}' does not exist")))
}

fn versions(view: &View, id: &GroupId) -> HandlerResult {
    if !view.state.has_group(id) {
        return Err(no_such_group(id));
    }
    let versions = view.state.group_versions_of(id);
    Ok(reply::ok(versions.into_iter().rev().map(|version| json!(version)).collect()))
}

fn version_of(view: &View, request: &ApiRequest, id: &GroupId, version: &str) -> HandlerResult {
    let missing =
        || ErrorResponse::not_found(format!("Group '{id}' does not exist in version {version}"));
    let timestamp: Timestamp = version.parse().map_err(|_| missing())?;
    let group = view.state.group_version(id, timestamp).ok_or_else(missing)?;
    let GroupVersion { version, groups, apps } = &*group;
    let definition =
        |(app, version): (&AppId, &Timestamp)| view.state.versions.get(app)?.get(version).cloned();
    let state = State::with(apps.iter().filter_map(definition), groups.values().cloned());
    let tree = Tree { state, version: Some(*version) };
    let embed = GroupEmbed { details: None, ..GroupEmbed::of(view, request) };
    Ok(reply::ok(embed.group_json(&tree, id)))
}

fn apps(view: &View, id: &GroupId) -> HandlerResult {
    if !view.state.has_group(id) {
        return Err(no_such_group(id));
    }
    let apps = view.state.apps_in(id).filter(|app| app.is_app());
    Ok(reply::ok(apps.map(|app| app_json(view, app, Embed::SINGLE)).collect()))
}

/// The root group with only these apps.
pub fn root_group_with(view: &View, apps: impl IntoIterator<Item = Arc<AppDefinition>>) -> Value {
    let tree = Tree { state: State::with(apps, Vec::new()), version: None };
    let embed = GroupEmbed { view, groups: true, apps: true, pods: true, details: None };
    embed.group_json(&tree, &GroupId::root())
}

impl<'a> GroupEmbed<'a> {
    /// By default, groups, apps and pods are included.
    fn of(view: &'a View, request: &ApiRequest) -> Self {
        let embeds: Vec<&str> = request.params("embed").collect();
        let has = |name: &str| embeds.iter().any(|embed| embed.starts_with(name));
        let details = has("group.apps.").then(|| Embed::of(request));
        let all = embeds.is_empty();
        Self {
            view,
            groups: all || has("group.groups"),
            apps: all || has("group.apps"),
            pods: all || has("group.pods"),
            details,
        }
    }

    fn group_json(&self, tree: &Tree, id: &GroupId) -> Value {
        let direct = tree.state.apps_in(id).filter(|app| GroupId::parent_of_app(&app.id) == *id);
        let (apps, pods): (Vec<_>, Vec<_>) = direct.partition(|app| app.is_app());
        let pods_json: Vec<Value> =
            pods.iter().filter(|_| self.pods).map(|pod| pod.to_json()).collect();
        let app = |app: &Arc<AppDefinition>| match self.details {
            Some(embed) => app_json(self.view, app, embed),
            None => app.to_json(),
        };
        let apps_json: Vec<Value> = apps.into_iter().filter(|_| self.apps).map(app).collect();
        let children: Vec<Value> = match self.groups {
            true => {
                let subgroups = tree.state.subgroups(id);
                subgroups.iter().map(|child| self.group_json(tree, child)).collect()
            }
            false => Vec::new(),
        };
        let dependencies = tree.state.groups.get(id).map(|group| group.dependencies.clone());
        let mut group = json!({
            "id": id,
            "apps": apps_json,
            "groups": children,
            "pods": pods_json,
            "dependencies": dependencies.unwrap_or_default(),
            "version": tree.version.unwrap_or_else(|| tree.state.version_of(id)),
        });
        // In Marathon, only top-level groups have this field.
        if id.parent().is_some_and(|parent| parent.is_root()) {
            group["enforceRole"] = false.into();
        }
        group
    }
}

/// `POST /v2/groups/<group>` if `create` is set, otherwise `PUT`.
pub async fn change(
    handle: &LeaderHandle,
    request: ApiRequest,
    path: &[&str],
    create: bool,
) -> HandlerResult {
    let path = format!("/{}", path.join("/"));
    let base =
        GroupId::parse_in(&path, &GroupId::root()).map_err(|e| Problems::single("/id", e))?;
    let mut change =
        Box::new(GroupChange::read_with(&request.json()?, &base, &handle.view().state.apps)?);
    if let GroupChange::Update(update) = &mut *change {
        update.ignore_empty_pod_lists();
    }
    let location = change.group().to_string();
    let warnings = change.warnings().to_vec();
    let options = GroupOptions {
        create,
        force: request.flag_or("force", false),
        dry_run: !create && request.flag_or("dryRun", false),
    };
    match handle.execute(&request, Command::ChangeGroup { change, options }).await? {
        CommandResult::Plan(deployment) => Ok(reply::ok(deployment.plan_json())),
        result @ CommandResult::Deploying { .. } => {
            let response = reply::with_warnings(deployment_response(result)?, &warnings);
            Ok(match create {
                true => ([(header::LOCATION, location)], response).into_response(),
                false => response,
            })
        }
        _ => Err(internal_error()),
    }
}

/// `DELETE /v2/groups/<group>`.
pub async fn delete(handle: &LeaderHandle, request: &ApiRequest, path: &[&str]) -> HandlerResult {
    let command =
        Command::DeleteGroup { group: group_id(path)?, force: request.flag_or("force", false) };
    deployment_response(handle.execute(request, command).await?)
}

/// `PATCH`: in Marathon, this changes only `enforceRole`, which has no effect here.
pub fn patch(handle: &LeaderHandle, request: &ApiRequest, path: &[&str]) -> HandlerResult {
    let id = group_id(path)?;
    if !handle.view().state.has_group(&id) {
        return Err(no_such_group(&id));
    }
    let change = GroupChange::read_with(&request.json()?, &id, &handle.view().state.apps)?;
    Ok(reply::with_warnings(Response::default(), change.warnings()))
}
