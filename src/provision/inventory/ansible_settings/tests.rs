use super::defaults::BECOME_PASSWORD;
use super::{AnsibleSettings, PasswordSource, config_file};
use crate::{Become, LoadOptions};
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;

fn read(config: &str, environment: &[(&str, &str)]) -> (AnsibleSettings, PathBuf) {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("ansible.cfg"), config).unwrap();
    // For `private_key_file`, which is ignored if the file does not exist.
    std::fs::write(folder.path().join("key"), "").unwrap();
    let get = |name: &str| {
        environment.iter().find(|(key, _)| *key == name).map(|(_, value)| (*value).to_owned())
    };
    (AnsibleSettings::read(&get, folder.path()), folder.path().to_owned())
}

fn text(settings: &AnsibleSettings, name: &str) -> Option<String> {
    settings.defaults.get(name).and_then(|var| var.as_text())
}

#[test]
fn environment_wins_over_the_file() {
    let config = "\u{feff}[defaults]\r\nInventory = hosts.ini, more\r\nremote_user=deploy ; who\r\n\
        private_key_file = key\r\n# timeout = 1\r\ntimeout: '30'\r\n\
        vault_identity_list = dev@pass, ops@prompt\r\nask_vault_pass = yes\r\n\
        [privilege_escalation]\r\nbecome=True\r\n[ssh_connection]\r\nssh_args = -J jump\r\n";
    let (settings, folder) = read(config, &[("ANSIBLE_REMOTE_USER", "ann")]);
    let path = |name: &str| folder.join(name).display().to_string();
    assert_eq!(settings.inventory, [path("hosts.ini"), path("more")]);
    assert_eq!(text(&settings, "ansible_user").as_deref(), Some("ann"));
    assert_eq!(text(&settings, "ansible_private_key_file"), Some(path("key")));
    assert_eq!(text(&settings, "ansible_timeout").as_deref(), Some("30"));
    assert_eq!(text(&settings, "ansible_ssh_args").as_deref(), Some("-J jump"));
    assert_eq!(settings.defaults.get("ansible_become").unwrap().as_bool(), Some(true));
    let origin = settings.defaults.get("ansible_become").unwrap().origin.to_string();
    assert!(origin.ends_with("ansible.cfg:10"), "{origin}");
    let dev = format!("dev@{}", path("pass"));
    let ids = [dev.as_str(), "ops@prompt", "prompt_ask_vault_pass"];
    assert_eq!(settings.vault_ids, ids.map(PathBuf::from));
}

#[test]
fn the_first_readable_file_wins() {
    let folder = tempfile::tempdir().unwrap();
    let [in_current_folder, in_home] =
        ["ansible.cfg", ".ansible.cfg"].map(|name| folder.path().join(name));
    std::fs::write(&in_home, "").unwrap();
    std::fs::write(&in_current_folder, "").unwrap();
    std::fs::set_permissions(&in_current_folder, Permissions::from_mode(0o0)).unwrap();
    // Root can read the file regardless of its permissions.
    let expected =
        if std::fs::read(&in_current_folder).is_ok() { in_current_folder } else { in_home };
    let home = folder.path().display().to_string();
    let environment = |name: &str| (name == "HOME").then(|| home.clone());
    assert_eq!(config_file::find(&environment, folder.path()), Some(expected));
}

#[test]
fn relative_paths_are_resolved_against_the_config_file() {
    let config = "[defaults]\nroles_path = roles:/srv/roles\nlibrary = modules\n";
    let (settings, folder) = read(config, &[("ANSIBLE_LIBRARY", "own")]);
    assert_eq!(settings.roles_path, [folder.join("roles"), "/srv/roles".into()]);
    assert_eq!(settings.library, [PathBuf::from("own")]);
}

#[test]
fn settings_of_playbooks_are_read() {
    let config = "[defaults]\ngathering = smart\nansible_managed = from {file}, %Y\n\
        allow_broken_conditionals = yes\n[mesoform]\nmesoform_dialect = legacy\n";
    let (settings, folder) = read(config, &[]);
    assert_eq!(settings.config_file, Some(folder.join("ansible.cfg")));
    assert_eq!(settings.gathering.as_deref(), Some("smart"));
    assert_eq!(settings.managed_text.as_deref(), Some("from {file}, %Y"));
    assert_eq!(settings.dialect.as_deref(), Some("legacy"));
    assert!(settings.playbook.is_on("ALLOW_BROKEN_CONDITIONALS"));
}

#[test]
fn legacy_inventory_setting_names_are_supported() {
    let (settings, folder) = read("[defaults]\nhostfile = ./hosts\n", &[]);
    assert_eq!(settings.inventory, [folder.join("hosts").display().to_string()]);
    let config = "[defaults]\nhostfile = old\ninventory = new\n";
    let (settings, folder) = read(config, &[("ANSIBLE_HOSTS", "older")]);
    assert_eq!(settings.inventory, [folder.join("new").display().to_string()]);
}

#[test]
fn indented_lines_continue_a_value() {
    let config = "[ssh_connection]\nssh_args = -C\n  -J jump\n\n\
        [defaults]\n  remote_user = ann\n  timeout = 7\n";
    let (settings, _) = read(config, &[]);
    assert_eq!(text(&settings, "ansible_ssh_args").as_deref(), Some("-C -J jump"));
    assert_eq!(text(&settings, "ansible_user").as_deref(), Some("ann"));
    assert_eq!(text(&settings, "ansible_timeout").as_deref(), Some("7"));
}

/// The become settings of a host with these variables.
fn become_settings(settings: &AnsibleSettings, vars: &str) -> Become {
    let (sources, settings) = (vec!["h1,".to_owned()], settings.clone());
    let options = LoadOptions { sources, settings, ..LoadOptions::default() };
    let inventory = options.load(&format!("h1 {vars}\n")).unwrap();
    inventory.connection("h1").unwrap().elevation
}

#[test]
fn password_files_and_become_plugin_sections_are_read() {
    let config = "[defaults]\nbecome_password_file = secret\nask_pass = yes\n\
        [privilege_escalation]\nbecome_ask_pass = no\nbecome_flags = -E\n\
        [sudo_become_plugin]\nflags = -H -n\n[su_become_plugin]\nflags = -l\n";
    let (settings, folder) = read(config, &[("ANSIBLE_SUDO_PASS", "geheim")]);
    let PasswordSource { asks, file } = settings.become_password.clone();
    assert_eq!((asks, file), (false, Some(folder.join("secret"))));
    assert!(settings.login_password.asks && settings.login_password.file.is_none());
    let sudo = become_settings(&settings, "");
    assert_eq!(sudo.flags.as_deref(), Some("-H -n"));
    assert_eq!(sudo.password.unwrap().expose(), "geheim");
    assert_eq!(sudo.password_from.as_deref(), Some("ansible_sudo_pass (ANSIBLE_SUDO_PASS)"));
    let flags = |method: &str| {
        let (settings, _) = read(config, &[("ANSIBLE_BECOME_METHOD", method)]);
        become_settings(&settings, "").flags
    };
    assert_eq!(flags("su").as_deref(), Some("-l"));
    assert_eq!(flags("ansible.builtin.sudo").as_deref(), Some("-H -n"));
    assert_eq!(flags("community.general.doas").as_deref(), Some("-E"));
    // The host's become method overrides the configured one.
    let su = become_settings(&settings, "ansible_become_method=su");
    assert_eq!((su.flags.as_deref(), su.password), (Some("-l"), None));
}

#[test]
fn environment_and_options_win_over_settings_of_a_become_method() {
    let config = "[sudo_become_plugin]\nflags = -H\nexecutable = /opt/sudo\npassword = file\n";
    let environment = [("ANSIBLE_BECOME_FLAGS", "-E"), ("ANSIBLE_BECOME_PASS", "all")];
    let (mut settings, _) = read(config, &environment);
    let found = become_settings(&settings, "");
    assert_eq!((found.flags.as_deref(), found.exe.as_deref()), (Some("-E"), Some("/opt/sudo")));
    assert_eq!(found.password.unwrap().expose(), "all");
    let flags = become_settings(&read(config, &[("ANSIBLE_SUDO_FLAGS", "-n")]).0, "").flags;
    assert_eq!(flags.as_deref(), Some("-n"));
    settings = read(config, &[("ANSIBLE_SUDO_PASS", "sudo")]).0;
    settings.set(BECOME_PASSWORD, "typed", "--ask-become-pass");
    assert_eq!(become_settings(&settings, "").password.unwrap().expose(), "typed");
}

/// Settings that equal Ansible's defaults are ignored, so that the SSH configuration controls host
/// key checking, and mesoform decides whether to become root.
#[test]
fn defaults_of_ansible_have_no_effect() {
    let config = "[defaults]\nhost_key_checking = True\nprivate_key_file = missing\n\
        [privilege_escalation]\nbecome = False\nbecome_user = app\n";
    let (settings, _) = read(config, &[]);
    assert!(settings.defaults.is_empty(), "{settings:?}");
    assert_eq!(settings.become_user.as_deref(), Some("app"));
}

#[test]
fn unchecked_host_keys_are_reported() {
    let notices = |config: &str, lines: &str| {
        let (settings, _) = read(config, &[]);
        let sources = vec!["h1,".to_owned()];
        let options = LoadOptions { sources, settings, ..LoadOptions::default() };
        let inventory = options.load(lines).unwrap();
        inventory.notices().iter().map(ToString::to_string).collect::<String>()
    };
    for config in [
        "[defaults]\nhost_key_checking = False\n",
        "[ssh_connection]\nssh_args = -C -o StrictHostKeyChecking=no\n",
    ] {
        let notice = notices(config, "");
        assert!(notice.contains("ansible.cfg:2: this setting switches off"), "{notice}");
        assert_eq!(notices(config, "h1 mesoform_host_key_checking=accept-new\n"), "");
    }
    assert_eq!(notices("[ssh_connection]\nssh_args = -C\n", ""), "");
}

#[test]
fn omitted_inventory_plugins_are_reported() {
    let notices = |value: &str, environment: &[(&str, &str)]| {
        let (settings, _) = read(&format!("[inventory]\nenable_plugins = {value}\n"), environment);
        let options = LoadOptions { sources: vec!["h1,".into()], settings, ..Default::default() };
        let inventory = options.load("").unwrap();
        inventory.notices().iter().map(ToString::to_string).collect::<String>()
    };
    let notice = notices("host_list, ansible.builtin.yaml, ini, constructed", &[]);
    assert!(notice.contains("ansible.cfg:2: this setting has no effect"), "{notice}");
    assert!(notice.ends_with("(script, auto, toml)"), "{notice}");
    let default_plugins = "host_list, script, auto, yaml, ini, toml";
    assert_eq!(notices(&format!("{default_plugins}, amazon.aws.aws_ec2"), &[]), "");
    let notice = notices(default_plugins, &[("ANSIBLE_INVENTORY_ENABLED", "ini")]);
    assert!(notice.starts_with("ANSIBLE_INVENTORY_ENABLED: this setting"), "{notice}");
}

/// Inventory scripts often keep a configuration file in the same folder.
#[test]
fn ignored_files_are_not_loaded() {
    let folder = tempfile::tempdir().unwrap();
    for (name, text) in [("hosts", "h1\n"), ("ec2.ini", "[ec2]\nregions = all\n"), ("old", "[")] {
        std::fs::write(folder.path().join(name), text).unwrap();
    }
    let load = |config: &str| {
        let sources = vec![folder.path().display().to_string()];
        let options = LoadOptions { sources, settings: read(config, &[]).0, ..Default::default() };
        options.load("").map_err(|(errors, _)| errors.to_string())
    };
    let error = load("").unwrap_err();
    assert!(error.contains("ec2.ini:2") && error.contains("old:1"), "{error}");
    let config = "[defaults]\ninventory_ignore_extensions = ~, .ini, .cfg\n\
        [inventory]\nignore_patterns = ^ol\n";
    let hosts: Vec<String> =
        load(config).unwrap().hosts().map(|host| host.name().to_owned()).collect();
    assert_eq!(hosts, ["h1"]);
    let error = load("[inventory]\nignore_patterns = (\n").unwrap_err();
    assert!(error.contains("the pattern '(' is not valid"), "{error}");
}

#[test]
fn incomplete_files_set_nothing() {
    for config in
        ["", "[", "]", "=", "[defaults", "remote_user", "[a]\n=\n:\n", "[defaults]\nremote_user="]
    {
        assert!(read(config, &[]).0.defaults.is_empty(), "{config}");
    }
}

#[test]
fn settings_take_effect_or_are_named() {
    let config = "[defaults]\nforks = 7\ntask_timeout = soon\nremote_user = ann\nnocows = 1\nlog_filter = a\n\
        [tags]\nskip = slow, old\n";
    let environment = [("ANSIBLE_FORCE_HANDLERS", "1"), ("ANSIBLE_ASYNC_DIR", "log")];
    let settings = read(config, &environment).0.playbook;
    assert_eq!(settings.get("DEFAULT_FORKS"), Some(7.into()));
    assert_eq!(settings.get("TAGS_SKIP"), Some(vec!["slow", "old"].into()));
    assert!(settings.is_on("DEFAULT_FORCE_HANDLERS"));
    let [invalid, unused, variable] = settings.warnings.as_slice() else { panic!("{settings:?}") };
    assert!(invalid.contains("'soon' is no value for task_timeout"), "{invalid}");
    assert!(unused.ends_with("these settings have no effect: log_filter"), "{unused}");
    assert_eq!(variable, "ANSIBLE_ASYNC_DIR has no effect");
}
