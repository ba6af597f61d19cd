//! Sends the content of a volume to the scheduler, or fills a new volume.

mod pause;
mod snapshot;
mod writers;

use super::Api;
use crate::volumes::room::Reserve;
use crate::volumes::staging::{Pass, StagedCopy};
use crate::volumes::{self, archive, databases};
use axum::extract::State;
use axum::response::Response;
use axum::{Extension, Json};
use http::{HeaderMap, StatusCode};
use hyper::upgrade::OnUpgrade;
use mesoform_api::Timestamp;
use mesoform_http::error_response;
use mesoform_streams::exec::Frame;
use mesoform_streams::transfer::{Channel, Direction, OpenVolume, PROTOCOL};
use mesoform_streams::upgrade::Upgrade;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fs, io};
use tokio::runtime::Handle;
use writers::Writers;

const GUARD_INTERVAL: Duration = Duration::from_millis(50);

/// An open transfer. It blocks, so it has a thread of its own.
struct Request {
    api: Arc<Api>,
    runtime: Handle,
    options: OpenVolume,
    /// Only a snapshot has several volumes.
    ids: Vec<String>,
    folders: Vec<PathBuf>,
}

pub async fn open(
    State(api): State<Arc<Api>>,
    connection: Option<Extension<OnUpgrade>>,
    headers: HeaderMap,
    Json(options): Json<OpenVolume>,
) -> Result<Response, Response> {
    let conflict = |message: String| error_response(StatusCode::CONFLICT, message);
    let upgrade = Upgrade::of(PROTOCOL, &headers, connection.map(|it| it.0)).map_err(conflict)?;
    let reserved = api.view().await?.reserved;
    let ids = Vec::from_iter([&options.id].into_iter().chain(&options.further_ids).cloned());
    let find = |id: &String| {
        let volume = reserved.volumes().find(|volume| volume.id == *id);
        let folder =
            volume.and_then(|volume| volumes::folder(&api.paths, volume).canonicalize().ok());
        let folder = folder.filter(|folder| folder.is_dir());
        prepare(folder.ok_or_else(|| format!("it lacks the volume {id}"))?, &options)
    };
    let folders = ids.iter().map(find).collect::<Result<_, _>>().map_err(conflict)?;
    tracing::info!(volume = options.id, direction = ?options.direction, "transferring a persistent volume");
    let request = Request { api, runtime: Handle::current(), options, ids, folders };
    Ok(upgrade.serve("the scheduler", move |channel| async move {
        // Not `spawn_blocking`, for which the agent would wait when it stops.
        let _ = std::thread::Builder::new()
            .name("transfer".into())
            .spawn(move || request.serve(channel));
    }))
}

/// Returns the folder to pack or to fill: the volume, or its subfolder.
fn prepare(mut folder: PathBuf, options: &OpenVolume) -> Result<PathBuf, String> {
    let is_written = options.direction == Direction::Write;
    if is_written && !folder.read_dir().is_ok_and(|mut all| all.next().is_none()) {
        return Err(format!("the volume {} is not empty", options.id));
    }
    let Some(name) = &options.subfolder else { return Ok(folder) };
    folder.push(Path::new(name).file_name().ok_or_else(|| format!("{name:?} is no name"))?);
    if is_written {
        fs::create_dir(&folder)
            .and_then(|()| fs::set_permissions(&folder, PermissionsExt::from_mode(0o755)))
            .map_err(|error| error.to_string())?;
    }
    Ok(folder)
}

fn pass(writers: &Writers, deadline: Option<Instant>) -> io::Result<Pass> {
    let now = Timestamp::now().millis() / 1000;
    Ok(Pass { now, mapped: writers.mapped_files()?, deadline })
}

impl Request {
    fn serve(&self, mut channel: Channel) {
        let Some(folder) = self.folders.first() else { return };
        let result = match self.options.direction {
            Direction::Read => self.send(&mut channel, folder),
            Direction::Write => self.receive(&mut channel, folder),
            Direction::Stage => self.stage(&mut channel, folder),
            Direction::Snapshot => snapshot::send(self, &mut channel),
            Direction::Guard => self.guard(&mut channel, folder),
        };
        let _ = self.runtime.block_on(channel.sender.end(result));
    }

    fn writers(&self) -> io::Result<Writers> {
        let view = self.runtime.block_on(self.api.view());
        let view =
            view.map_err(|_| io::Error::other("the agent is writing to its disk or stopping"))?;
        Ok(Writers::of(&self.ids, &view, &self.api.paths))
    }

    fn remark(&self, channel: &Channel, text: Option<String>) -> io::Result<()> {
        text.map_or(Ok(()), |text| {
            self.runtime.block_on(channel.sender.send(Frame::Stderr(text.into())))
        })
    }

    fn send(&self, channel: &mut Channel, folder: &Path) -> io::Result<()> {
        let mut packer = archive::Packer::new(folder.to_owned());
        loop {
            self.runtime.block_on(channel.receiver.finish())?;
            let began = Timestamp::now();
            channel.sender.write_stream(|output| {
                packer.pack(output, began.millis() / 1000)?;
                if !self.options.finds_databases {
                    return Ok(());
                }
                let changed = databases::changed_since(folder, began)?;
                self.remark(channel, changed.map(|name| name.display().to_string()))
            })?;
        }
    }

    fn receive(&self, channel: &mut Channel, folder: &Path) -> io::Result<()> {
        loop {
            archive::unpack(&mut channel.receiver.reader(), folder)?;
            if self.options.finds_databases {
                self.remark(channel, databases::server_in(folder)?.map(str::to_owned))?;
            }
            self.runtime.block_on(channel.sender.end(Ok(())))?;
        }
    }

    fn stage(&self, channel: &mut Channel, folder: &Path) -> io::Result<()> {
        let mut copy = StagedCopy::new(&self.api.paths.volumes(), folder.to_owned())?;
        while io::copy(&mut channel.receiver.reader(), &mut io::sink())? > 0 {
            copy.update(&pass(&self.writers()?, None)?)?;
            self.runtime.block_on(channel.sender.end(Ok(())))?;
        }
        channel.sender.write_stream(|output| copy.pack(output))
    }

    /// Watches the free space while a copy is filled. If that runs out, kills the writers of the copy at once, since
    /// they would fill the disk during a regular stop.
    fn guard(&self, channel: &mut Channel, folder: &Path) -> io::Result<()> {
        let reserve = if self.options.is_for_use { Reserve::Minimum } else { Reserve::Tenth };
        let disk = fs::File::open(folder)?;
        reserve.check(&disk, self.options.expected_bytes)?;
        self.runtime.block_on(channel.sender.end(Ok(())))?;
        loop {
            let end =
                async { tokio::time::timeout(GUARD_INTERVAL, channel.receiver.finish()).await };
            if self.runtime.block_on(end).is_ok() {
                return Ok(());
            }
            if let failure @ Err(_) = reserve.check(&disk, 0) {
                // The cause must arrive before its effects.
                self.runtime.block_on(channel.sender.end(failure))?;
                return self.writers().map(|writers| writers.kill());
            }
        }
    }
}
