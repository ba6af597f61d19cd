use super::swap::Swap;
use super::{Distro, Module, devices};
use crate::document_error::ErrorCollector;
use crate::fields::{Fields, items, wrong_type};
use crate::host::{HostReader, PathKind};
use crate::yaml::{Node, Value};
use crate::{Action, Command, FileAction, Owner, Result};
use mesoform_hostfiles::{Mount, unescape_mount_field};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

const FSTAB: &str = "/etc/fstab";
/// Marks the fstab lines that a document has added. The next document replaces them.
const MARKER: &str = "comment=cloudconfig";
/// Time limit for `mount` and related commands. A file system check may be slow.
const TIMEOUT: Duration = Duration::from_secs(600);

/// The fields of a line in fstab: device, folder, type, options, dump and pass. Missing fields get defaults.
type FstabFields = Vec<Option<String>>;

struct Mounts {
    lines: Vec<FstabFields>,
    defaults: Option<FstabFields>,
    aliases: BTreeMap<String, String>,
    swap: Option<Swap>,
}

pub fn read(fields: &mut Fields<'_>) -> Option<Box<dyn Module>> {
    let defaults = fields.node("mount_default_fields").and_then(|node| {
        let line = read_line(node, "mount_default_fields", fields.errors);
        let is_complete = line.len() == 6;
        if !is_complete {
            fields.errors.add(
                node.line,
                "mount_default_fields must have 6 fields",
                "use null for empty fields",
            );
        }
        is_complete.then_some(line)
    });
    let swap = Swap::read(fields);
    let aliases = devices::aliases(fields);
    let mut lines = Vec::new();
    if let Some(node) = fields.node("mounts") {
        for (number, item) in items(node, "mounts", fields.errors).iter().enumerate() {
            let line = read_line(item, &format!("mounts[{number}]"), fields.errors);
            if !(1..=6).contains(&line.len()) || line[0].is_none() {
                let cause = format!("mounts[{number}] is not a valid fstab entry");
                fields.errors.add(
                    item.line,
                    cause,
                    "write [device, folder, type, options, \"0\", \"2\"]",
                );
            } else {
                lines.push(line);
            }
        }
    }
    let has_default_mounts = ["ephemeral0", "swap"].iter().any(|name| aliases.contains_key(*name));
    if lines.is_empty() && swap.is_none() && !has_default_mounts {
        return None;
    }
    Some(Box::new(Mounts { lines, defaults, aliases, swap }))
}

fn read_line(node: &Node, location: &str, errors: &ErrorCollector) -> FstabFields {
    let mut line = FstabFields::new();
    for item in items(node, location, errors) {
        let word = match item.value {
            Value::Null => None,
            _ => item.scalar_text(),
        };
        let is_invalid =
            word.as_ref().is_some_and(|w| w.is_empty() || w.contains(char::is_whitespace));
        if is_invalid || (word.is_none() && item.value != Value::Null) {
            wrong_type(errors, item, location, "a list of words without spaces");
        }
        line.push(word);
    }
    line
}

impl Module for Mounts {
    fn name(&self) -> &'static str {
        "mounts"
    }

    fn actions(&self, reader: &dyn HostReader) -> Result<Vec<Action>> {
        let old = reader.text(Path::new(FSTAB))?.unwrap_or_default();
        let has_systemd = Distro::of(reader)?.has_systemd;
        let mut lines = self.complete_lines(reader, &old, has_systemd);
        let mut actions = Vec::new();
        if let Some(swap) = &self.swap {
            let (swap_actions, exists) = swap.actions(reader, &old)?;
            actions.extend(swap_actions);
            let file = swap.file.display().to_string();
            let line = [&file, "none", "swap", "sw", "0", "0"].map(str::to_owned).to_vec();
            lines.extend(exists.then_some(line));
        }
        if lines.is_empty() {
            return Ok(actions);
        }
        for folder in lines.iter().map(|line| line[1].as_str()).filter(|f| f.starts_with('/')) {
            let kind = reader.status(Path::new(folder))?.map(|status| status.kind);
            let owner = Owner::root();
            actions.push(match kind {
                None | Some(PathKind::Folder) => {
                    Action::Folder { path: folder.into(), mode: 0o755, owner, keep_existing: true }
                }
                Some(PathKind::Link(_)) if reader.exists(Path::new(folder)) => continue,
                _ => Action::Note(format!(
                    "{folder} is not a folder, so nothing can be mounted there"
                )),
            });
        }
        actions.push(Action::File(FileAction::new(FSTAB, fstab(&old, &lines))));
        let mut run = |program: &str, args: &[&str]| {
            let command = Command::after_changes(program, args);
            actions.push(Action::Run(command.with_timeout(TIMEOUT)));
        };
        if lines.iter().any(|line| line[2] == "swap") {
            run("swapon", &["-a"]);
        }
        if has_systemd {
            run("systemctl", &["daemon-reload"]);
        }
        run("mount", &["-a"]);
        Ok(actions)
    }
}

impl Mounts {
    /// The document's mounts, filled up to six fields with defaults. A device that does not exist keeps the
    /// name that the document gives it.
    fn complete_lines(
        &self,
        reader: &dyn HostReader,
        old: &str,
        has_systemd: bool,
    ) -> Vec<Vec<String>> {
        // cloud-init's default options also contain a dependency on its own systemd unit. That
        // dependency is omitted, since mesoform does not install the unit.
        let options = if has_systemd { "defaults,nofail,_netdev" } else { "defaults,nobootwait" };
        let default_fields = [None, None, Some("auto"), Some(options), Some("0"), Some("2")];
        let default_fields: FstabFields =
            default_fields.iter().map(|field| field.map(str::to_owned)).collect();
        let defaults = self.defaults.as_ref().unwrap_or(&default_fields);
        let other_lines = old.lines().filter(|line| !line.contains(MARKER));
        let others: Vec<Mount> = other_lines.filter_map(Mount::from_fstab_line).collect();
        let has_entry =
            |name: &str| others.iter().any(|other| other.source == unescape_mount_field(name));
        let mut lines: Vec<FstabFields> = Vec::new();
        let mut requested_devices = BTreeSet::new();
        for line in &self.lines {
            let name = line[0].clone().unwrap_or_default();
            let device = devices::device_path(reader, &name, &self.aliases).unwrap_or(name);
            if has_entry(&device) {
                continue;
            }
            requested_devices.insert(device.clone());
            let mut complete: FstabFields = vec![Some(device)];
            for (number, default) in defaults.iter().enumerate().skip(1) {
                complete.push(line.get(number).cloned().flatten().or_else(|| default.clone()));
            }
            // An entry without a mount point removes earlier entries for the same device.
            if complete[1].is_none() {
                lines.retain(|before| before[0] != complete[0]);
                continue;
            }
            lines.push(complete);
        }
        lines.extend(self.default_mounts(reader, defaults).filter(|line| {
            let name = line[0].as_deref().unwrap_or_default();
            !has_entry(name) && !requested_devices.contains(name)
        }));
        let text = |line: FstabFields| line.into_iter().map(Option::unwrap_or_default).collect();
        lines.into_iter().map(text).collect()
    }

    /// Default mounts of cloud-init, for disks with the names that cloud providers use.
    fn default_mounts(
        &self,
        reader: &dyn HostReader,
        defaults: &FstabFields,
    ) -> impl Iterator<Item = FstabFields> {
        let options = defaults.get(3).cloned().flatten().unwrap_or_default();
        let default_entries = [
            ("ephemeral0", ["/mnt", "auto", &options, "0", "2"]),
            ("swap", ["none", "swap", "sw", "0", "0"]),
        ];
        let lines = default_entries.map(|(name, rest)| {
            // Without a cloud provider's metadata, only `device_aliases` maps these names to disks.
            self.aliases.get(name)?;
            let device = devices::device_path(reader, name, &self.aliases)?;
            let rest = rest.iter().map(|field| Some((*field).to_owned()));
            Some(std::iter::once(Some(device)).chain(rest).collect())
        });
        lines.into_iter().flatten()
    }
}

fn fstab(old: &str, lines: &[Vec<String>]) -> String {
    let kept = old.lines().filter(|line| !line.contains(MARKER)).map(str::to_owned);
    let new_lines = lines.iter().map(|line| {
        let mut line = line.clone();
        line[3] = format!("{},{MARKER}", line[3]);
        line.join("\t")
    });
    kept.chain(new_lines).map(|line| line + "\n").collect()
}
