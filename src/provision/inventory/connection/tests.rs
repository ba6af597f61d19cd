use super::Connection;
use crate::{ExtraVars, Inventory};
use std::path::Path;
use std::time::Duration;

fn load(text: &str) -> Inventory {
    Inventory::parse(text, Path::new("hosts.ini"), &ExtraVars::default()).unwrap()
}

#[test]
fn older_names_of_variables_are_read() {
    let inventory = load(
        "h ansible_ssh_host=10.0.0.1 ansible_ssh_port=2222 ansible_ssh_user=root \
         ansible_ssh_private_key_file=~/k ansible_ssh_pass=s3cret ansible_become=yes \
         ansible_host_key_checking=no ansible_ssh_timeout=7 ansible_sudo_pass=other\n\
         here ansible_connection=local\n",
    );
    let vars = inventory.connection("h").unwrap();
    assert_eq!((vars.address.as_str(), vars.port), ("10.0.0.1", Some(2222)));
    assert_eq!(vars.user.as_deref(), Some("root"));
    assert_eq!(vars.private_key_file, Some("~/k".into()));
    assert_eq!(vars.password.as_ref().map(mesoform_secret::Secret::expose), Some("s3cret"));
    assert_eq!(vars.host_key_checking, Some(false));
    assert_eq!(vars.timeout, Some(Duration::from_secs(7)));
    assert_eq!(vars.elevation.enabled, Some(true));
    assert!(!format!("{vars:?} {inventory:?}").contains("s3cret"));
    let here = inventory.connection("here").unwrap();
    assert_eq!((here.address.as_str(), here.connection), ("here", Connection::Local));
}

#[test]
fn each_become_method_has_its_own_variables() {
    let vars = "ansible_su_pass=one ansible_su_flags=-l ansible_become_pass=two \
        ansible_sudo_flags=-E ansible_doas_pass=three";
    for (method, password, flags) in [
        ("su", "one", Some("-l")),
        ("sudo", "two", Some("-E")),
        ("ansible.builtin.sudo", "two", Some("-E")),
        ("community.general.doas", "three", None),
    ] {
        let inventory = load(&format!("h {vars} ansible_become_method={method}\n"));
        assert!(inventory.notices().is_empty(), "{:?}", inventory.notices());
        let found = inventory.connection("h").unwrap().elevation;
        assert_eq!((found.password.unwrap().expose(), found.flags.as_deref()), (password, flags));
    }
}

#[test]
fn wrong_types_are_errors_with_position() {
    let inventory = load(
        "h ansible_port=ssh ansible_become=maybe ansible_host=\"['x']\"\n\
         [all:vars]\nansible_ssh_pass={}\nansible_connection=winrm\n",
    );
    let text = inventory.connection("h").unwrap_err().to_string();
    insta::assert_snapshot!(text, @r"
        hosts.ini:1:3: the variable 'ansible_port' must be a port from 1 to 65535, not 'ssh'
        hosts.ini:1:20: the variable 'ansible_become' must be true or false, not 'maybe'
        hosts.ini:1:41: the variable 'ansible_host' must be a string, not a list
        hosts.ini:3:1: the variable 'ansible_ssh_pass' must be a string, not a dictionary
        hosts.ini:4:1: the variable 'ansible_connection' must be ssh or local, not 'winrm'
        ");
}

#[test]
fn unrendered_templates_are_errors() {
    let error = load("h ansible_host='{{ ip }}'\n").connection("h").unwrap_err().to_string();
    assert!(error.contains("the template in the variable 'ansible_host'"), "{error}");
}

#[test]
fn an_unknown_host_gets_a_suggestion() {
    let error = load("master1\n").connection("mater1").unwrap_err().to_string();
    assert!(error.contains("did you mean 'master1'?"), "{error}");
}

/// Python would read most of these values as numbers, booleans or tuples.
#[test]
fn string_settings_keep_their_source_text() {
    for typed in ["240817.", "12e4", "1_000", "0x1f", "True", "1.10", "1,2", "+5", "007"] {
        for text in [
            format!("h ansible_ssh_pass={typed} ansible_user={typed}\n"),
            format!("h ansible_ssh_pass='{typed}' ansible_user={typed}\n"),
            format!("h\n[all:vars]\nansible_ssh_pass = {typed}\nansible_user = {typed} # c\n"),
        ] {
            let vars = load(&text).connection("h").unwrap();
            assert_eq!(vars.password.unwrap().expose(), typed, "{text}");
            // In `:vars`, the comment after a string such as `007` belongs to the value.
            assert!(vars.user.unwrap().starts_with(typed), "{text}");
        }
    }
}
