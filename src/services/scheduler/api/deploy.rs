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
    AppChange, Command, CommandResult, Definitions, DeployResult, Failure, FitEstimate, Offer,
    OnConflict, Scope, SecretChange, Stage, State,
};
use crate::model::SecretSource;
use crate::model::{Action, AppId, GroupId};
use crate::secrets::Secrets;
use futures::future::BoxFuture;
use http::StatusCode;
use mesoform_api::deploy::{self, AppPlan, DeployPlan};
use mesoform_api::labels::PRE_DEPLOY;
use mesoform_api::releases::{OnFailure, ReleaseRequest, RollbackPlan};
use mesoform_api::routes::Deploy;
use mesoform_oci::image_digest;
use mesoform_settings::DiscoverySettings;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tokio::task::spawn_blocking;

/// Asks the master at `host:port` for the unused resources of each agent; the error is the cause.
pub type FreeResources =
    Arc<dyn Fn(String) -> BoxFuture<'static, Result<Vec<Offer>, String>> + Send + Sync>;

const MAX_COMMIT_CHARS: usize = 100;

/// A request that has been read.
struct Submission {
    definitions: Definitions,
    warnings: Vec<String>,
    on_conflict: OnConflict,
    rollback: Option<RollbackPlan>,
}

pub async fn serve(api: &ApiServer, handle: &LeaderHandle, request: ApiRequest) -> HandlerResult {
    let (copy, stored) = (request.clone(), handle.view().state.apps.clone());
    // Thousands of apps take long: do not block a thread that serves connections.
    let reading = spawn_blocking(move || Ok::<_, ErrorResponse>(read(&copy.json()?, stored)?));
    let (definitions, warnings) = reading.await.map_err(|_| internal_error())??;
    let on_conflict =
        if request.flag_or("force", false) { OnConflict::Replace } else { OnConflict::Refuse };
    let submission = Submission { definitions, warnings, on_conflict, rollback: None };
    execute(api, handle, request, submission).await
}

pub async fn release(api: &ApiServer, handle: &LeaderHandle, request: ApiRequest) -> HandlerResult {
    let (copy, view, discovery) = (request.clone(), handle.view(), api.feed.settings.clone());
    let keys = api.secrets.clone();
    let reading = spawn_blocking(move || {
        // The message of the parser is left out, since it may quote a secret.
        let expected = "send an object with apps, jobs, secrets, removeFirst or removeLast";
        let mut body: ReleaseRequest = serde_json::from_slice(&copy.body)
            .map_err(|_| ErrorResponse::new(StatusCode::BAD_REQUEST, expected))?;
        let values = std::mem::take(&mut body.secrets);
        let (mut definitions, warnings, rollback) = match body.roll_back.take() {
            Some(rollback) => {
                let mut chosen = view.state.choose_return(&rollback)?;
                chosen.definitions.secrets = secrets::returns(&keys, &view.state, &chosen.secrets)?;
                (chosen.definitions, chosen.warnings, Some(chosen.plan))
            }
            None => {
                let (definitions, warnings) = read_release(body, &view.state)?;
                (Definitions { commit: commit(&copy), ..definitions }, warnings, None)
            }
        };
        definitions.scope = Scope::Release;
        definitions.on_failure = on_failure(&copy)?;
        definitions.base = copy.param("base").map(str::to_owned);
        definitions.canary_apps = canaries::preferred_apps(&copy, &view.state, &discovery)?;
        let on_conflict = if copy.flag_or("force", false) {
            OnConflict::Replace
        } else {
            OnConflict::Wait { ticket: copy.time("ticket")? }
        };
        Ok::<_, ErrorResponse>((
            Submission { definitions, warnings, on_conflict, rollback },
            values,
        ))
    });
    let (mut submission, values) = reading.await.map_err(|_| internal_error())??;
    // A file of the same name may have the same value.
    secrets::refresh(&api.secrets, handle, values.keys().cloned().collect()).await;
    let (changes, risks) = secrets::changes(&api.secrets, &handle.view().state, values)?;
    submission.definitions.secrets.extend(changes);
    submission.definitions.risks.extend(risks);
    execute(api, handle, request, submission).await
}

fn commit(request: &ApiRequest) -> Option<String> {
    let text = request.param("commit")?.chars().filter(|it| !it.is_control());
    Some(text.take(MAX_COMMIT_CHARS).collect())
}

fn on_failure(request: &ApiRequest) -> Result<Option<OnFailure>, ErrorResponse> {
    let parse = |name| {
        OnFailure::ALL.iter().copied().find(|it| it.as_str() == name).ok_or_else(|| {
            ErrorResponse::new(StatusCode::BAD_REQUEST, "onFailure: must be undo or keepTrying")
        })
    };
    request.param("onFailure").map(parse).transpose()
}

async fn execute(
    api: &ApiServer,
    handle: &LeaderHandle,
    request: ApiRequest,
    Submission { mut definitions, mut warnings, on_conflict, rollback }: Submission,
) -> HandlerResult {
    let stage = match (request.flag_or("dryRun", false), definitions.scope) {
        (false, _) => Stage::Apply,
        (true, Scope::Release) if request.flag_or("validate", false) => Stage::Validate,
        (true, _) => Stage::Plan,
    };
    definitions.canary_percent = canaries::percent(&request)?;
    definitions.is_return |= request.flag_or("rollback", false);
    let named = definitions.apps.iter().flat_map(|app| app.secrets.values());
    secrets::refresh(&api.secrets, handle, named.map(SecretSource::name).collect()).await;
    let send = async |stage| {
        let command =
            Command::Deploy { definitions: definitions.clone().into(), on_conflict, stage };
        match handle.execute(&request, command).await? {
            CommandResult::Deployed(result) => Ok(result),
            _ => Err(internal_error()),
        }
    };
    // The state in which the request's secrets are set.
    let with_secrets = |state: &State| {
        let mut state = state.clone();
        for SecretChange { after, .. } in &definitions.secrets {
            state.secrets.insert(after.name.as_str().into(), Arc::new(after.clone()));
        }
        state
    };
    let is_forced = on_conflict == OnConflict::Replace;
    let may_be_undone = definitions.on_failure.unwrap_or(handle.view().state.default_on_failure())
        == OnFailure::Undo;
    let is_checked_first = stage == Stage::Apply && may_be_undone;
    let mut result = send(if is_checked_first { Stage::Plan } else { stage }).await?;
    let agents = if stage != Stage::Apply || is_checked_first {
        Some(agents(api, handle).await)
    } else {
        None
    };
    let mut unused = None;
    match agents {
        Some(Ok(agents)) => unused = Some(agents),
        Some(Err(cause)) => warnings
            .push(format!("whether the apps fit is unknown, since no master answers: {cause}")),
        None => {}
    }
    let state = with_secrets(&handle.view().state);
    let rejection = rejection(&state, &api.secrets, &result, unused.as_deref(), is_forced);
    if is_checked_first {
        if let Some(failure) = rejection {
            return Err(reject(handle, &request, &result, failure, definitions.commit).await);
        }
        (result, unused) = (send(Stage::Apply).await?, None);
    }
    if stage == Stage::Apply {
        api.secrets.remember(definitions.secrets.iter().map(|change| change.after.clone()));
    }
    warnings.extend(skipped_entry_points(api, &result).await);
    if definitions.scope == Scope::Apps {
        warnings.extend(result.risks.iter().map(|it| it.loss.clone()));
    }
    let (view, is_return) = (handle.view(), definitions.is_return);
    let state = with_secrets(&view.state);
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
        let answer = DeployPlan {
            rejection: rejection.map(|failure| failure.reason),
            rollback,
            ..answer(&state, &secrets, *result, unused, warnings)
        };
        let deployment = answer.deployment_id.clone();
        let response = reply::answer(Deploy, answer);
        match deployment {
            Some(id) => reply::with_deployment(response, &id),
            None => response,
        }
    };
    spawn_blocking(respond).await.map_err(|_| internal_error())
}

/// The unused resources of each agent; the error is the cause.
async fn agents(api: &ApiServer, handle: &LeaderHandle) -> Result<Vec<Offer>, String> {
    let master = handle.view().master.clone().ok_or("the scheduler is not connected to one")?;
    (api.free_resources)(master).await
}

/// Why a release that is all or nothing could only fail. It is refused before its migration runs.
fn rejection(
    state: &State,
    secrets: &Secrets,
    plan: &DeployResult,
    agents: Option<&[Offer]>,
    is_forced: bool,
) -> Option<Failure> {
    if !plan.is_all_or_nothing || plan.attached_to.is_some() {
        return None;
    }
    let may_wait = plan.apps.iter().all(|it| it.action.is_none_or(|it| it == Action::Start));
    plan.apps.iter().find_map(|change| {
        let app = change.after.as_ref()?;
        let has_tasks = app.instances > 0 || plan.commands.contains_key(&app.id);
        let secret =
            || secrets::missing(secrets, state, app).pop().filter(|_| has_tasks && !is_forced);
        let room = || FitEstimate::obstacle(state, change, agents.filter(|_| !may_wait)?);
        let reason = format!("{} cannot start: {}", app.id, secret().or_else(room)?);
        Some(Failure { app: app.id.clone(), reason })
    })
}

async fn reject(
    handle: &LeaderHandle,
    request: &ApiRequest,
    plan: &DeployResult,
    failure: Failure,
    commit: Option<String>,
) -> ErrorResponse {
    let message = format!("nothing was changed, since {}", failure.reason);
    let apps = plan.apps.iter().map(|change| change.app.clone()).collect();
    match handle.execute(request, Command::RejectRelease { apps, failure, commit }).await {
        Ok(_) => ErrorResponse::with_body(
            StatusCode::CONFLICT,
            json!({ "message": message, "isRejected": true }),
        ),
        Err(error) => error,
    }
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
        on_failure: Some(if result.is_all_or_nothing {
            OnFailure::Undo
        } else {
            OnFailure::KeepTrying
        }),
        is_outdated: result.is_outdated,
        rejection: None,
        rollback: None,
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
