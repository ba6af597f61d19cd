use crate::rootfs::{OwnerIds, RootFs};
use crate::{ApplyError, Result};
use mesoform_hostfiles::{groups, users};
use mesoform_plan::Ownership;
use nix::unistd::{Gid, Group, Uid, User};
use std::collections::BTreeMap;
use std::path::Path;

/// Size limit in bytes. Even with very many users, `/etc/passwd` is only a few hundred KiB.
const MAX_FILE: u64 = 16 * 1024 * 1024;

/// Maps user and group names to ids and back, using `/etc/passwd` and `/etc/group`. On the real root
/// file system, falls back to the name service switch (NSS).
pub struct Accounts {
    users: Table,
    groups: Table,
    /// Whether to look up unknown names with the name service switch as well.
    uses_nss: bool,
}

impl Accounts {
    pub fn read(tree: &RootFs) -> Result<Self> {
        let text = |path| tree.text(Path::new(path), MAX_FILE).map(Option::unwrap_or_default);
        Ok(Self::parse(&text("/etc/passwd")?, &text("/etc/group")?, tree.is_system_root()))
    }

    fn parse(passwd: &str, group: &str, uses_nss: bool) -> Self {
        let users = Table::new(users(passwd).map(|user| (user.name, user.uid)));
        let groups = Table::new(groups(group).map(|group| (group.name, group.gid)));
        Self { users, groups, uses_nss }
    }

    /// Looks in `/etc/passwd`, as `useradd` and `userdel` do.
    pub fn has_user(&self, name: &str) -> bool {
        self.users.ids_by_name.contains_key(name)
    }

    pub fn has_group(&self, name: &str) -> bool {
        self.groups.ids_by_name.contains_key(name)
    }

    /// Returns the user name, or the numeric uid if the user has no name.
    pub fn user_name(&self, uid: u32) -> String {
        let from_nss = || Some(User::from_uid(Uid::from_raw(uid)).ok()??.name);
        let from_file = self.users.names_by_id.get(&uid).cloned();
        from_file.or_else(|| self.nss_lookup(from_nss)).unwrap_or_else(|| uid.to_string())
    }

    pub fn group_name(&self, gid: u32) -> String {
        let from_nss = || Some(Group::from_gid(Gid::from_raw(gid)).ok()??.name);
        let from_file = self.groups.names_by_id.get(&gid).cloned();
        from_file.or_else(|| self.nss_lookup(from_nss)).unwrap_or_else(|| gid.to_string())
    }

    /// Runs an NSS lookup. Returns `None` if the accounts come from a root folder other than `/`.
    fn nss_lookup<T>(&self, look_up: impl FnOnce() -> Option<T>) -> Option<T> {
        if self.uses_nss { look_up() } else { None }
    }

    /// Ids of the user and group. An empty name becomes `None`, which keeps the current owner.
    pub fn owner_ids(&self, ownership: &Ownership) -> Result<OwnerIds> {
        let uid = non_empty(&ownership.user).map(|name| self.uid(name)).transpose()?;
        let gid = non_empty(&ownership.group).map(|name| self.gid(name)).transpose()?;
        Ok(OwnerIds { uid, gid })
    }

    /// Ids of a user and, if it exists, the group of the same name.
    pub fn ids_with_own_group(&self, user: &str) -> Result<OwnerIds> {
        let group = if self.has_group(user) { user } else { "" };
        // The ids do not depend on the mode.
        self.owner_ids(&Ownership::new(user, group, 0))
    }

    fn uid(&self, name: &str) -> Result<u32> {
        let from_nss = || Some(User::from_name(name).ok()??.uid.as_raw());
        let from_file = self.users.ids_by_name.get(name).copied();
        from_file
            .or_else(|| self.nss_lookup(from_nss))
            .or_else(|| name.parse().ok())
            .ok_or_else(|| ApplyError::UnknownAccount { kind: "user", name: name.to_owned() })
    }

    fn gid(&self, name: &str) -> Result<u32> {
        let from_nss = || Some(Group::from_name(name).ok()??.gid.as_raw());
        let from_file = self.groups.ids_by_name.get(name).copied();
        from_file
            .or_else(|| self.nss_lookup(from_nss))
            .or_else(|| name.parse().ok())
            .ok_or_else(|| ApplyError::UnknownAccount { kind: "group", name: name.to_owned() })
    }
}

fn non_empty(name: &str) -> Option<&str> {
    Some(name).filter(|name| !name.is_empty())
}

/// The names and ids in one file. For duplicates the first line wins, as in libc: `toor` may have the same uid as
/// `root`.
#[derive(Default)]
struct Table {
    ids_by_name: BTreeMap<String, u32>,
    names_by_id: BTreeMap<u32, String>,
}

impl Table {
    fn new(entries: impl Iterator<Item = (String, u32)>) -> Self {
        let mut table = Self::default();
        for (name, id) in entries {
            table.ids_by_name.entry(name.clone()).or_insert(id);
            table.names_by_id.entry(id).or_insert(name);
        }
        table
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_of_several_names_is_used() {
        let users = "root:x:0:0::/root:/bin/sh\nadmin:x:0:0::/root:/bin/sh\n";
        let groups = "wheel:x:10:\nbroken\nadm:x:10:\nwheel:x:11:\n";
        let accounts = Accounts::parse(users, groups, false);
        assert_eq!(accounts.user_name(0), "root");
        assert_eq!(accounts.group_name(10), "wheel");
        let ids = accounts.owner_ids(&Ownership::new("admin", "wheel", 0)).unwrap();
        assert_eq!((ids.uid, ids.gid), (Some(0), Some(10)));
    }
}
