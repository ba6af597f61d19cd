//! Reads `/etc/passwd`, `/etc/group` and `/etc/shadow`.

use crate::Result;
use crate::host_state::HostReader;
use mesoform_plan::Secret;
use std::path::Path;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct User {
    pub name: String,
    pub uid: u32,
    pub gid: u32,
    pub home: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Group {
    pub name: String,
    pub gid: u32,
    pub members: Vec<String>,
}

/// A snapshot of a host's users and groups.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Accounts {
    users: Vec<User>,
    groups: Vec<Group>,
}

/// The user names and password fields in `/etc/shadow`. Only root can read that file, so this type
/// is separate from [`Accounts`], which a dry run by an unprivileged user also needs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Passwords(Vec<(String, Secret)>);

impl Accounts {
    pub fn of(reader: &dyn HostReader) -> Result<Self> {
        Ok(Self {
            users: lines(reader, "/etc/passwd")?.iter().filter_map(|l| user(l)).collect(),
            groups: lines(reader, "/etc/group")?.iter().filter_map(|l| group(l)).collect(),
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
        let all = lines(reader, "/etc/shadow")?;
        Ok(Self(all.iter().filter_map(|l| password(l)).collect()))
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
        let entry = self.0.iter().find(|(user, _)| user == name);
        entry.map(|(_, password)| password.expose())
    }
}

/// The fields of each line.
fn lines(reader: &dyn HostReader, path: &str) -> Result<Vec<Vec<String>>> {
    let text = reader.text(Path::new(path))?.unwrap_or_default();
    let fields = |line: &str| line.split(':').map(str::to_owned).collect();
    Ok(text.lines().map(fields).collect())
}

fn user(fields: &[String]) -> Option<User> {
    let [name, _, uid, gid, _, home, ..] = fields else { return None };
    Some(User {
        name: name.clone(),
        uid: uid.parse().ok()?,
        gid: gid.parse().ok()?,
        home: home.clone(),
    })
}

fn group(fields: &[String]) -> Option<Group> {
    let [name, _, gid, members, ..] = fields else { return None };
    let members = members.split(',').filter(|name| !name.is_empty()).map(str::to_owned);
    Some(Group { name: name.clone(), gid: gid.parse().ok()?, members: members.collect() })
}

fn password(fields: &[String]) -> Option<(String, Secret)> {
    let [name, password, ..] = fields else { return None };
    Some((name.clone(), Secret::new(password)))
}
