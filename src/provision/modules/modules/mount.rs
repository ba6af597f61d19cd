use crate::error::Result;
use crate::system::{Attributes, file_id};
use crate::{Argument, Arguments, Command, Module, ModuleError, Outcome, Rule, System, text_of};
use mesoform_hostfiles::{self as hostfiles, escape_mount_field};
use mesoform_value::text::to_bytes;
use serde_json::{Map, Value};
use std::path::Path;

/// Manages an entry in `/etc/fstab`, and mounts or unmounts its file system.
pub struct Mount;

impl Module for Mount {
    fn names(&self) -> &'static [&'static str] {
        &["mount"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const STATES: &[&str] = &[
            "absent",
            "absent_from_fstab",
            "ephemeral",
            "mounted",
            "present",
            "remounted",
            "unmounted",
        ];
        const ALL: &[&[Argument]] = &[&[
            Argument::path("path").aliases(&["name"]).required(),
            Argument::text("state").one_of(STATES).required(),
            Argument::text("src"),
            Argument::text("fstype"),
            Argument::text("opts").default("defaults"),
            Argument::flag("opts_no_log"),
            Argument::text("dump").default("0"),
            Argument::text("passno").default("0"),
            Argument::path("fstab").default("/etc/fstab"),
            Argument::flag("boot").default("yes"),
            Argument::flag("backup"),
        ]];
        ALL
    }

    fn rules(&self) -> &'static [Rule] {
        &[
            Rule::RequiredIf("state", "mounted", &["src", "fstype"]),
            Rule::RequiredIf("state", "present", &["src", "fstype"]),
            Rule::RequiredIf("state", "ephemeral", &["src", "fstype"]),
        ]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let options = arguments.any("opts").map(text_of).filter(|options| !options.is_empty());
        let result = Self::apply(arguments, system);
        let Some(secret) = options.filter(|_| arguments.flag("opts_no_log")) else { return result };
        let hide = |fields| without_secret(fields, &secret);
        match result {
            Ok(Outcome { changed, fields, diffs }) => {
                Ok(Outcome { changed, fields: hide(fields), diffs })
            }
            Err(ModuleError::Failed { message, fields }) => {
                let message = message.replace(&secret, "********");
                Err(ModuleError::Failed { message, fields: hide(fields) })
            }
            Err(other) => Err(other),
        }
    }
}

/// Redacts a secret in the fields of a result, as Ansible does.
fn without_secret(mut fields: Map<String, Value>, secret: &str) -> Map<String, Value> {
    for field in fields.values_mut() {
        match field {
            Value::String(text) if *text == secret => {
                *text = "VALUE_SPECIFIED_IN_NO_LOG_PARAMETER".to_owned();
            }
            Value::String(text) => *text = text.replace(secret, "********"),
            _ => {}
        }
    }
    fields
}

impl Mount {
    fn apply(arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let mount_point = arguments.value("path");
        // Expand only values that look like paths: the mount point of swap space is `none`.
        let mount_point = if mount_point.contains(['/', '~', '$']) {
            expanded_path(arguments)?
        } else {
            mount_point
        };
        let entry = Entry::new(&mount_point, arguments);
        let fstab = Fstab {
            path: system.real_path(&arguments.required_path("fstab")?)?,
            keeps_backup: arguments.flag("backup"),
        };
        let state = arguments.value("state");
        let is_wanted = matches!(state.as_str(), "present" | "mounted");
        let (changed, backup) = match state.as_str() {
            "present" | "absent_from_fstab" => fstab.update(&entry, is_wanted, system)?,
            "mounted" => add_and_mount(&entry, &fstab, system)?,
            "ephemeral" => (mount_ephemeral(&entry, system)?, None),
            "remounted" => {
                match arguments.value("opts").as_str() {
                    "defaults" => fstab.apply(&mount_point, system)?,
                    options => remount(Command::new("mount"), &mount_point, options, system)?,
                }
                (true, None)
            }
            // `absent` or `unmounted`.
            state => {
                let (is_fstab_changed, backup) = match state {
                    "absent" => fstab.update(&entry, is_wanted, system)?,
                    _ => (false, None),
                };
                // As in Ansible, `absent` leaves a mount point alone that had no entry.
                let is_mounted = (is_fstab_changed || state == "unmounted")
                    && mounted_source(&mount_point).is_some();
                if is_mounted {
                    system.run_change(&Command::new("umount").args([&mount_point]))?;
                }
                // A folder that is not empty is kept.
                if is_fstab_changed && !system.check {
                    drop(std::fs::remove_dir(&mount_point));
                }
                (is_fstab_changed || is_mounted, backup)
            }
        };
        let result_field =
            |name: &str| arguments.text(name).map(|value| (name.to_owned(), value.into()));
        let mut outcome = Outcome::new(changed)
            .with("name", mount_point)
            .with("opts", entry.options)
            .with("dump", entry.dump)
            .with("passno", entry.passno)
            .with("fstab", arguments.value("fstab"))
            .with("boot", if arguments.flag("boot") { "yes" } else { "no" })
            .with("backup_file", backup.unwrap_or_default());
        outcome.fields.extend(["src", "fstype"].into_iter().filter_map(result_field));
        Ok(outcome)
    }
}

fn expanded_path(arguments: &Arguments) -> Result<String> {
    Ok(arguments.required_path("path")?.display().to_string())
}

/// A line of `/etc/fstab`.
struct Entry {
    source: String,
    mount_point: String,
    kind: String,
    options: String,
    dump: String,
    passno: String,
}

impl Entry {
    fn new(mount_point: &str, arguments: &Arguments) -> Self {
        let mut options = arguments.value("opts");
        if !arguments.flag("boot") && !options.split(',').any(|option| option == "noauto") {
            options.push_str(",noauto");
        }
        Self {
            source: arguments.value("src"),
            mount_point: mount_point.to_owned(),
            kind: arguments.value("fstype"),
            options,
            dump: arguments.value("dump"),
            passno: arguments.value("passno"),
        }
    }

    fn fields(&self) -> [String; 6] {
        let all =
            [&self.source, &self.mount_point, &self.kind, &self.options, &self.dump, &self.passno];
        all.map(|field| escape_mount_field(field))
    }

    /// Whether this is a bind mount, and its mount point does not show its source. A remount would keep the old one.
    fn binds_another_folder(&self) -> bool {
        let id = |path: &str| std::fs::metadata(path).ok().map(|found| file_id(&found));
        self.options.split(',').any(|option| matches!(option, "bind" | "rbind"))
            && id(&self.source) != id(&self.mount_point)
    }

    /// Whether a line is for the same mount point. Swap entries share a mount point, so their source must match too.
    fn is_for(&self, line: &str) -> bool {
        hostfiles::Mount::from_fstab_line(line).is_some_and(|other| {
            Path::new(&other.mount_point) == Path::new(&self.mount_point)
                && (other.kind != "swap" || self.source.is_empty() || other.source == self.source)
        })
    }
}

/// The file `/etc/fstab`, or the one that the task names.
struct Fstab {
    path: std::path::PathBuf,
    keeps_backup: bool,
}

impl Fstab {
    /// A `mount` command that reads this fstab file.
    fn mount_command(&self) -> Command {
        let is_default_path = self.path == Path::new("/etc/fstab");
        let option = (!is_default_path).then(|| ["-T".to_owned(), self.path.display().to_string()]);
        Command::new("mount").args(option.into_iter().flatten())
    }

    /// Remounts a file system with its options from this fstab file.
    fn apply(&self, mount_point: &str, system: &System) -> Result<()> {
        remount(self.mount_command(), mount_point, "defaults", system).or_else(|error| {
            let is_in_memory = |it: &hostfiles::Mount| {
                it.mount_point == mount_point && matches!(&*it.kind, "tmpfs" | "ramfs")
            };
            match hostfiles::Mount::current().iter().any(is_in_memory) {
                true => Err(error),
                // Some options cannot change while the file system is mounted, such as the version of NFS.
                false => self.mount_again(mount_point, system),
            }
        })
    }

    fn mount_again(&self, mount_point: &str, system: &System) -> Result<()> {
        system.run_change(&Command::new("umount").args([mount_point]))?;
        system.run_change(&self.mount_command().args([mount_point])).map(drop)
    }

    /// Writes the line of an entry, or removes it if it is not wanted. Returns whether the file has
    /// changed, and the path of its backup.
    fn update(
        &self,
        entry: &Entry,
        is_wanted: bool,
        system: &mut System,
    ) -> Result<(bool, Option<String>)> {
        let old = system.read_text(&self.path)?.unwrap_or_default();
        let text = edited(&old, entry, is_wanted);
        if text.lines().eq(old.lines()) {
            return Ok((false, None));
        }
        let plain = Attributes::default();
        let write_result =
            system.write_with_backup(&self.path, &to_bytes(&text), &plain, self.keeps_backup)?;
        Ok((write_result.changed, write_result.backup.map(|path| path.display().to_string())))
    }
}

fn edited(text: &str, entry: &Entry, is_wanted: bool) -> String {
    let mut lines = Vec::new();
    let mut is_missing = is_wanted;
    for existing in text.lines() {
        if !entry.is_for(existing) {
            lines.push(existing.to_owned());
        } else if is_missing {
            let fields = entry.fields();
            // Paths are equal with and without a slash at their end. A comment may follow the fields.
            let is_same = existing
                .split_whitespace()
                .take(fields.len())
                .map(Path::new)
                .eq(fields.iter().map(Path::new));
            lines.push(if is_same { existing.to_owned() } else { fields.join(" ") });
            is_missing = false;
        }
    }
    lines.extend(is_missing.then(|| entry.fields().join(" ")));
    lines.iter().map(|line| format!("{line}\n")).collect()
}

/// The device or other source that is mounted at a path.
fn mounted_source(mount_point: &str) -> Option<String> {
    let mut mounts = hostfiles::Mount::current().into_iter();
    mounts.rfind(|mount| mount.mount_point == mount_point).map(|mount| mount.source)
}

/// Changes the options of a mounted file system. `defaults` means the options in fstab or, if the mount point has no
/// entry there, the current options.
fn remount(mount: Command, mount_point: &str, options: &str, system: &System) -> Result<()> {
    let options = match options {
        "defaults" => "remount".to_owned(),
        options => format!("remount,{options}"),
    };
    system.run_change(&mount.args(["-o", &options, mount_point])).map(drop)
}

/// Adds the entry to `/etc/fstab`, and mounts it. Returns whether something has changed, and the backup of the file.
fn add_and_mount(
    entry: &Entry,
    fstab: &Fstab,
    system: &mut System,
) -> Result<(bool, Option<String>)> {
    let old = system.read(&fstab.path)?;
    let is_wanted = true;
    let (is_fstab_changed, backup) = fstab.update(entry, is_wanted, system)?;
    let is_folder_new =
        system.make_folders(Path::new(&entry.mount_point), &Attributes::default())?;
    let is_mounted = mounted_source(&entry.mount_point).is_some();
    let mount_result = match is_mounted {
        false => system.run_change(&fstab.mount_command().args([&entry.mount_point])).map(drop),
        true if is_fstab_changed && entry.binds_another_folder() => {
            fstab.mount_again(&entry.mount_point, system)
        }
        true if is_fstab_changed => fstab.apply(&entry.mount_point, system),
        true => Ok(()),
    };
    if mount_result.is_err() {
        // Restore the old fstab, since an entry that cannot be mounted would stop the next boot.
        match old {
            Some(old) => drop(system.write(&fstab.path, &old, &Attributes::default())?),
            None => system.remove(&fstab.path)?,
        }
        if is_mounted && mounted_source(&entry.mount_point).is_none() {
            system.run_change(&fstab.mount_command().args([&entry.mount_point]))?;
        }
    }
    mount_result?;
    Ok((is_fstab_changed || is_folder_new || !is_mounted, backup))
}

/// Mounts the file system without an entry in `/etc/fstab`. As in Ansible, this always counts as a change.
fn mount_ephemeral(entry: &Entry, system: &mut System) -> Result<bool> {
    let mount_point = &entry.mount_point;
    match mounted_source(mount_point) {
        Some(source) if source == entry.source => {
            remount(Command::new("mount"), mount_point, &entry.options, system)?;
        }
        Some(_) => {
            let message = "Ephemeral mount point is already mounted with a different source than the specified one. \
                           Failing in order to prevent an unwanted unmount or override operation.";
            return Err(ModuleError::new(message));
        }
        None => {
            system.make_folders(Path::new(mount_point), &Attributes::default())?;
            let (kind, options) = (&entry.kind, &entry.options);
            let args = ["-t", kind, "-o", options, &entry.source, mount_point];
            system.run_change(&Command::new("mount").args(args))?;
        }
    }
    Ok(true)
}
