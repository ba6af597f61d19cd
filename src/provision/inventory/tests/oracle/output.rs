//! Compares this crate's output with that of `ansible-inventory`, for all kinds of inventories.

use super::ansible::Ansible;
use super::{assert_same_lines, load};
use mesoform_inventory::{AnsibleSettings, ExtraVars, LoadOptions, VaultPasswords};
use std::path::{Path, PathBuf};

fn fixtures() -> Vec<String> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures");
    let ini = |folder: &Path| -> Vec<String> {
        let entries = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
        let ini = entries.filter(|path| path.extension().is_some_and(|e| e == "ini"));
        ini.map(|path| path.to_str().unwrap().to_owned()).collect()
    };
    let mut all = ini(&folder);
    all.extend(ini(&folder.join("var_files")));
    all.sort();
    assert!(all.len() > 6);
    all
}

/// The fixtures have no bytes literals such as `b'x'`: `ansible-inventory` marks them as unsafe, and this
/// crate converts them to strings.
#[test]
#[ignore = "needs ansible"]
fn list_output_is_identical() {
    let Some(ansible) = Ansible::find() else { return };
    let sources = fixtures();
    let arguments: Vec<_> = sources.iter().map(|source| vec!["-i", source, "--list"]).collect();
    for (source, theirs) in sources.iter().zip(ansible.inventories(&arguments)) {
        assert_same_lines(&load(source, &[]).list_json(), &theirs, source);
    }
}

/// The inventories in `../shared/inputs`.
#[test]
#[ignore = "needs ansible"]
fn output_for_inventories_of_users_is_identical() {
    let Some(inputs) = mesoform_skip::shared("inputs") else { return };
    let Some(ansible) = Ansible::find() else { return };
    let cases = std::fs::read_dir(&inputs).unwrap();
    let files = cases.filter_map(|case| case.unwrap().path().join("hosts.ini").canonicalize().ok());
    let sources: Vec<String> = files.map(|file| file.to_str().unwrap().to_owned()).collect();
    assert!(!sources.is_empty(), "{} has no inventories", inputs.display());
    let arguments: Vec<_> = sources.iter().map(|source| vec!["-i", source, "--list"]).collect();
    for (source, theirs) in sources.iter().zip(ansible.inventories(&arguments)) {
        assert_same_lines(&load(source, &[]).list_json(), &theirs, source);
    }
}

#[test]
#[ignore = "needs ansible"]
fn graph_output_is_identical() {
    let Some(ansible) = Ansible::find() else { return };
    let sources = fixtures();
    let arguments: Vec<_> = sources.iter().map(|source| vec!["-i", source, "--graph"]).collect();
    for (source, theirs) in sources.iter().zip(ansible.inventories(&arguments)) {
        assert_same_lines(&load(source, &[]).graph(), &theirs, source);
    }
}

/// Compares the `--list` output for all file formats, inventory folders, several inventories, and
/// `--playbook-dir`.
#[test]
#[ignore = "needs ansible"]
fn all_sources_are_identical() {
    let Some(ansible) = Ansible::find() else { return };
    let fixture = |name: &str| {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures").join(name);
        path.to_str().unwrap().to_owned()
    };
    let (folder, second) = (fixture("formats/folder"), fixture("formats/second/hosts.ini"));
    let mut cases: Vec<(Vec<String>, Option<String>)> = [
        "hosts.yml",
        "field.yml",
        "hosts.toml",
        "list.json",
        "hosts",
        "ini.yml",
        "script.sh",
        "old_script.sh",
        "folder",
    ]
    .iter()
    .map(|name| (vec![fixture(&format!("formats/{name}"))], None))
    .collect();
    cases.push((vec![folder.clone(), second.clone()], None));
    cases.push((vec![second.clone(), folder.clone(), "w1,extra".to_owned()], None));
    cases.push((vec![second, folder], Some(fixture("var_files"))));
    let arguments_of = |(sources, playbook): &(Vec<String>, Option<String>)| {
        let sources = sources.iter().flat_map(|source| ["-i".to_owned(), source.clone()]);
        let playbook = playbook.iter().flat_map(|dir| ["--playbook-dir".to_owned(), dir.clone()]);
        sources.chain(playbook).chain(["--list".to_owned()]).collect::<Vec<String>>()
    };
    let arguments: Vec<Vec<String>> = cases.iter().map(arguments_of).collect();
    let arguments: Vec<Vec<&str>> =
        arguments.iter().map(|words| words.iter().map(String::as_str).collect()).collect();
    for ((sources, playbook_dir), theirs) in cases.into_iter().zip(ansible.inventories(&arguments))
    {
        let what = format!("{sources:?} {playbook_dir:?}");
        let playbook_dir = playbook_dir.map(PathBuf::from);
        let options = LoadOptions { sources, playbook_dir, ..LoadOptions::default() };
        let ours = options.load("").unwrap_or_else(|(errors, _)| panic!("{what}: {errors}"));
        assert_same_lines(&ours.list_json(), &theirs, &what);
    }
}

#[test]
#[ignore = "needs ansible"]
fn merged_dictionaries_are_identical() {
    let Some(mut ansible) = Ansible::find() else { return };
    ansible.settings.push(("ANSIBLE_HASH_BEHAVIOUR", "merge"));
    let hosts = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/merge/hosts.yml");
    let hosts = hosts.to_str().unwrap();
    let extra = ["{d: {extra: 1}}", "{d: {extra: 2, last: 1}}"];
    let arguments = vec!["-i", hosts, "--list", "-e", extra[0], "-e", extra[1]];
    let theirs = ansible.inventories(&[arguments]).remove(0);
    let mut settings = AnsibleSettings::default();
    settings.set("hash_behaviour", "merge", "ANSIBLE_HASH_BEHAVIOUR");
    let (sources, extra) = (vec![hosts.to_owned()], ExtraVars::parse(&extra).unwrap());
    let ours = LoadOptions { sources, extra, settings, ..LoadOptions::default() }.load("");
    let ours = ours.unwrap_or_else(|(errors, _)| panic!("{errors}"));
    assert_same_lines(&ours.list_json(), &theirs, "merge");
}

#[test]
#[ignore = "needs ansible"]
fn vault_output_is_identical() {
    let Some(ansible) = Ansible::find() else { return };
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/vault");
    let (hosts, password) = (folder.join("hosts.ini"), folder.join("password"));
    let arguments = [
        "-i",
        hosts.to_str().unwrap(),
        "--list",
        "--vault-password-file",
        password.to_str().unwrap(),
    ];
    let theirs = ansible.inventories(&[arguments.to_vec()]).remove(0);
    let sources = vec![hosts.display().to_string()];
    let vault = VaultPasswords::new(vec![password], Vec::new());
    let ours = LoadOptions { sources, vault, ..LoadOptions::default() }.load("");
    let ours = ours.unwrap_or_else(|(errors, _)| panic!("{errors}"));
    assert_same_lines(&ours.list_json(), &theirs, "vault");
}

#[test]
#[ignore = "needs ansible"]
fn host_lists_and_extra_variables_match() {
    let Some(ansible) = Ansible::find() else { return };
    let lists = ["a,", "a,b:2222, [::1]:22,fd00::1,a", "localhost,x.y-z,u@h"];
    let extras = [
        "a=1 b='x y' c=\"d\" e=f=g",
        "{\"a\": [1, true]}",
        "{a: yes}",
        "t={{ x y }}",
        "n=a\\nb",
        r"a=\1 b=\101\x41\u00e4 c=\'x\' d=\d\\ e=C:\Users\new f\=g=h",
    ];
    let arguments = lists.iter().map(|list| vec!["-i", list, "--list"]);
    let arguments =
        arguments.chain(extras.iter().map(|extra| vec!["-i", "h,", "--host", "h", "-e", extra]));
    let mut outputs = ansible.inventories(&arguments.collect::<Vec<_>>()).into_iter();
    for (list, theirs) in lists.iter().zip(outputs.by_ref()) {
        assert_same_lines(&load(list, &[]).list_json(), &theirs, list);
    }
    for (extra, theirs) in extras.iter().zip(outputs) {
        let ours = load("h,", &[extra]).host_json("h").unwrap();
        assert_same_lines(&ours, &theirs, extra);
    }
}
