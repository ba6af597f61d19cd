//! `mesoform app volumes`, and the persistent volumes for other commands.

use super::goal::Goal;
use super::lookup::{absolute, find_app, is_at};
use super::session::{Session, print_event};
use super::status::short_name;
use crate::commands::api::{ApiClient, ErrorResponse};
use crate::exit::Exit;
use crate::render::{self, Table, one_line};
use mesoform_mesos::ReservationList;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;

/// How long to wait for an answer that only adds details.
const DETAILS_TIMEOUT: Duration = Duration::from_secs(5);
const MIB: u64 = 1024 * 1024;

#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Volume {
    pub id: String,
    pub app: String,
    pub instance: String,
    pub container_path: String,
    #[serde(rename = "sizeMiB")]
    pub size_mib: u64,
    pub host: String,
    pub task: Option<String>,
    pub state: String,
    pub delete_at: Option<String>,
    /// How long after a removal of its app it would be deleted.
    pub retention_seconds: Option<u64>,
    #[serde(default)]
    pub app_exists: bool,
    /// The folder on the host, if its agent has reported it.
    pub path: Option<String>,
    pub used_bytes: Option<u64>,
}

#[derive(Deserialize)]
struct Volumes {
    volumes: Vec<Volume>,
}

impl Volume {
    pub fn describe(&self) -> String {
        let Self { container_path, app, host, .. } = self;
        let instance = short_name(&self.instance);
        format!("the volume {container_path} of {app} (instance {instance} on {host})")
    }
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
    let Volumes { mut volumes } = client.get("/mesoform/volumes").await?;
    volumes.retain(|volume| is_at(&volume.app, path));
    Ok(volumes)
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
pub(super) async fn after_removal(
    client: &ApiClient,
    goals: &[Goal],
) -> anyhow::Result<Vec<String>> {
    let line = |volume: &Volume| {
        let fate = match volume.retention_seconds {
            Some(seconds) => format!("deleted {seconds} s later"),
            None if volume.app_exists => "kept until it is wiped".to_owned(),
            // Release 0.3.0 sends neither field.
            None => "kept for a limited time".to_owned(),
        };
        format!("{} loses its app, and is {fate}", volume.describe())
    };
    Ok(of_goals(client, goals)
        .await?
        .iter()
        .filter(|it| it.state != "deleting")
        .map(line)
        .collect())
}

/// Names the volumes that a change has left without an app. The change is made, even if they cannot
/// be listed.
pub(super) async fn report_unused(session: &Session, goals: &[Goal]) -> anyhow::Result<()> {
    let request = tokio::time::timeout(DETAILS_TIMEOUT, of_goals(&session.client, goals));
    let Ok(Ok(mut volumes)) = request.await else { return Ok(()) };
    let states = ["retained", "unknown", "unused", "deleting"];
    volumes.retain(|volume| states.contains(&volume.state.as_str()));
    match session.is_json() {
        true => volumes.iter().for_each(|volume| print_event("volume", volume)),
        false => render::print_result(&remarks(session, &volumes))?,
    }
    Ok(())
}

/// Adds what the agents have measured, if a master answers.
pub async fn with_usage(client: &ApiClient, mut volumes: Vec<Volume>) -> Vec<Volume> {
    if volumes.is_empty() {
        return volumes;
    }
    let request = client.get::<ReservationList>(ReservationList::PATH);
    let Ok(Ok(list)) = tokio::time::timeout(DETAILS_TIMEOUT, request).await else { return volumes };
    let usage = list.agents.into_iter().flat_map(|agent| agent.usage);
    let mut usage: BTreeMap<_, _> = usage.map(|usage| (usage.id.clone(), usage)).collect();
    for volume in &mut volumes {
        let Some(usage) = usage.remove(&volume.id) else { continue };
        if usage.used_bytes.is_none() && volume.state != "deleting" {
            "missing".clone_into(&mut volume.state);
        }
        (volume.path, volume.used_bytes) = (Some(usage.path), usage.used_bytes);
    }
    volumes
}

pub fn table(volumes: &[Volume]) -> Table {
    let mut table = Table::new(&["APP", "VOLUME", "INSTANCE", "HOST", "USED", "SIZE", "STATE"]);
    for volume in volumes {
        let used = volume.used_bytes.map(|bytes| format!("{} MiB", bytes.div_ceil(MIB)));
        table.row(vec![
            one_line(&volume.app),
            one_line(&volume.container_path),
            short_name(&volume.instance),
            one_line(&volume.host),
            used.unwrap_or_else(|| "-".to_owned()),
            format!("{} MiB", volume.size_mib),
            one_line(&volume.state),
        ]);
    }
    table
}

/// A line for each volume that needs the user's attention, with what the user can do.
pub fn remarks(session: &Session, volumes: &[Volume]) -> String {
    let remark = |volume: &Volume| {
        let Volume { app, container_path, .. } = volume;
        let wipe = session.command(&format!("wipe {app} {}", short_name(&volume.instance)));
        let recover = match volume.app_exists {
            true => format!(
                "to recover it, remove {app} and deploy it with the volumes of this instance, and \
                 with a constraint for its host or one more instance"
            ),
            false => format!("to recover it, deploy {app} with the volume {container_path}"),
        };
        let text = match (volume.state.as_str(), &volume.delete_at) {
            ("retained", Some(time)) => {
                format!("is kept until {time}; {recover}; {wipe} deletes its instance's volumes")
            }
            ("retained" | "unknown", _) => {
                format!(
                    "is kept, but not used by any app; {recover}; {wipe} deletes its instance's volumes"
                )
            }
            // A wipe would also delete the volumes that the instance uses.
            ("unused", _) => format!("is kept, but not mounted; to use it, add it to {app} again"),
            ("deleting", _) => "is being deleted".to_owned(),
            ("missing", _) => format!("is missing; restore its folder, or start empty with {wipe}"),
            _ if volume.used_bytes? > volume.size_mib.saturating_mul(MIB) => {
                "uses more than its size; raise persistent.size".to_owned()
            }
            _ => return None,
        };
        Some(one_line(&format!("{} {text}", volume.describe())) + "\n")
    };
    volumes.iter().filter_map(remark).collect()
}
