use super::records::Record;
use crate::UnitState;
use std::collections::BTreeMap;

/// Parses the output of `systemctl show`: lines with `Property=value`, and a blank line between
/// units. The order of the properties is not fixed.
#[derive(Default)]
pub struct Units {
    all: BTreeMap<String, UnitState>,
    /// The properties of the current unit.
    block: BTreeMap<String, String>,
    /// Units, and the fingerprints of the input files that they were last started with.
    inputs: Vec<(String, String)>,
}

impl Units {
    pub fn read(&mut self, record: &Record<'_>) {
        if record.kind == "inputs" {
            let fields = record.rest.split_once(' ');
            self.inputs.extend(fields.map(|(unit, inputs)| (unit.to_owned(), inputs.to_owned())));
        } else if let Some((property, value)) = record.rest.split_once('=') {
            self.block.insert(property.to_owned(), value.to_owned());
        } else {
            self.end_block();
        }
    }

    pub fn finish(mut self) -> BTreeMap<String, UnitState> {
        self.end_block();
        for (unit, inputs) in self.inputs {
            self.all.entry(unit).or_default().inputs_at_last_start = Some(inputs);
        }
        self.all
    }

    fn end_block(&mut self) {
        let block = std::mem::take(&mut self.block);
        if let Some(id) = block.get("Id") {
            self.all.insert(id.clone(), UnitState::from_properties(&block));
        }
    }
}

impl UnitState {
    /// Reads LoadState, ActiveState, UnitFileState and NeedDaemonReload.
    pub fn from_properties(properties: &BTreeMap<String, String>) -> Self {
        let value = |name: &str| properties.get(name).map(String::as_str).unwrap_or_default();
        Self {
            enabled: matches!(value("UnitFileState"), "enabled" | "enabled-runtime"),
            is_static: value("UnitFileState") == "static",
            active: value("ActiveState").to_owned(),
            loaded: value("LoadState") == "loaded",
            needs_reload: value("NeedDaemonReload") == "yes",
            inputs_at_last_start: None,
        }
    }
}
