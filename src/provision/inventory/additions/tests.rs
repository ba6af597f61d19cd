//! The expected results follow the source of ansible-core 2.19: `add_dynamic_host` and
//! `add_dynamic_group` in `inventory/manager.py`, `inventory/group.py`, and `get_vars` in
//! `vars/manager.py`.

use crate::{AnsibleSettings, Inventory, LoadOptions, Value, VaultPasswords};
use serde_json::{Map, json};
use tempfile::TempDir;

/// An inventory, and the folder with its files.
struct Site {
    inventory: Inventory,
    _folder: TempDir,
}

impl Site {
    /// `files` are written next to the inventory. The playbook is in the folder `play`.
    fn new(hosts: &str, files: &[(&str, &str)]) -> Self {
        Self::with_settings(hosts, files, AnsibleSettings::default())
    }

    fn with_settings(hosts: &str, files: &[(&str, &str)], settings: AnsibleSettings) -> Self {
        let folder = tempfile::tempdir().unwrap();
        for (name, text) in files.iter().chain([&("hosts.ini", hosts)]) {
            let path = folder.path().join(name);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        }
        let password = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/vault/password");
        let options = LoadOptions {
            sources: vec![folder.path().join("hosts.ini").display().to_string()],
            playbook_dir: Some(folder.path().join("play")),
            vault: VaultPasswords::new(vec![password.into()], Vec::new()),
            settings,
            ..LoadOptions::default()
        };
        let mut inventory = options.load("").unwrap_or_else(|(errors, _)| panic!("{errors}"));
        inventory.decrypt_values();
        Self { inventory, _folder: folder }
    }

    /// Returns whether the inventory has changed, or the errors.
    fn add_to_group(&mut self, host: &str, group: &str, parent: &str) -> Result<bool, String> {
        let added = self.inventory.add_to_group(host, group, &[parent.to_owned()]);
        added.map(|added| added.is_new).map_err(|errors| errors.to_string())
    }

    /// Returns whether the inventory has changed. `vars` is a dictionary.
    fn add_host(&mut self, name: &str, vars: Value, groups: &[&str]) -> bool {
        let vars: Map<String, Value> = vars.as_object().cloned().unwrap();
        let groups: Vec<String> = groups.iter().map(|name| (*name).to_owned()).collect();
        self.inventory.add_host(name, &vars, &groups).unwrap().is_new
    }

    fn value(&self, host: &str, name: &str) -> Value {
        let var = self.inventory.host(host).unwrap().var(name);
        var.map(|var| var.value.clone()).unwrap_or_default()
    }

    fn select(&self, pattern: &str) -> String {
        self.inventory.match_pattern(pattern).unwrap().hosts.join(" ")
    }
}

#[test]
fn files_of_new_groups_have_their_usual_priority() {
    let mut site = Site::new(
        "a line=host\nb\n[linux]\n[linux:vars]\nline=linux\nsection=linux\n",
        &[
            ("group_vars/linux.yml", "{file: linux, parent: linux}\n"),
            ("group_vars/os_Debian.yml", "{line: os, section: os, file: os, text: '{{ line }}'}\n"),
            ("play/group_vars/os_Debian/main.yml", "file: play\n"),
            ("host_vars/new.yml", "{of_file: 1, both: file}\n"),
        ],
    );
    assert_eq!(site.add_to_group("a", "os_Debian", "linux"), Ok(true));
    let names = ["line", "section", "file", "parent", "text"];
    let values = names.map(|name| site.value("a", name));
    assert_eq!(values, ["host", "os", "play", "linux", "{{ line }}"]);
    let groups: Vec<&str> = site.inventory.host("a").unwrap().groups().collect();
    assert_eq!(groups, ["linux", "os_Debian"]);
    assert_eq!(site.value("b", "file"), Value::Null);
    assert!(site.add_host("new", json!({"both": "task", "line": "task"}), &["linux"]));
    assert!(!site.add_host("new", json!({"both": "task"}), &[]));
    let values = ["of_file", "both", "line", "parent"].map(|name| site.value("new", name));
    assert_eq!(values, [json!(1), json!("file"), json!("task"), json!("linux")]);
}

#[test]
fn deeper_groups_and_those_with_a_higher_priority_win() {
    let mut site = Site::new(
        "h\n[early]\n[early:vars]\nv=early\nansible_group_priority=2\n[late]\n[late:vars]\nv=late\n",
        &[],
    );
    site.add_to_group("h", "late", "all").unwrap();
    assert_eq!(site.value("h", "v"), "late");
    site.add_to_group("h", "early", "all").unwrap();
    assert_eq!(site.value("h", "v"), "early");
    site.add_to_group("h", "late", "early").unwrap();
    assert_eq!(site.value("h", "v"), "late");
}

#[test]
fn dictionaries_are_merged_if_the_setting_says_so() {
    let mut settings = AnsibleSettings::default();
    settings.set("hash_behaviour", "merge", "ANSIBLE_HASH_BEHAVIOUR");
    let files = [
        ("group_vars/all.yml", "d: {all: 1, deep: {x: 1}}\n"),
        ("group_vars/new.yml", "d: {own: 0, deep: {y: 1}}\n"),
    ];
    let mut site = Site::with_settings("a d=\"{'own': 1}\"\n", &files, settings);
    site.add_to_group("a", "new", "all").unwrap();
    assert_eq!(site.value("a", "d"), json!({"all": 1, "deep": {"x": 1, "y": 1}, "own": 1}));
    assert!(site.add_host("a", json!({"d": {"more": 1}}), &[]));
    assert!(!site.add_host("a", json!({"d": {"more": 1}}), &[]));
    let all = json!({"all": 1, "deep": {"x": 1, "y": 1}, "own": 1, "more": 1});
    assert_eq!(site.value("a", "d"), all);
}

#[test]
fn values_and_files_of_new_groups_are_decrypted() {
    let files = [
        ("group_vars/value.yml", include_str!("../tests/fixtures/vault/group_vars/all/main.yml")),
        ("group_vars/file.yml", include_str!("../tests/fixtures/vault/group_vars/all/vault.yml")),
    ];
    let mut site = Site::new("a\n", &files);
    site.add_to_group("a", "value", "all").unwrap();
    assert_eq!(site.value("a", "ansible_become_password"), "correct horse");
    site.add_to_group("a", "file", "all").unwrap();
    assert_eq!(site.value("a", "ansible_user"), "ann");
}

#[test]
fn new_hosts_are_in_all_and_hosts_without_a_group_in_ungrouped() {
    let mut site = Site::new("a\nb\n[web]\nw\n", &[]);
    site.add_to_group("a", "x", "all").unwrap();
    site.add_to_group("localhost", "x", "all").unwrap();
    site.add_host("new", json!({}), &["web"]);
    site.add_host("free", json!({}), &[]);
    assert_eq!(site.select("all"), "new free b w a");
    assert_eq!(site.select("ungrouped"), "b free");
    assert_eq!(site.select("x"), "a localhost");
    assert_eq!(site.select("web"), "w new");
    let names: Vec<&str> = site.inventory.hosts().map(crate::Host::name).collect();
    assert_eq!(names, ["new", "free", "b", "w", "a"]);
    // `add_host` makes the implicit `localhost` a member of `all`, as an inventory file would.
    site.add_host("localhost", json!({}), &[]);
    assert_eq!(site.select("all"), "new free localhost b w a");
}

/// As with the task `group_by: {key: all, parents: []}` of ansible-core 2.19.
#[test]
fn an_implicit_localhost_can_be_added_to_all_but_is_not_shown_there() {
    let mut site = Site::new("a\n", &[]);
    let mut add = || site.inventory.add_to_group("localhost", "all", &[]).unwrap().is_new;
    assert_eq!((add(), add()), (true, false));
    assert_eq!((site.select("all"), site.select("ungrouped")), ("a".to_owned(), "a".to_owned()));
}

#[test]
fn addition_is_new_only_if_it_changes_the_inventory() {
    let mut site = Site::new("[web]\na port=1\n[above:children]\nweb\n", &[]);
    assert!(!site.add_host("a", json!({"port": 1}), &["web"]));
    assert!(site.add_host("a", json!({"port": 2}), &["web"]));
    assert!(site.add_host("a", json!({}), &["above"]));
    assert!(site.add_host("new", json!({}), &[]));
    assert!(!site.add_host("new", json!({}), &[]));
    // So far, `web` is only an indirect child of `all`, through `above`.
    assert_eq!(site.add_to_group("a", "web", "all"), Ok(true));
    assert_eq!(site.add_to_group("a", "web", "all"), Ok(false));
}

#[test]
fn errors_leave_the_inventory_unchanged() {
    let files = [("group_vars/bad.yml", "a: [\n")];
    let mut site = Site::new("[web]\na\n[site:children]\nweb\n", &files);
    let error = site.add_to_group("a", "bad", "new").unwrap_err();
    assert!(error.contains("bad.yml:") && error.contains("is not valid YAML"), "{error}");
    let wanted = "group_by: 'web' cannot be a parent of the group 'site', which contains it; name another parent";
    assert_eq!(site.add_to_group("a", "site", "web"), Err(wanted.to_owned()));
    assert!(site.add_to_group("a", "other", "other").is_err());
    let groups: Vec<&str> = site.inventory.groups().map(|group| group.name()).collect();
    assert_eq!(groups, ["all", "ungrouped", "web", "site"]);
}
