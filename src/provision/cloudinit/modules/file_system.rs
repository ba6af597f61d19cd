use super::disk::{self, Device, Signature};
use super::partitions::Table;
use super::{DeferredStep, devices, mkfs::Mkfs};
use crate::fields::{Fields, wrong_type};
use crate::host::HostReader;
use crate::{Action, CloudInitError, Result};
use std::collections::BTreeMap;

/// A file system to create on a disk or partition.
#[derive(Debug, Clone)]
pub struct FileSystem {
    /// The path of the whole disk, even if the file system goes on a partition.
    disk: String,
    location: Location,
    wanted: Signature,
    mkfs: Mkfs,
    overwrite: bool,
    /// Type of a file system that may be replaced.
    replace: Option<String>,
    /// The partition table for this disk in the same document.
    table: Option<Table>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Location {
    /// Directly on the disk, without a partition table.
    WholeDisk,
    Partition(u32),
    /// The first unused partition, unless a file system of this type exists. With `by_label`, the
    /// label of the existing file system must match as well.
    FreePartition {
        by_label: bool,
    },
}

impl FileSystem {
    pub fn read(
        fields: &mut Fields<'_>,
        aliases: &BTreeMap<String, String>,
        tables: &[Table],
    ) -> Option<Self> {
        let name = fields.required("device");
        let (name, part_number) = match name.as_deref().and_then(devices::split_partition_number) {
            Some((disk, part)) => (Some(disk.to_owned()), Some(part)),
            None => (name, None),
        };
        let location = location(fields);
        let location = part_number.map_or(location, |part| Some(Location::of(part)));
        let label = fields.text("label").unwrap_or_default();
        let kind = fields.text("filesystem").unwrap_or_default();
        let wanted = Signature { kind, label };
        let mkfs = Mkfs::read(fields, &wanted);
        let overwrite = fields.flag("overwrite").unwrap_or(false);
        let replace = match fields.node("replace_fs") {
            Some(node) if node.scalar_text().as_deref() == Some("False") => None,
            _ => fields.text("replace_fs"),
        };
        let disk = devices::disk_path(&name?, aliases, fields)?;
        let table = tables.iter().find(|table| table.disk == disk).cloned();
        Some(Self { disk, location: location?, wanted, mkfs: mkfs?, overwrite, replace, table })
    }

    /// Returns the device for the new file system, or `None` if the file system exists. The inner
    /// error says why there is no suitable device; it is only reported as a note.
    fn target(&self, reader: &dyn HostReader) -> Result<Result<Option<Device>, String>> {
        let mut all = disk::devices(reader, &self.disk)?;
        match self.location {
            Location::FreePartition { by_label } => Ok(self.find_free_device(all, by_label)),
            Location::Partition(number) => {
                let path = disk::partition_path(&all[0].path, number);
                self.device_to_format(disk::devices(reader, &path)?.swap_remove(0)).map(Ok)
            }
            Location::WholeDisk if all.len() > 1 && !self.may_replace(None) => {
                let remedy = "`overwrite: true` replaces them";
                Err(CloudInitError::host(&self.disk, "it has partitions", remedy))
            }
            Location::WholeDisk => self.device_to_format(all.swap_remove(0)).map(Ok),
        }
    }

    /// Returns `device`, which the document names explicitly, unless it already has the wanted file
    /// system. cloud-init overwrites other content; this implementation only does so if the
    /// document allows it.
    fn device_to_format(&self, device: Device) -> Result<Option<Device>> {
        match &device.signature {
            Some(existing) if *existing == self.wanted && !self.overwrite => Ok(None),
            Some(existing) if !self.may_replace(Some(&existing.kind)) => {
                let cause = format!("it contains {existing}, which would be lost");
                let remedy = "`overwrite: true` replaces it";
                Err(CloudInitError::host(&device.path, cause, remedy))
            }
            _ => Ok(Some(device)),
        }
    }

    /// Whether the document allows replacing a file system of this type. With `None`: whether it
    /// allows replacing the content regardless of its type.
    fn may_replace(&self, kind: Option<&str>) -> bool {
        let is_table_replaced = self.table.as_ref().is_some_and(|table| table.overwrite);
        let is_kind_allowed = kind.is_some() && self.replace.as_deref() == kind;
        self.overwrite || is_table_replaced || is_kind_allowed
    }

    /// Searches for an unused device like cloud-init. Returns the device, `None` if the wanted file
    /// system exists, or the reason why there is no suitable device.
    fn find_free_device(&self, all: Vec<Device>, by_label: bool) -> Result<Option<Device>, String> {
        let mut is_used = false;
        let mut disk = None;
        for device in all {
            let kind = device.signature.as_ref().map(|signature| signature.kind.as_str());
            let label = device.signature.as_ref().map(|signature| signature.label.as_str());
            if !by_label && kind.is_some() && kind == self.replace.as_deref() {
                return Ok(Some(device));
            }
            let same_label = !by_label || label == Some(&self.wanted.label);
            if kind == Some(&self.wanted.kind) && same_label {
                return Ok(None);
            }
            match (device.kind.as_str(), kind) {
                ("part", None) => return Ok(Some(device)),
                (_, Some(_)) => is_used = true,
                (_, None) => disk = disk.or(Some(device)),
            }
        }
        let text = || format!("{} has no unused partition for {}", self.disk, self.wanted);
        if is_used { Err(text()) } else { disk.map(Some).ok_or_else(text) }
    }
}

impl DeferredStep for FileSystem {
    fn resource_name(&self) -> &str {
        &self.disk
    }

    fn actions(&self, reader: &dyn HostReader, is_check: bool) -> Result<Vec<Action>> {
        // During a dry run, the new partition table does not exist yet.
        if is_check && self.table.as_ref().map_or(Ok(false), |table| table.needs_changes(reader))? {
            let name = match self.location {
                Location::Partition(number) => disk::partition_path(&self.disk, number),
                _ => self.disk.clone(),
            };
            let command = self.mkfs.command(reader, &name, false)?;
            return Ok(vec![Action::Run(command.with_reason("after its partitions are created"))]);
        }
        match self.target(reader)? {
            Err(text) => Ok(vec![Action::Note(text)]),
            Ok(None) => Ok(Vec::new()),
            Ok(Some(device)) => {
                disk::check_unused(&disk::devices(reader, &device.path)?)?;
                let force = self.overwrite || device.kind == "disk" || device.signature.is_some();
                Ok(vec![Action::Run(self.mkfs.command(reader, &device.path, force)?)])
            }
        }
    }
}

impl Location {
    /// 0 stands for the whole disk, as in cloud-init.
    fn of(number: u32) -> Self {
        if number == 0 { Self::WholeDisk } else { Self::Partition(number) }
    }
}

fn location(fields: &mut Fields<'_>) -> Option<Location> {
    let Some(node) = fields.node_or_null("partition") else {
        return Some(Location::FreePartition { by_label: false });
    };
    let word = node.scalar_text().map(|word| word.to_lowercase());
    match (word.as_deref(), word.as_deref().map(str::parse)) {
        (Some("any"), _) => Some(Location::FreePartition { by_label: false }),
        (Some("auto"), _) => Some(Location::FreePartition { by_label: true }),
        (Some("none" | ""), _) => Some(Location::WholeDisk),
        (_, Some(Ok(number))) => Some(Location::of(number)),
        _ => {
            wrong_type(
                fields.errors,
                node,
                &fields.location_of("partition"),
                "auto, any, none or a number",
            );
            None
        }
    }
}
