//! Merges `authorized_keys` like cloud-init.

use crate::fields::Fields;
use crate::host::HostReader;
use crate::{Action, FileAction, Owner, Result};
use mesoform_hostfiles::AuthorizedKey;
use std::path::{Path, PathBuf};

/// Reads `ssh_authorized_keys`. Strings that are not keys are errors; cloud-init ignores them.
pub fn read(fields: &mut Fields<'_>) -> Vec<String> {
    let Some(node) = fields.node("ssh_authorized_keys") else { return Vec::new() };
    let keys = fields.texts("ssh_authorized_keys").unwrap_or_default();
    for (number, key) in keys.iter().enumerate() {
        let is_key = AuthorizedKey::parse(key).is_some_and(|key| key.has_valid_options());
        if !is_key || key.trim().contains('\n') {
            let cause = format!(
                "{}[{number}] is not a public key",
                fields.location_of("ssh_authorized_keys")
            );
            fields.errors.add(
                node.line,
                cause,
                "use the format of authorized_keys: ssh-ed25519 AAAA… name",
            );
        }
    }
    keys
}

/// Adds keys for a user. `options` replaces the options of the added keys, for example to forbid
/// logins. With `options`, keys that the file already has stay unchanged, so they remain usable.
///
/// # Errors
/// The state of the host cannot be read.
pub fn actions(
    reader: &dyn HostReader,
    user: &str,
    home: &str,
    keys: &[String],
    options: Option<&str>,
) -> Result<Vec<Action>> {
    if keys.is_empty() {
        return Ok(Vec::new());
    }
    let config = reader.text(Path::new("/etc/ssh/sshd_config"))?.unwrap_or_default();
    let path = authorized_keys_file(&config, user, home);
    let folder = path.parent().unwrap_or(Path::new("/")).to_owned();
    let owner = Owner::User(user.to_owned());
    let old = reader.text(&path)?.unwrap_or_default();
    let content = merged(&old, keys, options);
    let is_listed = |old: &AuthorizedKey| keys.iter().any(|key| key.contains(&old.base64));
    let has_others = options.is_none()
        && !old.lines().filter_map(AuthorizedKey::parse).all(|key| is_listed(&key));
    let note = has_others.then(|| {
        Action::Note(format!(
            "the other keys of {user} stay valid; to revoke one, remove it from {}",
            path.display()
        ))
    });
    let file = FileAction::new(path, content);
    let file = FileAction { mode: 0o600, owner: owner.clone(), keep_attributes: true, ..file };
    let folder = match folder.starts_with(home) {
        true => Action::Folder { path: folder, mode: 0o700, owner, keep_existing: true },
        // A folder outside the user's home holds the keys of all users, so root owns it.
        false => {
            Action::Folder { path: folder, mode: 0o755, owner: Owner::root(), keep_existing: true }
        }
    };
    Ok([folder, Action::File(file)].into_iter().chain(note).collect())
}

/// Returns the first per-user path in sshd's `AuthorizedKeysFile`, or sshd's default path.
fn authorized_keys_file(config: &str, user: &str, home: &str) -> PathBuf {
    let lines = config.lines().map(|line| line.trim().replacen('=', " ", 1));
    // Lines after a `Match` apply to some users only.
    let mut lines = lines.take_while(|line| !line.to_lowercase().starts_with("match "));
    let files = lines.find_map(|line| {
        let (word, files) = line.split_once(char::is_whitespace)?;
        word.eq_ignore_ascii_case("AuthorizedKeysFile").then(|| files.trim().replace('"', ""))
    });
    let default_path = Path::new(home).join(".ssh/authorized_keys");
    let expand = |file: &str| {
        let path = file.replace("%h", home).replace("%u", user).replace("%%", "%");
        Path::new(home).join(path)
    };
    let mut user_files = files.iter().flat_map(|files| files.split_whitespace()).filter(|file| {
        let is_per_user = file.contains("%u") || file.contains("%h");
        *file != "none" && (is_per_user || expand(file).starts_with(home))
    });
    user_files.next().map_or(default_path, expand)
}

fn merged(old: &str, keys: &[String], options: Option<&str>) -> String {
    let mut new: Vec<AuthorizedKey> = Vec::new();
    for key in keys.iter().filter_map(|key| AuthorizedKey::parse(key)) {
        let options = options.map_or(key.options, str::to_owned);
        let key = AuthorizedKey { options, ..key };
        if !new.contains(&key) {
            new.push(key);
        }
    }
    let mut text = String::new();
    let mut add = |line: &str| text.extend([line, "\n"]);
    for line in old.lines() {
        let existing = AuthorizedKey::parse(line);
        let same = |key: &AuthorizedKey| {
            existing.as_ref().is_some_and(|existing| existing.base64 == key.base64)
        };
        let replacement = new.iter().find(|key| same(key)).cloned();
        match replacement {
            Some(replacement) if options.is_none() => add(&replacement.to_string()),
            _ => add(line),
        }
        new.retain(|key| !same(key));
    }
    new.iter().for_each(|key| add(&key.to_string()));
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_merged_by_key_data() {
        let old = "# mine\nssh-rsa AAAA old name\nssh-rsa BBBB b\n";
        let keys = ["ssh-rsa AAAA new".to_owned(), "command=\"a b\" ssh-ed25519 CCCC".to_owned()];
        let wanted = "# mine\nssh-rsa AAAA new\nssh-rsa BBBB b\ncommand=\"a b\" ssh-ed25519 CCCC\n";
        assert_eq!(merged(old, &keys, None), wanted);
        assert_eq!(merged(wanted, &keys, None), wanted);
    }

    #[test]
    fn keys_are_written_to_authorized_keys_file() {
        let file =
            |config: &str| authorized_keys_file(config, "web", "/home/web").display().to_string();
        let default_path = "/home/web/.ssh/authorized_keys";
        for config in [
            "",
            "#AuthorizedKeysFile /x/%u",
            "AuthorizedKeysFile none",
            "AuthorizedKeysFile /etc/keys",
        ] {
            assert_eq!(file(config), default_path, "{config}");
        }
        assert_eq!(file("Match User x\n  AuthorizedKeysFile /x/%u"), default_path);
        let config = "authorizedkeysfile /etc/keys /etc/ssh/keys/%u .ssh/authorized_keys\n";
        assert_eq!(file(config), "/etc/ssh/keys/web");
        assert_eq!(file("AuthorizedKeysFile=%h/keys"), "/home/web/keys");
    }

    #[test]
    fn options_are_added_only_to_new_keys() {
        let keys = ["ssh-rsa AAAA x".to_owned(), "ssh-rsa BBBB y".to_owned()];
        let text = merged("ssh-rsa AAAA x\n", &keys, Some("no-pty"));
        assert_eq!(text, "ssh-rsa AAAA x\nno-pty ssh-rsa BBBB y\n");
    }
}
