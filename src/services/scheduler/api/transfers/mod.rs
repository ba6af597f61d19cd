//! Exports, imports, verifies and moves volumes. The data passes through this scheduler, and a client that leaves cancels the copying.

mod dumps;
mod import;
mod load;
mod outcome;
mod relocate;
mod scratch;
mod snapshot;
mod steps;
mod stopped;
mod verify;

pub use dumps::DUMP_WARNING;
pub use steps::{Steps, request_for};
pub use stopped::VolumePart;

use super::reply::{ErrorResponse, HandlerResult};
use super::request::ApiRequest;
use crate::core::{Destination, Refusal, State, TransferStep};
use crate::model::{AppId, Claim, Instance, InstanceId};
use http::StatusCode;
use load::Data;
use mesoform_api::monitoring::excerpt;
use mesoform_api::routes::RouteId;
use mesoform_streams::exec::Frame;
use mesoform_streams::transfer::{Channel, Direction, OpenVolume, PROTOCOL, Receiver, Sender};
use mesoform_streams::upgrade::Upgrade;
use std::io;
use std::sync::Arc;
use tokio::sync::Mutex;

struct Operation {
    steps: Steps,
    instance: Arc<Instance>,
    client: Sender,
    input: Mutex<Receiver>,
    data: Data,
    paths: Vec<String>,
    /// Whether the client's archives have only the folder of a volume that containers mount.
    is_mounted: bool,
    host: Option<String>,
    avoided: Vec<String>,
}

pub async fn serve(steps: Steps, route: RouteId, id: &str, request: &ApiRequest) -> HandlerResult {
    let invalid = |message: String| ErrorResponse::new(StatusCode::BAD_REQUEST, message);
    let upgrade =
        Upgrade::of(PROTOCOL, &request.headers, request.upgrade.clone()).map_err(invalid)?;
    let instance = InstanceId::of_task(id)
        .and_then(|(id, _)| steps.handle.view().state.instance_with_volumes(&id).cloned());
    let instance = instance.ok_or_else(|| Refusal::NoSuchVolumes(id.to_owned()))?;
    let host = match request.param("to") {
        Some(host) => Some(steps.agents.find(host).await.map_err(invalid)?.host),
        None => None,
    };
    let [paths, avoided] =
        ["path", "avoid"].map(|name| Vec::from_iter(request.params(name).map(str::to_owned)));
    let (is_live, is_dump) = (request.flag_or("live", false), request.flag_or("dump", false));
    let is_mounted = request.flag_or("mounted", false);
    if ![RouteId::MoveVolumes, RouteId::UseVolumes].contains(&route) && paths.is_empty() && !is_dump
    {
        return Err(invalid("`path` is missing".to_owned()));
    }
    let other_app = request.param("from").and_then(|id| AppId::parse(id).ok());
    let view = steps.handle.view();
    let current = if route == RouteId::UseVolumes {
        current_copy(&view.state, &instance)?
    } else {
        instance.clone()
    };
    if [RouteId::ImportVolumes, RouteId::UseVolumes].contains(&route) {
        let is_silent = steps.has_stopped(&current, &[]).await.is_none();
        let twice = view.state.risk_of_running_twice(&current, is_silent);
        let emptying = import::risk_of_emptying(&view.state, &current, &paths)
            .filter(|_| is_dump && !is_silent);
        let of_files = other_app.as_ref().filter(|_| !is_dump);
        let passwords = of_files
            .and_then(|other| import::risk_of_foreign_passwords(&view.state, &current, other));
        steps
            .handle
            .take_risks(request, [twice, emptying, passwords].into_iter().flatten().collect())
            .await?;
    }
    let origin = excerpt(request.param("origin").unwrap_or("an import"));
    let data = Data {
        has_dump: is_dump,
        bytes: request.param("bytes").and_then(|bytes| bytes.parse().ok()).unwrap_or(0),
        other_app,
    };
    Ok(upgrade.serve("the client", move |Channel { sender, receiver }| async move {
        let (client, input) = (sender.clone(), Mutex::new(receiver));
        let operation = Operation {
            steps: steps.clone(),
            instance,
            client,
            input,
            data,
            paths,
            is_mounted,
            host,
            avoided,
        };
        let work = async move {
            match route {
                RouteId::ExportVolume => operation.export(is_live).await,
                RouteId::ImportVolumes => operation.import(origin).await,
                RouteId::VerifyVolume => operation.verify().await,
                RouteId::UseVolumes => operation.go_back(&current).await,
                _ => operation.relocate().await,
            }
        };
        let result = tokio::select! {
            result = steps.while_leading(work) => result,
            error = sender.closed() => Err(error),
        };
        let _ = sender.end(result).await;
    }))
}

/// The copy that has taken the place of `old`.
fn current_copy(state: &State, old: &Instance) -> Result<Arc<Instance>, Refusal> {
    let mut all =
        state.with_reservation_of(&old.app).filter(|it| it.id.lineage() == old.id.lineage());
    let cause = match all.find(|it| it.has_usable_volumes()) {
        _ if old.claim() != Some(Claim::Replaced) => "is no old copy",
        Some(current) => return Ok(current.clone()),
        None => "belongs to an instance that was wiped; export it with --instance, and import that",
    };
    Err(Refusal::Conflict(format!("{} {cause}; nothing was changed", old.id.short_name())))
}

impl Operation {
    async fn say(&self, text: String) -> io::Result<()> {
        self.client.send(Frame::Stderr(text.into())).await
    }

    fn subfolder(&self, instance: &Instance, path: &str) -> Option<String> {
        self.steps
            .handle
            .view()
            .state
            .mounted_folder(&instance.app, path)
            .filter(|_| self.is_mounted)
    }

    async fn export(&self, is_live: bool) -> io::Result<()> {
        if !is_live && self.instance.is_running() {
            return self.export_with_short_stop().await;
        }
        let transfer = self.steps.begin(std::slice::from_ref(&self.instance)).await?;
        let path = &self.paths.concat();
        let request = OpenVolume {
            subfolder: self.subfolder(&self.instance, path),
            finds_databases: is_live,
            ..request_for(&self.instance, path, Direction::Read)?
        };
        let mut volume = self.steps.open_with(&self.instance, &request).await?;
        if !is_live {
            transfer.pause_for_reading().await?;
        }
        volume.sender.end(Ok(())).await?;
        self.client.forward(&mut volume.receiver).await?;
        if let Some(file) = volume.receiver.last_remark() {
            self.say(format!("{file} is a file of a database, and has changed meanwhile, so its copy may be damaged; use --stop")).await?;
        }
        transfer.end(TransferStep::End).await
    }

    async fn export_with_short_stop(&self) -> io::Result<()> {
        let path = self.paths.concat();
        let part = VolumePart { subfolder: self.subfolder(&self.instance, &path), path };
        let (volumes, pause) = self.steps.open_stopped(&self.instance, &[part]).await?;
        for mut volume in volumes {
            volume.sender.end(Ok(())).await?;
            self.client.forward(&mut volume.receiver).await?;
        }
        pause.end().await
    }

    fn destination(&self, source: &Instance, host: Option<String>) -> Destination {
        host.map_or_else(
            || {
                Destination::AnyExcept(
                    [&self.avoided[..], std::slice::from_ref(&source.host)].concat(),
                )
            },
            Destination::Host,
        )
    }
}
