use super::package_manager::{Package, PackageActions};
use super::reboot::RebootIfRequired;
use super::{Module, UNSUPPORTED_REMEDY};
use crate::document_error::ErrorCollector;
use crate::fields::{Fields, items, text, wrong_type};
use crate::host::HostReader;
use crate::yaml::{Node, Value};
use crate::{Action, CloudInitError, Result};

struct Packages {
    update: bool,
    upgrade: bool,
    packages: Vec<Package>,
}

/// The module that installs packages, and the one that restarts the host if needed.
type PackageModules = (Box<dyn Module>, Option<Box<dyn Module>>);

pub fn read(fields: &mut Fields<'_>) -> Option<PackageModules> {
    let mut flag = |key, old_key| {
        let (new, old) = (fields.flag(key), fields.flag(old_key));
        new.unwrap_or(false) || old.unwrap_or(false)
    };
    let update = flag("package_update", "apt_update");
    let upgrade = flag("package_upgrade", "apt_upgrade");
    let reboot = flag("package_reboot_if_required", "apt_reboot_if_required");
    let mut packages = Vec::new();
    if let Some(node) = fields.node("packages") {
        read_packages(node, "packages", fields.errors, &mut packages);
    }
    if !update && !upgrade && packages.is_empty() {
        return None;
    }
    let reboot = reboot && (upgrade || !packages.is_empty());
    let reboot = reboot.then(|| Box::new(RebootIfRequired) as Box<dyn Module>);
    Some((Box::new(Packages { update, upgrade, packages }), reboot))
}

fn read_packages(
    node: &Node,
    location: &str,
    errors: &ErrorCollector,
    packages: &mut Vec<Package>,
) {
    let all = match &node.value {
        Value::Text(_) => std::slice::from_ref(node),
        _ => items(node, location, errors),
    };
    for (number, item) in all.iter().enumerate() {
        let location = format!("{location}[{number}]");
        match &item.value {
            Value::List(parts) if (1..=2).contains(&parts.len()) => {
                let mut texts = parts.iter().filter_map(|part| text(part, &location, errors));
                let name = texts.next().unwrap_or_default();
                let version = texts.next().filter(|version| !version.is_empty());
                add_package(name, version, item.line, &location, errors, packages);
            }
            Value::Map(entries) => {
                for entry in entries {
                    match entry.key.as_str() {
                        "apt" => {
                            let location = format!("{location}: apt");
                            read_packages(&entry.node, &location, errors, packages);
                        }
                        _ => errors.add(
                            entry.line,
                            format!("{location}: {} is not supported", entry.key),
                            UNSUPPORTED_REMEDY,
                        ),
                    }
                }
            }
            Value::List(_) => {
                wrong_type(errors, item, &location, "a name, or a name and a version")
            }
            _ => {
                let name = text(item, &location, errors).unwrap_or_default();
                add_package(name, None, item.line, &location, errors, packages);
            }
        }
    }
}

fn add_package(
    name: String,
    version: Option<String>,
    line: usize,
    location: &str,
    errors: &ErrorCollector,
    packages: &mut Vec<Package>,
) {
    // The package manager would treat a leading dash as an option.
    if name.is_empty() || name.starts_with('-') || name.contains(char::is_whitespace) {
        errors.add(line, format!("{location}: {name:?} is not a valid package name"), "correct it");
        return;
    }
    packages.push(Package { name, version });
}

impl Module for Packages {
    fn name(&self) -> &'static str {
        "package_update_upgrade_install"
    }

    fn actions(&self, reader: &dyn HostReader) -> Result<Vec<Action>> {
        let manager = PackageActions::of(reader).ok_or_else(|| {
            let cause = "the host has none of the supported package managers (apt-get, dnf, yum, \
                apk)";
            CloudInitError::host("packages", cause, "install the packages with runcmd")
        })?;
        let missing: Vec<String> = self
            .packages
            .iter()
            .filter(|package| !manager.is_installed(reader, package))
            .map(|package| manager.argument(package))
            .collect();
        let mut actions = Vec::new();
        if self.update || self.upgrade || !missing.is_empty() {
            actions.push(manager.update());
        }
        if self.upgrade {
            actions.push(manager.upgrade());
        }
        if !missing.is_empty() {
            actions.push(manager.install(&missing));
        }
        Ok(actions)
    }
}
