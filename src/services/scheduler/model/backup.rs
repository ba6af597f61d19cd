//! How an app wants its volumes to be backed up.

use super::{AppDefinition, Problems};
use mesoform_api::labels::{BACKUP, BACKUP_COMMAND, RESTORE_COMMAND};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BackupMethod {
    Stop,
    Live,
    Dump(String),
}

impl AppDefinition {
    pub fn backup_method(&self) -> Option<BackupMethod> {
        let dump = BACKUP_COMMAND.text(&self.labels).filter(|it| !it.trim().is_empty());
        match BACKUP.text(&self.labels).map(|text| text.trim().to_lowercase()).as_deref() {
            Some("stop") => Some(BackupMethod::Stop),
            Some("live") => Some(BackupMethod::Live),
            _ => dump.map(|command| BackupMethod::Dump(command.to_owned())),
        }
    }

    pub fn restore_command(&self) -> Option<&str> {
        RESTORE_COMMAND.text(&self.labels).filter(|it| !it.trim().is_empty())
    }
}

pub(super) fn validate(app: &AppDefinition, problems: &mut Problems) {
    let [has_method, has_command] =
        [BACKUP.name, BACKUP_COMMAND.name].map(|name| app.labels.contains_key(name));
    let message = match app.backup_method() {
        _ if !has_method && !has_command => return,
        _ if has_method && has_command => format!("excludes {BACKUP_COMMAND}"),
        None if has_method => format!("must be stop or live; or set {BACKUP_COMMAND} instead"),
        None => "must not be empty".to_owned(),
        Some(_) if !app.is_resident() => {
            "needs persistent volumes; set it on the app that has them".to_owned()
        }
        Some(BackupMethod::Dump(_)) if app.restore_command().is_none() => {
            format!("needs {RESTORE_COMMAND}, which reads the dump from standard input")
        }
        Some(_) => return,
    };
    problems.add(
        &format!("/labels/{}", if has_method { BACKUP.name } else { BACKUP_COMMAND.name }),
        message,
    );
}
