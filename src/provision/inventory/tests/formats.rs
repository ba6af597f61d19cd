//! Tests of inventories in formats other than INI, of loading several inventories together, and of
//! the error messages.

use mesoform_inventory::{Host, Inventory, LoadOptions, TemplateEngine, Value, VaultPasswords};
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

fn fixture(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures").join(path)
}

fn load(sources: &[&str], vault: VaultPasswords) -> Result<Inventory, String> {
    let sources = sources.iter().map(|source| (*source).to_owned()).collect();
    let options = LoadOptions { sources, vault, ..LoadOptions::default() };
    options.load("").map_err(|(errors, _)| errors.to_string())
}

/// Loads a file with this content.
fn load_text(name: &str, text: &str) -> Result<Inventory, String> {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join(name);
    std::fs::write(&path, text).unwrap();
    let path = path.to_str().unwrap();
    load(&[path], VaultPasswords::default())
        .map_err(|error| error.replace(folder.path().to_str().unwrap(), ""))
}

#[test]
fn errors_name_line_and_remedy() {
    let errors = [
        ("a.yml", "all:\n  host:\n    h1:\n  hosts: [h2]\n  vars:\n    x: 1\nweb: h1\n"),
        ("b.yml", "all:\n\thosts:\n"),
        ("d.toml", "[all]\nhosts = \n"),
        ("e.toml", "[web]\nhosts = [\"h1\"]\n"),
        ("f", "#!/bin/sh\necho\n"),
        ("g.json", "{\"_meta\": {}, \"web\": {\"hosts\": \"h1\"}}"),
        ("h.ini", "$ANSIBLE_VAULT;1.1;AES256\n00\n"),
        ("i.yml", "no:\n  hosts:\n    10:\n    '20':\n"),
        ("j.yml", "- hosts: web\n  roles: [nginx]\n"),
    ];
    let errors = errors.map(|(name, text)| load_text(name, text).unwrap_err());
    insta::assert_snapshot!(errors.join("\n"), @r"
    /a.yml:2:3: 'host' is not a part of the group 'all', which can have hosts, vars and children; did you mean 'hosts'?
    /a.yml:4:10: 'hosts' must be a dictionary, not a list; write 'key: value' lines below it
    /a.yml:7:6: 'web' must be a dictionary, not a string; write 'key: value' lines below it
    /b.yml:2:2: is not valid YAML: tabs disallowed within this context (block indentation)
    /d.toml:2:9: is not valid TOML: string values must be quoted, expected literal string
    /e.toml:2:1: 'hosts' must be a dictionary, not a list; write 'key: value' lines below it
    /f: this is a script, but the file is not executable; run `chmod +x` on it if it prints an inventory
    /g.json: the hosts cannot be read: the hosts of 'web' are not a list of names
    /h.ini: is encrypted with Ansible Vault: the vault is damaged
    /i.yml:1:1: the name no is a number, a boolean or null in YAML; write 'no' in quotes
    /i.yml:3:5: the name 10 is a number, a boolean or null in YAML; write '10' in quotes
    /j.yml: must contain groups, such as 'all:', not a list; check whether this file is a playbook
    ");
    let missing = load(&["/no/such/file"], VaultPasswords::default()).unwrap_err();
    assert!(missing.contains("the file does not exist"), "{missing}");
}

#[test]
fn additional_lines_are_numbered_as_if_appended_to_the_first_file() {
    let folder = tempfile::tempdir().unwrap();
    let file = |name: &str, text: &str| {
        let path = folder.path().join(name);
        std::fs::write(&path, text).unwrap();
        path.display().to_string()
    };
    let first = file("first.ini", "h1\nh2\n");
    let sources = vec!["h3,".to_owned(), first.clone(), file("last.ini", "h4\n")];
    let options = LoadOptions { sources, ..LoadOptions::default() };
    let (errors, _) = options.load("h5\n[web\n").unwrap_err();
    assert!(errors.to_string().starts_with(&format!("{first}:4:")), "{errors}");
}

#[test]
fn at_most_100_errors_are_shown() {
    let text = "this is a letter\n".repeat(200);
    let error = load_text("letter.ini", &text).unwrap_err();
    let lines: Vec<&str> = error.lines().collect();
    assert_eq!(lines.len(), 101);
    assert_eq!(lines[100], "/letter.ini: 500 more errors; check whether this file is an inventory");
}

/// Inventory folders also contain backups, settings and notes.
#[test]
fn only_inventories_of_a_folder_are_read() {
    let folder = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| std::fs::write(folder.path().join(name), text).unwrap();
    write("hosts.ini", "h1\n");
    for other in [
        "hosts.ini~",
        "hosts.ini.bak",
        "hosts.orig",
        ".hosts.swp",
        "ansible.cfg",
        "a.retry",
        "b.txt",
    ] {
        write(other, "[broken");
    }
    let read = || load(&[folder.path().to_str().unwrap()], VaultPasswords::default());
    let inventory = read().unwrap();
    assert_eq!(inventory.hosts().map(Host::name).collect::<Vec<_>>(), ["h1"]);
    write("cloud.yml", "plugin: no.such.cloud\n");
    let error = read().unwrap_err();
    assert!(error.contains("Ansible's plugin 'no.such.cloud'"), "{error}");
}

#[test]
fn file_names_need_not_be_utf8() {
    let folder = tempfile::tempdir().unwrap();
    let variables = folder.path().join("group_vars/all");
    std::fs::create_dir_all(&variables).unwrap();
    // `é` in Latin-1.
    std::fs::write(folder.path().join(OsStr::from_bytes(b"caf\xe9.ini")), "h1\n").unwrap();
    std::fs::write(variables.join(OsStr::from_bytes(b"caf\xe9.yml")), "a: 1\n").unwrap();
    let path = folder.path().to_str().unwrap();
    let inventory = load(&[path], VaultPasswords::default()).unwrap();
    assert_eq!(inventory.host("h1").unwrap().var("a").unwrap().value, 1);
}

/// Files without an extension are INI as often as YAML.
#[test]
fn format_of_files_without_an_extension_is_found() {
    for (text, host) in [
        ("# comment\n\n[web]\nh1 a=1\n", "h1"),
        ("h2\nh3 url=http://x\n", "h3"),
        ("h4:22\n", "h4"),
        ("# comment\nall:\n  hosts:\n    h5:\n", "h5"),
        ("---\nall: {hosts: {h6: }}\n", "h6"),
        ("{\"all\": {\"hosts\": {\"h7\": {}}}}", "h7"),
        ("? all\n: {hosts: {h8: }}\n", "h8"),
    ] {
        let inventory = load_text("hosts", text).unwrap();
        assert!(inventory.host(host).is_some(), "{text}");
    }
    assert_eq!(load_text("empty", "---\n# no hosts\n").unwrap().hosts().count(), 0);
}

#[test]
fn failing_script_is_an_error_with_its_last_line() {
    let folder = tempfile::tempdir().unwrap();
    let run = |text: &str| {
        let path = folder.path().join("script");
        std::fs::write(&path, text).unwrap();
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).unwrap();
        load(&[path.to_str().unwrap()], VaultPasswords::default()).unwrap_err()
    };
    assert!(run("#!/bin/sh\necho no token >&2\nexit 3\n").contains("exit status: 3: no token"));
    assert!(run("#!/bin/sh\necho h1\n").contains("the script's output is not JSON"));
}

/// `ansible-inventory` marks strings from plugins as unsafe, so that they are not rendered.
#[test]
fn output_of_ansible_inventory_list_is_read() {
    let text = r#"{"agents": {"hosts": ["h1", "h2"]}, "_meta": {"hostvars": {
        "h2": {"ansible_host": {"__ansible_unsafe": "10.0.0.2"}, "ansible_port": 2222},
        "h1": {"ansible_host": {"__ansible_unsafe": "10.0.0.1"}}}}}"#;
    let mut inventory = load_text("hosts.json", text).unwrap();
    assert!(inventory.list_json().contains(r#""__ansible_unsafe": "10.0.0.1""#));
    inventory.render_templates(&UnwrapUnsafe);
    assert_eq!(inventory.connection("h1").unwrap().address, "10.0.0.1");
    let second = inventory.connection("h2").unwrap();
    assert_eq!((second.address.as_str(), second.port), ("10.0.0.2", Some(2222)));
}

/// A template engine that only unwraps `__ansible_unsafe` strings.
struct UnwrapUnsafe;

impl TemplateEngine for UnwrapUnsafe {
    fn render(&self, _: &Inventory, host: &Host, names: &[&str]) -> Vec<Result<Value, String>> {
        let value = |name: &&str| host.var(name).unwrap().value["__ansible_unsafe"].clone();
        names.iter().map(|name| Ok(value(name))).collect()
    }
}

/// CRLF, CR, a byte order mark and UTF-16 all give the same inventory.
#[test]
fn encodings_and_line_ends_do_not_matter() {
    let utf16 = |text: &str| {
        let units = text.encode_utf16().flat_map(u16::to_le_bytes);
        [0xff, 0xfe].into_iter().chain(units).collect::<Vec<u8>>()
    };
    for (name, text) in [
        ("hosts.ini", "[masters]\nm1 a=\u{e4}\n\n[all:vars]\nb = 1\n"),
        ("hosts", "masters:\n  hosts:\n    m1: {a: \u{e4}}\nall:\n  vars: {b: 1}\n"),
        ("hosts.toml", "[masters.hosts]\nm1 = {a = '\u{e4}'}\n[all.vars]\nb = 1\n"),
    ] {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join(name);
        let list = |bytes: &[u8]| {
            std::fs::write(&path, bytes).unwrap();
            let inventory = load(&[path.to_str().unwrap()], VaultPasswords::default()).unwrap();
            serde_json::from_str::<Value>(&inventory.list_json()).unwrap()
        };
        let wanted = list(text.as_bytes());
        assert_eq!(wanted["_meta"]["hostvars"]["m1"]["a"], "\u{e4}", "{name}");
        assert_eq!(list(text.replace('\n', "\r\n").as_bytes()), wanted, "{name}: CRLF");
        assert_eq!(list(text.replace('\n', "\r").as_bytes()), wanted, "{name}: CR");
        assert_eq!(list(format!("\u{feff}{text}").as_bytes()), wanted, "{name}: BOM");
        assert_eq!(list(&utf16(text)), wanted, "{name}: UTF-16");
        assert_eq!(list(&utf16(&text.replace('\n', "\r\n"))), wanted, "{name}: UTF-16, CRLF");
    }
}

/// Windows and some programs write names in upper case.
#[test]
fn extensions_can_be_in_upper_case() {
    let inventory = load_text("HOSTS.YML", "all:\n  hosts:\n    h1:\n").unwrap();
    assert!(inventory.host("h1").is_some());
    assert!(load_text("HOSTS.TOML", "[all.hosts]\nh1 = {}\n").unwrap().host("h1").is_some());
}

/// Replaces `{{ name }}` by the value of that variable.
struct SubstituteVariable;

impl TemplateEngine for SubstituteVariable {
    fn render(&self, _: &Inventory, host: &Host, names: &[&str]) -> Vec<Result<Value, String>> {
        let value = |name: &str| {
            let text = host.var(name)?.as_text()?;
            let inner = text.trim_start_matches("{{ ").trim_end_matches(" }}").to_owned();
            host.var(&inner).map(|var| var.value.clone())
        };
        names.iter().map(|name| value(name).ok_or_else(|| "undefined".to_owned())).collect()
    }
}

#[test]
fn missing_vault_password_is_an_error_only_for_needed_values() {
    let hosts = fixture("vault/hosts.ini");
    let open = |passwords: VaultPasswords| {
        let mut inventory = load(&[hosts.to_str().unwrap()], passwords).unwrap();
        inventory.render_templates(&SubstituteVariable);
        inventory
    };
    let file = PathBuf::from(format!("dev@{}", fixture("vault/password").display()));
    let unlocked = open(VaultPasswords::new(vec![file], Vec::new()));
    let vars = unlocked.connection("h1").unwrap();
    assert_eq!(vars.user.as_deref(), Some("ann"));
    assert_eq!(vars.elevation.password.unwrap().expose(), "correct horse");
    let locked = open(VaultPasswords::default());
    let notice = locked.notices().first().unwrap().to_string();
    assert!(notice.contains("vault.yml: the variables in this file are missing"), "{notice}");
    assert!(notice.ends_with("name a file with it in ANSIBLE_VAULT_PASSWORD_FILE"), "{notice}");
    let error = locked.connection("h1").unwrap_err().to_string();
    assert!(error.contains("ansible_become_password"), "{error}");
}

#[test]
fn referenced_passwords_keep_their_source_text() {
    let text = "h ansible_ssh_pass='{{ pin }}' ansible_user='{{ none }}' pin=0x10\n";
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("hosts.ini");
    std::fs::write(&path, text).unwrap();
    let mut inventory = load(&[path.to_str().unwrap()], VaultPasswords::default()).unwrap();
    inventory.render_templates(&SubstituteVariable);
    let error = inventory.connection("h").unwrap_err().to_string();
    assert!(error.contains("'ansible_user' cannot be rendered: undefined"), "{error}");
    std::fs::write(&path, text.replace("none", "pin")).unwrap();
    let mut inventory = load(&[path.to_str().unwrap()], VaultPasswords::default()).unwrap();
    inventory.render_templates(&SubstituteVariable);
    assert_eq!(inventory.connection("h").unwrap().password.unwrap().expose(), "0x10");
}
