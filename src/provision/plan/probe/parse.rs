use super::content::Encoding;
use super::paths::Paths;
use super::records::{Record, records};
use super::system::System;
use super::units::Units;
use crate::{BinaryVersions, Facts, HostState, Packages, PlanError};
use std::collections::BTreeSet;

/// Parses the output of [`super::probe_script`].
///
/// # Errors
/// The output is incomplete or not valid, or a file changed while the script read it.
pub fn parse_probe(text: &str) -> Result<(Facts, HostState), PlanError> {
    let mut encoding = Encoding::default();
    let mut system = System::default();
    let mut paths = Paths::default();
    let mut units = Units::default();
    let mut users = BTreeSet::new();
    let mut versions = BinaryVersions::default();
    let mut packages = Packages::default();
    for record in records(text)? {
        match record.kind {
            "enc" => encoding = Encoding::parse(&record)?,
            "user" => drop(users.insert(record.rest.to_owned())),
            "unit" | "inputs" => units.read(&record),
            "version" | "version-link" | "runs" => {
                read_version(&mut versions, record.kind, record.rest)
            }
            "manager" | "package" => read_package(&mut packages, &record)?,
            "path" | "existing" | "stat" | "link" | "hashed" | "sha" | "text" => {
                paths.read(&record, encoding)?;
            }
            _ => system.read(&record)?,
        }
    }
    let facts = system.finish();
    let cluster_name = facts.cluster.as_ref().map(|cluster| cluster.name.clone());
    let (paths, certificates) = paths.finish()?;
    let units = units.finish();
    Ok((facts, HostState { paths, users, units, certificates, cluster_name, versions, packages }))
}

/// Reads a `manager` or `package` record. The script reports the package manager first, since the
/// format of the `package` records depends on it.
fn read_package(packages: &mut Packages, record: &Record<'_>) -> Result<(), PlanError> {
    if record.kind == "manager" {
        let manager =
            record.rest.parse().map_err(|()| record.error("the package manager is unknown"))?;
        packages.manager = Some(manager);
        return Ok(());
    }
    let manager = packages
        .manager
        .ok_or_else(|| record.error("no package manager was reported before this package"))?;
    let (name, state) = record.rest.split_once(' ').unwrap_or((record.rest, ""));
    packages.states.insert(name.to_owned(), manager.parse_state(state));
    Ok(())
}

/// Reads a record about the versions of the binary. Ignores folders that are not versions.
fn read_version(versions: &mut BinaryVersions, kind: &str, rest: &str) {
    match (kind, rest.split_once(' ')) {
        ("version", Some((installed_at, name))) if BinaryVersions::is_valid_name(name) => {
            versions.installed.extend(
                installed_at.parse().ok().map(|installed_at| (name.to_owned(), installed_at)),
            );
        }
        ("version-link", Some((link, target))) => {
            versions.links.insert(link.into(), target.into());
        }
        ("runs", None) => drop(versions.running.insert(rest.to_owned())),
        _ => {}
    }
}
