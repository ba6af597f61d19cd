//! `mesoform app volumes`, and the persistent volumes for other commands.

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

/// How long to wait for the leading master, which only adds the used space.
const USAGE_TIMEOUT: Duration = Duration::from_secs(5);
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

/// Adds what the agents have measured, if a master answers.
pub async fn with_usage(client: &ApiClient, mut volumes: Vec<Volume>) -> Vec<Volume> {
    if volumes.is_empty() {
        return volumes;
    }
    let request = client.get::<ReservationList>(ReservationList::PATH);
    let Ok(Ok(list)) = tokio::time::timeout(USAGE_TIMEOUT, request).await else { return volumes };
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
        let recover = format!("to recover it, deploy {app} with the volume {container_path}");
        let text = match (volume.state.as_str(), &volume.delete_at) {
            ("retained", Some(time)) => {
                format!("is kept until {time}; {recover}; {wipe} deletes it")
            }
            ("unknown", _) => format!("is not used by any app; {recover}; {wipe} deletes it"),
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
