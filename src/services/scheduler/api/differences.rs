//! The fields in which two definitions of an app or a job differ.

use crate::model::AppDefinition;
use crate::model::job::JobDefinition;
use indexmap::IndexMap;
use mesoform_api::deploy::{Difference, HIDDEN};
use serde_json::Value;
use std::collections::BTreeSet;

/// Values that may be secrets are compared, but replaced by [`HIDDEN`]. A new app is compared with
/// the defaults.
pub fn differences(before: Option<&AppDefinition>, after: &AppDefinition) -> Vec<Difference> {
    let old = before.unwrap_or(&AppDefinition::with_defaults(after.id.clone())).to_json();
    compare(old, after.to_json(), before.is_some())
}

/// Like [`differences`].
pub fn job_differences(before: &JobDefinition, after: &JobDefinition) -> Vec<Difference> {
    let to_json = |job: &JobDefinition| {
        let mut json = job.to_json();
        let variables = json["environmentVariables"].as_array().into_iter().flatten();
        let by_name = variables.map(|it| (it["name"].as_str().unwrap_or_default(), it.to_string()));
        json["environmentVariables"] = by_name.collect();
        json
    };
    compare(to_json(before), to_json(after), true)
}

fn compare(before: Value, after: Value, exists: bool) -> Vec<Difference> {
    let mut old = fields(before);
    let mut pairs = Vec::new();
    for (field, value) in fields(after) {
        pairs.push((old.get_mut(&field).map(Value::take), Some(value), field));
    }
    let removed = old.into_iter().filter(|(_, value)| !value.is_null() && exists);
    pairs.extend(removed.map(|(field, value)| (Some(value), None, field)));
    let changed = pairs.into_iter().filter(|(old, new, _)| old != new);
    let difference = |(old, new, field): (Option<Value>, Option<Value>, String)| {
        let shown =
            |value: Value| if may_be_secret(&field, &value) { HIDDEN.into() } else { value };
        Difference { before: old.filter(|_| exists).map(shown), after: new.map(shown), field }
    };
    changed.map(difference).collect()
}

/// The names of the top-level fields that differ.
pub fn changed_fields(before: &AppDefinition, after: &AppDefinition) -> BTreeSet<String> {
    let name = |it: Difference| it.field.split(['.', '[']).next().map(str::to_owned);
    differences(Some(before), after).into_iter().filter_map(name).collect()
}

fn may_be_secret(field: &str, value: &Value) -> bool {
    let has_credentials = || value.to_string().contains(['@', '?']);
    field.starts_with("env.")
        || field.strip_prefix("labels.").is_some_and(mesoform_api::labels::may_be_secret)
        || field.contains("environment.")
        || field.starts_with("environmentVariables.")
        || field.starts_with("container.") && field.contains(".options")
        || field.contains(".parameters[") && field.ends_with(".value")
        || (field.starts_with("fetch") || field == "uris" || field.contains(".artifacts["))
            && has_credentials()
}

/// All values that are set, by their paths.
fn fields(definition: Value) -> IndexMap<String, Value> {
    let mut fields = IndexMap::new();
    if let Value::Object(top) = definition {
        let is_configuration = |name: &str| !["id", "version", "versionInfo"].contains(&name);
        for (name, value) in top.into_iter().filter(|(name, _)| is_configuration(name)) {
            flatten(name, value, &mut fields);
        }
    }
    fields
}

/// A list of plain values, such as `args`, is one field.
fn flatten(path: String, value: Value, fields: &mut IndexMap<String, Value>) {
    match value {
        Value::Null => {}
        Value::Object(members) => {
            members
                .into_iter()
                .for_each(|(name, it)| flatten(format!("{path}.{name}"), it, fields));
        }
        Value::Array(items) if items.iter().all(Value::is_object) => {
            let items = items.into_iter().enumerate();
            items.for_each(|(index, item)| flatten(format!("{path}[{index}]"), item, fields));
        }
        value => drop(fields.insert(path, value)),
    }
}
