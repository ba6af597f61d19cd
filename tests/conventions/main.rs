//! Rules of the repository: allowed dependencies between crates, banned libraries, and documents
//! that match the code.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "tests fail by panicking"
)]

mod dependencies;
mod documents;
mod markdown;
mod modules;
mod variables;

use std::collections::BTreeMap;
use std::process::Command;

/// The provisioning crates, from the highest layer to the lowest. Each crate may use the crates
/// after it, and those in `COMMON`.
const PROVISIONING: &[&str] = &[
    "playbook",
    "modules",
    "provider",
    "machines",
    "cluster",
    "render",
    "cloudinit",
    "cloudconfig",
    "artifact",
    "transport",
    "apply",
    "supervise",
    "plan",
    "template",
    "inventory",
    "yaml",
];
/// The services, which must not depend on each other.
const SERVICES: &[&str] = &["scheduler", "master", "agent", "quorum"];
/// Crates that only one service may use, and that service.
const SERVICE_PRIVATE_CRATES: &[(&str, &str)] = &[("fetch", "agent")];
/// Crates that both the provisioning crates and the services may use, from the highest layer to
/// the lowest.
const COMMON: &[&str] = &[
    "coordination",
    "http",
    "identity",
    "etcd",
    "health",
    "mesos",
    "notify",
    "settings",
    "errors",
    "files",
    "secret",
    "allocator",
];
/// C and C++ libraries that do not fit into a static binary.
const BANNED: &[&str] = &["aws-lc-sys", "aws-lc-rs", "openssl-sys", "libsqlite3-sys"];

#[test]
fn crates_import_only_lower_crates() {
    let mut violations = Vec::new();
    for (name, imports) in imports() {
        for import in imports {
            if let Some(cause) = rejection_reason(&name, &import) {
                violations.push(format!("{name} -> {import}: {cause}"));
            }
        }
    }
    assert!(violations.is_empty(), "these imports are not allowed:\n{}", violations.join("\n"));
}

#[test]
fn banned_libraries_are_not_used() {
    let lock = std::fs::read_to_string(repository().join("Cargo.lock")).unwrap();
    for name in BANNED {
        // The lock file also contains crates for other platforms, so ask cargo.
        if lock.contains(&format!("name = \"{name}\"\n")) {
            let tree = cargo(&["tree", "--workspace", "-e", "normal,build,dev", "-i", name]);
            assert!(tree.trim().is_empty(), "{name} is in the tree:\n{tree}");
        }
    }
}

/// Why a crate must not depend on another one. `None` if it may.
fn rejection_reason(name: &str, import: &str) -> Option<&'static str> {
    if name == "mesoform" {
        return None;
    }
    let position = |list: &[&str], name: &str| list.iter().position(|item| *item == name);
    let is_lower = |list: &[&str]| match (position(list, name), position(list, import)) {
        (Some(from), Some(to)) => from < to,
        _ => false,
    };
    if position(COMMON, import).is_some() {
        let is_allowed = position(COMMON, name).is_none() || is_lower(COMMON);
        return (!is_allowed).then_some("it imports a crate above it");
    }
    if let Some((_, service)) = SERVICE_PRIVATE_CRATES.iter().find(|(part, _)| *part == import) {
        return (name != *service).then_some("it belongs to another service");
    }
    if position(PROVISIONING, import).is_some() {
        return (!is_lower(PROVISIONING)).then_some("it is not above this crate in the same group");
    }
    match (position(SERVICES, name), position(SERVICES, import)) {
        (Some(_), Some(_)) => Some("services never import each other"),
        (None, Some(_)) => Some("only the command line may import both groups"),
        _ => Some("this crate is missing in the lists of tests/conventions/main.rs"),
    }
}

/// All workspace crates with their dependencies in the workspace, without those of tests and benches.
fn imports() -> BTreeMap<String, Vec<String>> {
    let metadata = cargo(&["metadata", "--format-version=1", "--no-deps"]);
    let metadata: serde_json::Value = serde_json::from_str(&metadata).unwrap();
    let crate_name = |name: &serde_json::Value| {
        let name = name.as_str().unwrap();
        (name == "mesoform")
            .then_some(name)
            .or_else(|| name.strip_prefix("mesoform-"))
            .map(str::to_owned)
    };
    let packages = metadata["packages"].as_array().unwrap().iter();
    packages
        .filter(|package| {
            package["name"] != "mesoform-tests" && package["name"] != "mesoform-benches"
        })
        .map(|package| {
            let dependencies = package["dependencies"].as_array().unwrap().iter();
            let dependencies = dependencies.filter(|dependency| dependency["kind"] != "dev");
            (
                crate_name(&package["name"]).unwrap(),
                dependencies.filter_map(|dependency| crate_name(&dependency["name"])).collect(),
            )
        })
        .collect()
}

fn cargo(arguments: &[&str]) -> String {
    let cargo = std::env::var("CARGO").unwrap_or_else(|_| "cargo".to_owned());
    let output = Command::new(cargo).args(arguments).current_dir(repository()).output().unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "cargo {arguments:?}: {stderr}");
    String::from_utf8(output.stdout).unwrap()
}

fn repository() -> &'static std::path::Path {
    std::path::Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap()
}
