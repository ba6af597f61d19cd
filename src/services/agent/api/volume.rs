//! Sends the content of a volume to the scheduler, or fills a new volume.

use super::Api;
use crate::paths::AgentPaths;
use crate::volumes::staging::{StagedCopy, check_room};
use crate::volumes::{self, archive};
use axum::extract::State;
use axum::response::Response;
use axum::{Extension, Json};
use http::{HeaderMap, StatusCode};
use hyper::upgrade::OnUpgrade;
use mesoform_api::Timestamp;
use mesoform_http::error_response;
use mesoform_streams::transfer::{Channel, Direction, OpenVolume, PROTOCOL};
use mesoform_streams::upgrade::Upgrade;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};
use tokio::runtime::Handle;

const GUARD_INTERVAL: Duration = Duration::from_millis(50);

pub async fn open(
    State(api): State<Arc<Api>>,
    connection: Option<Extension<OnUpgrade>>,
    headers: HeaderMap,
    Json(OpenVolume { id, direction, subfolder }): Json<OpenVolume>,
) -> Result<Response, Response> {
    let conflict = |message: String| error_response(StatusCode::CONFLICT, message);
    let upgrade = Upgrade::of(PROTOCOL, &headers, connection.map(|it| it.0)).map_err(conflict)?;
    let reserved = api.view().await?.reserved;
    let folder =
        reserved.volumes().find(|volume| volume.id == id).map(|it| volumes::folder(&api.paths, it));
    let mut folder = folder
        .and_then(|it| it.canonicalize().ok())
        .filter(|it| it.is_dir())
        .ok_or_else(|| conflict(format!("it lacks the volume {id}")))?;
    if direction == Direction::Write && !folder.read_dir().is_ok_and(|mut all| all.next().is_none())
    {
        return Err(conflict(format!("the volume {id} is not empty")));
    }
    if let Some(name) = subfolder {
        folder.push(
            Path::new(&name).file_name().ok_or_else(|| conflict(format!("{name:?} is no name")))?,
        );
        if direction == Direction::Write {
            let created = fs::create_dir(&folder)
                .and_then(|()| fs::set_permissions(&folder, PermissionsExt::from_mode(0o755)));
            created.map_err(|error| conflict(error.to_string()))?;
        }
    }
    tracing::info!(volume = id, ?direction, "transferring a persistent volume");
    Ok(upgrade.serve("the scheduler", move |mut channel| async move {
        let runtime = Handle::current();
        // Not `spawn_blocking`, for which the agent would wait when it stops.
        let _ =
            std::thread::Builder::new().name("transfer".into()).spawn(move || match direction {
                Direction::Read => send(channel, folder, &runtime),
                Direction::Write => receive(channel, &folder, &runtime),
                Direction::Stage => {
                    let result = stage(&mut channel, &api.paths, folder, &runtime);
                    runtime.block_on(channel.sender.end(result))
                }
                Direction::Guard => runtime.block_on(guard(channel, &folder)),
            });
    }))
}

fn send(mut channel: Channel, folder: PathBuf, runtime: &Handle) -> io::Result<()> {
    let mut packer = archive::Packer::new(folder);
    loop {
        runtime.block_on(channel.receiver.finish())?;
        channel
            .sender
            .write_stream(|output| packer.pack(output, Timestamp::now().millis() / 1000))?;
    }
}

fn receive(mut channel: Channel, folder: &Path, runtime: &Handle) -> io::Result<()> {
    loop {
        match archive::unpack(&mut channel.receiver.reader(), folder) {
            Ok(()) => runtime.block_on(channel.sender.end(Ok(())))?,
            failure => return runtime.block_on(channel.sender.end(failure)),
        }
    }
}

fn stage(
    channel: &mut Channel,
    paths: &AgentPaths,
    folder: PathBuf,
    runtime: &Handle,
) -> io::Result<()> {
    let mut copy = StagedCopy::new(paths, folder)?;
    while io::copy(&mut channel.receiver.reader(), &mut io::sink())? > 0 {
        copy.update()?;
        runtime.block_on(channel.sender.end(Ok(())))?;
    }
    channel.sender.write_stream(|output| copy.pack(output))
}

async fn guard(mut channel: Channel, folder: &Path) -> io::Result<()> {
    channel.sender.end(check_room(folder, 0)).await?;
    while tokio::time::timeout(GUARD_INTERVAL, channel.receiver.finish()).await.is_err() {
        if let failure @ Err(_) = check_room(folder, 0) {
            return channel.sender.end(failure).await;
        }
    }
    Ok(())
}
