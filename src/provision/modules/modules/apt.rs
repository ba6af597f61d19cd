use super::apt_get::{apt_get, cache_time, update_cache};
use super::apt_packages::{
    installed, installed_version, is_automatic, is_installed, is_minimum_available, package_name,
    removable, without_version,
};
use crate::error::Result;
use crate::http::Request;
use crate::system::private_folder;
use crate::{Argument, Arguments, Command, Module, ModuleError, Outcome, Output, System};
use serde_json::json;
use std::path::Path;
use std::time::Duration;

/// Manages packages on Debian and Ubuntu.
pub struct Apt;

/// The `apt-get` subcommand for `upgrade: safe`, and for `name: '*'` with `state: latest`.
const UPGRADE: &[&str] = &["upgrade", "--with-new-pkgs"];

/// The `apt-get` subcommand for `upgrade: dist`. It may also remove packages.
const FULL_UPGRADE: &[&str] = &["dist-upgrade"];

impl Module for Apt {
    fn names(&self) -> &'static [&'static str] {
        &["apt"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const STATES: &[&str] =
            &["absent", "build-dep", "fixed", "installed", "latest", "present", "removed"];
        const ALL: &[&[Argument]] = &[&[
            Argument::list("name").aliases(&["package", "pkg"]),
            Argument::text("state").default("present").one_of(STATES),
            Argument::flag("update_cache").aliases(&["update-cache"]),
            Argument::integer("cache_valid_time").default("0"),
            Argument::integer("update_cache_retries").default("5"),
            Argument::integer("update_cache_retry_max_delay"),
            Argument::text("upgrade").default("no").one_of(&["dist", "full", "no", "safe", "yes"]),
            Argument::text("deb"),
            Argument::text("default_release").aliases(&["default-release"]),
            Argument::flag("install_recommends").aliases(&["install-recommends"]),
            Argument::flag("force"),
            Argument::flag("purge"),
            Argument::flag("autoremove"),
            Argument::flag("autoclean"),
            Argument::flag("clean"),
            Argument::flag("only_upgrade"),
            Argument::flag("allow_unauthenticated").aliases(&["allow-unauthenticated"]),
            Argument::flag("allow_downgrade").aliases(&[
                "allow-downgrade",
                "allow_downgrades",
                "allow-downgrades",
            ]),
            Argument::flag("allow_change_held_packages"),
            Argument::flag("fail_on_autoremove"),
            Argument::text("dpkg_options").default("force-confdef,force-confold"),
            Argument::integer("policy_rc_d"),
            Argument::integer("lock_timeout").default("60"),
            // Ignored: this module always uses `apt-get`, and needs no Python.
            Argument::flag("force_apt_get"),
            Argument::flag("auto_install_module_deps").default("yes"),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        if system.which("apt-get").is_none() {
            return Err(ModuleError::new("apt-get is not on this host; use the module package"));
        }
        let updated = update_cache(arguments, system)?;
        let mut outcome = Outcome::new(false)
            .with("cache_updated", updated)
            .with("cache_update_time", cache_time().unwrap_or_default());
        // For each call of `apt-get`: whether it has changed packages, and its output.
        let mut outputs = Vec::new();
        let mut names = arguments.list("name");
        let state = arguments.value("state");
        let upgrades_all = names.iter().any(|name| name == "*") && state == "latest";
        // For `apt-get install`, `*` would mean all available packages.
        names.retain(|name| !name.is_empty() && name != "*");
        let upgrade = match arguments.value("upgrade").as_str() {
            "dist" | "full" => Some(FULL_UPGRADE),
            "safe" | "yes" => Some(UPGRADE),
            _ => upgrades_all.then_some(UPGRADE),
        };
        if let Some(verb) = upgrade {
            outputs.push(apt_get(verb, &[], arguments, system)?);
        }
        if let Some(deb) = arguments.text("deb") {
            outputs.push(install_file(&deb, arguments, system)?);
        }
        match state.as_str() {
            _ if names.is_empty() => {}
            "absent" | "removed" => {
                let purges = arguments.flag("purge");
                let mut existing = Vec::new();
                let installed = installed(&names, system)?;
                for name in &names {
                    let unversioned = without_version(name);
                    // `jq=1.6` removes the package only if that version is installed.
                    if unversioned != name && !is_installed(name, &installed, system)? {
                        continue;
                    }
                    let found = removable(unversioned, purges, system)?;
                    match unversioned.contains(['*', '?', '[']) {
                        // Pass the matching names, since `apt-get` would read some patterns as
                        // regular expressions.
                        true => existing.extend(found),
                        false => {
                            existing.extend((!found.is_empty()).then(|| unversioned.to_owned()))
                        }
                    }
                }
                if !existing.is_empty() {
                    outputs.push(apt_get(&["remove"], &existing, arguments, system)?);
                }
            }
            "build-dep" => outputs.push(apt_get(&["build-dep"], &names, arguments, system)?),
            "fixed" => {
                outputs.push(apt_get(&["install", "--fix-broken"], &names, arguments, system)?)
            }
            _ => outputs.push(install(&names, arguments, system)?),
        }
        // As in Ansible, `apt-get autoremove` runs only for tasks without packages. If apt-get ran
        // above, its option `--auto-remove` had the same effect.
        if arguments.flag("autoremove") && names.is_empty() && outputs.is_empty() {
            outputs.push(apt_get(&["autoremove"], &[], arguments, system)?);
        }
        outcome.changed = outputs.iter().any(|(changed, _)| *changed);
        // If the task does nothing else, an update of the package lists counts as a change, and so does `clean`.
        let has_other_work = !names.is_empty() || upgrade.is_some() || arguments.has("deb");
        outcome.changed |= (updated || arguments.flag("clean")) && !has_other_work;
        if arguments.flag("autoclean") || arguments.flag("clean") {
            let verb = if arguments.flag("clean") { "clean" } else { "autoclean" };
            let command = Command::new("apt-get").args(["-y", verb]);
            let output = system.change_packages(&command, arguments.integer("lock_timeout"))?;
            // `autoclean` prints each package file that it deletes.
            outcome.changed |= output.text().contains("Del ");
        }
        let joined = |text: fn(&Output) -> String| {
            outputs.iter().map(|(_, output)| text(output)).collect::<String>()
        };
        if !outputs.is_empty() {
            let stdout = joined(Output::text);
            if system.diff && outcome.changed {
                outcome = outcome.with("diff", json!({ "prepared": changed_packages(&stdout) }));
            }
            // As in Ansible, `msg` contains the output of `apt-get` after an upgrade.
            if upgrade.is_some() {
                outcome = outcome.with("msg", stdout.clone());
            }
            outcome = outcome.with("stdout", stdout).with("stderr", joined(Output::error_text));
        }
        Ok(outcome)
    }
}

/// The lists of changed packages in the output of `apt-get`, with the summary after them.
fn changed_packages(output: &str) -> String {
    let lines: Vec<&str> = output.lines().collect();
    let start = lines.iter().position(|line| *line == "Reading state information...");
    let lines = &lines[start.map_or(0, |at| at + 1)..];
    let is_summary =
        |line: &&str| line.starts_with(|c: char| c.is_ascii_digit()) && line.contains(" upgraded");
    let end = lines.iter().position(is_summary).map_or(lines.len(), |at| at + 1);
    lines[..end].join("\n")
}

/// Installs the packages that are missing or differ from the requested version. With `state: latest`, also
/// upgrades the installed ones.
fn install(names: &[String], arguments: &Arguments, system: &System) -> Result<(bool, Output)> {
    let installed = installed(names, system)?;
    let updates = arguments.value("state") == "latest";
    let (mut to_install, mut already_installed) = (Vec::new(), Vec::new());
    for name in names {
        let is_installed = is_installed(name, &installed, system)?;
        if is_installed && !updates {
            already_installed.push(name.as_str());
            continue;
        }
        // `is_minimum_available` is always true if the name has no minimum version (`>=`).
        // `apt-get` itself reports packages that it cannot install.
        if is_minimum_available(name, arguments, system)? {
            to_install.push(name.clone());
            continue;
        }
        // apt offers no version that is new enough. That is not an error if the installed version
        // is new enough, or if the package is not installed and `only_upgrade` is set.
        let is_missing = installed_version(name, &installed).is_none();
        if is_installed || (arguments.flag("only_upgrade") && is_missing) {
            continue;
        }
        // In check mode, earlier tasks have not added the repository or updated the package lists.
        if system.check {
            return Ok((true, Output::default()));
        }
        let message = format!("no available installation candidate for {name}");
        return Err(ModuleError::new(message));
    }
    mark_as_manual(&already_installed, system)?;
    match to_install.is_empty() {
        true => Ok((false, Output::default())),
        false => apt_get(&["install"], &to_install, arguments, system),
    }
}

/// Marks the packages as manually installed. Otherwise, `autoremove` may remove those that were installed as
/// dependencies.
fn mark_as_manual(names: &[&str], system: &System) -> Result<()> {
    let states = system.read(Path::new("/var/lib/apt/extended_states"))?.unwrap_or_default();
    let states = String::from_utf8_lossy(&states);
    let names = names.iter().filter(|name| is_automatic(package_name(name), &states));
    let names: Vec<&str> = names.map(|name| without_version(name)).collect();
    if !names.is_empty() {
        system.run_change(&Command::new("apt-mark").args(["manual"]).args(names))?;
    }
    Ok(())
}

/// Installs a `.deb` file from a path on the host or from a URL.
fn install_file(deb: &str, arguments: &Arguments, system: &mut System) -> Result<(bool, Output)> {
    let folder = private_folder()?;
    let path = if deb.contains("://") {
        let file = folder.path().join("package.deb");
        Request::get(deb, Duration::from_secs(60), system).download(&file)?;
        file.display().to_string()
    } else {
        let file = crate::system::expand_path(deb, &system.home);
        if !file.exists() {
            // In check mode, `system` also knows the files that earlier tasks would have created.
            return match system.lstat(&file)? {
                Some(_) => Ok((true, Output::default())),
                None => Err(ModuleError::new(format!("{deb} does not exist"))),
            };
        }
        file.display().to_string()
    };
    let fields = ["--showformat=${Package}:${Architecture} ${Version}", "--show", &path];
    let output = system.query(&Command::new("dpkg-deb").args(fields))?;
    let text = output.text();
    let (name, version) = text.split_once(' ').unwrap_or((&text, ""));
    let wanted = format!("{name}={version}");
    if is_installed(&wanted, &installed(std::slice::from_ref(&wanted), system)?, system)? {
        return Ok((false, Output::default()));
    }
    apt_get(&["install"], &[path], arguments, system)
}

#[cfg(test)]
mod tests {
    use super::changed_packages;

    #[test]
    fn diff_shows_only_the_package_lists_and_the_summary() {
        let packages = "The following NEW packages will be installed:\n  jq libjq1\n\
                        0 upgraded, 2 newly installed, 0 to remove and 5 not upgraded.";
        let output = format!("Reading state information...\n{packages}\nUnpacking jq (1.6) ...\n");
        assert_eq!(changed_packages(&output), packages);
        assert_eq!(changed_packages("Del jq 1.6\n"), "Del jq 1.6");
    }
}
