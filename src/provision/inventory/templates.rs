//! Renders the templates in the variables that mesoform reads itself.

use crate::connection::is_connection_variable;
use crate::decryption::decrypt;
use crate::draft::HostId;
use crate::host::Unrendered;
use crate::var::{UNSAFE, is_template};
use crate::vault::VAULT;
use crate::{Host, Inventory, Value, Var, Vars};
use std::collections::HashMap;
use std::sync::Arc;

/// Renders Jinja2 templates with Ansible's filters.
pub trait TemplateEngine {
    /// Returns the values of these variables of `host`, in their order.
    fn render(
        &self,
        inventory: &Inventory,
        host: &Host,
        names: &[&str],
    ) -> Vec<Result<Value, String>>;
}

/// Maximum length of a chain of variable references. A longer chain is treated as a cycle.
const MAX_REFERENCES: usize = 20;

/// The name of a variable, and its value or the cause of an error.
type Rendered = (Arc<str>, Result<Value, String>);

impl Inventory {
    /// Renders the templates in connection variables and variables of mesoform, and decrypts their
    /// values. If a variable cannot be rendered, only the commands that need it fail.
    pub fn render_templates(&mut self, engine: &dyn TemplateEngine) {
        self.decrypt_values();
        for (id, vars) in self.rendered(engine) {
            let Some((_, host)) = self.hosts.get_index_mut(id) else { continue };
            for (name, value) in vars {
                set_rendered(host, name, value);
            }
        }
    }

    /// The values of the variables that need rendering, by the index of their host.
    fn rendered(&self, engine: &dyn TemplateEngine) -> Vec<(HostId, Vec<Rendered>)> {
        let mut rendered = Vec::new();
        // Cache of the names to render, keyed by the address of the shared variables.
        let mut shared_names: HashMap<*const Vars, Vec<&Arc<str>>> = HashMap::new();
        for (id, host) in self.hosts.values().enumerate() {
            let (own, shared) = (host.own_vars(), host.shared_vars());
            let shared_names =
                shared_names.entry(Arc::as_ptr(shared)).or_insert_with(|| names_to_render(shared));
            let inherited = shared_names.iter().copied().filter(|name| !own.contains_key(*name));
            let names: Vec<&Arc<str>> = inherited.chain(names_to_render(own)).collect();
            if names.is_empty() {
                continue;
            }
            let texts: Vec<&str> = names.iter().map(|name| &***name).collect();
            let values = engine.render(self, host, &texts);
            rendered.push((id, names.into_iter().cloned().zip(values).collect()));
        }
        rendered
    }

    /// Decrypts all values for which there is a password.
    pub fn decrypt_values(&mut self) {
        decrypt(self.hosts.values_mut(), &mut self.common, &self.vault);
    }
}

/// Sets the rendered value of a variable, or records why there is none.
fn set_rendered(host: &mut Host, name: Arc<str>, value: Result<Value, String>) {
    let Some(var) = host.vars.get(&name).cloned() else { return };
    match value {
        Ok(value) => {
            let mut new = Var::rendered(value, var.origin.clone());
            // A variable that only refers to another one inherits its source text: with `pin: 0x10`, the password
            // `{{ pin }}` is `0x10`, not `16`.
            if let Some(source) = alias_target(host, &var).filter(|source| is_scalar(&source.value))
            {
                new = source.at(var.origin.clone());
            }
            host.vars.own.insert(name, Arc::new(new));
        }
        // Only commands that need the variable report the error. The template is removed, since its text would
        // cause misleading errors elsewhere.
        Err(cause) => {
            host.vars.remove(&name);
            host.unrendered.push(Unrendered { name, origin: var.origin.clone(), cause });
        }
    }
}

/// If `var` is just `{{ name }}`, returns the variable `name`. Follows chains of such references.
fn alias_target<'h>(host: &'h Host, var: &Var) -> Option<&'h Var> {
    let target = |var: &Var| {
        let text = var.value.as_str().filter(|text| is_template(text))?;
        host.var(text.trim().strip_prefix("{{")?.strip_suffix("}}")?.trim())
    };
    let mut found = target(var)?;
    for _ in 0..MAX_REFERENCES {
        if !found.value.as_str().is_some_and(is_template) {
            return Some(found);
        }
        found = target(found)?;
    }
    None
}

fn is_scalar(value: &Value) -> bool {
    !matches!(value, Value::Array(_) | Value::Object(_) | Value::Null)
}

/// Names of the variables that mesoform itself reads and whose values need rendering.
fn names_to_render(vars: &Vars) -> Vec<&Arc<str>> {
    let needed = |(name, var): &(&Arc<str>, &Arc<Var>)| {
        is_read_by_mesoform(name) && needs_rendering(&var.value)
    };
    vars.iter().filter(needed).map(|(name, _)| name).collect()
}

/// Whether mesoform itself reads the variable, and not only playbooks.
fn is_read_by_mesoform(name: &str) -> bool {
    name.starts_with("mesoform_") || name == "zoo_id" || is_connection_variable(name)
}

/// Whether the value contains a template, or a string tagged `!unsafe` or `!vault`. The engine unwraps unsafe strings,
/// and returns an error for strings that are still encrypted.
fn needs_rendering(value: &Value) -> bool {
    match value {
        Value::String(text) => is_template(text),
        Value::Array(items) => items.iter().any(needs_rendering),
        Value::Object(map) => {
            map.contains_key(VAULT) || map.contains_key(UNSAFE) || map.values().any(needs_rendering)
        }
        _ => false,
    }
}
