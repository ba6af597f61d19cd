//! Finds the newest format of each kind of stored data.

use mesoform_cluster::{FormatReport, Service, StoredFormat};
use mesoform_coordination::Coordination;
use mesoform_identity::Identity;
use mesoform_quorum::{BackupInfo, VOTER_FILE, visit_backup_values, visit_own_values};
use mesoform_settings::{
    MasterSettings, PkiPaths, QuorumClientSettings, QuorumSettings, SchedulerSettings,
    SettingsError, load,
};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::fs::File;
use std::path::Path;

/// The records of one service in the quorum (the key-value store).
#[derive(Clone, Copy)]
struct RecordKind {
    service: Service,
    prefix: &'static str,
    /// The newest format that this binary writes.
    newest: u32,
}

const MASTER: RecordKind = RecordKind {
    service: Service::Master,
    prefix: mesoform_master::RECORD_PREFIX,
    newest: mesoform_master::RECORD_FORMAT,
};
const SCHEDULER: RecordKind = RecordKind {
    service: Service::Scheduler,
    prefix: mesoform_scheduler::RECORD_PREFIX,
    newest: mesoform_scheduler::RECORD_FORMAT,
};

/// The formats on this host, whose settings are in `etc`. `with_records` adds those of the records
/// that its master and its scheduler read from the quorum.
pub async fn report(etc: &Path, with_records: bool) -> FormatReport {
    let mut stored = in_files(etc);
    if with_records {
        let master = load::<MasterSettings>(&etc.join("master.yml")).map(|s| (s.quorum, s.pki));
        let scheduler =
            load::<SchedulerSettings>(&etc.join("scheduler.yml")).map(|s| (s.quorum, s.pki));
        let (master, scheduler) =
            tokio::join!(in_quorum(MASTER, master.ok()), in_quorum(SCHEDULER, scheduler.ok()));
        stored.extend(master.into_iter().chain(scheduler));
    }
    FormatReport { version: env!("CARGO_PKG_VERSION").to_owned(), stored }
}

/// The formats in a backup.
pub fn in_backup(backup: &mut File, info: &BackupInfo) -> Vec<StoredFormat> {
    let mut records = RecordFormats::default();
    // The voter that reads the backup reports damaged records, before any voter is stopped.
    let _ = visit_backup_values(backup, |key, value| records.update(key, value));
    let level = of_service(Service::Quorum, info.format, "the header".to_owned());
    vec![level, records.newest(MASTER), records.newest(SCHEDULER)]
}

/// The formats of a cluster on this machine that does not run.
///
/// # Errors
/// Its settings are too new to find the data.
pub fn in_stopped_cluster(etc: &Path) -> Result<Vec<StoredFormat>, SettingsError> {
    let mut stored = in_files(etc);
    match load::<QuorumSettings>(&etc.join("quorum.yml")) {
        Ok(settings) => {
            let mut records = RecordFormats::default();
            // The voter reports missing and damaged data when it starts.
            let _ = visit_own_values(&settings, |key, value| records.update(key, value));
            stored.extend([records.newest(MASTER), records.newest(SCHEDULER)]);
        }
        Err(error @ SettingsError::Format { .. }) => return Err(error),
        Err(_) => {}
    }
    Ok(stored)
}

/// The formats of the voter's data and of the agent's files.
fn in_files(etc: &Path) -> Vec<StoredFormat> {
    let mut files = Vec::new();
    if let Ok(voter) = load::<QuorumSettings>(&etc.join("quorum.yml")) {
        files.push((Service::Quorum, Service::Quorum.name(), voter.data_dir.join(VOTER_FILE)));
    }
    #[cfg(target_os = "linux")]
    if let Ok(agent) = load::<mesoform_settings::AgentSettings>(&etc.join("agent.yml")) {
        let found = mesoform_agent::files_with_format(&agent.work_dir);
        files.extend(found.into_iter().map(|(kind, path)| (Service::Agent, kind, path)));
    }
    let mut newest: BTreeMap<&str, StoredFormat> = BTreeMap::new();
    for (service, kind, path) in files {
        let Some(format) = std::fs::read(&path).ok().and_then(|json| format_of(&json)) else {
            continue;
        };
        if newest.get(kind).is_none_or(|other| other.format < format) {
            let stored = of_service(service, format, path.display().to_string());
            newest.insert(kind, StoredFormat { kind: kind.to_owned(), ..stored });
        }
    }
    newest.into_values().collect()
}

/// Reads the records with the settings of their service; `None` if the host lacks that service.
async fn in_quorum(
    kind: RecordKind,
    settings: Option<(QuorumClientSettings, PkiPaths)>,
) -> Option<StoredFormat> {
    let (quorum, pki) = settings?;
    let list = async {
        let client = Coordination::connect(&quorum, &Identity::load(&pki)?)?;
        anyhow::Ok(client.list(kind.prefix).await?.0)
    };
    Some(match list.await {
        Ok(entries) => {
            let mut records = RecordFormats::default();
            for entry in entries {
                records.update(entry.key.as_bytes(), Some(&entry.value));
            }
            records.newest(kind)
        }
        Err(error) => StoredFormat {
            read_error: Some(error.to_string()),
            ..of_service(kind.service, kind.newest, kind.prefix.to_owned())
        },
    })
}

/// The formats of the records of master and scheduler, by key.
#[derive(Default)]
struct RecordFormats(BTreeMap<String, u32>);

impl RecordFormats {
    /// Records a write, or a deletion if `value` is `None`.
    fn update(&mut self, key: &[u8], value: Option<&[u8]>) {
        if ![MASTER, SCHEDULER].iter().any(|kind| key.starts_with(kind.prefix.as_bytes())) {
            return;
        }
        let key = String::from_utf8_lossy(key).into_owned();
        match value.and_then(format_of) {
            Some(format) => self.0.insert(key, format),
            None => self.0.remove(&key),
        };
    }

    fn newest(&self, kind: RecordKind) -> StoredFormat {
        let records = self.0.iter().filter(|(key, _)| key.starts_with(kind.prefix));
        match records.max_by_key(|(_, format)| **format) {
            Some((key, format)) => of_service(kind.service, *format, format!("the record {key}")),
            None => of_service(kind.service, 0, kind.prefix.to_owned()),
        }
    }
}

/// The format of a kind of data that is named after its service.
fn of_service(service: Service, format: u32, place: String) -> StoredFormat {
    let name = service.name().to_owned();
    StoredFormat { kind: name.clone(), service: name, format, place, read_error: None }
}

/// The field `format`, which stored JSON has in all versions.
fn format_of(json: &[u8]) -> Option<u32> {
    #[derive(Deserialize)]
    struct FormatNumber {
        format: u32,
    }
    serde_json::from_slice::<FormatNumber>(json).ok().map(|number| number.format)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_latest_value_of_a_record_counts() {
        let mut records = RecordFormats::default();
        let newer = Some(&br#"{"format":7}"#[..]);
        for key in ["/mesoform/scheduler/apps/a", "/mesoform/scheduler/apps/b", "/other"] {
            records.update(key.as_bytes(), newer);
        }
        records.update(b"/mesoform/scheduler/apps/b", Some(br#"{"format":1}"#));
        let newest = records.newest(SCHEDULER);
        assert_eq!((newest.format, &*newest.place), (7, "the record /mesoform/scheduler/apps/a"));
        records.update(b"/mesoform/scheduler/apps/a", None);
        assert_eq!((records.newest(SCHEDULER).format, records.newest(MASTER).format), (1, 0));
    }
}
