//! `hash_behaviour`: what happens if a dictionary overrides another one of the same name.

use crate::diagnostics::Diagnostics;
use crate::var::{UNSAFE, shown};
use crate::vault::VAULT;
use crate::{InventoryErrorKind, Value, Var, Vars};
use std::sync::Arc;

/// The setting in the section `defaults` of `ansible.cfg`.
pub(crate) const HASH_BEHAVIOUR: &str = "hash_behaviour";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum HashBehaviour {
    #[default]
    Replace,
    /// The result has the entries of both dictionaries.
    Merge,
}

impl HashBehaviour {
    /// Parses the setting [`HASH_BEHAVIOUR`].
    pub fn of(setting: Option<&Var>, diagnostics: &mut Diagnostics) -> Self {
        let Some(var) = setting else { return Self::Replace };
        match var.value.as_str() {
            Some("replace") => Self::Replace,
            Some("merge") => Self::Merge,
            _ => {
                let (name, found) = (HASH_BEHAVIOUR.to_owned(), shown(&var.value));
                let wanted = "replace or merge";
                let error_kind = InventoryErrorKind::BadVariable { name, wanted, found };
                diagnostics.error(var.origin.clone(), error_kind);
                Self::Replace
            }
        }
    }

    /// Sets a variable, replacing or merging with an existing one of the same name.
    pub fn set(self, vars: &mut Vars, name: &Arc<str>, var: &Arc<Var>) {
        let lower = if self == Self::Merge { vars.get(name) } else { None };
        let var = lower.map_or_else(|| Arc::clone(var), |lower| merged(lower, var));
        vars.insert(Arc::clone(name), var);
    }

    /// Overrides `vars` with the variables in `overrides`.
    pub fn override_vars(self, vars: &mut Vars, overrides: &Vars) {
        // Cloning the whole map avoids rehashing the keys.
        if vars.is_empty() {
            return vars.clone_from(overrides);
        }
        match self {
            Self::Replace => {
                vars.extend(
                    overrides.iter().map(|(name, var)| (Arc::clone(name), Arc::clone(var))),
                );
            }
            Self::Merge => overrides.iter().for_each(|(name, var)| self.set(vars, name, var)),
        }
    }

    /// The variables of several sources. Later ones have priority.
    pub fn combined<'a>(self, sources: impl IntoIterator<Item = &'a Vars>) -> Vars {
        let mut vars = Vars::new();
        sources.into_iter().for_each(|source| self.override_vars(&mut vars, source));
        vars
    }
}

/// Merges `upper` into `lower` if both are dictionaries. Otherwise returns `upper`.
pub(crate) fn merged(lower: &Arc<Var>, upper: &Arc<Var>) -> Arc<Var> {
    if !is_dictionary(&lower.value) || !is_dictionary(&upper.value) {
        return Arc::clone(upper);
    }
    let var = Var::new(merged_value(&lower.value, &upper.value), upper.origin.clone());
    Arc::new(var.with_stored(merged_value(lower.stored(), upper.stored())))
}

/// Merges `upper` into `lower` recursively if both are dictionaries. Otherwise returns `upper`.
pub fn merged_value(lower: &Value, upper: &Value) -> Value {
    let (Value::Object(below), Value::Object(above)) = (lower, upper) else { return upper.clone() };
    if !is_dictionary(lower) || !is_dictionary(upper) {
        return upper.clone();
    }
    let mut all = below.clone();
    for (key, value) in above {
        let value = match all.get(key) {
            Some(existing) => merged_value(existing, value),
            None => value.clone(),
        };
        all.insert(key.clone(), value);
    }
    Value::Object(all)
}

/// Strings tagged `!vault` or `!unsafe` are stored as single-key dictionaries, but do not count as dictionaries.
fn is_dictionary(value: &Value) -> bool {
    value.as_object().is_some_and(|map| !map.contains_key(VAULT) && !map.contains_key(UNSAFE))
}

#[cfg(test)]
mod tests {
    use super::{HASH_BEHAVIOUR, merged_value};
    use crate::{AnsibleSettings, ExtraVars, Inventory, LoadOptions};
    use serde_json::json;

    fn load(behaviour: &str, extra: &[&str]) -> Result<Inventory, String> {
        let folder = tempfile::tempdir().unwrap();
        let text = "all:\n  vars: {d: {a: all, b: all, deep: {x: 1, y: 1}}, kind: {a: 1}}\n\
            web:\n  vars: {d: {b: web, deep: {y: 2}}, kind: text}\n\
            \x20 hosts:\n    h1: {d: {c: h1}}\n    h2:\n";
        std::fs::write(folder.path().join("hosts.yml"), text).unwrap();
        std::fs::create_dir(folder.path().join("group_vars")).unwrap();
        std::fs::write(folder.path().join("group_vars/web.yml"), "d: {file: web}\n").unwrap();
        let mut settings = AnsibleSettings::default();
        settings.set(HASH_BEHAVIOUR, behaviour, "ANSIBLE_HASH_BEHAVIOUR");
        let sources = vec![folder.path().join("hosts.yml").display().to_string()];
        let extra = ExtraVars::parse(extra).unwrap();
        let options = LoadOptions { sources, extra, settings, ..LoadOptions::default() };
        options.load("").map_err(|(errors, _)| errors.to_string())
    }

    #[test]
    fn dictionaries_are_merged_if_the_setting_says_so() {
        let extra = ["{d: {a: one, e: one}}", "{d: {e: two}}"];
        let (replaced, merged) = (load("replace", &[]).unwrap(), load("merge", &extra).unwrap());
        assert!(merged.merges_dictionaries() && !replaced.merges_dictionaries());
        let value = |inventory: &Inventory, host: &str, name: &str| {
            inventory.host(host).unwrap().var(name).unwrap().value.clone()
        };
        assert_eq!(value(&replaced, "h1", "d"), json!({"c": "h1"}));
        assert_eq!(value(&replaced, "h2", "d"), json!({"file": "web"}));
        let group_value =
            json!({"a": "one", "b": "web", "deep": {"x": 1, "y": 2}, "file": "web", "e": "two"});
        assert_eq!(value(&merged, "h2", "d"), group_value);
        let mut host_value = group_value;
        host_value["c"] = json!("h1");
        assert_eq!(value(&merged, "h1", "d"), host_value);
        assert_eq!(value(&merged, "h1", "kind"), "text");
    }

    #[test]
    fn values_other_than_replace_and_merge_are_errors() {
        let error = load("Merge", &[]).unwrap_err();
        let wanted = "ANSIBLE_HASH_BEHAVIOUR: the variable 'hash_behaviour' must be replace or merge, not 'Merge'";
        assert_eq!(error, wanted);
    }

    #[test]
    fn encrypted_strings_are_not_merged_as_dictionaries() {
        let vault = json!({"__ansible_vault": "x"});
        assert_eq!(merged_value(&json!({"a": 1}), &vault), vault);
        assert_eq!(merged_value(&vault, &json!({"a": 1})), json!({"a": 1}));
    }
}
