//! Changes the settings of sshd.

use super::{Distro, Family};
use crate::host::HostReader;
use crate::{Action, Command, FileAction, Owner, Result};
use mesoform_plan::{ChangeKind, ResourceKind};
use std::path::Path;

const CONFIG: &str = "/etc/ssh/sshd_config";
const FOLDER: &str = "/etc/ssh/sshd_config.d";
const INCLUDE: &str = "Include /etc/ssh/sshd_config.d/*.conf";
/// cloud-init's file name, so that a host that used cloud-init before has the setting only once.
const FILE: &str = "/etc/ssh/sshd_config.d/50-cloud-init.conf";
const KEYWORD: &str = "PasswordAuthentication";

/// Sets `PasswordAuthentication`, and restarts sshd if it is running and the setting has changed.
///
/// # Errors
/// The state of the host cannot be read.
pub fn actions(reader: &dyn HostReader, accepts_passwords: bool) -> Result<Vec<Action>> {
    let Some(main) = reader.text(Path::new(CONFIG))? else {
        let text = "ssh_pwauth has no effect, since sshd is not installed".to_owned();
        return Ok(vec![Action::Note(text)]);
    };
    let value = if accepts_passwords { "yes" } else { "no" };
    let mut actions = edit(reader, &main, |text| with_setting(text, value))?;
    actions.push(restart_after_changes(reader)?);
    Ok(actions)
}

/// Adds a `HostCertificate` for each file.
///
/// # Errors
/// The state of the host cannot be read.
pub fn add_certificates(reader: &dyn HostReader, files: &[String]) -> Result<Vec<Action>> {
    let Some(main) = reader.text(Path::new(CONFIG))? else {
        let text = "the certificates of ssh_keys are not used, since sshd is not installed";
        return Ok(vec![Action::Note(text.to_owned())]);
    };
    edit(reader, &main, |text| {
        let mut lines: Vec<String> = text.lines().map(|line| format!("{line}\n")).collect();
        for file in files {
            if !lines.iter().any(|line| value_of(line, "HostCertificate") == Some(file)) {
                let end = lines.iter().position(|line| value_of(line, "Match").is_some());
                lines.insert(end.unwrap_or(lines.len()), format!("HostCertificate {file}\n"));
            }
        }
        lines.concat()
    })
}

/// Changes [`FILE`] if the main file, with the content `main`, includes it, and otherwise the main file.
fn edit(
    reader: &dyn HostReader,
    main: &str,
    change: impl Fn(&str) -> String,
) -> Result<Vec<Action>> {
    let mut actions = Vec::new();
    let file = if main.lines().any(|line| line.starts_with(INCLUDE)) {
        let (path, owner) = (FOLDER.into(), Owner::root());
        actions.push(Action::Folder { path, mode: 0o755, owner, keep_existing: true });
        let text = reader.text(Path::new(FILE))?.unwrap_or_default();
        FileAction::new(FILE, change(&text))
    } else {
        FileAction::new(CONFIG, change(main))
    };
    actions.push(Action::File(FileAction { mode: 0o600, keep_attributes: true, ..file }));
    Ok(actions)
}

/// # Errors
/// The state of the host cannot be read.
pub fn restart_after_changes(reader: &dyn HostReader) -> Result<Action> {
    let distro = Distro::of(reader)?;
    let service = if distro.family == Family::Debian { "ssh" } else { "sshd" };
    let restart = Command::new(ChangeKind::Restart, ResourceKind::Unit, service);
    let restart = if distro.has_systemd {
        restart.program("systemctl", &["try-restart", service])
    } else {
        restart.program("rc-service", &["--ifstarted", service, "restart"])
    };
    Ok(Action::Run(restart.only_after_changes().allow_failure()))
}

/// Updates every global occurrence of the setting, or adds it if there is none. The `Match` blocks at the end of the
/// file stay as they are.
fn with_setting(text: &str, value: &str) -> String {
    let wanted = format!("{KEYWORD} {value}");
    let mut lines: Vec<&str> = text.lines().collect();
    let end = lines.iter().position(|line| value_of(line, "Match").is_some());
    let end = end.unwrap_or(lines.len());
    let mut is_set = false;
    for line in &mut lines[..end] {
        if let Some(found) = value_of(line, KEYWORD) {
            is_set = true;
            if found != value {
                *line = &wanted;
            }
        }
    }
    if !is_set {
        lines.insert(end, &wanted);
    }
    lines.iter().map(|line| format!("{line}\n")).collect()
}

/// The value in the line, if it begins with this keyword.
fn value_of<'a>(line: &'a str, keyword: &str) -> Option<&'a str> {
    let (found, value) = line.trim().split_once([' ', '\t', '='])?;
    found.eq_ignore_ascii_case(keyword).then(|| value.trim_start_matches([' ', '\t', '=']))
}

#[cfg(test)]
mod tests {
    use super::with_setting;

    #[test]
    fn setting_is_changed_or_added() {
        for (text, wanted) in [
            ("", "PasswordAuthentication no\n"),
            (
                "#PasswordAuthentication yes\n",
                "#PasswordAuthentication yes\nPasswordAuthentication no\n",
            ),
            ("passwordauthentication=yes\nPort 22\n", "PasswordAuthentication no\nPort 22\n"),
            ("PasswordAuthentication\tno\n", "PasswordAuthentication\tno\n"),
            (
                "Port 22\nMatch User a\n X11Forwarding no\n",
                "Port 22\nPasswordAuthentication no\nMatch User a\n X11Forwarding no\n",
            ),
            (
                "Match User a\n PasswordAuthentication yes\n",
                "PasswordAuthentication no\nMatch User a\n PasswordAuthentication yes\n",
            ),
        ] {
            assert_eq!(with_setting(text, "no"), wanted, "{text}");
        }
    }
}
