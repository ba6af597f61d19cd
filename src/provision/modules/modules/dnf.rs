use super::dnf_list;
use crate::error::Result;
use crate::http::Request;
use crate::system::{CHANGE_TIMEOUT, private_folder};
use crate::{Argument, Arguments, Command, Module, ModuleError, Outcome, Rule, System};
use serde_json::json;
use std::collections::BTreeSet;
use std::time::Duration;
use tempfile::TempDir;

/// Manages packages on Fedora, RHEL and their derivatives.
pub struct Dnf;

impl Module for Dnf {
    fn names(&self) -> &'static [&'static str] {
        &["dnf", "yum", "dnf5"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const STATES: &[&str] = &["absent", "installed", "latest", "present", "removed"];
        const ALL: &[&[Argument]] = &[&[
            Argument::list("name").aliases(&["pkg"]),
            Argument::text("state").default("present").one_of(STATES),
            Argument::text("list"),
            Argument::list("enablerepo"),
            Argument::list("disablerepo"),
            Argument::list("exclude"),
            Argument::flag("disable_gpg_check"),
            Argument::flag("update_cache").aliases(&["expire-cache"]),
            Argument::flag("update_only"),
            Argument::flag("autoremove"),
            Argument::flag("security"),
            Argument::flag("bugfix"),
            Argument::flag("allow_downgrade"),
            Argument::flag("allowerasing"),
            Argument::flag("nobest"),
            Argument::flag("skip_broken"),
            Argument::flag("install_weak_deps").default("yes"),
            Argument::flag("validate_certs").default("yes"),
            Argument::text("conf_file"),
            Argument::text("installroot").default("/"),
            Argument::text("releasever"),
            Argument::list("enable_plugin"),
            Argument::list("disable_plugin"),
            Argument::text("disable_excludes"),
            Argument::flag("sslverify").default("yes"),
            Argument::flag("download_only"),
            Argument::text("download_dir"),
            Argument::flag("best"),
            Argument::flag("cacheonly"),
            // Ignored: dnf and yum wait until other processes release the lock.
            Argument::integer("lock_timeout").default("30"),
            // Ignored: this module runs the `dnf` or `yum` program, and needs no Python library.
            Argument::text("use_backend").default("auto"),
            Argument::flag("install_repoquery").default("yes"),
            Argument::flag("auto_install_module_deps").default("yes"),
        ]];
        ALL
    }

    fn rules(&self) -> &'static [Rule] {
        &[Rule::Exclusive(&["name", "list"])]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let program = ["dnf", "yum"].into_iter().find(|program| system.which(program).is_some());
        let program = program
            .ok_or_else(|| ModuleError::new("dnf is not on this host; use the module package"))?;
        let root = arguments.value("installroot");
        let options = options(arguments);
        let command =
            |args: &[&str]| Command::new(program).args(["-y", "-q"]).args(&options).args(args);
        let run_change = |args: &[&str]| {
            system.change_packages(&command(args), arguments.integer("lock_timeout"))
        };
        if arguments.flag("update_cache") {
            run_change(&["makecache"])?;
        }
        if let Some(what) = arguments.text("list") {
            let found = dnf_list::list(&what, program == "yum", &command, system)?;
            return Ok(Outcome::new(false).with("msg", "").with("results", found));
        }
        let names: Vec<String> =
            arguments.list("name").into_iter().filter(|name| !name.is_empty()).collect();
        let state = arguments.value("state");
        let is_removal = matches!(state.as_str(), "absent" | "removed");
        let only_updates = arguments.flag("update_only") && !is_removal;
        let (mut names_to_change, mut is_change_certain) = (Vec::new(), false);
        for name in &names {
            let is_all = name == "*";
            // `dnf install '*'` would install all packages of the repositories.
            if is_all && state != "latest" {
                continue;
            }
            let is_present = !is_all && is_installed(name, &root, system)?;
            if only_updates && !is_all && !is_present {
                continue;
            }
            // Only dnf knows which groups are installed, so groups are always passed to dnf.
            let is_group = name.starts_with('@');
            let must_change = !is_all && (is_group || is_present == is_removal);
            // Skip the package if a newer version is installed: `dnf install` would downgrade it.
            if must_change
                && !is_removal
                && !arguments.flag("allow_downgrade")
                && has_newer_version(name, &root, system)?
            {
                continue;
            }
            if must_change || state == "latest" {
                is_change_certain |= must_change && !is_group;
                names_to_change.push(name.clone());
            }
        }
        let before = package_list(&root, system)?;
        let is_download = !arguments.flag("validate_certs") && !is_removal && !system.check;
        // Keeps the downloaded packages until dnf has installed them.
        let _folder = match is_download {
            true => Some(download(&mut names_to_change, system)?),
            false => None,
        };
        if !names_to_change.is_empty() {
            let words: Vec<&str> = names_to_change.iter().map(String::as_str).collect();
            let explicit_names: Vec<&str> =
                words.iter().copied().filter(|word| *word != "*").collect();
            // Without names, `upgrade` and `check-update` apply to all installed packages.
            let upgrade_names = if words.contains(&"*") { &[][..] } else { &explicit_names[..] };
            let verb = if is_removal { "remove" } else { "install" };
            let change = (!explicit_names.is_empty()).then_some((verb, &explicit_names[..]));
            let update = (state == "latest").then_some(("upgrade", upgrade_names));
            if system.check {
                let mut changed = is_change_certain;
                let groups: Vec<&str> =
                    explicit_names.iter().copied().filter(|name| name.starts_with('@')).collect();
                for (verb, _) in change.into_iter().chain(update) {
                    if !changed && !groups.is_empty() {
                        let dry_run = Command::new(program).args(["--assumeno"]).args(&options);
                        let dry_run = dry_run.args([verb]).args(&groups).timeout(CHANGE_TIMEOUT);
                        changed = dnf_list::has_changes(&system.query(&dry_run)?);
                    }
                }
                if !changed && update.is_some() {
                    // `check-update` may download the package lists first.
                    let updates = command(&[&["check-update"][..], upgrade_names].concat());
                    let updates = updates.timeout(CHANGE_TIMEOUT);
                    // `check-update` exits with 100 if there are updates.
                    changed = system.query(&updates)?.code == 100;
                }
                return Ok(Outcome::new(changed).with("results", json!(words)).with("rc", 0));
            }
            for (verb, names) in change.into_iter().chain(update) {
                run_change(&[&[verb], names].concat())?;
            }
        }
        if names.is_empty() && arguments.flag("autoremove") {
            run_change(&["autoremove"])?;
        }
        let after = package_list(&root, system)?;
        let installed = after.difference(&before).map(|name| format!("Installed: {name}"));
        let removed = before.difference(&after).map(|name| format!("Removed: {name}"));
        let results: Vec<String> = installed.chain(removed).collect();
        let message = if results.is_empty() { "Nothing to do" } else { "" };
        let outcome = Outcome::new(!results.is_empty()).with("msg", message).with("rc", 0);
        Ok(outcome.with("results", results))
    }
}

/// Downloads packages for `validate_certs: no`, and replaces their URLs by paths in the returned
/// folder. dnf's option `sslverify` would also disable certificate validation for repositories.
fn download(names: &mut [String], system: &System) -> Result<TempDir> {
    let folder = private_folder()?;
    let urls = names.iter_mut().filter(|name| name.starts_with("https://"));
    for (number, name) in urls.enumerate() {
        let path = folder.path().join(format!("{number}.rpm"));
        let request = Request::get(name, Duration::from_secs(60), system);
        Request { validates_certificates: false, ..request }.download(&path)?;
        *name = path.display().to_string();
    }
    Ok(folder)
}

fn options(arguments: &Arguments) -> Vec<String> {
    let mut options = Vec::new();
    for (name, option) in [
        ("enablerepo", "enablerepo"),
        ("disablerepo", "disablerepo"),
        ("exclude", "exclude"),
        ("enable_plugin", "enableplugin"),
        ("disable_plugin", "disableplugin"),
    ] {
        options.extend(arguments.list(name).iter().map(|value| format!("--{option}={value}")));
    }
    for (name, option) in [
        ("disable_gpg_check", "--nogpgcheck"),
        ("allowerasing", "--allowerasing"),
        ("nobest", "--nobest"),
        ("skip_broken", "--skip-broken"),
        ("security", "--security"),
        ("bugfix", "--bugfix"),
        ("best", "--best"),
        ("cacheonly", "--cacheonly"),
        ("download_only", "--downloadonly"),
    ] {
        options.extend(arguments.flag(name).then(|| option.to_owned()));
    }
    for (name, option) in [
        ("releasever", "releasever"),
        ("conf_file", "config"),
        ("disable_excludes", "disableexcludes"),
        ("download_dir", "downloaddir"),
        ("installroot", "installroot"),
    ] {
        let value = arguments.text(name).filter(|value| name != "installroot" || value != "/");
        options.extend(value.map(|value| format!("--{option}={value}")));
    }
    // As in Ansible, the dependencies of removed packages stay installed.
    if !arguments.flag("autoremove") {
        options.push("--setopt=clean_requirements_on_remove=False".to_owned());
    }
    if !arguments.flag("sslverify") {
        options.push("--setopt=sslverify=False".to_owned());
    }
    if !arguments.flag("install_weak_deps") {
        options.push("--setopt=install_weak_deps=False".to_owned());
    }
    options
}

/// The package name and version. For a path or URL, extracts them from the file name: `epel-release-6-8.noarch.rpm`.
fn package_of(name: &str) -> &str {
    let file = name.rsplit('/').next().unwrap_or(name);
    match (name.contains('/'), file.strip_suffix(".rpm")) {
        (true, Some(file)) => file.rsplit_once('.').map_or(file, |(name, _)| name),
        _ => name,
    }
}

fn is_installed(name: &str, root: &str, system: &System) -> Result<bool> {
    if name.starts_with('@') {
        return Ok(false);
    }
    let name = package_of(name);
    if name.contains(['*', '?', '[']) {
        let listed = system.query(&Command::new("rpm").args(["--root", root, "-qa", name]))?;
        return Ok(!listed.text().trim().is_empty());
    }
    let by_name = Command::new("rpm").args(["--root", root, "-q", name]);
    let by_provided_name = Command::new("rpm").args(["--root", root, "-q", "--whatprovides", name]);
    Ok(system.query(&by_name)?.is_success() || system.query(&by_provided_name)?.is_success())
}

/// Whether the installed version is newer than the version in `name`, such as `nginx-1.20.1` or
/// `nginx-1.20.1-2.el9`.
fn has_newer_version(name: &str, root: &str, system: &System) -> Result<bool> {
    let name = package_of(name);
    for (at, _) in name.match_indices('-') {
        let (package, version) = (&name[..at], &name[at + 1..]);
        let is_version = |c: char| c.is_ascii_alphanumeric() || ".-_+~^".contains(c);
        if !version.starts_with(|c: char| c.is_ascii_digit()) || !version.chars().all(is_version) {
            continue;
        }
        // A version can have a release, which begins after the last hyphen.
        let format =
            if version.contains('-') { "%{VERSION}-%{RELEASE}\\n" } else { "%{VERSION}\\n" };
        let query = ["--root", root, "-q", "--qf", format, package];
        let output = system.query(&Command::new("rpm").args(query))?;
        if !output.is_success() {
            continue;
        }
        // Several versions of the kernel can be installed.
        for installed in output.text().lines() {
            let compare = format!("%{{lua:print(rpm.vercmp('{installed}', '{version}'))}}");
            let output = system.query(&Command::new("rpm").args(["--eval", &compare]))?;
            if output.text().trim() == "1" {
                return Ok(true);
            }
        }
        return Ok(false);
    }
    Ok(false)
}

/// The installed packages with their versions.
fn package_list(root: &str, system: &System) -> Result<BTreeSet<String>> {
    let output = system.query(&Command::new("rpm").args(["--root", root, "-qa"]))?;
    Ok(output.text().lines().map(str::to_owned).collect())
}
