//! Crates import only lower crates of their group, or the base. The path of a crate is
//! `src/GROUP/NAME`; the command line, `src/mesoform`, may import all.

use super::{cargo, repository};
use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};

/// The order within `src/provision`: each crate may import those after it.
const PROVISION: &[&str] = &[
    "playbook",
    "provider",
    "compose",
    "machines",
    "cluster",
    "render",
    "cloudinit",
    "jinja",
    "modules",
    "cloudconfig",
    "artifact",
    "transport",
    "apply",
    "supervise",
    "plan",
    "template",
    "inventory",
    "yaml",
    "value",
    "openpgp",
];
/// The order within `src/base`.
const BASE: &[&str] = &[
    "endpoints",
    "subnets",
    "streams",
    "backups",
    "problems",
    "disks",
    "notify",
    "coordination",
    "http",
    "identity",
    "etcd",
    "api",
    "mesos",
    "settings",
    "download",
    "client",
    "backoff",
    "archives",
    "hostfiles",
    "errors",
    "files",
    "crypt",
    "oci",
    "tlscert",
    "secret",
    "platform",
    "allocator",
    "tls",
];
/// The services. They never import each other.
const SERVICES: &[&str] = &["agent", "balancer", "dns", "master", "overlay", "quorum", "scheduler"];
/// The order of the other crates in `src/services`, which only services use.
const SERVICE_PARTS: &[&str] = &[
    "gateway",
    "ui",
    "mesosapi",
    "kv",
    "content",
    "alerts",
    "access",
    "fetch",
    "health",
    "exposition",
    "sharedmap",
    "nftables",
];

/// A member of the workspace.
pub struct Crate {
    pub folder: PathBuf,
    /// The folders of the members that it imports, without those for its tests and benches.
    imports: Vec<PathBuf>,
}

#[test]
fn crates_import_only_lower_crates() {
    let relative = |path: &Path| path.strip_prefix(repository()).unwrap().display().to_string();
    let mut violations = Vec::new();
    for Crate { folder, imports } in crates() {
        let folder = relative(&folder);
        if !folder.starts_with("src/") || folder == "src/mesoform" {
            continue;
        }
        for import in imports.iter().map(|import| relative(import)) {
            if let Err(cause) = check_import(&folder, &import) {
                violations.push(format!("{folder} -> {import}: {cause}"));
            }
        }
    }
    assert!(violations.is_empty(), "these imports are not allowed:\n{}", violations.join("\n"));
}

#[test]
fn the_base_has_no_crate_that_only_one_group_uses() {
    let (crates, source) = (crates(), repository().join("src"));
    let base = source.join("base");
    for shared in crates.iter().filter(|it| it.folder.starts_with(&base)) {
        let (mut pending, mut groups) = (vec![&shared.folder], BTreeSet::new());
        while let Some(folder) = pending.pop() {
            for user in crates.iter().filter(|it| it.imports.contains(folder)) {
                match user.folder.strip_prefix(&source) {
                    Ok(path) if path.starts_with("base") => pending.push(&user.folder),
                    Ok(path) => groups.extend(path.iter().next()),
                    Err(_) => {}
                }
            }
        }
        let is_shared = groups.len() > 1 || groups.contains(OsStr::new("mesoform"));
        assert!(
            is_shared,
            "move {} to the group that uses it: {groups:?}",
            shared.folder.display()
        );
    }
}

#[test]
fn wrong_imports_are_found() {
    for (folder, import, is_allowed) in [
        ("src/provision/cluster", "src/provision/plan", true),
        ("src/provision/plan", "src/provision/cluster", false),
        ("src/provision/cluster", "src/services/quorum", false),
        ("src/services/agent", "src/services/fetch", true),
        ("src/services/gateway", "src/services/ui", true),
        ("src/services/ui", "src/services/gateway", false),
        ("src/services/gateway", "src/services/master", false),
        ("src/services/scheduler", "src/services/master", false),
        ("src/services/new", "src/base/http", true),
        ("src/base/http", "src/provision/yaml", false),
        ("src/base/secret", "src/base/http", false),
        ("src/ungrouped", "src/base/http", false),
    ] {
        assert_eq!(check_import(folder, import).is_ok(), is_allowed, "{folder} -> {import}");
    }
}

fn check_import(folder: &str, import: &str) -> Result<(), &'static str> {
    let ((group, name), (import_group, import)) = (split(folder)?, split(import)?);
    let order = match (group, import_group) {
        ("base", "base") => BASE,
        ("provision", "provision") => PROVISION,
        ("provision" | "services", "base") => return Ok(()),
        ("services", "services") if SERVICES.contains(&import) => {
            return Err("only the command line imports a service");
        }
        ("services", "services") if SERVICES.contains(&name) => return Ok(()),
        ("services", "services") => SERVICE_PARTS,
        _ => return Err("a crate may import only its own group and the base"),
    };
    let position = |name: &str| {
        let found = order.iter().position(|item| *item == name);
        found.ok_or("add the new crate to the order in tests/conventions/layers.rs")
    };
    if position(name)? < position(import)? { Ok(()) } else { Err("it imports a crate above it") }
}

/// The group and the name of the crate in this folder.
fn split(folder: &str) -> Result<(&str, &str), &'static str> {
    let parts = folder.strip_prefix("src/").and_then(|path| path.split_once('/'));
    parts.ok_or("the folder of a crate is src/GROUP/NAME")
}

pub fn crates() -> Vec<Crate> {
    let metadata = cargo(&["metadata", "--format-version=1", "--no-deps"]);
    let metadata: serde_json::Value = serde_json::from_str(&metadata).unwrap();
    let packages = metadata["packages"].as_array().unwrap().iter();
    packages
        .map(|package| {
            let manifest = Path::new(package["manifest_path"].as_str().unwrap());
            let dependencies = package["dependencies"].as_array().unwrap().iter();
            let imports = dependencies
                .filter(|dependency| dependency["kind"] != "dev")
                .filter_map(|dependency| dependency["path"].as_str().map(PathBuf::from));
            Crate { folder: manifest.parent().unwrap().to_owned(), imports: imports.collect() }
        })
        .collect()
}
