//! The modules `apk`, `zypper` and `pacman`, which differ only in the commands of their package managers.

use crate::error::Result;
use crate::shell_words::words;
use crate::{
    Argument, Arguments, Command, Module, ModuleError, Outcome, Output, System, split_words,
    text_of,
};

/// Manages packages on Alpine.
pub struct Apk;
/// Manages packages on SUSE.
pub struct Zypper;
/// Manages packages on Arch Linux.
pub struct Pacman;

const STATES: &[&str] = &["absent", "installed", "latest", "present", "removed"];

/// The commands of a package manager.
struct PackageManager<'a> {
    program: &'static str,
    /// Options for every command that changes the host.
    options: Vec<String>,
    /// A program with arguments that succeeds if a package is installed.
    query: &'a [&'a str],
    refresh: &'a [&'a str],
    install: &'a [&'a str],
    remove: &'a [&'a str],
    /// Installs the newest versions of the packages that the task names.
    update: &'a [&'a str],
    /// Installs the newest versions of all installed packages.
    upgrade: &'a [&'a str],
    /// Substrings in the output of `install`, `update` and `upgrade` that mean there was nothing to do.
    no_change_markers: &'a [&'a str],
    /// apk's world file: the explicitly installed packages, separated by whitespace. Packages
    /// that are installed only as dependencies count as missing, since apk removes them once
    /// nothing needs them. If `None`, every installed package counts as present.
    world: Option<String>,
}

impl PackageManager<'_> {
    /// Runs a command that changes something.
    fn run(&self, args: &[&str], system: &System) -> Result<Output> {
        system.change_packages(&Command::new(self.program).args(&self.options).args(args), None)
    }

    fn apply(&self, arguments: &Arguments, system: &System) -> Result<Outcome> {
        let mut task_names = arguments.list("name");
        task_names.retain(|name| !name.is_empty());
        let state = arguments.value("state");
        let refresh_output = match arguments.flag("update_cache") {
            true => Some(self.run(self.refresh, system)?),
            false => None,
        };
        // Do not pass `*` to the package manager, which would install or remove all packages.
        let names: Vec<String> = task_names.iter().filter(|name| *name != "*").cloned().collect();
        let has_wildcard = names.len() < task_names.len();
        let upgrades_all = arguments.flag("upgrade") || (has_wildcard && state == "latest");
        if !upgrades_all {
            return self.change_packages(&names, &state, refresh_output, system);
        }
        let text = self.run(self.upgrade, system)?.text();
        let changed = system.check || !self.is_unchanged(&text);
        if names.is_empty() {
            return Ok(Outcome::new(changed).with("stdout", text).with("packages", task_names));
        }
        let mut outcome = self.change_packages(&names, &state, refresh_output, system)?;
        outcome.changed |= changed;
        let rest = outcome.fields.get("stdout").map(text_of).unwrap_or_default();
        Ok(outcome.with("stdout", text + &rest))
    }

    /// Installs, updates or removes packages. `refresh_output` is the output of the `refresh`
    /// command, if the task has refreshed the package lists.
    fn change_packages(
        &self,
        names: &[String],
        state: &str,
        refresh_output: Option<Output>,
        system: &System,
    ) -> Result<Outcome> {
        let is_removal = matches!(state, "absent" | "removed");
        let (mut names_to_change, mut is_change_certain) = (Vec::new(), false);
        for name in names {
            let (program, query) = self.query.split_first().unwrap_or((&self.program, &[]));
            // Strip a version constraint, as in `name=1.2` or `name>1.2`.
            let unversioned = name.split(['=', '<', '>', '~']).next().unwrap_or(name);
            let query = Command::new(program).args(query).args([unversioned]);
            let is_installed =
                system.query(&query)?.is_success() && (is_removal || self.is_in_world(unversioned));
            let must_change = is_installed == is_removal;
            // The installed version may not be the one that the task wants.
            let may_change = !is_removal && (state == "latest" || unversioned != name);
            if must_change || may_change {
                is_change_certain |= must_change;
                names_to_change.push(name.as_str());
            }
        }
        if names_to_change.is_empty() {
            let message = match (names.is_empty(), is_removal) {
                (true, _) => "updated repository indexes",
                (_, true) => "package(s) already removed",
                _ => "package(s) already installed",
            };
            let changed = refresh_output.is_some() && names.is_empty();
            let refresh_output = refresh_output.unwrap_or_default();
            let outcome = Outcome::new(changed).with("msg", message);
            let outcome = outcome.with("stdout", refresh_output.text());
            return Ok(outcome.with("stderr", refresh_output.error_text()));
        }
        let verb = match (is_removal, state) {
            (true, _) => self.remove,
            (_, "latest") => self.update,
            _ => self.install,
        };
        let output = self.run(&[verb, &names_to_change].concat(), system)?;
        let text = output.text();
        let changed = system.check || is_change_certain || !self.is_unchanged(&text);
        let action = if is_removal { "removed" } else { "installed" };
        Ok(Outcome::new(changed)
            .with("msg", format!("{action} {} package(s)", names_to_change.join(" ")))
            .with("packages", names_to_change)
            .with("stdout", text)
            .with("stderr", output.error_text()))
    }

    /// Whether a package was installed explicitly. Its entry in the world file can have a version
    /// or a repository: `jq=1.7`, `jq@edge`.
    fn is_in_world(&self, name: &str) -> bool {
        let is_entry = |entry: &str| {
            let rest = entry.strip_prefix(name);
            rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(['@', '=', '<', '>', '~']))
        };
        self.world.as_ref().is_none_or(|world| world.split_whitespace().any(is_entry))
    }

    /// Whether an output says that there was nothing to do. apk prints `OK:` after changes, too.
    fn is_unchanged(&self, text: &str) -> bool {
        self.no_change_markers.iter().any(|part| text.contains(part))
            && !["Installing ", "Upgrading ", "Downgrading "].iter().any(|verb| text.contains(verb))
    }
}

impl Module for Apk {
    fn names(&self) -> &'static [&'static str] {
        &["apk"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[&[
            Argument::list("name"),
            Argument::text("state").default("present").one_of(STATES),
            Argument::flag("update_cache"),
            Argument::flag("upgrade"),
            Argument::flag("available"),
            Argument::flag("no_cache"),
            Argument::list("repository"),
            Argument::path("world").default("/etc/apk/world"),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let mut options = Vec::new();
        options.extend(arguments.flag("no_cache").then(|| "--no-cache".to_owned()));
        for repository in arguments.list("repository") {
            options.extend(["--repository".to_owned(), repository]);
        }
        let upgrade: &[&str] = match arguments.flag("available") {
            true => &["upgrade", "--available"],
            false => &["upgrade"],
        };
        let world = system.read_text(&arguments.required_path("world")?)?;
        let manager = PackageManager {
            program: "apk",
            options,
            query: &["apk", "info", "--installed"],
            refresh: &["update"],
            install: &["add"],
            remove: &["del", "--purge"],
            update: &["add", "--upgrade"],
            upgrade,
            no_change_markers: &["OK:"],
            world,
        };
        manager.apply(arguments, system)
    }
}

impl Module for Zypper {
    fn names(&self) -> &'static [&'static str] {
        &["zypper"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[&[
            Argument::list("name").aliases(&["pkg"]).required(),
            Argument::text("state").default("present").one_of(STATES),
            Argument::flag("update_cache").aliases(&["refresh"]),
            Argument::flag("disable_gpg_check"),
            Argument::flag("disable_recommends").default("yes"),
            Argument::flag("force"),
            Argument::flag("oldpackage"),
            Argument::text("extra_args"),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        // Do not pass `--quiet`: it hides `Nothing to do`, which the change detection needs.
        let mut options = words(&["--non-interactive"]);
        options.extend(arguments.flag("disable_gpg_check").then(|| "--no-gpg-checks".to_owned()));
        options.extend(split_words(&arguments.text("extra_args").unwrap_or_default())?);
        let mut install = vec!["install", "--auto-agree-with-licenses"];
        install.extend(arguments.flag("disable_recommends").then_some("--no-recommends"));
        install.extend(arguments.flag("force").then_some("--force"));
        let has_version = |name: &String| name.contains(['=', '<', '>']);
        let can_downgrade =
            arguments.flag("oldpackage") || arguments.list("name").iter().any(has_version);
        install.extend(can_downgrade.then_some("--oldpackage"));
        let manager = PackageManager {
            program: "zypper",
            options,
            query: &["rpm", "-q", "--whatprovides"],
            refresh: &["refresh"],
            install: &install,
            remove: &["remove"],
            update: &install,
            upgrade: &["update", "--auto-agree-with-licenses"],
            no_change_markers: &["Nothing to do"],
            world: None,
        };
        manager.apply(arguments, system)
    }
}

impl Module for Pacman {
    fn names(&self) -> &'static [&'static str] {
        &["pacman"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[&[
            Argument::list("name").aliases(&["package", "pkg"]),
            Argument::text("state").default("present").one_of(STATES),
            Argument::flag("update_cache"),
            Argument::flag("upgrade"),
            Argument::flag("force"),
            Argument::text("extra_args"),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        if arguments.flag("upgrade") && arguments.has("name") {
            return Err(ModuleError::new("parameters are mutually exclusive: name|upgrade"));
        }
        let mut options = words(&["--noconfirm", "--noprogressbar"]);
        options.extend(split_words(&arguments.text("extra_args").unwrap_or_default())?);
        let (mut refresh, mut remove) = (vec!["--sync", "--refresh"], vec!["--remove"]);
        if arguments.flag("force") {
            // A second `--refresh` downloads even unchanged package lists. A second `--nodeps`
            // skips all dependency checks.
            refresh.push("--refresh");
            remove.extend(["--nodeps", "--nodeps"]);
        }
        let manager = PackageManager {
            program: "pacman",
            options,
            query: &["pacman", "--query"],
            refresh: &refresh,
            install: &["--sync", "--needed"],
            remove: &remove,
            update: &["--sync", "--needed"],
            upgrade: &["--sync", "--sysupgrade"],
            no_change_markers: &["there is nothing to do"],
            world: None,
        };
        manager.apply(arguments, system)
    }
}
