//! `POST /mesoform/deploy`: deploys complete definitions of apps and groups together. With `dryRun`,
//! it only says what would change, and whether that fits on the agents.

use super::access::Access;
use super::apps::internal_error;
use super::differences::differences;
use super::reply::{self, ErrorResponse, HandlerResult};
use super::request::ApiRequest;
use super::role::LeaderHandle;
use super::server::ApiServer;
use super::{addresses, canaries, secrets};
use crate::core::{
    AppChange, Command, CommandResult, Definitions, DeployResult, FitEstimate, Offer, State,
};
use crate::model::SecretSource;
use crate::model::{
    Action, AppDefinition, AppId, AppUpdate, Extent, GroupChange, GroupId, GroupUpdate, Pod,
    Problems, StoredApps,
};
use crate::secrets::Secrets;
use futures::future::BoxFuture;
use mesoform_api::deploy::{self, AppPlan, DeployPlan};
use mesoform_api::labels::PRE_DEPLOY;
use mesoform_api::routes::Deploy;
use mesoform_settings::DiscoverySettings;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tokio::task::spawn_blocking;

/// Asks the master at `host:port` for the unused resources of each agent; the error is the cause.
pub type FreeResources =
    Arc<dyn Fn(String) -> BoxFuture<'static, Result<Vec<Offer>, String>> + Send + Sync>;

pub async fn serve(api: &ApiServer, handle: &LeaderHandle, request: ApiRequest) -> HandlerResult {
    let (force, dry_run) = (request.flag_or("force", false), request.flag_or("dryRun", false));
    let (copy, stored) = (request.clone(), handle.view().state.apps.clone());
    // Thousands of apps take long: do not block a thread that serves connections.
    let reading = spawn_blocking(move || Ok::<_, ErrorResponse>(read(&copy.json()?, stored)?));
    let (definitions, mut warnings) = reading.await.map_err(|_| internal_error())??;
    let (canary_percent, is_return) =
        (canaries::percent(&request)?, request.flag_or("rollback", false));
    let definitions = Definitions { canary_percent, is_return, ..definitions };
    let named = definitions.apps.iter().flat_map(|app| app.secrets.values());
    secrets::refresh(&api.secrets, handle, named.map(SecretSource::name).collect()).await;
    let command = Command::Deploy { definitions, force, dry_run };
    let CommandResult::Deployed(result) = handle.execute(&request, command).await? else {
        return Err(internal_error());
    };
    let view = handle.view();
    let unused = match view.master.clone() {
        _ if !dry_run => Ok(None),
        Some(master) => (api.free_resources)(master).await.map(Some),
        None => Err("the scheduler is not connected to one".to_owned()),
    };
    let unused = unused.unwrap_or_else(|cause| {
        warnings.push(format!("whether the apps fit is unknown, since no master answers: {cause}"));
        None
    });
    let (discovery, secrets) = (api.feed.settings.clone(), api.secrets.clone());
    let respond = move || {
        warnings.extend(result.warnings.iter().cloned());
        warnings.extend(
            unused.iter().flat_map(|all| FitEstimate::warnings(&view.state, &result.apps, all)),
        );
        warnings.extend(label_warnings(&view.state, &result, &discovery));
        let answer = answer(&view.state, &secrets, result, unused, warnings);
        let deployment = answer.deployment_id.clone();
        let response = reply::answer(Deploy, answer);
        match deployment {
            Some(id) => reply::with_deployment(response, &id),
            None => response,
        }
    };
    spawn_blocking(respond).await.map_err(|_| internal_error())
}

/// The labels of the defined apps that have no effect, and the apps that may become public by mistake. This depends
/// on all apps, since they may claim the same routes.
fn label_warnings(
    state: &State,
    result: &DeployResult,
    discovery: &DiscoverySettings,
) -> Vec<String> {
    let (mut changed, changes) = (state.clone(), &result.apps);
    for AppChange { app, after, .. } in changes {
        match after {
            Some(after) => changed.apps.insert(app.clone(), after.clone()),
            None => changed.apps.remove(app),
        };
    }
    // The warnings are about the end of the deployment, when no old instance runs.
    changed.instances = Default::default();
    let all = addresses::of_all(&changed, discovery);
    let access = Access::new(state, discovery);
    let mut warnings = Vec::new();
    for AppChange { app, before, after, .. } in changes {
        let (Some(found), Some(after)) = (all.get(app.as_str()), after) else { continue };
        let surprise = access.surprise(before.as_deref(), after, &found.urls);
        warnings.extend(found.warnings.iter().chain(&surprise).map(|it| format!("{app}: {it}")));
        let images = before.iter().flat_map(|it| it.images()).zip(after.images());
        warnings
            .extend(images.filter_map(|(old, new)| super::images::change_of_source(app, old, new)));
        for dependency in after.dependencies.iter().filter(|it| !changed.apps.contains_key(*it)) {
            if !changed.has_group(&GroupId::with_path_of(dependency)) {
                warnings.push(format!(
                    "{app}: the dependency {dependency} is neither an app nor a group, so nothing waits for it; \
                     for a migration, use the label {PRE_DEPLOY}"
                ));
            }
        }
        if result.canary.as_ref() == Some(app) && found.urls.is_empty() {
            warnings.push(format!(
                "{app}: the canary gets no requests, since the app has no route at a load balancer"
            ));
        }
    }
    warnings
}

fn answer(
    state: &State,
    secrets: &Secrets,
    mut result: DeployResult,
    unused: Option<Vec<Offer>>,
    mut warnings: Vec<String>,
) -> DeployPlan {
    let mut volumes: BTreeMap<AppId, Vec<String>> =
        result.apps.iter().map(|it| (it.app.clone(), state.volumes_left_by(it))).collect();
    warnings.extend(volumes.values().flatten().cloned());
    let fits = unused.map(|unused| FitEstimate::of(state, &result.apps, unused));
    let mut fits = fits.unwrap_or_default();
    let app = |AppChange { app, action, before, after }: AppChange| AppPlan {
        action: action.map_or(deploy::Action::None, name_of),
        old_secrets: result.old_secrets.remove(&app).unwrap_or_default(),
        missing_secrets: after
            .iter()
            .flat_map(|after| secrets::missing(secrets, state, &after.secrets))
            .collect(),
        pre_deploy_task: result.commands.get(&app).map(|run| format!("{}.", run.safe_path())),
        instances: after.as_ref().map_or(0, |after| after.instances as usize),
        version: after.as_ref().map(|after| after.version.to_string()),
        differences: (after.filter(|_| action.is_some()))
            .map(|after| differences(before.as_deref(), &after))
            .unwrap_or_default(),
        fit: fits.remove(&app),
        unused_volumes: volumes.remove(&app).unwrap_or_default(),
        id: app.to_string(),
    };
    DeployPlan {
        deployment_id: result.deployment,
        apps: result.apps.into_iter().map(app).collect(),
        changed_groups: result
            .groups
            .into_iter()
            .map(|(id, it)| (id.to_string(), name_of(it)))
            .collect(),
        locked_by: Vec::from_iter(result.locked_by),
        retried: result.retried.iter().map(AppId::to_string).collect(),
        canary: result.canary.as_ref().map(AppId::to_string),
        warnings,
    }
}

fn name_of(action: Action) -> deploy::Action {
    match action {
        Action::Start => deploy::Action::Create,
        Action::Restart => deploy::Action::Update,
        Action::Scale => deploy::Action::Scale,
        Action::Stop => deploy::Action::Remove,
    }
}

/// Reads an app, a pod, a group, or a list of them. Also returns the warnings.
fn read(body: &Value, stored: StoredApps) -> Result<(Definitions, Vec<String>), Problems> {
    let mut reader = Reader { stored, ..Reader::default() };
    let mut problems = Problems::default();
    match body.as_array() {
        None => problems = reader.add(body),
        Some(items) => {
            for (index, item) in items.iter().enumerate() {
                problems.add_at(&format!("({index})"), reader.add(item));
            }
        }
    }
    let warnings = if problems.is_empty() { problems.take_warnings() } else { Vec::new() };
    problems.ok_if_empty((reader.definitions, warnings))
}

fn read_app(item: &Value, stored: &StoredApps) -> Result<(AppDefinition, Vec<String>), Problems> {
    let (id, update) = AppUpdate::read_with_id(item, "/", Extent::Complete)?;
    update.apply_with(AppDefinition::with_defaults(id), stored)
}

#[derive(Default)]
struct Reader {
    stored: StoredApps,
    definitions: Definitions,
    /// Also the apps in groups.
    app_ids: BTreeSet<AppId>,
}

impl Reader {
    /// Returns the problems and warnings of the item.
    fn add(&mut self, item: &Value) -> Problems {
        let is_group = ["apps", "pods", "groups"].iter().any(|name| item.get(name).is_some());
        let added = if is_group { self.add_group(item) } else { self.add_app(item) };
        added.map_or_else(
            |problems| problems,
            |warnings| Problems::default().with_warnings(warnings),
        )
    }

    fn add_app(&mut self, item: &Value) -> Result<Vec<String>, Problems> {
        let (app, warnings) = if Pod::is_pod(item) {
            Pod::read_with(item, "/", &self.stored)?
        } else {
            read_app(item, &self.stored)?
        };
        self.register(&app.id)?;
        self.definitions.apps.push(app);
        Ok(warnings)
    }

    fn add_group(&mut self, item: &Value) -> Result<Vec<String>, Problems> {
        // Without an id, the group would replace the root group and remove all other apps.
        if item.get("id").is_none_or(Value::is_null) {
            return Err(Problems::single("/id", "is missing; a group needs an id"));
        }
        let GroupChange::Update(mut group) =
            GroupChange::read_with(item, &GroupId::root(), &self.stored)?
        else {
            return Err(Problems::single("/", "a group needs apps or groups"));
        };
        let mut others = self.definitions.groups.iter().map(|other| &other.id);
        let overlaps = |id: &&GroupId| id.contains_group(&group.id) || group.id.contains_group(id);
        if let Some(other) = others.find(overlaps) {
            let message = format!("overlaps with the group {other}; define both in one place");
            return Err(Problems::single("/id", message));
        }
        self.complete(&mut group)?;
        let warnings = std::mem::take(&mut group.warnings);
        self.definitions.groups.push(group);
        Ok(warnings)
    }

    /// Registers the apps of the group. Omitted dependencies get their default, as in apps.
    fn complete(&mut self, group: &mut GroupUpdate) -> Result<(), Problems> {
        group.dependencies.get_or_insert_default();
        group
            .apps
            .iter()
            .chain(&group.pods)
            .flatten()
            .try_for_each(|app| self.register(&app.id))?;
        group.groups.iter_mut().flatten().try_for_each(|child| self.complete(child))
    }

    fn register(&mut self, app: &AppId) -> Result<(), Problems> {
        match self.app_ids.insert(app.clone()) {
            true => Ok(()),
            false => Err(Problems::single("/id", format!("{app} is defined more than once"))),
        }
    }
}
