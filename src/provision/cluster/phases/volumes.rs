//! Names the persistent volumes that a command would delete or leave behind. Reads them from the hosts' files, so it
//! needs no running service.

use super::connect;
use crate::run::{HostRun, Run, RunError};
use crate::{HostPaths, RunEvent};
use async_recursion::async_recursion as boxed;
use futures::StreamExt as _;
use mesoform_mesos::{PersistentVolume, Resources};
use mesoform_transport::Exit;
use serde::Deserialize;

/// The label in which the scheduler names the app of a reservation.
const APP_LABEL: &str = "marathon_app_id";
const INSTANCE_LABEL: &str = "marathon_task_id";
const MARK_LABEL: &str = "mesoform_set_aside";

/// A persistent volume on a host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostVolume {
    pub host: String,
    pub description: String,
}

/// The agent's `reservations.json`.
#[derive(Deserialize)]
struct ReservationsFile {
    reserved: Resources,
}

/// Whether the scheduler has marked the volume as the old copy of a move or an import.
pub(super) fn is_set_aside(volume: &PersistentVolume, reserved: &Resources) -> bool {
    reserved.reservations().any(|it| {
        it.label(MARK_LABEL).is_some() && it.label(INSTANCE_LABEL) == volume.label(INSTANCE_LABEL)
    })
}

pub(super) fn describe(volume: &PersistentVolume) -> String {
    let name = match volume.label(APP_LABEL) {
        Some(app) => format!("{} of {app}", volume.container_path),
        None => format!("{} of the role {}", volume.id, volume.role()),
    };
    format!("the persistent volume {name} ({} MiB)", volume.size_mib())
}

/// Connects to `hosts`, each of which may have been an agent. Returns their volumes, and the names of those that cannot
/// be reached or are not in the cluster.
///
/// # Errors
/// The volumes of a reachable host cannot be read.
#[boxed(?Send)]
pub async fn find_volumes(
    run: &mut Run,
    hosts: &[String],
) -> Result<(Vec<HostVolume>, Vec<String>), RunError> {
    run.hosts.retain(|host| hosts.contains(&host.spec.name));
    connect::inspect(run).await;
    let is_read =
        |name: &str| run.hosts.iter().any(|it| it.spec.name == name && it.failure.is_none());
    Ok((read(run, |_| true).await?, hosts.iter().filter(|name| !is_read(name)).cloned().collect()))
}

/// The refusal to delete `volumes` without the operator's consent, if there are any.
///
/// # Errors
/// There are volumes.
pub fn refuse_deletion(volumes: &[HostVolume], alternative: &str) -> Result<(), RunError> {
    if volumes.is_empty() {
        return Ok(());
    }
    let line = |volume: &HostVolume| format!("\n  {}: {}", volume.host, volume.description);
    Err(RunError::Refused(format!(
        "nothing was changed, since this would delete data; add --delete-volumes to allow it, or {alternative}:{}",
        volumes.iter().map(line).collect::<String>()
    )))
}

/// Names the volumes of the selected hosts, and refuses the run unless it may delete them.
pub(super) async fn check_deletion(
    run: &Run,
    is_selected: impl Fn(&HostRun) -> bool,
    alternative: &str,
) -> Result<(), RunError> {
    let volumes = read(run, is_selected).await?;
    if !run.deletes_volumes {
        return refuse_deletion(&volumes, alternative);
    }
    for HostVolume { host, description } in volumes {
        run.observer
            .on_event(RunEvent::Notice { message: format!("{host}: this deletes {description}") });
    }
    Ok(())
}

/// Names the volumes that remain on hosts whose services are removed.
pub(super) async fn report_kept(run: &Run) -> Result<(), RunError> {
    for HostVolume { host, description } in read(run, |_| true).await? {
        let message =
            format!("{host}: {description} stays, and is unused until the host is an agent again");
        run.observer.on_event(RunEvent::Notice { message });
    }
    Ok(())
}

async fn read(
    run: &Run,
    is_selected: impl Fn(&HostRun) -> bool,
) -> Result<Vec<HostVolume>, RunError> {
    let is_connected = |host: &HostRun| host.failure.is_none() && host.connection.is_some();
    let hosts = run.hosts.iter().filter(|host| is_connected(host) && is_selected(host));
    let reads: Vec<_> = hosts.map(read_host).collect();
    let results: Vec<_> = futures::stream::iter(reads).buffered(run.options.forks).collect().await;
    Ok(results.into_iter().collect::<Result<Vec<_>, _>>()?.concat())
}

async fn read_host(host: &HostRun) -> Result<Vec<HostVolume>, RunError> {
    let (name, folder) = (&host.spec.name, HostPaths::system().var.join("agent/volumes"));
    let folder = folder.display();
    let command = format!(
        "sh -c 'test ! -d {folder} || {{ ls -p {folder} && echo && {{ cat {folder}/reservations.json || true; }}; }}'"
    );
    let answer = host.connection()?.exec_as_root(&command, b"").await;
    let output = answer.map_err(|error| RunError::from(error).on_host(name))?;
    if !matches!(output.exit, Exit::Code(0)) {
        let cause = output.stderr.trim();
        return Err(RunError::Refused(format!("{name}: {folder} cannot be read: {cause}")));
    }
    let descriptions = parse(&String::from_utf8_lossy(&output.stdout)).into_iter();
    Ok(descriptions.map(|description| HostVolume { host: name.clone(), description }).collect())
}

/// `output` has the entries of the agent's folder `volumes`, an empty line, and `reservations.json`. If that file is
/// missing or damaged, or lacks a folder, the folders are named instead.
fn parse(output: &str) -> Vec<String> {
    let (entries, json) = output.split_once("\n\n").unwrap_or((output, ""));
    let folders = entries.lines().filter_map(|line| line.strip_suffix('/'));
    // The volumes may have a file system of their own.
    let folders: Vec<&str> = folders.filter(|name| *name != "lost+found").collect();
    match serde_json::from_str::<ReservationsFile>(json) {
        Ok(file) if file.reserved.volumes().count() >= folders.len() => {
            file.reserved.volumes().map(describe).collect()
        }
        _ => folders
            .iter()
            .map(|name| format!("the persistent volume in the folder {name}"))
            .collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn volumes_are_named_by_app_by_id_or_by_folder() {
        let volume = |id: &str, labels| {
            json!({
                "name": "disk", "type": "SCALAR", "scalar": {"value": 512},
                "role": "db", "reservation": {"labels": {"labels": labels}},
                "disk": {"persistence": {"id": id}, "volume": {"container_path": "data", "mode": "RW"}},
            })
        };
        let of_app = volume("a", json!([{"key": APP_LABEL, "value": "/pg"}]));
        let file = json!({"format": 1, "reserved": [of_app, volume("b", json!([]))]});
        let expected = [
            "the persistent volume data of /pg (512 MiB)",
            "the persistent volume b of the role db (512 MiB)",
        ];
        assert_eq!(parse(&format!("a-1/\nb-2/\nreservations.json\n\n{file}")), expected);
        assert_eq!(parse(&format!("a-1/\nb-2/\nc-3/\nreservations.json\n\n{file}")).len(), 3);
        assert_eq!(
            parse("a-1/\nreservations.json\n\n{"),
            ["the persistent volume in the folder a-1"]
        );
        assert_eq!(parse(&format!("a-1/\nb-2/\nlost+found/\n\n{file}")), expected);
        for without_volumes in ["", "\n", "reservations.json\n\n{\"format\":1,\"reserved\":[]}"] {
            assert_eq!(parse(without_volumes), [""; 0]);
        }
    }
}
