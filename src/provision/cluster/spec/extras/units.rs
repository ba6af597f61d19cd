//! Reads `mesoform_extra_units` and `mesoform_unit_needs`.

use super::{ExtraUnit, ExtrasReader, NEEDS, RESERVED_UNIT_PREFIX, UNITS};
use crate::Service;
use mesoform_inventory::{Value, Var};
use mesoform_plan::Step;
use std::collections::BTreeMap;

impl ExtrasReader<'_> {
    pub(super) fn units(&mut self, var: &Var) -> Vec<ExtraUnit> {
        let Some(map) = var.value.as_object() else {
            let remedy = "write each unit below its name: my.service: \"[Service]…\"";
            self.report_invalid(var, format!("{UNITS} is not a dictionary"), remedy);
            return Vec::new();
        };
        map.iter().filter_map(|(name, item)| self.unit(var, name, item)).collect()
    }

    fn unit(&mut self, var: &Var, name: &str, item: &Value) -> Option<ExtraUnit> {
        if name.starts_with(RESERVED_UNIT_PREFIX) {
            let remedy = "use another name; mesoform-… is reserved";
            self.report_invalid(var, format!("{UNITS} contains {name}"), remedy);
            return None;
        }
        let step = Step::Unit { name: name.to_owned(), enabled: true, inputs: Vec::new() };
        if !self.check_step(var, name, &step) {
            return None;
        }
        let content = match item {
            Value::String(content) => content.clone(),
            _ => self.content(var, name, item)?,
        };
        let is_valid_key = |key: &&String| matches!(key.as_str(), "content" | "src" | "enabled");
        if let Some(key) =
            item.as_object().and_then(|map| map.keys().find(|key| !is_valid_key(key)))
        {
            let cause = format!("{name} in {UNITS} has the unknown key {key:?}");
            self.report_invalid(var, cause, "valid keys are content, src, enabled");
        }
        let enabled = match item.get("enabled") {
            None | Some(Value::Null) => true,
            Some(Value::Bool(enabled)) => *enabled,
            Some(_) => {
                let cause = format!("the value of enabled for {name} in {UNITS} is not valid");
                self.report_invalid(var, cause, "write true or false, without quotes");
                true
            }
        };
        Some(ExtraUnit { name: name.to_owned(), content, enabled })
    }

    pub(super) fn needs(
        &mut self,
        var: &Var,
        units: &[ExtraUnit],
    ) -> BTreeMap<String, Vec<String>> {
        let remedy = "write the dependencies of each unit below its name: my.service: [quorum]";
        let Some(map) = var.value.as_object() else {
            self.report_invalid(var, format!("{NEEDS} is not a dictionary"), remedy);
            return BTreeMap::new();
        };
        let mut all = BTreeMap::new();
        for (unit, needs) in map {
            let Some(needs) = needs.as_array() else {
                self.report_invalid(
                    var,
                    format!("the dependencies of {unit} in {NEEDS} are not a list"),
                    remedy,
                );
                continue;
            };
            let needs = needs.iter().map(|need| need.as_str().unwrap_or_default());
            let needs: Vec<String> =
                needs.filter_map(|need| self.resolve_name(var, need, units)).collect();
            if let Some(unit) = self.resolve_name(var, unit, units) {
                all.insert(unit, needs);
            }
        }
        all
    }

    /// Converts the name of a service or of its unit to the canonical service name. Names of the
    /// operator's units stay as they are.
    fn resolve_name(&mut self, var: &Var, name: &str, units: &[ExtraUnit]) -> Option<String> {
        if units.iter().any(|unit| unit.name == name) {
            return Some(name.to_owned());
        }
        let service_name =
            name.strip_prefix("mesoform-").and_then(|name| name.strip_suffix(".service"));
        match service_name.unwrap_or(name).parse::<Service>() {
            Ok(service) => Some(service.name().to_owned()),
            Err(_) => {
                let cause = format!("{NEEDS} contains {name:?}, which is not a unit");
                self.report_invalid(var, cause, "use a service, or a unit in mesoform_extra_units");
                None
            }
        }
    }
}
