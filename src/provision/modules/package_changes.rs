//! Determines which packages a module call has changed. A task's loop over packages may be merged
//! into one module call, but each loop item still needs its own result.

use crate::modules::package_facts::PackageFacts;
use crate::{Arguments, Module as _, System, text_of};
use serde_json::{Map, Value, json};

/// The field of the result with the names of the changed packages, as they are in the arguments.
pub const CHANGED_PACKAGES: &str = "changed_packages";

/// The module arguments that can hold the package names.
pub const PACKAGE_ARGUMENTS: [&str; 3] = ["name", "pkg", "package"];

/// The installed packages by name, with their versions.
type Packages = Map<String, Value>;

/// The state of the packages before a call.
pub struct PackageChanges {
    names: Vec<String>,
    state: String,
    before: Packages,
}

impl PackageChanges {
    /// Records the installed packages. `arguments` are the call's arguments, with a list of package names.
    pub fn new(arguments: &Map<String, Value>, system: &mut System) -> Self {
        let names = PACKAGE_ARGUMENTS.iter().find_map(|name| arguments.get(*name)?.as_array());
        Self {
            names: names.into_iter().flatten().map(text_of).collect(),
            state: arguments.get("state").map(text_of).unwrap_or_default(),
            before: installed(system),
        }
    }

    /// Adds the names of the changed packages to the result of the call.
    pub fn add_to(self, result: &mut Map<String, Value>, system: &mut System) {
        let mut changed: Vec<&String> = Vec::new();
        if result.get("changed") == Some(&Value::Bool(true)) {
            let after = installed(system);
            let names = self.names.iter();
            changed.extend(names.filter(|name| self.has_changed(name, &after, system.check)));
        }
        result.insert(CHANGED_PACKAGES.to_owned(), json!(changed));
    }

    /// Whether a package has changed, given that the call has reported a change.
    fn has_changed(&self, name: &str, after: &Packages, is_check: bool) -> bool {
        let is_removal = matches!(self.state.as_str(), "absent" | "removed");
        // Finds the package in a name such as `jq=1.6`, `libc6:i386`, `glibc.i686` or `jq-1.6`.
        let unversioned = name.split(['=', '<', '>', '~', ':', '/', ' ']).next().unwrap_or(name);
        let is_version =
            |at: &usize| unversioned[at + 1..].starts_with(|c: char| c.is_ascii_digit());
        let hyphens = unversioned.match_indices('-').map(|(at, _)| at).filter(is_version);
        let without_arch = unversioned
            .rsplit_once('.')
            .filter(|(_, arch)| arch.starts_with(|c: char| c.is_ascii_alphabetic()))
            .map(|(package, _)| package);
        let mut names = std::iter::once(unversioned)
            .chain(without_arch)
            .chain(hyphens.map(|at| &unversioned[..at]));
        let package =
            names.find(|name| self.before.contains_key(*name) || after.contains_key(*name));
        let Some(package) = package else {
            // No installed package has this name, so it is a missing package, a group, a pattern, a
            // file or a virtual package. Installing it counts as a change. Removing it counts as a
            // change only if it is a group or a pattern.
            return !is_removal || name.starts_with('@') || name.contains(['*', '?', '[']);
        };
        if !is_check {
            return self.before.get(package) != after.get(package);
        }
        // In check mode, `before` and `after` are equal, so the change must be predicted. A name
        // with a version counts as a change, since the installed version may differ.
        let has_version = package != name && Some(package) != without_arch;
        is_removal || self.state == "latest" || has_version
    }
}

/// The installed packages. Empty if the package manager is unknown.
fn installed(system: &mut System) -> Packages {
    let arguments = Arguments::new(&PackageFacts, Map::new(), "");
    let found = arguments.and_then(|arguments| PackageFacts.run(&arguments, system)).ok();
    let packages = found
        .and_then(|found| found.fields.get("ansible_facts")?.get("packages")?.as_object().cloned());
    packages.unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::{PackageChanges, Packages};
    use serde_json::json;

    #[test]
    fn each_package_of_a_call_is_reported_as_changed_or_unchanged() {
        let packages = |packages: &[(&str, &str)]| -> Packages {
            packages.iter().map(|(name, version)| ((*name).to_owned(), json!(version))).collect()
        };
        let before = [("jq", "1.6"), ("git", "2.1"), ("python", "3.1")];
        let changed = |state: &str, after: &[(&str, &str)], is_check: bool, names: &[&str]| {
            let (state, before) = (state.to_owned(), packages(&before));
            let changes = PackageChanges { names: Vec::new(), state, before };
            let after = packages(after);
            let is_changed = |name: &&&str| changes.has_changed(name, &after, is_check);
            names.iter().filter(is_changed).copied().collect::<Vec<_>>().join(" ")
        };
        let after =
            [("jq", "1.7"), ("git", "2.1"), ("python", "3.1"), ("python-3", "3.1"), ("vim", "9")];
        let names = ["jq", "jq-1.7", "git", "git=2.*", "python-3", "vim:amd64", "@web"];
        let expected = "jq jq-1.7 python-3 vim:amd64 @web";
        assert_eq!(changed("latest", &after, false, &names), expected);
        assert_eq!(
            changed("absent", &[("jq", "1.6")], false, &["jq", "git.noarch", "vim"]),
            "git.noarch"
        );
        assert_eq!(
            changed("present", &before, true, &["jq.noarch", "jq=1.7", "vim"]),
            "jq=1.7 vim"
        );
        assert_eq!(changed("absent", &before, true, &["jq", "vim"]), "jq");
    }
}
