//! Installed and available packages, looked up by package spec: `jq`, `jq=1.6*`, `jq>=1.6` or `libc6:i386`.

use super::find::Glob;
use crate::error::Result;
use crate::{Arguments, Command, System};
use std::collections::BTreeMap;

/// The package spec without its version (`=1.6`) and release (`/stable`). An architecture suffix
/// such as `:i386` is kept.
pub fn without_version(name: &str) -> &str {
    name.split(['=', '/', '>', '<']).next().unwrap_or(name).trim()
}

/// The name without version, release and architecture.
pub fn package_name(name: &str) -> &str {
    without_version(name).split(':').next().unwrap_or(name).trim()
}

/// Whether apt installed a package automatically, as a dependency. `states`: the content of `extended_states`.
pub fn is_automatic(package: &str, states: &str) -> bool {
    let mut packages = states.split("\n\n").filter(|entry| entry.contains("Auto-Installed: 1"));
    packages.any(|entry| entry.lines().any(|line| line.strip_prefix("Package: ") == Some(package)))
}

/// Whether the version that `apt-get` would install satisfies a spec such as `jq>=1.6`. Always true
/// for a spec without a minimum version: `apt-get` itself reports packages that it cannot install.
pub fn is_minimum_available(name: &str, arguments: &Arguments, system: &System) -> Result<bool> {
    let Some((package, wanted)) = name.split_once(">=") else { return Ok(true) };
    let release = arguments.text("default_release");
    let release = release.map(|release| format!("APT::Default-Release={release}"));
    match candidate(package.trim(), release.as_deref(), system)? {
        Some(version) => is_at_least(&version, wanted.trim(), system),
        None => Ok(false),
    }
}

/// The version that `apt-get` would install with this setting. A virtual package has none.
fn candidate(package: &str, setting: Option<&str>, system: &System) -> Result<Option<String>> {
    let options = setting.into_iter().flat_map(|setting| ["-o", setting]);
    let command = Command::new("apt-cache").args(options).args(["policy", package]);
    let text = system.query(&command.env("LC_ALL", "C"))?.text();
    let version = text.lines().find_map(|line| line.trim().strip_prefix("Candidate: "));
    Ok(version.filter(|version| *version != "(none)").map(str::to_owned))
}

/// Compares versions as dpkg does.
fn is_at_least(version: &str, minimum: &str, system: &System) -> Result<bool> {
    let comparison = Command::new("dpkg").args(["--compare-versions", version, "ge", minimum]);
    Ok(system.query(&comparison)?.is_success())
}

/// The packages that match a name or pattern and can be removed. With `purges`, this includes packages of which only the
/// configuration is installed.
pub fn removable(name: &str, purges: bool, system: &System) -> Result<Vec<String>> {
    let format = "${binary:Package}\t${db:Status-Status}\n";
    let output = system.query(&Command::new("dpkg-query").args(["-W", "-f", format, name]))?;
    let text = output.text();
    let found = text.lines().filter_map(|line| line.split_once('\t'));
    let found =
        found.filter(|(_, status)| *status == "installed" || (purges && *status == "config-files"));
    Ok(found.map(|(package, _)| package.to_owned()).collect())
}

/// Whether a package is installed, in a version that satisfies the spec, such as `jq=1.6*` or `jq>=1.6`.
pub fn is_installed(
    name: &str,
    installed: &BTreeMap<String, String>,
    system: &System,
) -> Result<bool> {
    let Some(version) = installed_version(name, installed) else { return Ok(false) };
    let Some((before, wanted)) = name.split_once('=') else { return Ok(true) };
    let wanted = wanted.trim_start_matches('=').trim();
    match before.ends_with('>') {
        true => is_at_least(version, wanted, system),
        false => Ok(Glob::new(wanted).is_match(version)),
    }
}

/// The installed version of a package. `libc6:i386` means only this architecture, `libc6` any.
pub fn installed_version<'a>(
    name: &str,
    installed: &'a BTreeMap<String, String>,
) -> Option<&'a str> {
    let package = package_name(name);
    let architecture = without_version(name).split_once(':');
    let version = match architecture.map(|(_, architecture)| architecture.trim()) {
        None | Some("any" | "native") => installed.get(package),
        // Packages for all architectures have the architecture `all`.
        Some(architecture) => installed
            .get(&format!("{package}:{architecture}"))
            .or_else(|| installed.get(&format!("{package}:all"))),
    };
    version.map(String::as_str)
}

/// The versions of the installed packages, keyed by both `name` and `name:arch`. A virtual package counts as
/// installed if another package provides it, unless apt offers a real package of this name.
pub fn installed(names: &[String], system: &System) -> Result<BTreeMap<String, String>> {
    let format = "${Package}\t${Architecture}\t${Version}\t${db:Status-Status}\t${Provides}\n";
    let package_names = names.iter().map(|name| package_name(name));
    let query = Command::new("dpkg-query").args(["-W", "-f", format]).args(package_names);
    let output = system.query(&query)?;
    let mut versions = BTreeMap::new();
    let mut add = |text: &str, includes_virtual_packages: bool| {
        for line in text.lines() {
            let fields: Vec<&str> = line.split('\t').collect();
            let [package, architecture, version, "installed", provides] = fields[..] else {
                continue;
            };
            let keys = |name: &str| [name.to_owned(), format!("{name}:{architecture}")];
            for key in keys(package) {
                versions.insert(key, version.to_owned());
            }
            if includes_virtual_packages {
                for name in provides.split(',') {
                    let name = name.split_whitespace().next().unwrap_or_default();
                    for key in keys(name) {
                        versions.entry(key).or_insert_with(|| version.to_owned());
                    }
                }
            }
        }
    };
    add(&output.text(), false);
    // A name that dpkg does not know may be a virtual package, which any installed package can provide.
    if output.code == 1 {
        let all = system.query(&Command::new("dpkg-query").args(["-W", "-f", format]))?;
        let all = all.text();
        add(&all, true);
        for name in names.iter().map(|name| package_name(name)) {
            let is_real = |line: &str| {
                line.split('\t').next() == Some(name) && line.contains("\tinstalled\t")
            };
            let is_only_provided = versions.contains_key(name) && !all.lines().any(is_real);
            if is_only_provided && candidate(name, None, system)?.is_some() {
                versions.retain(|key, _| package_name(key) != name);
            }
        }
    }
    Ok(versions)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn installed_version_must_satisfy_the_spec() {
        let installed = BTreeMap::from([("jq".to_owned(), "1.6-2".to_owned())]);
        let system = System::new().unwrap();
        for (name, wanted) in [
            ("jq", true),
            ("jq=1.6-2", true),
            ("jq=1.?-*", true),
            ("jq=1.7", false),
            ("git", false),
        ] {
            assert_eq!(is_installed(name, &installed, &system).unwrap(), wanted, "{name}");
        }
        assert_eq!(package_name("libc6:i386=2.36"), "libc6");
    }

    #[test]
    fn automatically_installed_packages_are_recognised() {
        let states = "Package: libjq1\nArchitecture: amd64\nAuto-Installed: 1\n\n\
                      Package: jq\nArchitecture: amd64\nAuto-Installed: 0\n";
        assert!(is_automatic("libjq1", states));
        assert!(!is_automatic("jq", states) && !is_automatic("libjq", states));
    }
}
