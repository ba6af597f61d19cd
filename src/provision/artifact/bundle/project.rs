//! Finds out which crates a binary contains, with `cargo metadata`.

use super::error::{BundleError, Result};
use crate::Target;
use crate::checkout::Checkout;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::process::{Command, Stdio};

/// Identifies a crate in the output of `cargo metadata`.
pub(super) type PackageId = String;

/// The output of `cargo metadata` (https://doc.rust-lang.org/cargo/commands/cargo-metadata.html).
#[derive(Deserialize)]
struct Metadata {
    packages: Vec<Package>,
    resolve: Resolve,
}

#[derive(Clone, Deserialize)]
pub(super) struct Package {
    pub id: PackageId,
    pub name: String,
    pub version: String,
    pub license: Option<String>,
    targets: Vec<PackageTarget>,
}

/// A cargo target, such as a library, a binary or a proc macro.
#[derive(Clone, Deserialize)]
struct PackageTarget {
    crate_types: Vec<String>,
}

#[derive(Deserialize)]
struct Resolve {
    nodes: Vec<Node>,
}

/// A crate with its dependencies.
#[derive(Deserialize)]
struct Node {
    id: PackageId,
    deps: Vec<Dependency>,
}

#[derive(Deserialize)]
struct Dependency {
    pkg: PackageId,
    dep_kinds: Vec<DependencyKind>,
}

#[derive(Deserialize)]
struct DependencyKind {
    /// `dev` or `build`; `None` for a normal dependency.
    kind: Option<String>,
}

/// Metadata of the binary's crate for one target, from cargo.
pub(super) struct Project {
    pub version: String,
    /// The crate of the binary.
    pub root: PackageId,
    /// All crates in the binary, with their dependencies.
    pub crates: BTreeMap<PackageId, (Package, Vec<PackageId>)>,
}

impl Project {
    pub fn of(checkout: &Checkout, target: Target) -> Result<Self> {
        let failed =
            |cause: String| BundleError::Tool { command: "cargo metadata".to_owned(), cause };
        let output = Command::new("cargo")
            .args(["metadata", "--format-version=1", "--locked", "--filter-platform"])
            .arg(target.to_string())
            .current_dir(&checkout.root)
            .stdin(Stdio::null())
            .output()
            .map_err(|error| failed(error.to_string()))?;
        if !output.status.success() {
            return Err(failed(String::from_utf8_lossy(&output.stderr).trim().to_owned()));
        }
        let metadata: Metadata =
            serde_json::from_slice(&output.stdout).map_err(|error| failed(error.to_string()))?;
        let packages: BTreeMap<PackageId, Package> =
            metadata.packages.into_iter().map(|package| (package.id.clone(), package)).collect();
        let Some(mesoform) = packages.values().find(|package| package.name == "mesoform") else {
            return Err(failed("there is no crate named mesoform".to_owned()));
        };
        let (version, root) = (mesoform.version.clone(), mesoform.id.clone());
        Ok(Self { version, crates: linked_crates(&root, &packages, &metadata.resolve), root })
    }
}

/// Returns the crates in the binary. Excludes build dependencies, proc macros and their dependencies.
fn linked_crates(
    root: &PackageId,
    packages: &BTreeMap<PackageId, Package>,
    resolve: &Resolve,
) -> BTreeMap<PackageId, (Package, Vec<PackageId>)> {
    let nodes: BTreeMap<_, _> = resolve.nodes.iter().map(|node| (&node.id, node)).collect();
    let is_linked = |id: &PackageId| packages.get(id).is_some_and(|package| !is_macro(package));
    let (mut linked, mut pending) = (BTreeMap::new(), vec![root.clone()]);
    while let Some(id) = pending.pop() {
        let (Some(package), Some(node)) = (packages.get(&id), nodes.get(&id)) else { continue };
        if linked.contains_key(&id) {
            continue;
        }
        let is_normal = |dependency: &&Dependency| {
            dependency.dep_kinds.iter().any(|found| found.kind.is_none())
        };
        let mut dependencies: Vec<PackageId> = node
            .deps
            .iter()
            .filter(is_normal)
            .map(|dep| dep.pkg.clone())
            .filter(is_linked)
            .collect();
        dependencies.sort();
        pending.extend(dependencies.iter().cloned());
        linked.insert(id, (package.clone(), dependencies));
    }
    linked
}

fn is_macro(package: &Package) -> bool {
    let mut types = package.targets.iter().flat_map(|target| &target.crate_types);
    types.any(|crate_type| crate_type == "proc-macro")
}
