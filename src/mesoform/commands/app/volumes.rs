//! `mesoform app volumes`, and the persistent volumes for other commands.

use super::goal::Goal;
use super::lookup::{absolute, find_app, is_at};
use super::status::age;
use super::status::short_name;
use crate::commands::api::{ApiClient, ErrorResponse};
use crate::commands::session::{Session, print_event};
use crate::exit::Exit;
use crate::render::{self, Table, one_line};
use mesoform_api::labels::VOLUMES_OF;
use mesoform_api::routes::{ListReservations, ListVolumes};
use mesoform_api::volumes::{Reservations, Volume, VolumeState};
use mesoform_api::{Route as _, Timestamp};
use serde::Serialize;
use std::collections::BTreeMap;
use std::time::Duration;

/// How long to wait for an answer that only adds details.
const DETAILS_TIMEOUT: Duration = Duration::from_secs(5);
const MIB: u64 = 1024 * 1024;

/// A volume, with what its agent has reported.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct MeasuredVolume {
    #[serde(flatten)]
    volume: Volume,
    /// The folder on the host.
    path: Option<String>,
    used_bytes: Option<u64>,
}

impl From<Volume> for MeasuredVolume {
    fn from(volume: Volume) -> Self {
        Self { volume, path: None, used_bytes: None }
    }
}

pub fn describe(Volume { container_path, app, host, instance, .. }: &Volume) -> String {
    format!("the volume {container_path} of {app} (instance {} on {host})", short_name(instance))
}

/// The origin and the dates of a copy, in parentheses after a blank; empty if they are not known.
pub fn history(volume: &Volume) -> String {
    let Some(history) = &volume.history else { return String::new() };
    let made = history
        .origin
        .as_ref()
        .zip(history.created_at)
        .map(|(origin, at)| format!("made at {at} from {origin}"));
    let parts = [
        Some(made.unwrap_or("the original".to_owned())),
        history.left_at.map(|at| format!("in use until {at}")),
        history
            .may_have_run_on
            .then(|| "its host did not answer then, so it may have later writes".to_owned()),
    ];
    format!(" ({})", Vec::from_iter(parts.into_iter().flatten()).join(", "))
}

pub async fn run(session: &Session, id: Option<String>) -> anyhow::Result<Exit> {
    let path = absolute(id.as_deref().unwrap_or_default());
    let volumes = with_usage(&session.client, read(&session.client, &path).await?).await;
    if session.is_json() {
        volumes.iter().for_each(|volume| print_event("volume", volume));
    } else if volumes.is_empty() {
        if path != "/" {
            find_app(&session.client, &path).await?;
        }
        render::print_result("there are no persistent volumes\n")?;
    } else {
        let remarks = remarks(session, &volumes);
        let gap = if remarks.is_empty() { "" } else { "\n" };
        render::print_result(&format!("{}{gap}{remarks}", table(&volumes).text(render::width())))?;
    }
    Ok(Exit::Success)
}

/// The volumes of the app or group at `path`, including those of removed apps.
pub async fn read(client: &ApiClient, path: &str) -> anyhow::Result<Vec<Volume>> {
    let mut volumes = client.ask(ListVolumes.call()).await?.volumes;
    volumes.retain(|volume| is_at(&volume.app, path));
    Ok(volumes)
}

/// The apps that mount the volumes of a removed app, as after the rename of a Compose service, each with that removed app.
pub async fn former_owners(client: &ApiClient) -> anyhow::Result<Vec<(String, String)>> {
    let mut removed = read(client, "/").await?;
    removed.retain(|volume| !volume.app_exists);
    if removed.is_empty() {
        return Ok(Vec::new());
    }
    let found: serde_json::Value = client.get(&format!("/v2/apps?label={VOLUMES_OF}")).await?;
    let mut pairs = Vec::new();
    for app in found["apps"].as_array().into_iter().flatten() {
        let (id, owners) =
            (app["id"].as_str().unwrap_or_default(), app["labels"][VOLUMES_OF.name].as_str());
        let owners = owners.unwrap_or_default().split_whitespace();
        let former = owners.filter(|owner| removed.iter().any(|volume| volume.app == *owner));
        pairs.extend(former.map(|owner| (id.to_owned(), owner.to_owned())));
    }
    Ok(pairs)
}

/// The id under which the volumes and the backups of `app` are kept.
pub async fn name_of_owner(client: &ApiClient, app: &str) -> anyhow::Result<String> {
    let mut pairs = former_owners(client).await?;
    pairs.retain(|(user, _)| user == app);
    Ok(match &pairs[..] {
        [(_, owner)] if read(client, app).await?.is_empty() => owner.clone(),
        _ => app.to_owned(),
    })
}

/// Same as [`read`], for commands that also work with schedulers that are too old for volumes.
pub async fn read_if_supported(client: &ApiClient, path: &str) -> anyhow::Result<Vec<Volume>> {
    // An old scheduler refuses the path for a read-only token.
    let is_unknown_path = |it: &ErrorResponse| it.status == 404 || it.status == 403;
    match read(client, path).await {
        Err(error) if error.downcast_ref().is_some_and(is_unknown_path) => Ok(Vec::new()),
        result => result,
    }
}

async fn of_goals(client: &ApiClient, goals: &[Goal]) -> anyhow::Result<Vec<Volume>> {
    let mut volumes = read_if_supported(client, "/").await?;
    volumes.retain(|it| goals.iter().any(|goal| goal.app == it.app));
    Ok(volumes)
}

/// What the removal of the apps of `goals` would do to each of their volumes.
pub async fn after_removal(client: &ApiClient, goals: &[Goal]) -> anyhow::Result<Vec<String>> {
    let line = |volume: &Volume| {
        let fate = match volume.retention_seconds {
            Some(seconds) => format!("deleted {seconds} s later"),
            None if volume.app_exists => "kept until it is wiped".to_owned(),
            // Release 0.3.0 sends neither field.
            None => "kept for a limited time".to_owned(),
        };
        format!("{} loses its app, and is {fate}", describe(volume))
    };
    Ok(of_goals(client, goals).await?.iter().filter(|it| it.is_current()).map(line).collect())
}

/// Names the volumes that a change has left without an app. The change is made, even if they cannot
/// be listed.
pub(super) async fn report_unused(session: &Session, goals: &[Goal]) -> anyhow::Result<()> {
    let request = tokio::time::timeout(DETAILS_TIMEOUT, of_goals(&session.client, goals));
    let Ok(Ok(volumes)) = request.await else { return Ok(()) };
    let states =
        [VolumeState::Retained, VolumeState::Unknown, VolumeState::Unused, VolumeState::Deleting];
    let unused = volumes.into_iter().filter(|volume| states.contains(&volume.state));
    let volumes: Vec<MeasuredVolume> = unused.map(Into::into).collect();
    match session.is_json() {
        true => volumes.iter().for_each(|volume| print_event("volume", volume)),
        false => render::print_result(&remarks(session, &volumes))?,
    }
    Ok(())
}

/// Adds what the agents have measured, if a master answers.
pub async fn with_usage(client: &ApiClient, volumes: Vec<Volume>) -> Vec<MeasuredVolume> {
    let mut volumes: Vec<MeasuredVolume> = volumes.into_iter().map(Into::into).collect();
    if volumes.is_empty() {
        return volumes;
    }
    let request = client.ask(ListReservations.call());
    let Ok(Ok(Reservations(list))) = tokio::time::timeout(DETAILS_TIMEOUT, request).await else {
        return volumes;
    };
    let usage = list.agents.into_iter().flat_map(|agent| agent.usage);
    let mut usage: BTreeMap<_, _> = usage.map(|usage| (usage.id.clone(), usage)).collect();
    for MeasuredVolume { volume, path, used_bytes } in &mut volumes {
        let Some(usage) = usage.remove(&volume.id) else { continue };
        if usage.used_bytes.is_none() && volume.is_current() {
            volume.state = VolumeState::Missing;
        }
        (*path, *used_bytes) = (Some(usage.path), usage.used_bytes);
    }
    volumes
}

pub fn table(volumes: &[MeasuredVolume]) -> Table {
    let mut table =
        Table::new(&["APP", "VOLUME", "INSTANCE", "HOST", "USED", "SIZE", "STATE", "BACKUP"]);
    for MeasuredVolume { volume, used_bytes, .. } in volumes {
        let used = used_bytes.map(|bytes| format!("{} MiB", bytes.div_ceil(MIB)));
        table.row(vec![
            one_line(&volume.app),
            one_line(&volume.container_path),
            short_name(&volume.instance),
            one_line(&volume.host),
            used.unwrap_or_else(|| "-".to_owned()),
            format!("{} MiB", volume.size_mib),
            volume.state.to_string(),
            volume.backed_up_at.map_or("none".to_owned(), |at| {
                age(at.seconds_until(Timestamp::now()) as u64) + " ago"
            }),
        ]);
    }
    table
}

/// A line for each volume that needs the user's attention, with what the user can do.
pub fn remarks(session: &Session, volumes: &[MeasuredVolume]) -> String {
    let remark = |MeasuredVolume { volume, used_bytes, .. }: &MeasuredVolume| {
        let Volume { app, container_path, .. } = volume;
        let wipe = session.command(&format!("wipe {app} {}", short_name(&volume.instance)));
        let recover = match volume.app_exists {
            true => format!(
                "to recover it, remove {app} and deploy it with the volumes of this instance, and \
                 with a constraint for its host or one more instance"
            ),
            false => format!("to recover it, deploy {app} with the volume {container_path}"),
        };
        let text = match (volume.state, &volume.delete_at) {
            (VolumeState::Retained, Some(time)) => {
                format!("is kept until {time}; {recover}; {wipe} deletes its instance's volumes")
            }
            (VolumeState::Retained | VolumeState::Unknown, _) => {
                format!(
                    "is kept, but not used by any app; {recover}; {wipe} deletes its instance's volumes"
                )
            }
            // A wipe would also delete the volumes that the instance uses.
            (VolumeState::Unused, _) => {
                format!("is kept, but not mounted; to use it, add it to {app} again")
            }
            (VolumeState::Replaced, _) => {
                format!(
                    "is an old copy{}; `mesoform volume use {}` returns to it, and {wipe} deletes it",
                    history(volume),
                    short_name(&volume.instance)
                )
            }
            (VolumeState::Deleting, _) => "is being deleted".to_owned(),
            (VolumeState::Missing, _) => {
                format!("is missing; restore its folder, or start empty with {wipe}")
            }
            _ if used_bytes.unwrap_or(0) > volume.size_mib.saturating_mul(MIB) => {
                "uses more than its size; raise persistent.size".to_owned()
            }
            _ if volume.history.is_some()
                && volumes.iter().any(|it| {
                    it.volume.app == *app && it.volume.state == VolumeState::Replaced
                }) =>
            {
                format!("is the current copy{}", history(volume))
            }
            _ => return None,
        };
        Some(one_line(&format!("{} {text}", describe(volume))) + "\n")
    };
    volumes.iter().filter_map(remark).collect()
}
