//! `POST /mesoform/deploy` and `/mesoform/releases`: deploy complete definitions together. With `dryRun`,
//! they only say what would change, and whether that fits on the agents.

use super::access::Access;
use super::apps::internal_error;
use super::definitions::{read, read_release};
use super::differences::differences;
use super::jobs::own as jobs;
use super::reply::{self, ErrorResponse, HandlerResult};
use super::request::ApiRequest;
use super::role::LeaderHandle;
use super::server::ApiServer;
use super::{addresses, canaries, secrets};
use crate::core::{
    AppChange, Command, CommandResult, Definitions, DeployResult, FitEstimate, Offer, SecretChange,
    State,
};
use crate::model::SecretSource;
use crate::model::{Action, AppId, GroupId};
use crate::secrets::Secrets;
use futures::future::BoxFuture;
use http::StatusCode;
use mesoform_api::deploy::{self, AppPlan, DeployPlan};
use mesoform_api::labels::PRE_DEPLOY;
use mesoform_api::releases::ReleaseRequest;
use mesoform_api::routes::Deploy;
use mesoform_oci::image_digest;
use mesoform_settings::DiscoverySettings;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tokio::task::spawn_blocking;

/// Asks the master at `host:port` for the unused resources of each agent; the error is the cause.
pub type FreeResources =
    Arc<dyn Fn(String) -> BoxFuture<'static, Result<Vec<Offer>, String>> + Send + Sync>;

pub async fn serve(api: &ApiServer, handle: &LeaderHandle, request: ApiRequest) -> HandlerResult {
    let (copy, stored) = (request.clone(), handle.view().state.apps.clone());
    // Thousands of apps take long: do not block a thread that serves connections.
    let reading = spawn_blocking(move || Ok::<_, ErrorResponse>(read(&copy.json()?, stored)?));
    let (definitions, warnings) = reading.await.map_err(|_| internal_error())??;
    execute(api, handle, request, definitions, warnings).await
}

pub async fn release(api: &ApiServer, handle: &LeaderHandle, request: ApiRequest) -> HandlerResult {
    let (copy, view, discovery) = (request.clone(), handle.view(), api.feed.settings.clone());
    let reading = spawn_blocking(move || {
        // The message of the parser is left out, since it may quote a secret.
        let expected = "send an object with apps, jobs, secrets, removeFirst or removeLast";
        let mut body: ReleaseRequest = serde_json::from_slice(&copy.body)
            .map_err(|_| ErrorResponse::new(StatusCode::BAD_REQUEST, expected))?;
        let values = std::mem::take(&mut body.secrets);
        let (mut definitions, warnings) = read_release(body, &view.state)?;
        definitions.only_validates = copy.flag_or("validate", false);
        definitions.ticket = copy.time("ticket")?;
        definitions.canary_apps = canaries::preferred_apps(&copy, &view.state, &discovery)?;
        Ok::<_, ErrorResponse>((definitions, values, warnings))
    });
    let (mut definitions, values, warnings) = reading.await.map_err(|_| internal_error())??;
    // A file of the same name may have the same value.
    secrets::refresh(&api.secrets, handle, values.keys().cloned().collect()).await;
    (definitions.secrets, definitions.risks) =
        secrets::changes(&api.secrets, &handle.view().state, values)?;
    execute(api, handle, request, definitions, warnings).await
}

async fn execute(
    api: &ApiServer,
    handle: &LeaderHandle,
    request: ApiRequest,
    definitions: Definitions,
    mut warnings: Vec<String>,
) -> HandlerResult {
    let (force, dry_run) = (request.flag_or("force", false), request.flag_or("dryRun", false));
    let (new_secrets, knows_risks) = (definitions.secrets.clone(), definitions.takes_turns);
    let (canary_percent, is_return) =
        (canaries::percent(&request)?, request.flag_or("rollback", false));
    let definitions = Definitions { canary_percent, is_return, ..definitions };
    let named = definitions.apps.iter().flat_map(|app| app.secrets.values());
    secrets::refresh(&api.secrets, handle, named.map(SecretSource::name).collect()).await;
    let command = Command::Deploy { definitions: definitions.into(), force, dry_run };
    let CommandResult::Deployed(result) = handle.execute(&request, command).await? else {
        return Err(internal_error());
    };
    warnings.extend(skipped_entry_points(api, &result).await);
    warnings.extend(result.risks.iter().filter(|_| !knows_risks).map(|it| it.loss.clone()));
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
        warnings.extend(secrets::shared_passwords(&view.state, &result.apps));
        // A rollback has its own warning.
        if !is_return {
            warnings.extend(super::images::jobs_left_behind(&view.state, &result));
        }
        warnings.extend(jobs::warnings_of(
            &result.jobs,
            &view.state,
            &discovery,
            unused.as_deref(),
        ));
        let mut state = view.state.clone();
        for SecretChange { after, .. } in new_secrets {
            state.secrets.insert(after.name.as_str().into(), Arc::new(after));
        }
        let answer = answer(&state, &secrets, *result, unused, warnings);
        let deployment = answer.deployment_id.clone();
        let response = reply::answer(Deploy, answer);
        match deployment {
            Some(id) => reply::with_deployment(response, &id),
            None => response,
        }
    };
    spawn_blocking(respond).await.map_err(|_| internal_error())
}

/// The migrations that start without the entry point of their app. Only for a stored image is it known whether it has one.
async fn skipped_entry_points(api: &ApiServer, result: &DeployResult) -> Vec<String> {
    let mut warnings = Vec::new();
    for AppChange { app, after, .. } in &result.apps {
        let Some(after) = after
            .as_ref()
            .filter(|it| result.commands.contains_key(app) && it.migration_skips_entry_point())
        else {
            continue;
        };
        let digest = after.images().find_map(|image| image_digest(image));
        let has_one = match api.store.as_ref().zip(digest) {
            // A check has not pushed its image.
            Some((store, digest)) => store.has_entry_point(digest).await.or(Some(false)),
            None => None,
        };
        if has_one != Some(false) {
            warnings.push(format!(r#"{app}: {PRE_DEPLOY} skips the image's ENTRYPOINT, unlike the app; to run through it, write '["sh", "-c", "COMMAND"]'"#));
        }
    }
    warnings
}

/// Those of the versions that have run, and of jobs.
fn registry_images(state: &State, result: &DeployResult) -> Vec<String> {
    let apps =
        Vec::from_iter(result.apps.iter().flat_map(|it| state.versions_of(&it.app).in_use()));
    let of_apps =
        apps.iter().filter(|app| state.outcome(app).counts_as_ready()).flat_map(|app| app.images());
    let of_jobs =
        result.jobs.iter().filter_map(|it| Some(&it.before.as_ref()?.container.as_ref()?.image));
    let all = BTreeSet::from_iter(of_apps.chain(of_jobs));
    let of_registries = all.into_iter().filter(|image| image_digest(image).is_none());
    // A Compose file has only the tag.
    of_registries
        .flat_map(|image| [Some(image.as_str()), image.split_once('@').map(|(tag, _)| tag)])
        .flatten()
        .map(str::to_owned)
        .collect()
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
    let all = addresses::after_change(state, &changed, discovery);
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
    let registry_images = registry_images(state, &result);
    let app = |AppChange { app, action, before, after }: AppChange| AppPlan {
        action: action.map_or(deploy::Action::None, name_of),
        old_secrets: result.old_secrets.remove(&app).unwrap_or_default(),
        missing_secrets: after
            .iter()
            .flat_map(|after| secrets::missing(secrets, state, after))
            .collect(),
        pre_deploy_task: result.commands.get(&app).map(|run| format!("{}.", run.safe_path())),
        instances: after.as_ref().map_or(0, |after| after.instances as usize),
        version: after.as_ref().map(|after| after.version.to_string()),
        differences: (after.filter(|_| action.is_some()))
            .map(|after| differences(before.as_deref(), &after))
            .unwrap_or_default(),
        fit: fits.remove(&app),
        waits_for_promotion: result.after_canary.contains(&app),
        unused_volumes: volumes.remove(&app).unwrap_or_default(),
        id: app.to_string(),
    };
    DeployPlan {
        deployment_id: result.deployment,
        jobs: result.jobs.iter().map(|plan| jobs::describe(plan, secrets, state)).collect(),
        removed_last: result.removed_last.iter().map(AppId::to_string).collect(),
        attached_to: result.attached_to,
        waits: result.waits,
        risks: result.risks,
        safeguards: state.safeguards,
        registry_images,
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
