use super::lvm::table;
use crate::error::Result;
use crate::{Argument, Arguments, Command, Module, ModuleError, Outcome, System, split_words};
use std::collections::BTreeSet;

/// Manages an LVM volume group.
pub struct Lvg;

impl Module for Lvg {
    fn names(&self) -> &'static [&'static str] {
        &["lvg"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const STATES: &[&str] = &["absent", "active", "inactive", "present"];
        const ALL: &[&[Argument]] = &[&[
            Argument::text("vg").required(),
            Argument::list("pvs"),
            Argument::text("pesize").default("4"),
            Argument::text("pv_options").default(""),
            Argument::text("vg_options").default(""),
            Argument::flag("pvresize"),
            Argument::text("state").default("present").one_of(STATES),
            Argument::flag("force"),
            Argument::flag("remove_extra_pvs").default("yes"),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let name = arguments.value("vg");
        let state = arguments.value("state");
        let columns = ["--noheadings", "-o", "vg_name,pv_count,lv_count", "--separator", ";"];
        let groups = table(Command::new("vgs").args(columns), system)?.unwrap_or_default();
        let group = groups.into_iter().find(|row| row.first() == Some(&name));
        if state == "absent" {
            let Some(group) = group else { return Ok(Outcome::new(false)) };
            let is_empty = group.get(2).is_some_and(|count| count == "0");
            if !is_empty && !arguments.flag("force") {
                let message =
                    format!("Refuse to remove non-empty volume group {name} without force=true");
                return Err(ModuleError::new(message));
            }
            system.run_change(&Command::new("vgremove").args(["--force", &name]))?;
            return Ok(Outcome::new(true));
        }
        let mut devices = Vec::new();
        for device in arguments.list("pvs") {
            let resolved_path = std::fs::canonicalize(&device);
            let missing = |_| ModuleError::new(format!("Device {device} not found."));
            devices.push(resolved_path.map_err(missing)?.display().to_string());
        }
        let mut changed = match (&group, devices.is_empty()) {
            (None, true) => return Err(ModuleError::new("No physical volumes given.")),
            (None, false) => create(&name, &devices, arguments, system)?,
            (Some(_), true) => false,
            (Some(_), false) => set_devices(&name, &devices, arguments, system)?,
        };
        if matches!(state.as_str(), "active" | "inactive") {
            changed |= set_active(&name, state == "active", system)?;
        }
        Ok(Outcome::new(changed))
    }
}

fn create_physical_volumes(
    devices: &[String],
    arguments: &Arguments,
    system: &System,
) -> Result<()> {
    let options = split_words(&arguments.value("pv_options"))?;
    for device in devices {
        system.run_change(&Command::new("pvcreate").args(&options).args(["-f", device]))?;
    }
    Ok(())
}

fn create(name: &str, devices: &[String], arguments: &Arguments, system: &System) -> Result<bool> {
    create_physical_volumes(devices, arguments, system)?;
    let options = split_words(&arguments.value("vg_options"))?;
    let size = arguments.value("pesize");
    let command = Command::new("vgcreate").args(options).args(["-s", &size, name]).args(devices);
    system.run_change(&command)?;
    Ok(true)
}

/// Adds missing devices to a group, and removes others if `remove_extra_pvs` is set.
fn set_devices(
    name: &str,
    devices: &[String],
    arguments: &Arguments,
    system: &System,
) -> Result<bool> {
    let columns = ["--noheadings", "-o", "pv_name,vg_name", "--separator", ";"];
    let volumes = table(Command::new("pvs").args(columns), system)?.unwrap_or_default();
    let mut existing = BTreeSet::new();
    for volume in &volumes {
        let [device, group] = &volume[..] else { continue };
        // Resolve symlinks, since LVM prints names such as `/dev/mapper/data`.
        let resolved_path = std::fs::canonicalize(device);
        let device =
            resolved_path.map_or_else(|_| device.clone(), |path| path.display().to_string());
        if group == name {
            existing.insert(device);
        } else if devices.contains(&device) && !group.is_empty() {
            let message = format!("{device} is already in {group} volume group.");
            return Err(ModuleError::new(message));
        }
    }
    let wanted: BTreeSet<String> = devices.iter().cloned().collect();
    let added: Vec<String> = wanted.difference(&existing).cloned().collect();
    let removed: Vec<String> = existing.difference(&wanted).cloned().collect();
    let removed = if arguments.flag("remove_extra_pvs") { removed } else { Vec::new() };
    if !added.is_empty() {
        create_physical_volumes(&added, arguments, system)?;
        system.run_change(&Command::new("vgextend").args([name]).args(&added))?;
    }
    if !removed.is_empty() {
        let command = Command::new("vgreduce").args(["--force", name]).args(&removed);
        system.run_change(&command)?;
    }
    let mut changed = !added.is_empty() || !removed.is_empty();
    if arguments.flag("pvresize") {
        for device in existing.intersection(&wanted) {
            changed |= resize(device, system)?;
        }
    }
    Ok(changed)
}

/// Resizes a physical volume if its device has more than one extent of unused space.
fn resize(device: &str, system: &System) -> Result<bool> {
    let columns = "dev_size,pv_size,pe_start,vg_extent_size";
    let query =
        ["--noheadings", "--nosuffix", "--units", "b", "--separator", ";", "-o", columns, device];
    let rows = table(Command::new("pvs").args(query), system)?.unwrap_or_default();
    let sizes: Vec<u64> = rows.iter().flatten().filter_map(|size| size.parse().ok()).collect();
    let [device_size, size, start, extent] = sizes[..] else {
        return Err(ModuleError::new(format!("the size of {device} cannot be read")));
    };
    let has_room = device_size.saturating_sub(start).saturating_sub(size) > extent;
    if has_room {
        system.run_change(&Command::new("pvresize").args([device]))?;
    }
    Ok(has_room)
}

/// Activates or deactivates the logical volumes of a group.
fn set_active(name: &str, is_wanted: bool, system: &System) -> Result<bool> {
    let query = ["--noheadings", "-o", "lv_active", name];
    let rows = table(Command::new("lvs").args(query), system)?.unwrap_or_default();
    let is_active = |row: &Vec<String>| row.iter().any(|word| word == "active");
    let changed = rows.iter().any(|row| is_active(row) != is_wanted);
    if changed {
        let option = if is_wanted { "y" } else { "n" };
        system.run_change(&Command::new("vgchange").args(["--activate", option, name]))?;
    }
    Ok(changed)
}
