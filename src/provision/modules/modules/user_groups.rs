//! The supplementary groups of users.

use crate::error::Result;
use crate::system::{Account, group_name};
use crate::{Arguments, Command, ModuleError, System};
use std::collections::BTreeSet;

/// Fails if a group does not exist. In check mode, it does not fail, since an earlier task may create the group.
pub fn check_group(group: &str, system: &System) -> Result<()> {
    let missing = |_| ModuleError::new(format!("Group {group} does not exist"));
    if system.check { Ok(()) } else { system.gid(group).map(drop).map_err(missing) }
}

/// The supplementary groups that the task names.
pub fn supplementary_groups(arguments: &Arguments) -> Vec<String> {
    arguments.list("groups").into_iter().filter(|group| !group.is_empty()).collect()
}

/// A change of the supplementary groups of a user.
pub struct GroupChange {
    existing: BTreeSet<String>,
    wanted: BTreeSet<String>,
    /// Whether the user stays in groups that the task does not name.
    appends: bool,
}

impl GroupChange {
    /// `None` if the user already has the groups.
    pub fn new(account: &Account, arguments: &Arguments, system: &System) -> Result<Option<Self>> {
        let output = system.query(&Command::new("id").args(["-Gn", &account.name]))?;
        let primary = group_name(account.gid).unwrap_or_default();
        let existing = output.text();
        let existing = existing.split_whitespace().filter(|group| *group != primary);
        // A group can be named by its id.
        let name = |group: String| group.parse().ok().and_then(group_name).unwrap_or(group);
        let wanted = supplementary_groups(arguments).into_iter().map(name);
        let change = Self {
            existing: existing.map(str::to_owned).collect(),
            wanted: wanted.filter(|group| *group != primary).collect(),
            appends: arguments.flag("append"),
        };
        for group in &change.wanted {
            check_group(group, system)?;
        }
        let is_current = match change.appends {
            true => change.wanted.is_subset(&change.existing),
            false => change.wanted == change.existing,
        };
        Ok((!is_current).then_some(change))
    }

    /// The options of `usermod`.
    pub fn options(self) -> Vec<String> {
        let list = self.wanted.into_iter().collect::<Vec<_>>().join(",");
        let append = self.appends.then(|| "-a".to_owned());
        append.into_iter().chain(["-G".to_owned(), list]).collect()
    }

    /// The commands that change the groups with BusyBox, which has no `usermod`.
    pub fn busybox_commands(&self, user: &str) -> Vec<Command> {
        let command = |program: &str, group: &String| Command::new(program).args([user, group]);
        let added = self.wanted.difference(&self.existing).map(|group| command("addgroup", group));
        let removed = self.existing.difference(&self.wanted).filter(|_| !self.appends);
        added.chain(removed.map(|group| command("delgroup", group))).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_change_without_usermod() {
        let groups = |names: &[&str]| -> BTreeSet<String> {
            names.iter().map(|name| (*name).to_owned()).collect()
        };
        let lines = |appends: bool| {
            let (existing, wanted) = (groups(&["adm", "www"]), groups(&["docker", "www"]));
            let change = GroupChange { existing, wanted, appends };
            let commands = change.busybox_commands("joe");
            commands.iter().map(Command::line).collect::<Vec<_>>()
        };
        assert_eq!(lines(true), ["addgroup joe docker"]);
        assert_eq!(lines(false), ["addgroup joe docker", "delgroup joe adm"]);
    }
}
