//! The variables of a host by priority.

use super::{HostState, HostVars, PlayContext};
use crate::model::Vars;
use crate::template::{CONNECTION_KEYWORDS, KEYWORDS, Layer, unsafe_value};
use crate::{Program, Role, Task};
use mesoform_inventory::merged_value;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The internal variable with the `vars_files` of the play that are read after its facts are gathered.
pub(super) const VARS_FILES: &str = "__mesoform_vars_files";

pub(super) struct HostVariables<'a> {
    pub state: &'a HostState,
    pub common: &'a PlayContext,
    pub inventory: &'a Vars,
}

impl HostVariables<'_> {
    /// All variables of a task, the highest priority first. `params` are those of the enclosing includes.
    pub fn of_task(&self, task: &Task, params: &[Vars], program: &Program) -> Vec<Layer> {
        let Self { state, common, inventory } = self;
        let mut layers =
            vec![Layer::plain(&role_magic_vars(task, program)), Layer::plain(&common.magic)];
        layers.extend([Layer::plain(&common.shared_magic), Layer::plain(&common.connection)]);
        layers.extend([connection_keywords(task), Layer::template(&common.extra)]);
        layers.extend(params.iter().rev().map(Layer::plain));
        layers.extend(task.params.iter().rev().map(Layer::template));
        layers.extend([Layer::plain(&state.set), Layer::template(&state.included)]);
        layers.extend(task.vars.iter().rev().map(Layer::template));
        let own = task.role.and_then(|role| program.roles.get(role));
        let (parents, dependencies) =
            own.map(|own| (&own.parents[..], &own.dependencies[..])).unwrap_or_default();
        let public = public_roles(program);
        let roles = |roles: &[usize]| -> Vec<&Arc<Role>> {
            roles.iter().filter_map(|role| program.role_with_vars(*role)).collect()
        };
        let (own, public) = (roles(task.role.as_slice()), roles(&public));
        let (parents, dependencies) = (roles(parents), roles(dependencies));
        // For `vars`, dependencies have priority over parent roles. For `defaults`, parent roles
        // have priority.
        let role_vars = (own.iter().flat_map(|role| [&role.entry_vars, &role.vars]))
            .chain(dependencies.iter().map(|role| &role.vars))
            .chain(parents.iter().flat_map(|role| [&role.vars, &role.entry_vars]))
            .chain(public.iter().map(|role| &role.vars));
        layers.extend(role_vars.map(Layer::template));
        let defaults_roles = [own, parents, dependencies, public].concat();
        layers.extend([&state.file_vars, &program.file_vars].map(Layer::template));
        layers.extend([Layer::plain(&common.prompted), Layer::template(&program.vars)]);
        layers.extend([self.facts(), Layer::template(inventory), delegated_vars(task)]);
        layers.extend(defaults_roles.iter().map(|role| Layer::template(&role.defaults)));
        self.finish_layers(layers)
    }

    /// The host's task-independent variables, as in `hostvars`.
    pub fn of_host(&self) -> Vec<Layer> {
        let Self { state, common, inventory } = self;
        let layers = vec![
            Layer::plain(&common.magic),
            Layer::plain(&common.shared_magic),
            Layer::template(&common.extra),
            Layer::plain(&state.set),
            Layer::template(&state.included),
            self.facts(),
            Layer::template(inventory),
        ];
        self.finish_layers(layers)
    }

    fn facts(&self) -> Layer {
        if !self.common.hides_fact_vars {
            return Layer::plain(&self.state.facts);
        }
        let names = ["ansible_facts", "ansible_local"].into_iter();
        let kept =
            names.filter_map(|name| Some((name.to_owned(), self.state.facts.get(name)?.clone())));
        Layer::plain(&Arc::new(kept.collect()))
    }

    /// Removes empty layers, and adds a layer of merged dictionaries for `hash_behaviour = merge`.
    fn finish_layers(&self, mut layers: Vec<Layer>) -> Vec<Layer> {
        layers.retain(|layer| !layer.vars.is_empty());
        if self.common.merges_dictionaries {
            let vars = layers.iter().map(|layer| (Arc::clone(&layer.vars), layer.is_template));
            let merged = merged_dictionaries(&vars.collect::<HostVars>());
            layers.insert(0, Layer::template(&Arc::new(merged)));
        }
        layers
    }
}

/// For each dictionary variable that several layers set, merges the entries from all these layers
/// (`hash_behaviour = merge`). The first layer has the highest priority.
fn merged_dictionaries(layers: &[(Vars, bool)]) -> Map<String, Value> {
    let mut counts: BTreeMap<&String, usize> = BTreeMap::new();
    let values = layers.iter().flat_map(|(vars, _)| vars.iter());
    for (name, _) in values.filter(|(_, value)| value.is_object()) {
        *counts.entry(name).or_default() += 1;
    }
    let mut merged = Map::new();
    for (name, _) in counts.into_iter().filter(|(_, count)| *count > 1) {
        let values = layers.iter().rev().filter_map(|(vars, is_template)| {
            let value = vars.get(name)?.clone();
            // Marks the values of sources that hold plain data as unsafe, so that `{{` in them is never rendered.
            Some(if *is_template { value } else { unsafe_value(value) })
        });
        let value = values.reduce(|lower, upper| merged_value(&lower, &upper));
        merged.extend(value.filter(Value::is_object).map(|value| (name.clone(), value)));
    }
    merged
}

/// The roles whose variables all tasks see, the highest priority first.
fn public_roles(program: &Program) -> Vec<usize> {
    let mut roles = Vec::new();
    for public in program.public_roles.iter().rev() {
        let dependencies = program.roles.get(*public).into_iter().flat_map(|it| &it.dependencies);
        for role in std::iter::once(public).chain(dependencies) {
            let role = program.roles.get(*role).and_then(|it| it.original).unwrap_or(*role);
            if !roles.contains(&role) {
                roles.push(role);
            }
        }
    }
    roles
}

/// The internal variable [`KEYWORDS`].
fn connection_keywords(task: &Task) -> Layer {
    let is_wanted = |name: &str| CONNECTION_KEYWORDS.iter().any(|it| name.ends_with(it));
    let keywords = task.settings.iter().filter(|(name, _)| is_wanted(name));
    let keywords = keywords.map(|(name, value)| (name.clone(), value.clone())).collect();
    Layer::plain(&Arc::new(Map::from_iter([(KEYWORDS.to_owned(), Value::Object(keywords))])))
}

/// `ansible_delegated_vars`: the variables of the host that a task is delegated to, under the name of this host.
fn delegated_vars(task: &Task) -> Layer {
    let of_host = "{{ {ansible_delegated_host: hostvars[ansible_delegated_host] | default({})} }}";
    let vars = task.settings.get("delegate_to").into_iter().flat_map(|host| {
        [("ansible_delegated_host", host.clone()), ("ansible_delegated_vars", json!(of_host))]
    });
    Layer::template(&Arc::new(vars.map(|(name, value)| (name.to_owned(), value)).collect()))
}

/// `role_name` and other variables about the role of a task.
fn role_magic_vars(task: &Task, program: &Program) -> Vars {
    let Some(role) = task.role.and_then(|role| program.roles.get(role)) else {
        return Vars::default();
    };
    let mut magic = role.magic_vars(role.including_roles(program));
    magic.insert("role_uuid".to_owned(), role_uuid(role).into());
    Arc::new(magic)
}

/// Has the form of a UUID, and is the same on the operator's machine and on hosts.
fn role_uuid(role: &Role) -> String {
    let hash = mesoform_modules::sha1_hex(role.identity.as_bytes());
    [0..8, 8..12, 12..16, 16..20, 20..32].map(|digits| &hash[digits]).join("-")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dictionaries_of_all_layers_are_merged() {
        let layers = [
            (json!({"one": 1, "d": {"a": "{{ text }}"}, "kind": "text"}), false),
            (json!({"d": {"a": 2, "b": {"x": 2}}, "kind": {"a": 1}}), true),
            (json!({"d": {"b": {"x": 3, "y": "{{ three }}"}}, "kind": {"b": 1}, "e": {}}), true),
        ];
        let layers = layers
            .map(|(vars, is_template)| (Arc::new(vars.as_object().cloned().unwrap()), is_template));
        let merged = merged_dictionaries(&layers);
        let text = json!({"__ansible_unsafe": "{{ text }}"});
        assert_eq!(
            Value::Object(merged),
            json!({"d": {"a": text, "b": {"x": 2, "y": "{{ three }}"}}})
        );
    }
}
