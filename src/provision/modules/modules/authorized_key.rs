use crate::error::Result;
use crate::http::Request;
use crate::system::{Attributes, Mode};
use crate::{Argument, Arguments, Module, ModuleError, Outcome, System};
use mesoform_hostfiles::AuthorizedKey as Key;
use mesoform_value::text::{from_bytes, to_bytes};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Manages the keys in a user's `authorized_keys` file.
pub struct AuthorizedKey;

impl Module for AuthorizedKey {
    fn names(&self) -> &'static [&'static str] {
        &["authorized_key"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[&[
            Argument::text("user").required(),
            Argument::text("key").required(),
            Argument::text("state").default("present").one_of(&["present", "absent"]),
            Argument::path("path"),
            Argument::flag("manage_dir").default("yes"),
            Argument::text("key_options"),
            Argument::text("comment"),
            Argument::flag("exclusive"),
            Argument::flag("validate_certs").default("yes"),
            Argument::flag("follow"),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let user = arguments.value("user");
        let account = system.account(&user);
        let path = match (arguments.path("path"), &account) {
            (Some(path), _) => path,
            (None, Some(account)) => PathBuf::from(&account.home).join(".ssh/authorized_keys"),
            (None, None) => {
                let message = format!("Failed to lookup user {user}: there is no such user");
                // In check mode, earlier tasks have not created the user.
                return match system.check {
                    true => Ok(Outcome::skipped(&message)),
                    false => Err(ModuleError::new(message)),
                };
            }
        };
        let folder = &path.parent().unwrap_or(Path::new("/")).to_owned();
        let path = if arguments.flag("follow") { system.real_path(&path)? } else { path };
        let mut text = arguments.value("key");
        if text.starts_with("http") {
            let request = Request {
                validates_certificates: arguments.flag("validate_certs"),
                ..Request::get(&text, Duration::from_secs(30), system)
            };
            let response = request.send()?;
            if response.status != 200 {
                return Err(ModuleError::new(format!("Error getting key from: {text}")));
            }
            text = from_bytes(&response.body).into_owned();
        } else if let Some(file) = text.strip_prefix("file://") {
            let missing = || ModuleError::new(format!("Path to a key file not found: {file}"));
            text = system.read_text(Path::new(file))?.ok_or_else(missing)?;
        }
        let mut wanted = Vec::new();
        for line in text.lines().map(str::trim).filter(|l| !l.is_empty() && !l.starts_with('#')) {
            let key = Key::parse(line);
            let mut key =
                key.ok_or_else(|| ModuleError::new(format!("invalid key specified: {line}")))?;
            key.options = arguments.text("key_options").unwrap_or(key.options);
            key.comment = arguments.text("comment").unwrap_or(key.comment);
            wanted.push(key);
        }
        let old = system.read_text(&path)?;
        let old = old.unwrap_or_default();
        let new = edited(&old, &wanted, &arguments.value("state"), arguments.flag("exclusive"));
        let (mut changed, mut diff) = (false, None);
        if new != old {
            let owner = account.map(|account| (account.name, account.gid.to_string()));
            let (owner, group) = owner.unzip();
            let attributes = |mode| Attributes {
                owner: owner.clone(),
                group: group.clone(),
                mode: Some(Mode::Exact(mode)),
                ..Attributes::default()
            };
            if arguments.flag("manage_dir") {
                changed |= system.make_folders(folder, &attributes(0o700))?;
                changed |= system.set_attributes(folder, &attributes(0o700))?;
            }
            system.make_folders(folder, &Attributes::default())?;
            let write_result = system.write(&path, &to_bytes(&new), &attributes(0o600))?;
            changed |= write_result.changed;
            diff = write_result.diff;
        }
        let file = path.display().to_string();
        Ok(Outcome::new(changed)
            .with_diff(diff)
            .with("user", user)
            .with("key", arguments.value("key"))
            .with("key_options", arguments.text("key_options"))
            .with("comment", arguments.text("comment"))
            .with("path", file.clone())
            .with("keyfile", file)
            .with("state", arguments.value("state"))
            .with("manage_dir", arguments.flag("manage_dir"))
            .with("exclusive", arguments.flag("exclusive"))
            .with("follow", arguments.flag("follow"))
            .with("validate_certs", arguments.flag("validate_certs")))
    }
}

/// Returns the text `old` with the wanted keys added or updated, or removed for `state: absent`.
/// With `state: present`, `exclusive` removes all other lines.
fn edited(old: &str, wanted: &[Key], state: &str, exclusive: bool) -> String {
    let exclusive = exclusive && state != "absent";
    let mut new = String::new();
    // Of several wanted lines for one key, the last one counts.
    let mut missing: Vec<&Key> = Vec::new();
    for key in wanted {
        missing.retain(|earlier| earlier.base64 != key.base64);
        missing.push(key);
    }
    for line in old.split_inclusive('\n') {
        let Some(existing) = Key::parse(line) else {
            if !exclusive {
                new.push_str(line);
            }
            continue;
        };
        match (missing.iter().position(|key| key.base64 == existing.base64), state) {
            (Some(_), "absent") => {}
            (Some(at), _) => {
                let key = missing.remove(at);
                let is_same = key.options == existing.options && key.kind == existing.kind;
                let is_same = is_same && key.comment == existing.comment;
                new.push_str(&if is_same { line.to_owned() } else { format!("{key}\n") });
            }
            // A second line for a wanted key could lack its restrictions.
            (None, _) if exclusive || wanted.iter().any(|key| key.base64 == existing.base64) => {}
            (None, _) => new.push_str(line),
        }
    }
    if state != "absent" {
        if !missing.is_empty() && !new.is_empty() && !new.ends_with('\n') {
            new.push('\n');
        }
        missing.iter().for_each(|key| new.push_str(&format!("{key}\n")));
    }
    new
}

#[cfg(test)]
mod tests {
    use super::{Key, edited};

    #[test]
    fn keys_are_found_by_their_base64_text() {
        let key = |line| Key::parse(line).unwrap();
        let (exclusive, not_exclusive) = (true, false);
        let old = "# mine\nssh-rsa AAA a@b\nfrom=\"x, ssh-y\" ssh-rsa BBB c\n";
        assert_eq!(edited(old, &[key("ssh-rsa AAA a@b")], "present", not_exclusive), old);
        assert_eq!(
            edited(old, &[key("ssh-rsa BBB")], "absent", not_exclusive),
            "# mine\nssh-rsa AAA a@b\n"
        );
        assert_eq!(
            edited(old, &[key("ssh-ed25519 C d")], "present", exclusive),
            "ssh-ed25519 C d\n"
        );
        let remaining = edited(old, &[key("ssh-rsa BBB")], "absent", exclusive);
        assert_eq!(remaining, "# mine\nssh-rsa AAA a@b\n", "removing a key keeps the other keys");
        assert_eq!(
            edited("", &[key("ssh-rsa A b c")], "present", not_exclusive),
            "ssh-rsa A b c\n"
        );
        // The last line has no newline, and two spaces follow the type.
        let odd = "ssh-rsa AAA a\nssh-rsa  BBB b";
        assert_eq!(edited(odd, &[key("ssh-rsa BBB b")], "present", not_exclusive), odd);
        let added = format!("{odd}\nssh-rsa C c\n");
        assert_eq!(edited(odd, &[key("ssh-rsa \t C  c")], "present", not_exclusive), added);
        let disabled = "# ssh-rsa AAA a\n";
        assert_eq!(edited(disabled, &[key("ssh-rsa AAA")], "absent", not_exclusive), disabled);
    }
}
