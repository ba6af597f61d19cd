use super::file_system::FileSystem;
use super::partitions::Table;
use super::{DeferredStep, Module, devices};
use crate::fields::{Fields, items, wrong_type};
use crate::host::HostReader;
use crate::yaml::Value;
use crate::{Action, Result};
use std::collections::BTreeMap;

/// Partition tables and file systems, which are one module in cloud-init.
struct DiskSetup {
    tables: Vec<Table>,
    file_systems: Vec<FileSystem>,
}

pub fn read(fields: &mut Fields<'_>) -> Option<Box<dyn Module>> {
    let aliases = devices::aliases(fields);
    let tables = tables(fields, &aliases);
    let mut file_systems = Vec::new();
    if let Some(node) = fields.node("fs_setup") {
        for (number, item) in items(node, "fs_setup", fields.errors).iter().enumerate() {
            let location = format!("fs_setup[{number}]");
            if let Some(mut section) = Fields::of(item, location, fields.errors) {
                file_systems.extend(FileSystem::read(&mut section, &aliases, &tables));
                section.finish();
            }
        }
    }
    let is_empty = tables.is_empty() && file_systems.is_empty();
    (!is_empty).then(|| Box::new(DiskSetup { tables, file_systems }) as Box<dyn Module>)
}

fn tables(fields: &mut Fields<'_>, aliases: &BTreeMap<String, String>) -> Vec<Table> {
    let Some(node) = fields.node("disk_setup") else { return Vec::new() };
    let Value::Map(entries) = &node.value else {
        wrong_type(fields.errors, node, "disk_setup", "a mapping from disks to their settings");
        return Vec::new();
    };
    let mut tables = Vec::new();
    for entry in entries {
        let location = format!("disk_setup: {}", entry.key);
        if let Some(mut section) = Fields::of(&entry.node, location, fields.errors) {
            let disk = devices::disk_path(&entry.key, aliases, &section);
            tables.extend(Table::read(&mut section, disk));
            section.finish();
        }
    }
    tables
}

impl Module for DiskSetup {
    fn name(&self) -> &'static str {
        "disk_setup"
    }

    /// All actions are in the deferred steps, since file systems depend on the new partitions.
    fn actions(&self, _: &dyn HostReader) -> Result<Vec<Action>> {
        Ok(Vec::new())
    }

    fn deferred_steps(&self) -> Vec<&dyn DeferredStep> {
        let tables = self.tables.iter().map(|table| table as &dyn DeferredStep);
        tables.chain(self.file_systems.iter().map(|each| each as &dyn DeferredStep)).collect()
    }
}
