//! Rendered documents (user data) in all formats, compressed or not, contain exactly the content of
//! the plan.

use super::plans::plan;
use super::{boot, templates, text, yaml};
use crate::{BootConfig, Compressor, Dialect, File};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::read::GzDecoder;
use mesoform_plan::{Ownership, Plan, Step};
use proptest::prelude::*;
use serde_json::Value;
use std::collections::BTreeMap;
use std::io::Read as _;

/// Owner, group, mode and content by path.
type Files = BTreeMap<String, (String, String, u32, String)>;

fn decompress(encoded: &str) -> String {
    let bytes = STANDARD.decode(encoded).unwrap();
    let mut text = String::new();
    GzDecoder::new(&bytes[..]).read_to_string(&mut text).unwrap();
    text
}

fn or_root(name: &str) -> String {
    if name.is_empty() { "root".to_owned() } else { name.to_owned() }
}

fn expected_files<'b>(files: impl Iterator<Item = &'b File>) -> Files {
    let entry = |file: &File| {
        let Ownership { user, group, mode } = &file.ownership;
        let path = file.path.display().to_string();
        (path, (or_root(user), or_root(group), *mode, file.content.clone()))
    };
    files.map(entry).collect()
}

fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn str_field<'v>(value: &'v Value, key: &str) -> &'v str {
    value[key].as_str().unwrap_or_default()
}

/// Files in `write_files`, decoded like cloud-init and coreos-cloudinit do.
fn files_of_cloud_config(document: &Value) -> Files {
    let entry = |file: &Value| {
        let (user, group) = match file["owner"].as_str() {
            Some(owner) => owner.split_once(':').unwrap(),
            None => ("root", "root"),
        };
        let mode =
            file["permissions"].as_str().map_or(0o644, |m| u32::from_str_radix(m, 8).unwrap());
        let content = match file["encoding"].as_str() {
            Some("gz+b64") => decompress(str_field(file, "content")),
            Some(other) => panic!("{other}"),
            None => str_field(file, "content").to_owned(),
        };
        // Owners other than root exist only after cloud-init has created the users.
        let is_deferred = (user, group) != ("root", "root");
        assert_eq!(file["defer"].as_bool().unwrap_or_default(), is_deferred, "{file}");
        (str_field(file, "path").to_owned(), (user.to_owned(), group.to_owned(), mode, content))
    };
    list(&document["write_files"]).map(entry).collect()
}

fn command_words(command: &Value) -> Vec<&str> {
    list(command).map(|word| word.as_str().unwrap()).collect()
}

/// Checks the effects of the commands: owners of folders, links and enabled units.
fn check_commands(document: &Value, boot: &BootConfig) {
    let commands: Vec<Vec<&str>> = list(&document["runcmd"]).map(command_words).collect();
    let starting = |args: &[&str]| -> Vec<&Vec<&str>> {
        commands.iter().filter(|command| command.starts_with(args)).collect()
    };
    let folders = starting(&["install", "-d"]);
    assert_eq!(folders.len(), boot.directories.len());
    for (command, directory) in folders.iter().zip(&boot.directories) {
        let option = |name| command.iter().position(|w| *w == name).map(|at| command[at + 1]);
        let Ownership { user, group, mode } = &directory.ownership;
        assert_eq!(u32::from_str_radix(option("-m").unwrap(), 8).unwrap(), *mode);
        assert_eq!(option("-o").unwrap_or_default(), user);
        assert_eq!(option("-g").unwrap_or_default(), group);
        assert_eq!(*command.last().unwrap(), directory.path.to_str().unwrap());
    }
    // `ln -sfn TARGET LINK`
    let links: Vec<(&str, &str)> =
        starting(&["ln"]).iter().map(|command| (command[2], command[3])).collect();
    let wanted = boot.links.iter();
    let wanted: Vec<(&str, &str)> =
        wanted.map(|l| (l.target.to_str().unwrap(), l.path.to_str().unwrap())).collect();
    assert_eq!(links, wanted);
    let enabled: Vec<&str> =
        starting(&["systemctl", "enable"]).iter().flat_map(|c| &c[2..]).copied().collect();
    assert_eq!(enabled, boot.enabled().collect::<Vec<_>>());
}

fn users(document: &Value, home: &str) -> Vec<(String, String)> {
    let named = list(&document["users"]).filter(|user| user.is_object());
    named
        .map(|user| (str_field(user, "name").to_owned(), str_field(user, home).to_owned()))
        .collect()
}

fn expected_users(boot: &BootConfig) -> Vec<(String, String)> {
    boot.users.iter().map(|user| (user.name.clone(), user.home.display().to_string())).collect()
}

/// Decodes a data URL.
fn decode_data_url(resource: &Value) -> String {
    let source = str_field(resource, "source");
    match source.strip_prefix("data:;base64,") {
        Some(compressed) => {
            assert_eq!(resource["compression"], "gzip");
            decompress(compressed)
        }
        None => {
            let text = source.strip_prefix("data:,").unwrap();
            percent_encoding::percent_decode_str(text).decode_utf8().unwrap().into_owned()
        }
    }
}

fn files_of_ignition(config: &Value) -> Files {
    let entry = |file: &Value| {
        let owner = |kind: &str| or_root(str_field(&file[kind], "name"));
        let mode = u32::try_from(file["mode"].as_u64().unwrap()).unwrap();
        let content = decode_data_url(&file["contents"]);
        (str_field(file, "path").to_owned(), (owner("user"), owner("group"), mode, content))
    };
    let mut files: Files = list(&config["storage"]["files"]).map(entry).collect();
    assert_eq!(files.remove("/etc/hostname").unwrap().3, "h1\n");
    files.extend(units(config, "systemd", "contents"));
    files
}

/// The unit files in the document, except for CoreOS's unit with the commands (`runtime`), which is not
/// in the plan.
fn units(document: &Value, key: &str, content: &str) -> Files {
    let items = list(&document[key]["units"]).filter(|unit| unit.get("runtime").is_none());
    let entry = |unit: &Value| {
        let content = unit.get(content)?.as_str()?.to_owned();
        let path = format!("/etc/systemd/system/{}", str_field(unit, "name"));
        Some((path, ("root".to_owned(), "root".to_owned(), 0o644, content)))
    };
    items.filter_map(entry).collect()
}

fn enabled(document: &Value, key: &str, flag: &str) -> Vec<String> {
    let mut names: Vec<String> = list(&document[key]["units"])
        .filter(|unit| unit[flag] == true)
        .map(|unit| str_field(unit, "name").to_owned())
        .collect();
    names.sort();
    names
}

fn expected_enabled_units(boot: &BootConfig) -> Vec<String> {
    let mut names: Vec<String> = boot.enabled().map(str::to_owned).collect();
    names.sort();
    names
}

/// The document, with none or all of its files compressed.
fn rendered(dialect: Dialect, boot: &BootConfig, compress: bool) -> String {
    if !compress {
        return text(dialect, boot, None);
    }
    let compressed = crate::fit::compress_all(boot).unwrap();
    let templates = templates();
    crate::dialect::write_compressed(
        dialect,
        boot,
        &super::context(&templates, &Compressor::default()),
        &compressed,
    )
    .unwrap()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn cloud_config_matches_plan(plan in plan()) {
        let boot = boot(&plan);
        for compress in [false, true] {
            let text = rendered(Dialect::CloudConfig, &boot, compress);
            prop_assert!(text.starts_with("#cloud-config\n# h1.example.org of the cluster demo"));
            let document = yaml(&text);
            prop_assert_eq!(&document["hostname"], "h1");
            prop_assert_eq!(files_of_cloud_config(&document), expected_files(boot.files.iter()));
            prop_assert_eq!(users(&document, "homedir"), expected_users(&boot));
            check_commands(&document, &boot);
        }
    }

    #[test]
    fn ignition_matches_plan(plan in plan()) {
        let boot = boot(&plan);
        for compress in [false, true] {
            let text = rendered(Dialect::Ignition, &boot, compress);
            let (_, warnings) = ignition_config::Config::parse_str(&text).unwrap();
            prop_assert!(warnings.is_empty(), "{:?}", warnings);
            let config: Value = serde_json::from_str(&text).unwrap();
            prop_assert_eq!(&config["ignition"]["version"], "3.3.0");
            // Fields without a value must be left out. File contents may contain the word "null".
            prop_assert!(!text.contains(": null") && !text.contains(":null"));
            prop_assert_eq!(files_of_ignition(&config), expected_files(boot.files.iter()));
            prop_assert_eq!(users(&config["passwd"], "homeDir"), expected_users(&boot));
            prop_assert_eq!(enabled(&config, "systemd", "enabled"), expected_enabled_units(&boot));
            let links = list(&config["storage"]["links"]).count();
            let folders = list(&config["storage"]["directories"]).count();
            prop_assert_eq!((links, folders), (boot.links.len(), boot.directories.len()));
        }
    }

    #[test]
    fn coreos_matches_plan(plan in plan()) {
        let boot = boot(&plan);
        for compress in [false, true] {
            let document = yaml(&rendered(Dialect::Coreos, &boot, compress));
            let mut files = files_of_coreos(&document);
            files.extend(units(&document, "coreos", "content"));
            prop_assert_eq!(files, expected_files(boot.files.iter()));
            prop_assert_eq!(users(&document, "homedir"), expected_users(&boot));
            prop_assert_eq!(enabled(&document, "coreos", "enable"), expected_enabled_units(&boot));
        }
    }
}

/// Same as [`files_of_cloud_config`], but no file has `defer`, since CoreOS creates users before
/// files.
fn files_of_coreos(document: &Value) -> Files {
    let mut document = document.clone();
    for file in document["write_files"].as_array_mut().into_iter().flatten() {
        assert_eq!(file.get("defer"), None);
        // `files_of_cloud_config` expects this key.
        let has_other_owner = file.get("owner").is_some();
        file["defer"] = Value::Bool(has_other_owner);
    }
    files_of_cloud_config(&document)
}

/// Ignition refuses a document with two entries for one file.
#[test]
fn own_hostname_file_is_written_once() {
    let step = Step::File {
        path: "/etc/hostname".into(),
        ownership: Ownership::root(0o644),
        content: "# ours\nweb.example.org\n".into(),
    };
    let boot = boot(&Plan::new("demo", "h1", vec![step]));
    let ignition: Value = serde_json::from_str(&text(Dialect::Ignition, &boot, None)).unwrap();
    let files = list(&ignition["storage"]["files"]).map(|file| decode_data_url(&file["contents"]));
    assert_eq!(files.collect::<Vec<_>>(), ["web.example.org\n"]);
    let document = yaml(&text(Dialect::CloudConfig, &boot, None));
    assert_eq!(document["hostname"], "web.example.org");
    assert_eq!(document["prefer_fqdn_over_hostname"], true);
}
