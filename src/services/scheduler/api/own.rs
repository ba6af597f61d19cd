//! Finds the function that handles one of mesoform's own routes.

use super::reply::{self, ErrorResponse, HandlerResult};
use super::request::ApiRequest;
use super::role::LeaderHandle;
use super::server::ApiServer;
use super::{
    access_log, addresses, canaries, commands, deploy, drained, images, instances, jobs, overview,
    releases, scaling, secrets, transfers, volumes,
};
use http::Method;
use mesoform_api::routes::{self, RouteId};

pub async fn serve(api: &ApiServer, handle: &LeaderHandle, request: ApiRequest) -> HandlerResult {
    let path = request.path.clone();
    let segments: Vec<&str> = path.iter().map(String::as_str).collect();
    let Some((route, argument)) = routes::find(&request.method, &segments) else {
        return match routes::allowed_methods(&segments) {
            Some(allowed) if request.method == Method::OPTIONS => Ok(reply::options(&allowed)),
            Some(allowed) => Err(ErrorResponse::method_not_allowed(&allowed)),
            None => Err(ErrorResponse::no_such_route()),
        };
    };
    let (name, discovery) = (argument.first().copied().unwrap_or_default(), &api.feed.settings);
    match route.id {
        RouteId::Overview => overview::list(handle, request).await,
        RouteId::ListRollbacks => Ok(releases::list_rollbacks(&handle.view())),
        RouteId::ReportUnsentRelease => releases::report_unsent(handle, &request).await,
        RouteId::ShowFailureOutput => releases::failure_output(&handle.view(), name),
        RouteId::ListReleases => releases::list(&handle.view(), argument),
        RouteId::ListInstances => Ok(instances::serve(handle, request).await),
        RouteId::ListAddresses | RouteId::ShowAddresses => {
            addresses::serve(handle, discovery, &request, argument).await
        }
        RouteId::Deploy => deploy::serve(api, handle, request).await,
        RouteId::Release => deploy::release(api, handle, request).await,
        RouteId::ShowProject => Ok(super::projects::show(&handle.view(), name)),
        RouteId::ListCommands => commands::list(handle, &request, argument),
        RouteId::StartCommand => commands::start(handle, &request, argument).await,
        RouteId::StopCommand => commands::stop(handle, &request, argument).await,
        RouteId::ParseYaml => super::yaml::parse(&request).await,
        RouteId::ShowCanary => canaries::show(api, handle, argument).await,
        RouteId::PromoteCanary => canaries::promote(handle, &request, argument).await,
        RouteId::ReadRequests => access_log::serve(api, handle, &request).await,
        RouteId::ShowScaling => scaling::show(handle, argument),
        RouteId::PauseScaling => scaling::pause(handle, &request, argument).await,
        RouteId::PutDemand | RouteId::PostDemand => scaling::push(handle, &request, argument).await,
        RouteId::ListVolumes => volumes::list(&handle.view(), api.backups.as_deref(), &request),
        RouteId::ExportVolume
        | RouteId::ImportVolumes
        | RouteId::MoveVolumes
        | RouteId::VerifyVolume
        | RouteId::UseVolumes => {
            let agents =
                api.streams.as_ref().ok_or_else(ErrorResponse::no_such_route)?.agents.clone();
            let steps =
                transfers::Steps { handle: handle.clone(), agents, source: request.source() };
            transfers::serve(steps, route.id, name, &request).await
        }
        RouteId::ShowBackups => api.backups()?.list(handle, &request).await,
        RouteId::ScheduleBackups => api.backups()?.configure(handle, &request).await,
        RouteId::StartBackup => api.backups()?.start(&handle.view().state),
        RouteId::PruneBackups => api.backups()?.prune_on_request(handle, &request).await,
        RouteId::AcceptShrink => api.backups()?.accept_shrink(handle, &request).await,
        RouteId::RecordVerification => api.backups()?.record_verification(handle, &request).await,
        RouteId::ReadBackupFile => api.backups()?.send_file(handle, &request),
        RouteId::ConfirmRestore => api.backups()?.confirm(handle, &request).await,
        RouteId::DeleteVolumes => volumes::delete(handle, &request, name).await,
        RouteId::ListDrains => Ok(drained::list(handle)),
        RouteId::ShowDrain => drained::show(handle, &request, name),
        RouteId::Drain => drained::drain(handle, &request, name).await,
        RouteId::Undrain => drained::undrain(handle, &request, name).await,
        RouteId::ListImages => Ok(images::list(handle)),
        RouteId::TagImage => images::tag(handle, &request).await,
        RouteId::RemoveImage => images::remove(handle, &request).await,
        RouteId::ListUsedContent => images::used(handle, &request).await,
        RouteId::RemoveUnusedTags => images::remove_unused(handle, &request).await,
        RouteId::ListSecrets => secrets::list(&api.secrets, handle).await,
        RouteId::SetSecret => secrets::set(&api.secrets, handle, &request, argument).await,
        RouteId::RollBackSecret => {
            secrets::roll_back(&api.secrets, handle, &request, argument).await
        }
        RouteId::RemoveSecret => secrets::remove(handle, &request, argument).await,
        RouteId::ListJobs => Ok(jobs::own::list(handle, &request).await),
        RouteId::ShowJob => jobs::own::show(handle, &request),
        RouteId::DeployJobs => jobs::own::deploy(api, handle, &request).await,
        RouteId::RemoveJobs => jobs::own::remove(handle, &request).await,
        RouteId::StartRun => jobs::own::start(handle, &request).await,
        RouteId::KillRuns => jobs::own::kill(handle, &request).await,
        RouteId::ListProblems => Ok(api.monitoring()?.list_problems()),
        RouteId::TestReceivers => Ok(api.monitoring()?.test_receivers(&handle.view()).await),
        RouteId::ForgetHost => api.monitoring()?.forget_host(name).await,
        RouteId::ListPastEvents => api.monitoring()?.list_events(&request).await,
        RouteId::ShowLoad => api.monitoring()?.show_load(&request).await,
        RouteId::ListCertificates => api.balancers()?.list_certificates(&api.feed).await,
        // Other routers have had the request before.
        _ => Err(ErrorResponse::no_such_route()),
    }
}
