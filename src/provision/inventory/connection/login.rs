//! Hosts with the connection variables of a task, which can come from any source of a playbook.

use super::NAMES;
use crate::host_vars::HostVars;
use crate::{Host, Inventory, Origin, Value, Var, Vars};
use mesoform_value::stored::plain;
use serde_json::Map;
use std::sync::Arc;

/// The variables that determine the machine and the login. They exclude those for `become`, and `ansible_connection`.
pub fn login_variables() -> impl Iterator<Item = &'static str> {
    let is_login = |name: &&str| !is_for_become(name) && *name != "ansible_connection";
    NAMES.iter().copied().filter(is_login).chain(["mesoform_host_key_checking"])
}

fn is_for_become(name: &str) -> bool {
    ["ansible_become", "ansible_doas", "ansible_su"].iter().any(|start| name.starts_with(start))
}

impl Inventory {
    /// The host `name` with these rendered variables. Of its own, it keeps only those that say how to become root, and
    /// its address for other hosts. The host need not be in the inventory.
    pub fn host_with_login(&self, name: &str, login: &Map<String, Value>) -> Host {
        let known = self.host(name);
        let own = |name: &str| known.map_or_else(|| self.var(name), |host| host.var(name));
        let origin = Origin::option("the variables of the task");
        let mut vars = Vars::new();
        for (name, value) in login {
            // The inventory's variable has a position, and its text as it was written.
            let same = own(name).filter(|var| plain(var.stored()) == *value && !var.is_template());
            let var = same.cloned().unwrap_or_else(|| Var::rendered(value.clone(), origin.clone()));
            vars.insert(name.as_str().into(), Arc::new(var));
        }
        let is_kept = |name: &&str| is_for_become(name) && !name.ends_with("_user");
        for name in NAMES.iter().copied().filter(is_kept).chain(["mesoform_address"]) {
            let var = own(name).filter(|var| !var.is_template());
            vars.extend(var.map(|var| (Arc::from(name), Arc::new(var.clone()))));
        }
        Host {
            name: name.to_owned(),
            origin: known.map_or(origin, |host| host.origin.clone()),
            own_groups: Arc::default(),
            groups: Arc::default(),
            is_implicit: false,
            vars: HostVars::new(vars, Arc::default()),
            unrendered: Vec::new(),
        }
    }
}
