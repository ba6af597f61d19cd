//! Inventories of the plugin `constructed`, compared with Ansible.

use super::ansible::programs;
use crate::run_expressions;
use mesoform_inventory::{Inventory, LoadOptions};
use serde_json::{Value, json};
use std::path::Path;
use std::process::Command;
use tempfile::TempDir;

const FILES: [(&str, &str); 5] = [
    (
        "10-hosts.yml",
        "\
all:
  vars: {domain: example.net}
  children:
    web:
      vars: {region: eu-1}
      hosts:
        web1: {cores: 8, tags: {env: prod, tier: ''}}
        web2: {cores: 2}
    db:
      hosts:
        db1: {region: us, roles: [sql, backup.daily]}
",
    ),
    ("20-more.ini", "late cores=16\n[own]\nalone\n"),
    ("99-last.ini", "last cores=32\n"),
    ("group_vars/web.yml", "rack: r7\n"),
    (
        "90-constructed.yml",
        r#"plugin: ansible.builtin.constructed
strict: false
leading_separator: false
use_vars_plugins: true
compose:
  fqdn: inventory_hostname ~ '.' ~ domain
  twice: cores * 2
  location: rack | default('none')
groups:
  large: cores | default(0) > 4
  both: "'web' in group_names and twice is defined"
keyed_groups:
  - {key: region, prefix: region, parent_group: regions}
  - key: tags
  - {key: roles, prefix: role}
"#,
    ),
];

fn write(files: &[(&str, &str)]) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir(folder.path().join("group_vars")).unwrap();
    for (name, text) in files {
        std::fs::write(folder.path().join(name), text).unwrap();
    }
    folder
}

fn load(folder: &Path) -> Result<Inventory, String> {
    let options = LoadOptions {
        sources: vec![folder.display().to_string()],
        run_expressions: Some(run_expressions),
        ..LoadOptions::default()
    };
    options.load("").map_err(|(errors, _)| errors.to_string())
}

/// Removes the `__ansible_unsafe` wrappers that `ansible-inventory` puts around strings from plugins.
fn without_unsafe_wrappers(value: Value) -> Value {
    match value {
        Value::Object(mut map) => match map.shift_remove("__ansible_unsafe") {
            Some(text) => text,
            None => {
                map.into_iter().map(|(key, value)| (key, without_unsafe_wrappers(value))).collect()
            }
        },
        Value::Array(items) => items.into_iter().map(without_unsafe_wrappers).collect(),
        other => other,
    }
}

#[test]
#[ignore = "needs ansible"]
fn expressions_create_variables_and_groups() {
    let folder = write(&FILES);
    let inventory = load(folder.path()).unwrap();
    let hosts: Vec<&str> = inventory.hosts().map(mesoform_inventory::Host::name).collect();
    assert_eq!(hosts, ["last", "web1", "web2", "db1", "alone", "late"]);
    let values = |name: &str| -> Value {
        let vars = inventory.hosts().map(|host| host.var(name));
        vars.map(|var| var.map(|var| var.value.clone()).unwrap_or_default()).collect()
    };
    // The host `last` is read after the expressions have run. `alone` has no `fqdn`: as in Ansible,
    // its group `own` inherits the variables of `all` only after all inventories were read.
    let fqdn = |host: &str| format!("{host}.example.net");
    let expected = json!([null, fqdn("web1"), fqdn("web2"), fqdn("db1"), null, fqdn("late")]);
    assert_eq!(values("fqdn"), expected);
    assert_eq!(values("twice"), json!([null, 16, 4, null, null, 32]));
    assert_eq!(values("location"), json!([null, "r7", "r7", "none", "none", "none"]));
    insta::assert_snapshot!(inventory.graph(), @r"
    @all:
      |--@ungrouped:
      |  |--last
      |--@web:
      |  |--web1
      |  |--web2
      |--@db:
      |  |--db1
      |--@own:
      |  |--alone
      |--@large:
      |  |--web1
      |  |--late
      |--@both:
      |  |--web1
      |  |--web2
      |--@regions:
      |  |--@region_eu_1:
      |  |  |--web1
      |  |  |--web2
      |  |--@region_us:
      |  |  |--db1
      |--@env_prod:
      |  |--web1
      |--@tier_:
      |  |--web1
      |--@role_sql:
      |  |--db1
      |--@role_backup_daily:
      |  |--db1
    ");
    let Some(programs) = programs() else { return };
    let output = Command::new(programs.join("ansible-inventory"))
        .args(["--list", "-i"])
        .arg(folder.path())
        .env("ANSIBLE_INVENTORY_ANY_UNPARSED_IS_FAILED", "True")
        // Ansible also reads `group_vars` in the current folder.
        .current_dir("/")
        .output()
        .unwrap();
    let theirs: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|error| {
        panic!("{error}: {}", String::from_utf8_lossy(&output.stderr));
    });
    let ours: Value = serde_json::from_str(&inventory.list_json()).unwrap();
    assert_eq!(ours, without_unsafe_wrappers(theirs));
}

#[test]
fn mistakes_in_expressions_are_reported() {
    let constructed = |strict: bool| {
        let text = format!(
            "\
plugin: constructed
strict: {strict}
compose:
  a: missing
  b: 1 +
gruops: {{}}
"
        );
        load(write(&[("hosts", "h1\nh2\n"), ("x.yml", &text)]).path())
    };
    let inventory = constructed(false).unwrap();
    let notices: Vec<String> = inventory.notices().iter().map(ToString::to_string).collect();
    assert_eq!(notices.len(), 2, "{notices:?}");
    assert!(
        notices[0].contains("x.yml:6:1: the option 'gruops' has no effect; did you mean groups?")
    );
    assert!(notices[1].contains("x.yml:5:3: this expression has no effect on h1"), "{notices:?}");
    let errors = constructed(true).unwrap_err();
    let errors: Vec<&str> = errors.lines().collect();
    assert_eq!(errors.len(), 2, "{errors:?}");
    for (error, line) in errors.iter().zip([4, 5]) {
        let expected = format!("x.yml:{line}:3: the expression cannot be evaluated: h1: ");
        assert!(error.contains(&expected), "{error}");
    }
}
