use super::layout::{Layout, TableKind};
use super::{DeferredStep, disk};
use crate::fields::Fields;
use crate::host::HostReader;
use crate::{Action, CloudInitError, Command, Result};
use mesoform_plan::{ChangeKind, ResourceKind};
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(300);

/// A partition table to create.
#[derive(Debug, Clone, PartialEq)]
pub struct Table {
    pub disk: String,
    /// Whether the document allows replacing existing data on the disk.
    pub overwrite: bool,
    kind: TableKind,
    layout: Layout,
}

impl Table {
    /// Reads an entry of `disk_setup`. Returns `None` if `disk` is `None` or the entry requests no
    /// layout.
    pub fn read(fields: &mut Fields<'_>, disk: Option<String>) -> Option<Self> {
        let kind = match fields.text("table_type").as_deref() {
            None | Some("mbr") => TableKind::Mbr,
            Some("gpt") => TableKind::Gpt,
            Some(other) => {
                let cause = format!("{} {other:?} is unknown", fields.location_of("table_type"));
                fields.errors.add(fields.line, cause, "use mbr or gpt");
                TableKind::Gpt
            }
        };
        let overwrite = fields.flag("overwrite").unwrap_or(false);
        let layout = Layout::read(fields, kind)?;
        Some(Self { disk: disk?, overwrite, kind, layout })
    }

    /// Whether the disk has to be changed.
    ///
    /// # Errors
    /// The state of the disk cannot be read, or the change is not possible.
    pub fn needs_changes(&self, reader: &dyn HostReader) -> Result<bool> {
        Ok(self.actions(reader, true)?.iter().any(|action| matches!(action, Action::Run(_))))
    }

    /// Types of the existing partitions.
    fn existing_types(&self, reader: &dyn HostReader, disk: &str) -> Vec<String> {
        if self.kind == TableKind::Gpt {
            let output = reader.query("sgdisk", &["-p", disk]).unwrap_or_default();
            let lines =
                output.lines().skip_while(|line| !line.trim().starts_with("Number")).skip(1);
            // The code follows the number, start, end, size and its unit.
            let code = |line: &str| line.split_whitespace().nth(5).map(str::to_owned);
            return lines.filter_map(code).collect();
        }
        let output = reader.query("sfdisk", &["--dump", disk]).unwrap_or_default();
        let kinds = output.lines().filter_map(|line| line.split_once("type=")?.1.split(',').next());
        // Skip extended partitions, which only contain other partitions.
        let kinds = kinds.map(str::trim).filter(|kind| !["5", "f", "85"].contains(kind));
        kinds.map(str::to_owned).collect()
    }

    fn create_actions(&self, reader: &dyn HostReader, disk: &str) -> Vec<Action> {
        let sectors = disk::sectors(reader, disk);
        let command =
            |kind| Command::new(kind, ResourceKind::Partition, &self.disk).with_timeout(TIMEOUT);
        let create =
            command(ChangeKind::Create).with_reason(format!("{}: {}", self.kind, self.layout));
        let reread = disk::reread_table(reader, disk);
        if self.kind == TableKind::Mbr {
            let create =
                create.program("sfdisk", &[disk]).with_input(self.layout.sfdisk_input(sectors));
            return vec![Action::Run(create), reread];
        }
        let mut args = self.layout.sgdisk_arguments(sectors);
        args.push(disk.to_owned());
        if disk::is_blank(reader, disk) {
            return vec![Action::Run(create.program("sgdisk", &args)), reread];
        }
        // `sgdisk` fails if the old table is damaged.
        let clear = create.program("sgdisk", &["-Z", disk]);
        // Always runs after `clear`, and is not reported as a second change.
        let parts = command(ChangeKind::Create).program("sgdisk", &args).only_after_changes();
        vec![Action::Run(clear), Action::Run(parts), reread]
    }

    fn removal_actions(&self, reader: &dyn HostReader, devices: &[disk::Device]) -> Vec<Action> {
        let mut args = vec!["--all"];
        args.extend(devices.iter().rev().map(|device| device.path.as_str()));
        let command = Command::new(ChangeKind::Remove, ResourceKind::Partition, &self.disk)
            .with_reason("all");
        let command = command.program("wipefs", &args).with_timeout(TIMEOUT);
        vec![Action::Run(command), disk::reread_table(reader, &devices[0].path)]
    }
}

impl DeferredStep for Table {
    fn resource_name(&self) -> &str {
        &self.disk
    }

    fn actions(&self, reader: &dyn HostReader, _: bool) -> Result<Vec<Action>> {
        let (tool, package) = match self.kind {
            TableKind::Mbr => ("sfdisk", "fdisk"),
            TableKind::Gpt => ("sgdisk", "gdisk"),
        };
        disk::require_program(reader, tool, package)?;
        let devices = disk::devices(reader, &self.disk)?;
        let disk = &devices[0];
        if disk.kind != "disk" {
            let cause = format!("this is not a disk, but {:?} in lsblk", disk.kind);
            return Err(CloudInitError::host(&self.disk, cause, "use a whole disk"));
        }
        if self.layout.matches(self.kind, &self.existing_types(reader, &disk.path)) {
            return Ok(Vec::new());
        }
        if self.layout == Layout::Removed {
            disk::check_unused(&devices)?;
            return Ok(self.removal_actions(reader, &devices));
        }
        if !self.overwrite && (devices.len() > 1 || disk.signature.is_some()) {
            let remedy = "`overwrite: true` replaces the existing data";
            let text = format!("{} is not empty, and keeps its partitions; {remedy}", self.disk);
            return Ok(vec![Action::Note(text)]);
        }
        disk::check_unused(&devices)?;
        Ok(self.create_actions(reader, &disk.path))
    }
}
