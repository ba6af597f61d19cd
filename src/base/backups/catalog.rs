//! The backups of one cluster, the names of their files, and the rule for pruning. No IO.

use mesoform_api::Timestamp;
use mesoform_api::backups::{Backup, SavedVolume};
use mesoform_api::volumes::lineage;
use std::collections::BTreeSet;

pub const FORMAT: u32 = 1;
pub const QUORUM_FILE: &str = "quorum.gz.age";
pub const SECRETS_FILE: &str = "secrets.json.age";
/// It is written last, so a backup without it is unfinished.
pub(crate) const INDEX_FILE: &str = "index.json";

/// Oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Catalog(pub Vec<Backup>);

/// Shares of Windows allow no colons.
pub fn file_of(time: Timestamp, name: &str) -> String {
    format!("{}/{name}", time.to_string().replace(':', ""))
}

pub fn content_file(digest: &str) -> String {
    format!("content/{}.age", digest.replace(':', "-"))
}

/// Whether a backup could have written this file.
pub(crate) fn is_own(file: &str) -> bool {
    match file.split_once('/') {
        Some(("content", name)) => name.starts_with("sha256-") && name.ends_with(".age"),
        Some((time, name)) => {
            time.parse::<Timestamp>().is_ok() && (name == INDEX_FILE || name.ends_with(".age"))
        }
        None => false,
    }
}

impl Catalog {
    /// The last good backup of an instance, or of one from which it has its data.
    pub fn last_of(&self, instance: &str) -> Option<(Timestamp, Vec<&SavedVolume>)> {
        let mut all = self.0.iter().rev().map(|backup| {
            (
                backup.time,
                Vec::from_iter(
                    backup.volumes.iter().filter(|it| lineage(&it.instance) == lineage(instance)),
                ),
            )
        });
        all.find(|(_, volumes)| !volumes.is_empty())
    }

    /// What stays: the backups from `cutoff` on, the newest one, and the last good copy of each volume.
    #[must_use]
    pub fn pruned(&self, cutoff: Timestamp) -> Self {
        let (mut kept, mut seen) = (Vec::new(), BTreeSet::new());
        for backup in self.0.iter().rev() {
            let last = backup
                .volumes
                .iter()
                .filter(|it| seen.insert((lineage(&it.instance), &it.container_path)));
            let volumes = Vec::from_iter(last.cloned());
            if kept.is_empty() || backup.time >= cutoff {
                kept.push(backup.clone());
            } else if !volumes.is_empty() {
                kept.push(Backup {
                    format: backup.format,
                    time: backup.time,
                    volumes,
                    ..Backup::default()
                });
            }
        }
        Self(kept.into_iter().rev().collect())
    }

    pub fn files(&self) -> BTreeSet<String> {
        let mut files = BTreeSet::new();
        for backup in &self.0 {
            let of_cluster = [QUORUM_FILE, SECRETS_FILE].into_iter().filter(|_| backup.has_quorum);
            let names = of_cluster
                .chain([INDEX_FILE])
                .chain(backup.volumes.iter().map(|it| it.file.as_str()));
            files.extend(
                names
                    .map(|name| file_of(backup.time, name))
                    .chain(backup.content.iter().map(|it| content_file(it))),
            );
        }
        files
    }
}
