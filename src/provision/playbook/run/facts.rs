//! Turns the facts in module results into variables. Hosts control their facts, so facts must not
//! change how tasks connect.

use mesoform_inventory::login_variables;
use serde_json::{Map, Value};

/// The variable that holds all facts. Its keys have no `ansible_` prefix.
const ALL_FACTS: &str = "ansible_facts";

/// The fact that tells `gathering = smart` that a play has gathered the facts of a host.
pub const GATHERED: &str = "_ansible_facts_gathered";

/// Variables for connections and privileges, which facts cannot set.
const RESTRICTED: &[&str] = &[
    "ansible_connection",
    "ansible_host",
    "ansible_host_key_checking",
    "ansible_module_compression",
    "ansible_network_os",
    "ansible_password",
    "ansible_pipelining",
    "ansible_playbook_python",
    "ansible_port",
    "ansible_private_key_file",
    "ansible_rsync_path",
    "ansible_su",
    "ansible_sudo",
    "ansible_timeout",
    "ansible_user",
    ALL_FACTS,
];

/// Prefixes of variables that facts cannot set.
const RESTRICTED_PREFIXES: &[&str] = &[
    "_ansible_",
    "ansible_become",
    "ansible_delegated_",
    "ansible_doas_",
    "ansible_paramiko_",
    "ansible_scp_",
    "ansible_sftp_",
    "ansible_shell_",
    "ansible_ssh_",
    "ansible_su_",
    "ansible_sudo_",
];

/// The variables for the facts of a module: each under its name, and all in `ansible_facts`.
pub fn fact_vars(facts: &Map<String, Value>) -> Map<String, Value> {
    let allowed = facts.iter().filter(|(name, _)| !is_restricted(name));
    let mut vars: Map<String, Value> =
        allowed.map(|(name, value)| (name.clone(), value.clone())).collect();
    let short = |(name, value): (&String, &Value)| {
        (name.strip_prefix("ansible_").unwrap_or(name).to_owned(), value.clone())
    };
    let mut all: Map<String, Value> = facts.iter().map(short).collect();
    // In Ansible, only this fact keeps its prefix.
    all.extend(facts.get("ansible_local").map(|local| ("ansible_local".to_owned(), local.clone())));
    vars.insert(ALL_FACTS.to_owned(), all.into());
    vars
}

/// The inverse of [`fact_vars`], without the restricted facts.
pub fn facts_of(vars: &Map<String, Value>) -> Map<String, Value> {
    let facts = vars.iter().filter(|(name, _)| *name != ALL_FACTS);
    let gathered = are_gathered(vars).then(|| (GATHERED.to_owned(), true.into()));
    facts.map(|(name, value)| (name.clone(), value.clone())).chain(gathered).collect()
}

pub fn are_gathered(vars: &Map<String, Value>) -> bool {
    vars.get(ALL_FACTS).is_some_and(|facts| facts[GATHERED] == true)
}

/// Adds facts to those that a host has.
pub fn add_facts(existing: &mut Map<String, Value>, new: Map<String, Value>) {
    for (name, value) in new {
        match (existing.get_mut(&name), value) {
            (Some(Value::Object(all)), Value::Object(more)) if name == ALL_FACTS => {
                all.extend(more)
            }
            (_, value) => drop(existing.insert(name, value)),
        }
    }
}

fn is_restricted(name: &str) -> bool {
    let has_prefix = RESTRICTED_PREFIXES.iter().any(|prefix| name.starts_with(prefix));
    RESTRICTED.contains(&name)
        || login_variables().any(|variable| variable == name)
        || name.ends_with("_interpreter")
        || (has_prefix && !name.starts_with("ansible_ssh_host_key_"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn facts_cannot_change_connections() {
        let facts = json!({
            "ansible_hostname": "a", "ansible_user_id": "root", "ansible_ssh_host_key_rsa_public": "k",
            "ansible_connection": "local", "ansible_host": "b", "ansible_become_password": "x",
            "ansible_python_interpreter": "/tmp/x", "ansible_user": "c", "services": {},
            "ansible_su_exe": "/tmp/y", "ansible_sudo_pass": "x", "ansible_doas_user": "d",
            "ansible_ssh_host_key_checking": false, "mesoform_host_key_checking": "no",
        });
        let mut existing = fact_vars(facts.as_object().unwrap());
        let names: Vec<&str> = existing.keys().map(String::as_str).collect();
        let allowed = ["ansible_hostname", "ansible_user_id", "ansible_ssh_host_key_rsa_public"];
        assert_eq!(names, [&allowed[..], &["services", "ansible_facts"]].concat());
        let more = json!({ "getent_passwd": {} });
        add_facts(&mut existing, fact_vars(more.as_object().unwrap()));
        assert_eq!(existing["ansible_facts"]["hostname"], "a");
        assert_eq!(existing["ansible_facts"]["getent_passwd"], json!({}));
    }
}
