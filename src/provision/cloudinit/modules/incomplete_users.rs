use crate::host::{HostReader, STATE_DIR};
use crate::{Action, FileAction, Result};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// Users that were created, but not completely set up. Some settings apply to new users only, so
/// after a failure the next run still treats these users as new.
pub struct IncompleteUsers(BTreeSet<String>);

impl IncompleteUsers {
    pub fn of(reader: &dyn HostReader) -> Result<Self> {
        let text = reader.text(&path())?.unwrap_or_default();
        Ok(Self(text.lines().map(str::to_owned).collect()))
    }

    pub fn contains(&self, name: &str) -> bool {
        self.0.contains(name)
    }

    /// Adds a user before it is created. Returns the action that stores the list.
    pub fn add(&mut self, name: &str) -> Option<Action> {
        self.0.insert(name.to_owned()).then(|| self.write_action())
    }

    /// Removes users that are complete. Returns the action that stores the list.
    pub fn remove(&mut self, names: &[String]) -> Option<Action> {
        let before = self.0.len();
        self.0.retain(|name| !names.contains(name));
        (self.0.len() < before).then(|| self.write_action())
    }

    fn write_action(&self) -> Action {
        let text: String = self.0.iter().map(|name| format!("{name}\n")).collect();
        Action::StateFile(FileAction { mode: 0o600, ..FileAction::new(path(), text) })
    }
}

fn path() -> PathBuf {
    Path::new(STATE_DIR).join("unfinished-users")
}
