//! Hosts and groups that the tasks `add_host` and `group_by` add.

use super::ansible::Ansible;
use mesoform_inventory::{Host, Inventory, LoadOptions, Value};
use serde_json::{Map, json};
use std::collections::BTreeMap;

const FILES: [(&str, &str); 8] = [
    (
        "hosts.ini",
        "free v_line=free\n[web]\nweb1 v_line=web1\nweb2\n[web:vars]\nv_section=web\n[site:children]\nweb\n\
         [db]\ndb1\n[db:vars]\nv_section=db\nansible_group_priority=5\n[empty]\n[empty:vars]\nv_section=empty\n\
         v_empty=1\n",
    ),
    ("group_vars/all.yml", "{v_file: all, v_all: 1}\n"),
    ("group_vars/web.yml", "{v_file: web, v_web: [1]}\n"),
    ("group_vars/os.yml", "{v_file: os, v_text: '{{ v_file }}'}\n"),
    ("group_vars/linux.yml", "{v_file: linux, v_parent: linux}\n"),
    ("group_vars/more.yml", "{v_file: more}\n"),
    ("host_vars/new.yml", "{v_host: file}\n"),
    ("play/group_vars/os.yml", "{v_file: play}\n"),
];

/// The result of `group_by` for a host.
fn group(host: &str, group: &str, parent: &str) -> Value {
    json!({ "host": host, "add_group": group, "parent_groups": [parent] })
}

/// The result of `add_host`.
fn host(name: &str, vars: Value, groups: &[&str]) -> Value {
    json!({ "add_host": { "host_name": name, "groups": groups, "host_vars": vars } })
}

/// Applies the result of a task to the inventory. Returns whether the inventory has changed.
fn add(inventory: &mut Inventory, result: &Value) -> bool {
    let names = |names: &Value| -> Vec<String> {
        names.as_array().unwrap().iter().map(|name| name.as_str().unwrap().to_owned()).collect()
    };
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    let added = match result.get("add_host") {
        Some(host) => {
            let vars = host["host_vars"].as_object().unwrap();
            inventory.add_host(&text(&host["host_name"]), vars, &names(&host["groups"]))
        }
        None => {
            let (host, group) = (text(&result["host"]), text(&result["add_group"]));
            inventory.add_to_group(&host, &group, &names(&result["parent_groups"]))
        }
    };
    added.unwrap().is_new
}

/// Describes the inventory in the format that `oracle.py` returns.
fn describe(inventory: &Inventory, changed: &[bool]) -> Value {
    let mut groups = BTreeMap::new();
    for group in inventory.groups() {
        let mut hosts: Vec<&str> = group.hosts().into_iter().map(Host::name).collect();
        hosts.sort_unstable();
        groups.insert(group.name(), hosts);
    }
    let group_names = |host: &Host| -> Value { host.groups().collect() };
    let vars = |host: &Host| -> Value {
        let vars = host.vars().filter(|(name, _)| name.starts_with("v_"));
        vars.map(|(name, var)| (name.to_owned(), var.value.clone())).collect::<Map<_, _>>().into()
    };
    let per_host = |value_of: &dyn Fn(&Host) -> Value| -> Value {
        let hosts = inventory.hosts().map(|host| (host.name().to_owned(), value_of(host)));
        hosts.collect::<Map<_, _>>().into()
    };
    json!({
        "changed": changed,
        "groups": groups,
        "group_names": per_host(&group_names),
        "vars": per_host(&vars),
    })
}

/// Compares the inventory with Ansible's after each task result, so that a failure shows which
/// result caused the difference.
#[test]
#[ignore = "needs ansible"]
fn added_hosts_and_groups_are_identical() {
    let Some(ansible) = Ansible::find() else { return };
    let folder = tempfile::tempdir().unwrap();
    for (name, text) in FILES {
        let path = folder.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }
    let path = |name: &str| folder.path().join(name).display().to_string();
    let results = [
        group("free", "os", "linux"),
        group("free", "os", "linux"),
        group("web1", "os", "all"),
        // So far, `web` is only an indirect child of `all`, through `site`.
        group("web1", "web", "all"),
        group("web2", "db", "all"),
        group("web2", "site", "all"),
        host("new", json!({ "v_host": "task", "v_line": "task" }), &["web", "more"]),
        host("new", json!({ "v_host": "task" }), &["web"]),
        host("web1", json!({ "v_line": "task" }), &["empty"]),
        host("alone", json!({}), &[]),
        // This makes `db` a deeper group, so its variables override those of more groups.
        group("db1", "db", "linux"),
        group("db1", "empty", "db"),
    ];
    let (hosts, play) = (path("hosts.ini"), path("play"));
    let texts: Vec<String> = results.iter().map(Value::to_string).collect();
    let input_with_results = |count: usize| -> Vec<&str> {
        let results = texts[..count].iter().map(String::as_str);
        [hosts.as_str(), play.as_str()].into_iter().chain(results).collect()
    };
    let inputs: Vec<Vec<&str>> = (0..=results.len()).map(input_with_results).collect();
    let options = LoadOptions {
        sources: vec![hosts.clone()],
        playbook_dir: Some(play.clone().into()),
        ..LoadOptions::default()
    };
    let mut inventory = options.load("").unwrap_or_else(|(errors, _)| panic!("{errors}"));
    let mut changed = Vec::new();
    for (count, theirs) in ansible.run_oracle("add", &inputs).iter().enumerate() {
        if let Some(last) = count.checked_sub(1) {
            changed.push(add(&mut inventory, &results[last]));
        }
        assert_eq!(&describe(&inventory, &changed), theirs, "after {:?}", texts[..count].last());
    }
}
