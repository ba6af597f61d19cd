use crate::error::Result;
use crate::system::group_name;
use crate::{Argument, Arguments, Command, Module, ModuleError, Outcome, System};

/// Creates, changes or deletes a user group.
pub struct Group;

impl Module for Group {
    fn names(&self) -> &'static [&'static str] {
        &["group"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[&[
            Argument::text("name").required(),
            Argument::text("state").default("present").one_of(&["present", "absent"]),
            Argument::text("gid"),
            Argument::flag("system"),
            Argument::flag("local"),
            Argument::flag("force"),
            Argument::flag("non_unique"),
            Argument::text("gid_min"),
            Argument::text("gid_max"),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let name = arguments.value("name");
        let state = arguments.value("state");
        let is_local = arguments.flag("local");
        if is_local {
            check_local(&name, arguments)?;
        }
        let find = |system: &System| match is_local {
            true => system.local_group_id(&name),
            false => system.group_id(&name),
        };
        let existing = find(system);
        let command = match (state.as_str(), existing) {
            ("absent", Some(_)) => Some(delete_command(&name, arguments, system)),
            ("present", None) => Some(create_command(&name, arguments, system)),
            ("present", Some(existing)) => {
                let gid = arguments.text("gid").filter(|gid| *gid != existing.to_string());
                let shared = arguments.flag("non_unique").then_some("-o");
                gid.map(|gid| {
                    let command = program("groupmod", arguments, system);
                    command.args(["-g", &gid]).args(shared).args([&name])
                })
            }
            _ => None,
        };
        if let Some(command) = &command {
            // If the program is missing, suggest the package `shadow`: BusyBox has no `groupmod`.
            system.run_change(command).map_err(|error| error.with_package("shadow"))?;
        }
        let mut outcome = Outcome::new(command.is_some()).with("name", name.clone());
        outcome = outcome.with("state", state.clone());
        if let Some(gid) = find(system) {
            outcome = outcome.with("gid", gid).with("system", arguments.flag("system"));
        }
        Ok(outcome)
    }
}

/// For `local`: rejects arguments that libuser does not support, and a GID that belongs to another group.
fn check_local(name: &str, arguments: &Arguments) -> Result<()> {
    if let Some(limit) = ["gid_min", "gid_max"].iter().find(|limit| arguments.has(limit)) {
        return Err(ModuleError::new(format!("'{limit}' can not be used with 'local'")));
    }
    let gid = arguments.text("gid").filter(|_| arguments.value("state") == "present");
    let gid = gid.and_then(|gid| gid.parse::<u32>().ok());
    match gid.and_then(|gid| Some((gid, group_name(gid)?))) {
        Some((gid, other)) if other != name => {
            Err(ModuleError::new(format!("GID '{gid}' already exists with group '{other}'")))
        }
        _ => Ok(()),
    }
}

/// A shadow-utils command or, with `local`, its libuser equivalent (`lgroupadd` for `groupadd`). Without libuser, falls
/// back to shadow-utils, which also edits `/etc/group` but rejects names that exist in a directory service.
fn program(name: &str, arguments: &Arguments, system: &System) -> Command {
    let local_name = format!("l{name}");
    let is_local = arguments.flag("local") && system.which(&local_name).is_some();
    Command::new(if is_local { &local_name } else { name })
}

/// The command that deletes the group.
fn delete_command(name: &str, arguments: &Arguments, system: &System) -> Command {
    match system.which("groupdel") {
        Some(_) => {
            let force = arguments.flag("force").then_some("-f");
            program("groupdel", arguments, system).args(force).args([name])
        }
        None => Command::new("delgroup").args([name]),
    }
}

/// The command that creates the group: `groupadd` of the shadow package, or `addgroup` of BusyBox.
fn create_command(name: &str, arguments: &Arguments, system: &System) -> Command {
    let gid = arguments.text("gid");
    let gid_args = gid.iter().flat_map(|gid| ["-g", gid]);
    if system.which("groupadd").is_none() {
        let system_option = arguments.flag("system").then_some("-S");
        return Command::new("addgroup").args(gid_args).args(system_option).args([name]);
    }
    let limits = ["GID_MIN", "GID_MAX"].into_iter().filter_map(|limit| {
        arguments.text(&limit.to_lowercase()).map(|value| format!("{limit}={value}"))
    });
    program("groupadd", arguments, system)
        .args(gid_args)
        .args(arguments.flag("non_unique").then_some("-o"))
        .args(arguments.flag("system").then_some("-r"))
        .args(limits.flat_map(|limit| ["-K".to_owned(), limit]))
        .args([name])
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use std::fs;
    use std::os::unix::fs::PermissionsExt as _;

    #[test]
    fn local_group_is_created_even_if_a_directory_service_has_the_name() {
        let folder = tempfile::tempdir().unwrap();
        let getent = folder.path().join("getent");
        fs::write(&getent, "#!/bin/sh\necho directory-group:x:7000:\n").unwrap();
        fs::set_permissions(&getent, fs::Permissions::from_mode(0o755)).unwrap();
        let mut system = System::new().unwrap();
        system.check = true;
        system.environment = vec![("PATH".to_owned(), folder.path().display().to_string())];
        for is_local in [false, true] {
            let raw_arguments = json!({ "name": "directory-group", "local": is_local });
            let arguments =
                Arguments::new(&Group, raw_arguments.as_object().cloned().unwrap(), "/");
            let outcome = Group.run(&arguments.unwrap(), &mut system).unwrap();
            assert_eq!(outcome.changed, is_local, "{outcome:?}");
        }
    }
}
