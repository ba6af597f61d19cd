use super::files::{FileKind, FileState};
use serde::{Deserialize, Serialize, Serializer};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The files as earlier tasks would have left them, for check mode.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PredictedFiles {
    /// `None` marks a path that a task would have removed.
    #[serde(serialize_with = "serialize_files")]
    files: BTreeMap<PathBuf, Option<Entry>>,
    /// Whether the prediction is incomplete: an earlier task, such as the installation of a
    /// package, would have changed files that check mode does not know.
    #[serde(default)]
    pub is_partial: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Entry {
    state: FileState,
    /// `None` for folders and links, if the file is too large, or if only the attributes change.
    #[serde(with = "super::content")]
    content: Option<Vec<u8>>,
}

/// Omits paths and link targets that are not UTF-8, which JSON cannot contain.
fn serialize_files<S: Serializer>(
    files: &BTreeMap<PathBuf, Option<Entry>>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    let is_utf8 = |(path, entry): &(&PathBuf, &Option<Entry>)| {
        let target = match entry {
            Some(Entry { state: FileState { kind: FileKind::Link(target), .. }, .. }) => target,
            _ => *path,
        };
        path.to_str().and(target.to_str()).is_some()
    };
    serializer.collect_map(files.iter().filter(is_utf8))
}

/// Size limit for predicted contents. Later tasks see larger files as empty.
const MAX_CONTENT: usize = 4 * 1024 * 1024;

impl PredictedFiles {
    /// The predicted state of a path: `Some(None)` if it would not exist, `None` without a prediction.
    pub fn lstat(&self, path: &Path) -> Option<Option<&FileState>> {
        if let Some(entry) = self.files.get(path) {
            return Some(entry.as_ref().map(|entry| &entry.state));
        }
        // If a task would have removed or newly created a parent folder, the path would not exist,
        // whatever is on the disk.
        let predicted_folder =
            path.ancestors().skip(1).find_map(|folder| self.files.get(folder))?;
        match predicted_folder {
            None => Some(None),
            Some(entry) if entry.state.is_predicted => Some(None),
            Some(_) => None,
        }
    }

    /// The predicted content of a file: `Some(None)` if there would be no file, `None` without a prediction.
    pub fn content(&self, path: &Path) -> Option<Option<Vec<u8>>> {
        match self.files.get(path) {
            Some(Some(entry)) if entry.state.kind == FileKind::File => {
                // If a task would only change the attributes of an existing file, the disk has the content.
                let is_known = entry.content.is_some() || entry.state.is_predicted;
                is_known.then(|| Some(entry.content.clone().unwrap_or_default()))
            }
            _ => self.lstat(path).map(|_| None),
        }
    }

    /// The files in a folder that tasks would create or change.
    pub fn paths(&self, folder: &Path) -> impl Iterator<Item = &PathBuf> {
        let existing = self.files.iter().filter(|(_, entry)| entry.is_some());
        existing.map(|(path, _)| path).filter(move |path| path.parent() == Some(folder))
    }

    pub fn insert(&mut self, path: &Path, state: FileState, content: Option<Vec<u8>>) {
        let content = content.filter(|content| content.len() <= MAX_CONTENT);
        self.files.insert(path.to_owned(), Some(Entry { state, content }));
    }

    /// Changes the attributes, and keeps the predicted content, if there is any.
    pub fn set_state(&mut self, path: &Path, state: FileState) {
        let content = match self.files.get(path) {
            Some(Some(entry)) => entry.content.clone(),
            _ => None,
        };
        self.insert(path, state, content);
    }

    pub fn remove(&mut self, path: &Path) {
        self.files.retain(|known, _| !known.starts_with(path));
        self.files.insert(path.to_owned(), None);
    }
}
