//! Collects keyrings and lists of sources. Several sources can share a file, which is written once.

use super::entries::{is_deb822, parse};
use super::key::Key;
use crate::host::{HostReader, STATE_DIR};
use crate::{Action, FileAction, Result};
use mesoform_download::Proxies;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// Stands for a key that a dry run cannot download. It is not UTF-8, so it has no diff.
const UNKNOWN_KEY: [u8; 1] = [0xff];

pub struct RepositoryFiles<'a> {
    reader: &'a dyn HostReader,
    proxies: Proxies,
    is_check: bool,
    keyrings: BTreeMap<PathBuf, Vec<Vec<u8>>>,
    lists: BTreeMap<PathBuf, List>,
    /// A list whose present entries must not stay in use, and the comment that replaces them.
    pub disabled: Option<(PathBuf, Option<String>)>,
    /// Performed after the files are written.
    pub further_actions: Vec<Action>,
}

#[derive(Default)]
struct List {
    /// Replaces the present content.
    start: Option<String>,
    /// Each ends with a line break.
    appended: Vec<String>,
}

impl<'a> RepositoryFiles<'a> {
    pub fn new(reader: &'a dyn HostReader, proxies: Proxies, is_check: bool) -> Self {
        Self {
            reader,
            proxies,
            is_check,
            keyrings: BTreeMap::new(),
            lists: BTreeMap::new(),
            disabled: None,
            further_actions: Vec::new(),
        }
    }

    /// # Errors
    /// The key cannot be downloaded, and is not in the file yet.
    pub fn add_key(&mut self, path: &Path, key: &Key) -> Result<()> {
        let key = match key {
            Key::Given(key) => key.clone(),
            // A present key is downloaded again, since its owner may have extended its validity.
            Key::Remote(remote) => {
                remote.download(self.reader, &self.proxies).or_else(|error| {
                    let present =
                        remote.select(&self.reader.bytes(path)?.unwrap_or_default(), true);
                    let (key, effect) = match present {
                        Ok(key) => (key, "the host keeps its copy of"),
                        // The server may need a CA or a name that the document adds.
                        Err(_) if self.is_check => (
                            UNKNOWN_KEY.to_vec(),
                            "apt fails unless earlier changes give access to",
                        ),
                        Err(_) => return Err(error),
                    };
                    self.further_actions.push(Action::Note(format!("{effect} {error}")));
                    Ok(key)
                })?
            }
        };
        let keyring = self.keyrings.entry(path.to_owned()).or_default();
        if !keyring.contains(&key) {
            keyring.push(key);
        }
        Ok(())
    }

    pub fn replace(&mut self, path: PathBuf, text: String) {
        self.lists.insert(path, List { start: Some(text), appended: Vec::new() });
    }

    pub fn append(&mut self, path: PathBuf, text: String) {
        self.lists.entry(path).or_default().appended.push(text);
    }

    fn disable_list(&mut self) -> Result<()> {
        let Some((path, comment)) = self.disabled.take() else { return Ok(()) };
        if let Some(list) = self.lists.get_mut(&path) {
            // Only the document's own sources stay in this file.
            list.start.get_or_insert(comment.unwrap_or_default());
        } else if !parse(&self.reader.text(&path)?.unwrap_or_default()).is_empty() {
            let to = format!("{}.disabled", path.display()).into();
            self.further_actions.push(Action::Rename { from: path.clone(), to });
            self.further_actions
                .extend(comment.map(|text| Action::File(FileAction::new(path, text))));
        }
        Ok(())
    }

    /// # Errors
    /// The state of the host cannot be read.
    pub fn into_actions(mut self) -> Result<Vec<Action>> {
        self.disable_list()?;
        let keyrings = self.keyrings.into_iter();
        let mut actions: Vec<_> = keyrings
            .map(|(path, keys)| Action::File(FileAction::new(path, keys.concat())))
            .collect();
        for (path, list) in self.lists {
            // Records the document's sources in this file, so that a corrected source replaces the wrong one.
            let name = mesoform_plan::sha256_hex(path.display().to_string());
            let record = Path::new(STATE_DIR).join("apt-sources").join(name);
            let earlier = self.reader.text(&record)?.unwrap_or_default();
            let earlier: Vec<String> = serde_json::from_str(&earlier).unwrap_or_default();
            let content = list.content(&self.reader.text(&path)?.unwrap_or_default(), &earlier);
            actions.push(Action::File(FileAction::package_settings(path, content)));
            let appended = serde_json::Value::from(list.appended).to_string();
            actions.push(Action::StateFile(FileAction {
                mode: 0o600,
                ..FileAction::new(record, appended)
            }));
        }
        actions.extend(self.further_actions);
        Ok(actions)
    }
}

impl List {
    fn content(&self, present: &str, earlier: &[String]) -> String {
        // With a line break before the first line, each search matches whole lines.
        let mut text = format!("\n{}", self.start.as_deref().unwrap_or(present));
        for source in
            earlier.iter().filter(|source| self.start.is_none() && !self.appended.contains(source))
        {
            text = text.replacen(&format!("\n{source}"), "\n", 1);
        }
        for source in &self.appended {
            if !text.ends_with('\n') {
                text.push('\n');
            }
            if text.contains(&format!("\n{}\n", source.trim_end_matches('\n'))) {
                continue;
            }
            if is_deb822(&text) && !text.ends_with("\n\n") {
                text.push('\n');
            }
            text += source;
        }
        text.split_off(1)
    }
}
