use super::Module;
use crate::fields::{Fields, wrong_type};
use crate::host::HostReader;
use crate::{Action, CloudInitError, Command, Result};
use mesoform_plan::{ChangeKind, ResourceKind};
use std::path::Path;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(300);

/// Grows partitions to fill their disks. cloud-init does this by default; this implementation does
/// so only if the document requests it.
struct Growpart {
    /// If set, a missing `growpart` program is an error instead of a note.
    is_required: bool,
    devices: Vec<String>,
    /// Ignore `/etc/growroot-disabled`.
    ignore_disabled: bool,
}

pub fn read(fields: &mut Fields<'_>) -> Option<Box<dyn Module>> {
    let node = fields.node("growpart")?;
    let mut section = Fields::of(node, "growpart", fields.errors)?;
    let mode = section.node("mode");
    let word = mode.and_then(|node| node.scalar_text()).unwrap_or_else(|| "auto".to_owned());
    let devices = section.texts("devices").unwrap_or_else(|| vec!["/".to_owned()]);
    let ignore_disabled = section.flag("ignore_growroot_disabled").unwrap_or(false);
    section.finish();
    let is_required = match word.as_str() {
        "auto" => false,
        "growpart" => true,
        "off" | "False" | "false" => return None,
        _ => {
            wrong_type(fields.errors, mode?, "growpart: mode", "auto, growpart or off");
            return None;
        }
    };
    Some(Box::new(Growpart { is_required, devices, ignore_disabled }))
}

impl Module for Growpart {
    fn name(&self) -> &'static str {
        "growpart"
    }

    fn actions(&self, reader: &dyn HostReader) -> Result<Vec<Action>> {
        let note = |text: String| Ok(vec![Action::Note(text)]);
        if !self.ignore_disabled && reader.exists(Path::new("/etc/growroot-disabled")) {
            return note("growpart: disabled by /etc/growroot-disabled".to_owned());
        }
        if reader.which("growpart").is_none() {
            let remedy = "install cloud-guest-utils (or cloud-utils-growpart)";
            return match self.is_required {
                true => Err(CloudInitError::host(
                    "growpart",
                    "it is not installed on this host",
                    remedy,
                )),
                false => note(format!(
                    "growpart is not installed on this host, so no partition grows; {remedy}"
                )),
            };
        }
        let action_for = |device: &String| match partition(reader, device) {
            Err(cause) => Some(Action::Note(format!("growpart: {device} is skipped: {cause}"))),
            Ok(location) => has_space(reader, &location).then(|| grow(&location)),
        };
        Ok(self.devices.iter().filter_map(action_for).collect())
    }
}

/// Whether a partition can grow. `device` is its path, or the folder where it is mounted.
pub fn can_grow(reader: &dyn HostReader, device: &str) -> bool {
    partition(reader, device).is_ok_and(|location| has_space(reader, &location))
}

fn has_space(reader: &dyn HostReader, (disk, number): &(String, String)) -> bool {
    // The exit code is 0 if the partition can grow.
    reader.query("growpart", &["--dry-run", disk, number]).is_some()
}

fn grow((disk, number): &(String, String)) -> Action {
    let command =
        Command::new(ChangeKind::Update, ResourceKind::Partition, format!("{disk} {number}"));
    Action::Run(
        command
            .with_reason("fills its disk")
            .program("growpart", &[disk, number])
            .with_timeout(TIMEOUT),
    )
}

/// Disk and number of a partition. `device` is its path, or the folder where it is mounted.
fn partition(reader: &dyn HostReader, device: &str) -> Result<(String, String), String> {
    let device = match device.starts_with("/dev/") {
        true => device.to_owned(),
        false => {
            let output = reader
                .query("findmnt", &["--noheadings", "--nofsroot", "--output", "SOURCE", device]);
            output.ok_or("nothing is mounted there")?.trim().to_owned()
        }
    };
    let canonical_path = reader
        .canonicalize(Path::new(&device))
        .ok_or_else(|| format!("{device} does not exist"))?;
    let name = canonical_path.file_name().unwrap_or_default().to_owned();
    let block = Path::new("/sys/class/block").join(name);
    let number = reader.text(&block.join("partition")).ok().flatten();
    let number = number.ok_or_else(|| format!("{device} is not a partition"))?.trim().to_owned();
    let disk =
        reader.canonicalize(&block).and_then(|path| Some(path.parent()?.file_name()?.to_owned()));
    let disk = disk.ok_or("its disk is unknown")?;
    Ok((Path::new("/dev").join(disk).display().to_string(), number))
}
