use super::{Command, MAX_OUTPUT, System};
use crate::ModuleError;
use crate::error::Result;
use mesoform_apply::ChildProcess;
use mesoform_hostfiles::{User as Account, groups, users};
use mesoform_value::text::from_bytes;
use nix::unistd::{Gid, Group, Uid, User};
use std::collections::BTreeMap;
use std::path::Path;
use std::process::Stdio;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// Timeout for `getent`, since a directory service such as LDAP may not respond.
const GETENT_TIMEOUT: Duration = Duration::from_secs(120);

/// The user of this process, from `/etc/passwd` or a directory service.
pub fn current_user() -> Option<Account> {
    let uid = nix::unistd::geteuid();
    let local = User::from_uid(uid).ok().flatten().map(account);
    local.or_else(|| users(&directory_entry("passwd", uid.as_raw())?).next())
}

/// Looks up a UID or GID with `getent`, which also queries directory services. Runs the program without
/// [`System`], since [`System::new`] calls this for the current user.
fn directory_entry(database: &str, id: u32) -> Option<String> {
    let mut getent = std::process::Command::new("getent");
    getent.args([database, &id.to_string()]);
    getent.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null());
    let output = ChildProcess::spawn(&mut getent).ok()?.output(Some(GETENT_TIMEOUT), MAX_OUTPUT)?;
    output.status.success().then(|| from_bytes(&output.stdout).into_owned())
}

/// Resolves an id to a name with `getent`. Caches the result, since a module may need the owners of many files.
fn directory_name(database: &'static str, id: u32) -> Option<String> {
    static NAMES: Mutex<BTreeMap<(&str, u32), Option<String>>> = Mutex::new(BTreeMap::new());
    let mut names = NAMES.lock().unwrap_or_else(PoisonError::into_inner);
    let name = names.entry((database, id)).or_insert_with(|| {
        let entry = directory_entry(database, id)?;
        entry.split_once(':').map(|(name, _)| name.to_owned())
    });
    name.clone()
}

/// The user with this name in `/etc/passwd`.
pub fn local_user(name: &str) -> Option<Account> {
    User::from_name(name).ok().flatten().map(account)
}

fn account(user: User) -> Account {
    Account {
        name: user.name,
        uid: user.uid.as_raw(),
        gid: user.gid.as_raw(),
        comment: user.gecos.to_string_lossy().into_owned(),
        home: user.dir.display().to_string(),
        shell: user.shell.display().to_string(),
    }
}

/// The name of a user, from `/etc/passwd` or a directory service.
pub fn user_name(uid: u32) -> Option<String> {
    let local = User::from_uid(Uid::from_raw(uid)).ok().flatten().map(|user| user.name);
    local.or_else(|| directory_name("passwd", uid))
}

/// The name of a group, from `/etc/group` or a directory service.
pub fn group_name(gid: u32) -> Option<String> {
    let local = Group::from_gid(Gid::from_raw(gid)).ok().flatten().map(|group| group.name);
    local.or_else(|| directory_name("group", gid))
}

impl System {
    /// The user with this name, from `/etc/passwd` or a directory service.
    pub fn account(&self, name: &str) -> Option<Account> {
        local_user(name).or_else(|| users(&self.getent("passwd", name)?).next())
    }

    /// The user with this name in `/etc/passwd`. Unlike [`local_user`], this never asks a directory service, not even
    /// through the cache of `nscd`.
    pub fn local_account(&self, name: &str) -> Option<Account> {
        let passwd = self.read(Path::new("/etc/passwd")).ok()??;
        users(&from_bytes(&passwd)).find(|account| account.name == name)
    }

    /// The id of the group with this name in `/etc/group`. Like [`Self::local_account`], this
    /// function never queries a directory service.
    pub fn local_group_id(&self, name: &str) -> Option<u32> {
        let file = self.read(Path::new("/etc/group")).ok()??;
        groups(&from_bytes(&file)).find(|group| group.name == name).map(|group| group.gid)
    }

    /// The ids of all groups of a user, including those in a directory service. `None` if they are unknown.
    pub fn groups_of(&self, user: &str) -> Option<Vec<u32>> {
        let output = self.query(&Command::new("id").args(["-G", "--", user])).ok()?;
        let text = output.text();
        let ids = text.split_whitespace().map(|id| id.parse().ok());
        ids.collect::<Option<Vec<u32>>>().filter(|ids| output.is_success() && !ids.is_empty())
    }

    /// Runs `getent` to look up an entry in a directory service such as LDAP. mesoform is linked
    /// statically, so its own lookups read only the files in `/etc`: it cannot load the libraries
    /// that `/etc/nsswitch.conf` names.
    fn getent(&self, database: &str, name: &str) -> Option<String> {
        let output = self.query(&Command::new("getent").args([database, name])).ok()?;
        output.is_success().then(|| output.text())
    }

    /// The id of a user. As in Ansible, a numeric `name` is taken as the id.
    ///
    /// # Errors
    /// There is no such user.
    pub fn uid(&self, name: &str) -> Result<u32> {
        let id = name.parse().ok().or_else(|| self.account(name).map(|account| account.uid));
        id.ok_or_else(|| unknown_name("user", name))
    }

    /// The id of a group. As in Ansible, a numeric `name` is taken as the id.
    ///
    /// # Errors
    /// There is no such group.
    pub fn gid(&self, name: &str) -> Result<u32> {
        let id = name.parse().ok().or_else(|| self.group_id(name));
        id.ok_or_else(|| unknown_name("group", name))
    }

    /// The id of the group with this name, from `/etc/group` or a directory service.
    pub fn group_id(&self, name: &str) -> Option<u32> {
        let known = Group::from_name(name).ok().flatten().map(|group| group.gid.as_raw());
        let from_directory = || Some(groups(&self.getent("group", name)?).next()?.gid);
        known.or_else(from_directory)
    }
}

fn unknown_name(kind: &str, name: &str) -> ModuleError {
    let program = if kind == "user" { "chown" } else { "chgrp" };
    ModuleError::new(format!("{program} failed: failed to look up {kind} {name}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn getent_and_local_files_return_the_same_account() {
        let root = directory_entry("passwd", 0).unwrap();
        assert_eq!(users(&root).next(), local_user("root"));
        let system = System::new().unwrap();
        assert_eq!(system.local_account("root"), local_user("root"));
        assert_eq!(system.local_account("roo"), None);
        assert_eq!((system.local_group_id("root"), system.local_group_id("roo")), (Some(0), None));
    }

    #[test]
    fn all_groups_of_a_user_are_found() {
        let system = System::new().unwrap();
        let groups = system.groups_of("root").unwrap();
        assert!(groups.contains(&0), "{groups:?}");
        assert_eq!(system.groups_of("no-such-user"), None);
    }

    #[test]
    fn getent_resolves_ids_to_names() {
        for (database, name) in [("passwd", user_name(0)), ("group", group_name(0))] {
            assert_eq!(directory_name(database, 0), name);
            assert_eq!(directory_name(database, 4_000_000_000), None);
        }
    }
}
