//! The keyword `module_defaults`.

use super::Builder;
use super::call::{VARIABLE_PARAMS, WrittenCall, short_name};
use crate::Action;
use serde_json::{Map, Value};
use std::sync::Arc;

/// Fills in the arguments that the task does not set from `module_defaults`. Defaults for the
/// module have priority over defaults for its group. As in Ansible, only the innermost block with
/// defaults for the module or group applies.
pub(super) fn add_module_defaults(
    args: &mut Map<String, Value>,
    name: &str,
    defaults: &[Arc<Map<String, Value>>],
) {
    add_defaults(args, defaults, &|key| short_name(key) == name, &|key| is_group_of(key, name));
    if name == "gather_facts" {
        add_module_defaults(args, "setup", defaults);
    }
}

impl Builder<'_, '_> {
    /// Like [`add_module_defaults`], for modules in Python, and for the groups that collections define.
    pub(super) fn add_python_defaults(
        &mut self,
        args: &mut Map<String, Value>,
        call: &WrittenCall,
        action: &Action,
        defaults: &[Arc<Map<String, Value>>],
    ) {
        let is_python = matches!(action, Action::Python(_) | Action::Plugin(_));
        let groups = defaults
            .iter()
            .flat_map(|block| block.keys())
            .filter_map(|key| key.strip_prefix("group/"));
        // The built-in modules know the group of Docker, and need no Python for it.
        for group in groups.filter(|group| is_python || !group.ends_with("docker")) {
            if !self.loader.python_groups.contains_key(group) {
                let members = self.loader.options.python.group_members(group);
                let members = members.inspect_err(|cause| {
                    self.loader.report(&call.location, format!("group/{group}: {cause}"))
                });
                self.loader.python_groups.insert(group.to_owned(), members.unwrap_or_default());
            }
        }
        let is_member = |name: &String| name == action.name() || short_name(name) == action.name();
        let members = |key: &str| self.loader.python_groups.get(key.strip_prefix("group/")?);
        let is_group = |key: &str| members(key).is_some_and(|names| names.iter().any(is_member));
        let is_module = |key: &str| {
            is_python
                && !key.starts_with("group/")
                && key.rsplit('.').next() == call.name.rsplit('.').next()
        };
        add_defaults(args, defaults, &is_module, &is_group);
    }
}

/// `is_module` and `is_group` select the keys of `defaults`.
fn add_defaults(
    args: &mut Map<String, Value>,
    defaults: &[Arc<Map<String, Value>>],
    is_module: &dyn Fn(&str) -> bool,
    is_group: &dyn Fn(&str) -> bool,
) {
    let find = |is_wanted: &dyn Fn(&str) -> bool| {
        let mut blocks = defaults.iter().rev();
        blocks.find_map(|block| block.iter().find(|(key, _)| is_wanted(key)))
    };
    let module_entry = find(is_module);
    let group_entry = find(is_group);
    // Templates that provide all arguments are rendered during the run. They are stored with the
    // highest priority first.
    let mut templates = match args.remove(VARIABLE_PARAMS) {
        Some(Value::Array(templates)) => templates,
        Some(template) => vec![template],
        None => Vec::new(),
    };
    for (_, values) in module_entry.into_iter().chain(group_entry) {
        match values {
            Value::Object(values) if templates.is_empty() => {
                for (key, value) in values {
                    args.entry(key.clone()).or_insert_with(|| value.clone());
                }
            }
            Value::Null => {}
            values => templates.push(values.clone()),
        }
    }
    if !templates.is_empty() {
        args.insert(VARIABLE_PARAMS.to_owned(), templates.into());
    }
}

/// Whether a key of `module_defaults` names an action group that contains `module`. Recognises only
/// `group/docker`, since no built-in module is in another group.
fn is_group_of(key: &str, module: &str) -> bool {
    let group = key.strip_prefix("group/").and_then(|group| group.rsplit('.').next());
    group == Some("docker") && module.starts_with("docker_")
}

#[cfg(test)]
mod tests {
    use super::add_module_defaults;
    use serde_json::{Value, json};
    use std::sync::Arc;

    #[test]
    fn defaults_of_a_group_have_the_lowest_priority() {
        let defaults = json!({
            "group/docker": {"a": "group", "b": "group"},
            "community.docker.docker_login": {"b": "module", "c": "module"},
        });
        let defaults = [Arc::new(defaults.as_object().cloned().unwrap())];
        let mut args = json!({"c": "task"}).as_object().cloned().unwrap();
        add_module_defaults(&mut args, "docker_login", &defaults);
        assert_eq!(Value::Object(args), json!({"a": "group", "b": "module", "c": "task"}));
    }
}
