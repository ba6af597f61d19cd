//! Examines the data folders of voters, whether or not the voters run. A voter is a server of the
//! quorum (the key-value store), and a quorum is identified by its Raft cluster id.

use super::host_reports::query_voters;
use crate::health::AllVoterDataLost;
use crate::report::{QuorumView, quorum_views};
use crate::run::{HostRun, Run, RunError};
use crate::{HostPaths, Service};
use futures::{StreamExt, TryStreamExt};
use mesoform_plan::{HostState, PathDetail, StateQuery, parse_probe, probe_script};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};

/// The quorum data of a voter.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct VoterData {
    /// The Raft cluster id in hex, if it is known.
    pub quorum: Option<String>,
    /// Revision and log index, if the voter runs.
    pub position: Option<LogPosition>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogPosition {
    pub revision: i64,
    pub log_index: u64,
}

impl VoterData {
    /// Whether this voter has data that `other` lacks; `None` if that is unknown. Both the log and the
    /// applied revision are compared, because a voter with a longer log may have applied less of
    /// it.
    pub fn has_more_than(&self, other: &Self) -> Option<bool> {
        let (ours, theirs) = (self.position?, other.position?);
        let is_same_quorum = self.quorum.is_some() && self.quorum == other.quorum;
        let has_more = ours.revision > theirs.revision || ours.log_index > theirs.log_index;
        is_same_quorum.then_some(has_more)
    }

    /// Description with the last log index.
    pub fn describe_with_log_index(&self) -> String {
        match &self.position {
            Some(position) => format!("{self}, log up to {}", position.log_index),
            None => self.to_string(),
        }
    }
}

impl fmt::Display for VoterData {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.quorum {
            Some(quorum) => write!(f, "quorum {quorum}")?,
            None => f.write_str("data of an unknown quorum")?,
        }
        match &self.position {
            Some(LogPosition { revision, .. }) => write!(f, " at revision {revision}"),
            None => f.write_str(", voter not running"),
        }
    }
}

impl From<&QuorumView> for VoterData {
    fn from(view: &QuorumView) -> Self {
        let log_position = LogPosition { revision: view.revision, log_index: view.raft_index };
        let quorum = (view.cluster_id != 0).then(|| format!("{:x}", view.cluster_id));
        Self { quorum, position: Some(log_position) }
    }
}

/// Returns the data of all reachable voters by host. Voters without quorum data are omitted.
pub(super) async fn read_all(run: &mut Run) -> Result<BTreeMap<String, VoterData>, RunError> {
    let reports = query_voters(run).await;
    let script = probe_script(&query(&data_dir()));
    let voters = run.hosts.iter().filter(|host| has_reachable_voter(host));
    let reads = voters.map(|host| async {
        let found =
            read_from_host(host, &script).await.map_err(|error| error.on_host(&host.spec.name))?;
        Ok::<_, RunError>((host.spec.name.clone(), found))
    });
    let reads = futures::stream::iter(reads).buffer_unordered(run.options.forks);
    let found: BTreeMap<String, Option<VoterData>> = reads.try_collect().await?;
    let running: BTreeMap<&String, &QuorumView> = quorum_views(&reports).collect();
    let prefer_live_report = |host: String, data: Option<VoterData>| match running.get(&host) {
        // A voter may know the cluster id without having any data.
        Some(view) => (view.raft_index > 0).then(|| (host, VoterData::from(*view))),
        None => Some((host, data?)),
    };
    Ok(found.into_iter().filter_map(|(host, data)| prefer_live_report(host, data)).collect())
}

/// Detects that all data is lost: no voter has data, and a voter that ran before is stopped.
/// Starting that voter would form a new, empty quorum. Returns `None` if any voter is unreachable,
/// because that voter may have data, and no new quorum can form without it.
pub(super) async fn find_lost_quorum(run: &mut Run) -> Result<Option<AllVoterDataLost>, RunError> {
    let voters: Vec<&HostRun> = run.hosts.iter().filter(|host| has_reachable_voter(host)).collect();
    let unit = Service::Quorum.unit();
    // A locked host does not count: another run may be about to start its voter for the first time.
    let is_stopped = |host: &&HostRun| {
        let unit = host.observed.units.get(&unit);
        let was_started =
            unit.is_some_and(|unit| unit.inputs_at_last_start.is_some() && !unit.is_up());
        was_started && host.facts.lock.is_none()
    };
    let are_all_reachable = voters.len() == run.spec.voters().len() && run.spec.etcd.is_none();
    if !are_all_reachable || !voters.iter().any(is_stopped) {
        return Ok(None);
    }
    let names = voters.iter().map(|host| host.spec.name.clone()).collect();
    Ok(read_all(run).await?.is_empty().then_some(AllVoterDataLost(names)))
}

/// Refuses names that are not voters.
pub(super) fn check_voter_names<'n>(
    run: &Run,
    names: impl IntoIterator<Item = &'n str>,
) -> Result<(), RunError> {
    let voters = run.spec.voters();
    let is_voter = |name: &&str| voters.iter().any(|voter| voter.name == *name);
    let Some(unknown) = names.into_iter().find(|name| !is_voter(name)) else { return Ok(()) };
    let names: Vec<&str> = voters.iter().map(|voter| voter.name.as_str()).collect();
    Err(RunError::Refused(format!(
        "{unknown} is not a voter in the inventory; the voters are {}",
        names.join(", ")
    )))
}

/// Whether the host has a voter in the inventory, and can be reached.
pub(super) fn has_reachable_voter(host: &HostRun) -> bool {
    host.failure.is_none() && host.spec.runs(Service::Quorum)
}

async fn read_from_host(host: &HostRun, script: &str) -> Result<Option<VoterData>, RunError> {
    let output = host.connection()?.exec_as_root("sh -s", script.as_bytes()).await?;
    let text = String::from_utf8_lossy(&output.stdout);
    let (_, observed) = parse_probe(&text)
        .map_err(|e| RunError::Failed(format!("the data of its voter cannot be read: {e}")))?;
    Ok(stored_data(&data_dir(), &observed))
}

fn data_dir() -> PathBuf {
    HostPaths::system().var.join(Service::Quorum.to_string())
}

/// Files in a voter's data folder, as defined in the crate `quorum`.
const RECORD_FILE: &str = "voter.json";
const DATA_FILES: [&str; 3] = ["state.redb", "log.redb", UNFINISHED_SWAP_DIR];
/// Folder that holds the new data while a restore or `--force-new-cluster` replaces the old data.
const UNFINISHED_SWAP_DIR: &str = ".begun";

fn query(dir: &Path) -> StateQuery {
    let mut query = StateQuery::default();
    // An empty hash never matches, so the content is always sent.
    query.add_path(&dir.join(RECORD_FILE), PathDetail::Text { wanted: String::new() });
    DATA_FILES.iter().for_each(|name| query.add_path(&dir.join(name), PathDetail::Stat));
    query
}

/// Whether a voter's data directory on this machine has data of a quorum.
pub fn has_quorum_data(dir: &Path) -> bool {
    let text = std::fs::read_to_string(dir.join(RECORD_FILE)).ok();
    data_from_files(text.as_deref(), |name| dir.join(name).exists()).is_some()
}

fn stored_data(dir: &Path, observed: &HostState) -> Option<VoterData> {
    let found = |name: &str| observed.paths.get(&dir.join(name));
    let text = found(RECORD_FILE).and_then(|file| file.text.as_deref());
    data_from_files(text, |name| found(name).is_some())
}

/// The quorum data in a voter's data directory; `None` if the voter has never been in a quorum. A
/// voter that only knows the id of a quorum counts as having data, so that no data is replaced by
/// mistake.
fn data_from_files(record: Option<&str>, found: impl Fn(&str) -> bool) -> Option<VoterData> {
    #[derive(Deserialize)]
    struct Record {
        #[serde(default)]
        cluster_id: u64,
    }
    let is_unfinished = found(UNFINISHED_SWAP_DIR);
    match record.and_then(|text| serde_json::from_str::<Record>(text).ok()) {
        Some(Record { cluster_id: 0 }) if !is_unfinished => None,
        Some(Record { cluster_id }) if !is_unfinished => {
            Some(VoterData { quorum: Some(format!("{cluster_id:x}")), position: None })
        }
        _ => {
            let has_files = found(RECORD_FILE) || DATA_FILES.iter().any(|name| found(name));
            has_files.then(VoterData::default)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Examines a local folder.
    fn read_folder(dir: &Path) -> Option<VoterData> {
        let script = probe_script(&query(dir));
        let mut sh = std::process::Command::new("sh");
        sh.arg("-s").stdin(std::process::Stdio::piped()).stdout(std::process::Stdio::piped());
        let mut child = sh.spawn().unwrap();
        let mut stdin = child.stdin.take().unwrap();
        std::io::Write::write_all(&mut stdin, script.as_bytes()).unwrap();
        drop(stdin);
        let output = child.wait_with_output().unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        let found = stored_data(dir, &parse_probe(&text).unwrap().1);
        assert_eq!(found.is_some(), has_quorum_data(dir));
        found
    }

    #[test]
    fn data_of_stopped_voter_is_found() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path();
        assert_eq!(read_folder(&path.join("none")), None);
        assert_eq!(read_folder(path), None);
        let record = |text: &str| std::fs::write(path.join(RECORD_FILE), text).unwrap();
        record(r#"{"format": 1, "cluster": "c", "node_id": 5, "cluster_id": 0}"#);
        assert_eq!(read_folder(path), None, "the voter has never joined a quorum");
        record(
            r#"{"format": 1, "cluster": "c", "node_id": 5, "cluster_id": 18446744073709551615}"#,
        );
        let found = read_folder(path).unwrap();
        assert_eq!(found.to_string(), "quorum ffffffffffffffff, voter not running");
        // Unreadable records count as data.
        let unknown = "data of an unknown quorum, voter not running";
        record("{");
        assert_eq!(read_folder(path).unwrap().to_string(), unknown);
        std::fs::remove_file(path.join(RECORD_FILE)).unwrap();
        std::fs::write(path.join("log.redb"), "").unwrap();
        assert_eq!(read_folder(path).unwrap().to_string(), unknown);
        std::fs::remove_file(path.join("log.redb")).unwrap();
        std::fs::create_dir(path.join(".begun")).unwrap();
        assert_eq!(read_folder(path).unwrap().to_string(), unknown);
    }

    #[test]
    fn running_voter_reports_revision() {
        let view =
            QuorumView { cluster_id: 0x1a, revision: 7, raft_index: 9, ..QuorumView::default() };
        assert_eq!(VoterData::from(&view).to_string(), "quorum 1a at revision 7");
    }
}
