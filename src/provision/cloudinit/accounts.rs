//! Reads `/etc/passwd`, `/etc/group` and `/etc/shadow`.

use crate::Result;
use crate::host_state::HostReader;
use mesoform_hostfiles::{Group, User, groups, shadow_field, users};
use mesoform_plan::Secret;
use std::path::Path;

/// A snapshot of a host's users and groups.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Accounts {
    users: Vec<User>,
    groups: Vec<Group>,
}

/// The text of `/etc/shadow`. Only root can read that file, so this type
/// is separate from [`Accounts`], which a dry run by an unprivileged user also needs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Passwords(Option<Secret>);

impl Accounts {
    pub fn of(reader: &dyn HostReader) -> Result<Self> {
        let text = |path| reader.text(Path::new(path)).map(Option::unwrap_or_default);
        Ok(Self {
            users: users(&text("/etc/passwd")?).collect(),
            groups: groups(&text("/etc/group")?).collect(),
        })
    }

    pub fn user(&self, name: &str) -> Option<&User> {
        self.users.iter().find(|user| user.name == name)
    }

    pub fn group(&self, name: &str) -> Option<&Group> {
        self.groups.iter().find(|group| group.name == name)
    }
}

impl Passwords {
    pub fn of(reader: &dyn HostReader) -> Result<Self> {
        Ok(Self(reader.text(Path::new("/etc/shadow"))?.map(Secret::new)))
    }

    /// Whether the password is locked, as by `passwd -l`.
    pub fn is_locked(&self, name: &str) -> bool {
        self.password(name).is_some_and(|password| password.starts_with('!'))
    }

    /// Whether the password field contains this hash, locked or not.
    pub fn has_password(&self, name: &str, hash: &str) -> bool {
        self.password(name).is_some_and(|password| password.trim_start_matches('!') == hash)
    }

    fn password(&self, name: &str) -> Option<&str> {
        shadow_field(self.0.as_ref()?.expose(), name, 1)
    }
}
