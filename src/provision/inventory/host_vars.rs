use crate::{Var, Vars};
use std::sync::Arc;

/// The variables of a host. Hosts with the same groups share the variables of these groups.
#[derive(Clone, Debug, Default)]
pub(crate) struct HostVars {
    /// Variables of the host itself, which have priority.
    pub own: Vars,
    /// Variables of its groups and of `-e`.
    pub shared: Arc<Vars>,
    /// Names of shared variables that this host does not have.
    hidden: Vec<Arc<str>>,
    /// The unmerged variables that the inventory sets for the host itself. Kept only if they are
    /// needed to recompute `own`.
    inventory_vars: Option<Box<Vars>>,
}

impl HostVars {
    /// `own` has priority over `shared`, which holds the variables of `-e`. So `own` must not
    /// contain values that `-e` overrides.
    pub fn new(own: Vars, shared: Arc<Vars>) -> Self {
        Self { own, shared, ..Self::default() }
    }

    /// Keeps the host's variables from the inventory, from which `own` was merged.
    pub fn with_inventory_vars(self, inventory_vars: Vars) -> Self {
        Self { inventory_vars: Some(Box::new(inventory_vars)), ..self }
    }

    /// The variables that the inventory sets for the host itself. To recompute `own`, they are
    /// merged with the variables of the host's files and groups.
    pub fn inventory_vars(&self) -> &Vars {
        self.inventory_vars.as_deref().unwrap_or(&self.own)
    }

    pub fn get(&self, name: &str) -> Option<&Arc<Var>> {
        let shared = || self.shared.get(name).filter(|_| !self.is_hidden(name));
        self.own.get(name).or_else(shared)
    }

    pub fn iter(&self) -> impl Iterator<Item = (&Arc<str>, &Arc<Var>)> {
        let is_overridden = move |name: &str| self.own.contains_key(name) || self.is_hidden(name);
        self.shared.iter().filter(move |(name, _)| !is_overridden(name)).chain(&self.own)
    }

    /// Removes a variable from this host only.
    pub fn remove(&mut self, name: &Arc<str>) {
        self.own.shift_remove(name);
        self.hidden.push(Arc::clone(name));
    }

    /// Whether a shared variable was removed from this host.
    pub fn is_hidden(&self, name: &str) -> bool {
        self.hidden.iter().any(|hidden| **hidden == *name)
    }
}

#[cfg(test)]
mod tests {
    use super::HostVars;
    use crate::{Origin, Value, Var, Vars};
    use std::sync::Arc;

    fn vars(pairs: &[(&str, i64)]) -> Vars {
        let var = |value: i64| Arc::new(Var::new(Value::from(value), Origin::option("-e")));
        pairs.iter().map(|(name, value)| (Arc::from(*name), var(*value))).collect()
    }

    #[test]
    fn own_variables_have_priority() {
        let shared = Arc::new(vars(&[("a", 1), ("b", 2), ("c", 3)]));
        let mut host = HostVars::new(vars(&[("b", 5), ("d", 6)]), shared);
        let all = |host: &HostVars| {
            let all = host.iter().map(|(name, var)| format!("{name}={}", var.value));
            all.collect::<Vec<_>>().join(" ")
        };
        assert_eq!(all(&host), "a=1 c=3 b=5 d=6");
        host.remove(&"b".into());
        host.remove(&"c".into());
        assert_eq!(all(&host), "a=1 d=6");
        assert!(host.get("b").is_none() && host.get("c").is_none() && host.get("a").is_some());
    }
}
