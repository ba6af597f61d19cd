//! Warnings about valid input that is probably a mistake.

use super::{Loader, keywords};
use crate::template::is_template;
use crate::yaml::{Entry, Node, Yaml};
use crate::{LoadOptions, Play, Program, SourceLocation};
use mesoform_inventory::closest_name;
use mesoform_modules::text_of;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// Global functions of templates. A variable with such a name shadows the function.
const FUNCTIONS: &[&str] = &[
    "cycler",
    "dict",
    "joiner",
    "lipsum",
    "lookup",
    "namespace",
    "now",
    "omit",
    "q",
    "query",
    "range",
    "undef",
];

/// Keywords that Ansible also accepts as names of variables.
const UNRESERVED: &[&str] =
    &["first_available_file", "gather_subset", "listen", "user", "validate_argspec", "vars"];

/// Variables that change what Ansible does on a host, and that mesoform does not read.
const IGNORED_VARIABLES: &[&str] =
    &["ansible_async_dir", "ansible_facts_modules", "ansible_network_os", "ansible_remote_tmp"];

/// Names the variables of the inventory and of `-e` that have no effect.
pub(super) fn warnings_about_variables(options: &LoadOptions) -> impl Iterator<Item = String> {
    let is_set = |name: &&str| {
        options.inventory_names.contains(*name) || options.extra_vars.contains_key(*name)
    };
    IGNORED_VARIABLES
        .iter()
        .copied()
        .filter(is_set)
        .map(|name| format!("the variable {name} has no effect"))
}

impl Loader<'_> {
    /// Adds a warning. A file can be read several times, and its warnings are reported once.
    pub(super) fn warn_once(&mut self, warning: String) {
        if !self.warnings.contains(&warning) {
            self.warnings.push(warning);
        }
    }

    /// Reports a variable with a name that Ansible reserves. Ansible warns of the same names. Also reports
    /// [`IGNORED_VARIABLES`].
    pub(super) fn check_variable_name(&mut self, name: &str, location: &SourceLocation) {
        if IGNORED_VARIABLES.contains(&name) {
            self.warn_once(format!("{location}: the variable {name} has no effect"));
        }
        let lists = [
            keywords::BLOCK,
            keywords::COMMON,
            keywords::INHERITED,
            keywords::PLAY,
            keywords::TASK,
        ];
        let is_keyword =
            !UNRESERVED.contains(&name) && lists.iter().any(|list| list.contains(&name));
        if is_keyword || FUNCTIONS.contains(&name) {
            self.warn_once(format!(
                "{location}: Ansible reserves the name '{name}' for a keyword or a function; rename the variable"
            ));
        }
    }

    /// Reports modes such as `755`, which YAML reads as decimal numbers, in the arguments of modules and in variables.
    pub(super) fn find_decimal_modes(&mut self, node: &Node) {
        node.items().into_iter().flatten().for_each(|item| self.find_decimal_modes(item));
        for Entry { key, location, node, .. } in node.entries().into_iter().flatten() {
            self.find_decimal_modes(node);
            let Yaml::Scalar(Value::Number(number)) = &node.yaml else { continue };
            let is_mode = key == "mode" || key.ends_with("_mode");
            if let Some(mode) = number.as_u64().filter(|mode| is_mode && is_decimal_mode(*mode)) {
                self.warn_once(format!(
                    "{location}: '{key}: {mode}' is a decimal number, and means the mode {mode:04o}; write '{key}: 0{mode}'"
                ));
            }
        }
    }
}

/// Whether a number, such as 755, is a plausible mode only if its digits are read as octal. A
/// correctly written `0755` does not match, since YAML has already converted it to 493.
fn is_decimal_mode(number: u64) -> bool {
    let digits = number.to_string();
    digits.len() > 2
        && !is_plausible_mode(number)
        && u64::from_str_radix(&digits, 8).is_ok_and(is_plausible_mode)
}

/// Whether the owner can read the file, the group can do no more than the owner, and others no more
/// than the group. Neither the group nor others can write without reading.
fn is_plausible_mode(mode: u64) -> bool {
    let [owner, group, others] = [6, 3, 0].map(|shift| (mode >> shift) & 7);
    mode <= 0o7777
        && owner >= 4
        && ![group, others].into_iter().any(|class| matches!(class, 2 | 3))
        && group & !owner == 0
        && others & !group == 0
}

/// Warnings about handlers that are shadowed by another handler with the same name, and about notifications without a
/// handler.
pub(super) fn warnings_about_handlers(plays: &[Play]) -> Vec<String> {
    let mut warnings = Vec::new();
    for play in plays {
        let program = &play.program;
        for warning in shadowed_handlers(program).into_iter().chain(missing_handlers(program)) {
            // Several plays can have the same roles.
            if !warnings.contains(&warning) {
                warnings.push(warning);
            }
        }
    }
    warnings
}

fn shadowed_handlers(program: &Program) -> Vec<String> {
    let mut by_name: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
    for (at, task) in program.handlers.iter().enumerate() {
        let Some(handler) = program.tasks.get(*task) else { continue };
        // Skip handlers with `listen`, which can also be notified by their topic, and names with
        // templates, which may render differently.
        let name = handler.name.as_deref().filter(|name| !is_template(name));
        if let Some(name) = name.filter(|_| handler.listen.is_empty()) {
            by_name.entry(name).or_default().push(at);
        }
    }
    let location = |at: usize| program.handlers.get(at).map(|task| &program.tasks[*task].location);
    let mut warnings = Vec::new();
    for (name, handlers) in by_name {
        let Some(selected) = program.select_handler(&handlers).and_then(location) else { continue };
        let shadowed =
            handlers.into_iter().filter_map(location).filter(|location| *location != selected);
        warnings.extend(shadowed.map(|location| {
            format!("{location}: a notification of '{name}' starts the handler at {selected} instead of this one")
        }));
    }
    warnings
}

fn missing_handlers(program: &Program) -> Vec<String> {
    let mut handler_names = BTreeSet::new();
    for handler in program.handlers.iter().filter_map(|task| program.tasks.get(*task)) {
        let role = handler.role.and_then(|role| program.roles.get(role));
        let name = handler.name.iter();
        handler_names
            .extend(name.clone().zip(role).map(|(name, role)| format!("{} : {name}", role.name)));
        handler_names.extend(name.cloned().chain(handler.listen.iter().map(text_of)));
    }
    // A template can render to any name, and roles that are included during the run have further
    // handlers.
    if handler_names.iter().any(|name| is_template(name))
        || program.tasks.iter().any(|task| task.includes_during_run())
    {
        return Vec::new();
    }
    let mut warnings = Vec::new();
    for task in &program.tasks {
        let names = task.notify.iter().filter_map(Value::as_str);
        for name in names.filter(|name| !is_template(name) && !handler_names.contains(*name)) {
            let closest_name = closest_name(name, handler_names.iter().map(String::as_str));
            let hint = closest_name.map(|name| format!("; did you mean '{name}'?"));
            let hint = hint.unwrap_or_default();
            warnings.push(format!("{}: there is no handler '{name}'{hint}", task.location));
        }
    }
    warnings
}

#[cfg(test)]
mod tests {
    use super::is_decimal_mode;

    #[test]
    fn modes_without_a_leading_zero_are_found() {
        for number in [400, 440, 600, 640, 644, 700, 750, 755, 775, 777, 1777, 2755, 4755] {
            assert!(is_decimal_mode(number), "{number}");
        }
        for mode in [0, 0o400, 0o600, 0o640, 0o644, 0o700, 0o711, 0o755, 0o777, 0o1777, 0o2775] {
            assert!(!is_decimal_mode(mode), "{mode:o}");
        }
    }
}
