//! The backups of one cluster, and the names of their files. No IO.

use mesoform_api::Timestamp;
use mesoform_api::backups::{Backup, SavedVolume};
use mesoform_api::volumes::lineage;
use std::collections::BTreeSet;

pub const FORMAT: u32 = 1;
pub const QUORUM_FILE: &str = "quorum.gz.age";
pub const SECRETS_FILE: &str = "secrets.json.age";
/// It names only complete files, and is written again after each volume.
pub const INDEX_FILE: &str = "index.json";

/// A copy with less than this part of the size of its predecessor has shrunk sharply.
const SHRINK_DIVISOR: u64 = 3;
/// Smaller ones vary too much.
const MIN_LARGE_BYTES: u64 = 64 << 10;
/// The headers of a volume without files.
const EMPTY_ARCHIVE_BYTES: u64 = 4608;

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
            time.parse::<Timestamp>().is_ok()
                && (index_number(name).is_some() || name.ends_with(".age"))
        }
        None => false,
    }
}

/// A bucket with a lock replaces no file, so later versions of an index get a number there: `index.1.json`.
pub(crate) fn numbered_index(number: u32) -> String {
    format!("index.{number}.json")
}

/// 0 for [`INDEX_FILE`]; `None` if `name` is that of no index.
pub(crate) fn index_number(name: &str) -> Option<u32> {
    if name == INDEX_FILE {
        return Some(0);
    }
    name.strip_prefix("index.")?.strip_suffix(".json")?.parse().ok()
}

impl Catalog {
    /// The last good copies of the volumes of an instance, or of one from which it has its data, with the times of their
    /// backups. An older backup supplies what the last one lacks. A dump comes last.
    pub fn last_of(&self, instance: &str) -> Vec<(Timestamp, &SavedVolume)> {
        let is_own = |other: &str| lineage(other) == lineage(instance);
        let Some(last) =
            self.0.iter().rfind(|backup| backup.volumes.iter().any(|it| is_own(&it.instance)))
        else {
            return Vec::new();
        };
        let keys =
            last.volumes.iter().map(SavedVolume::key).chain(last.unsaved.iter().map(|it| it.key()));
        let mut found = Vec::from_iter(
            keys.filter(|(own, _)| is_own(own))
                .filter_map(|key| self.copies().rfind(|(_, it)| it.key() == key)),
        );
        found.sort_by_key(|(_, it)| it.container_path.is_none());
        // A database that was stopped after its dump had failed is saved as files. These may be the cause of that failure.
        if let Some(&(dumped_at, dump)) = found.last() {
            found.retain(|(time, it)| {
                *time <= dumped_at
                    || it.container_path.as_ref().is_none_or(|path| !dump.covers.contains(path))
            });
        }
        found
    }

    /// All saved volumes with the times of their backups, oldest first.
    pub fn copies(&self) -> impl DoubleEndedIterator<Item = (Timestamp, &SavedVolume)> {
        self.0.iter().flat_map(|backup| backup.volumes.iter().map(|it| (backup.time, it)))
    }

    /// The value for [`SavedVolume::shrunk_from`]. A new instance is compared with one that `is_gone`, as after a wipe.
    pub fn shrink_of(&self, new: &SavedVolume, is_gone: impl Fn(&str) -> bool) -> Option<u64> {
        let of_app = || {
            self.copies()
                .map(|(_, it)| it)
                .filter(|it| it.app == new.app && it.container_path == new.container_path)
        };
        let last = of_app()
            .rfind(|it| it.key() == new.key())
            .or_else(|| of_app().rfind(|it| is_gone(&it.instance)))?;
        let large = last.shrunk_from.unwrap_or(last.bytes);
        let is_emptied =
            new.container_path.is_some() && (new.bytes..large).contains(&EMPTY_ARCHIVE_BYTES);
        (is_emptied || large >= MIN_LARGE_BYTES && new.bytes < large / SHRINK_DIVISOR)
            .then_some(large)
    }

    /// Removes and returns what another cluster has written since the first backup of `writer`.
    pub fn split_off_foreign(&mut self, writer: &str) -> Self {
        let is_own = |backup: &Backup| backup.writer.as_deref() == Some(writer);
        let first = self.0.iter().position(is_own).unwrap_or(self.0.len());
        Self(self.0.extract_if(first.., |it| it.writer.is_some() && !is_own(it)).collect())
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

/// Makes `backup` name only the volumes whose files exist.
pub(crate) fn drop_missing(backup: &mut Backup, files: &BTreeSet<String>) {
    let time = backup.time;
    let exists = |name: &str| files.contains(&file_of(time, name));
    backup.has_quorum &= exists(QUORUM_FILE) && exists(SECRETS_FILE);
    for lost in backup.volumes.extract_if(.., |it| !exists(&it.file)) {
        backup.unsaved.push(lost.unsaved());
        if !backup.failed_apps.contains(&lost.app) {
            backup.failed_apps.push(lost.app);
        }
    }
}
