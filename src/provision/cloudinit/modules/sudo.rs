//! Writes sudo rules to a separate file.

use crate::host::HostReader;
use crate::{Action, FileAction, Owner, Result};
use std::path::Path;

const SUDOERS: &str = "/etc/sudoers";
const FOLDER: &str = "/etc/sudoers.d";
/// cloud-init's file name, so that a host that used cloud-init before has only one set of rules.
const FILE: &str = "/etc/sudoers.d/90-cloud-init-users";
const HEADER: &str = "# Created by mesoform, as cloud-init does\n";

/// Adds missing rules for each user.
///
/// # Errors
/// The state of the host cannot be read.
pub fn actions(reader: &dyn HostReader, rules: &[(String, Vec<String>)]) -> Result<Vec<Action>> {
    if rules.is_empty() {
        return Ok(Vec::new());
    }
    let mut actions = Vec::new();
    let main = reader.text(Path::new(SUDOERS))?;
    if !main.as_deref().is_some_and(includes_folder) {
        let lines = format!("\n# Added by mesoform, as cloud-init does\n#includedir {FOLDER}\n");
        let head = if main.is_none() {
            "# See sudoers(5) for more information on \"#include\" directives:\n"
        } else {
            ""
        };
        let new_text = main.unwrap_or_default() + head + &lines;
        actions.push(Action::File(FileAction {
            mode: 0o440,
            keep_attributes: true,
            ..FileAction::new(SUDOERS, new_text)
        }));
    }
    let folder = Action::Folder {
        path: FOLDER.into(),
        mode: 0o750,
        owner: Owner::root(),
        keep_existing: false,
    };
    actions.push(folder);
    let mut text = reader.text(Path::new(FILE))?.unwrap_or_else(|| HEADER.to_owned());
    for (user, rules) in rules {
        let lines: String = rules.iter().map(|rule| format!("{user} {rule}\n")).collect();
        let block = format!("\n# User rules for {user}\n{lines}");
        if !text.contains(&block) {
            text.push_str(&block);
        }
    }
    let file = FileAction { mode: 0o440, keep_attributes: true, ..FileAction::new(FILE, text) };
    actions.push(Action::File(file));
    Ok(actions)
}

/// A note if a user has other rules than the wanted ones. As in cloud-init, they stay.
pub fn note_about_old_rules(
    reader: &dyn HostReader,
    user: &str,
    wanted: &[String],
) -> Option<Action> {
    // A dry run without root cannot read the file.
    let text = reader.text(Path::new(FILE)).ok()??;
    let mut old = text.lines().filter_map(|line| line.strip_prefix(user)?.strip_prefix(' '));
    let rule = old.find(|rule| !wanted.iter().any(|it| it == rule))?;
    Some(Action::Note(format!(
        "{user} keeps the sudo rule '{rule}'; to revoke it, remove it from {FILE}"
    )))
}

fn includes_folder(text: &str) -> bool {
    let folder = |line: &str| {
        let word = line.trim().trim_start_matches(['#', '@']).strip_prefix("includedir")?;
        Some(word.trim().trim_end_matches('/').to_owned())
    };
    text.lines()
        .filter(|line| line.starts_with(['#', '@']))
        .any(|line| folder(line).as_deref() == Some(FOLDER))
}
