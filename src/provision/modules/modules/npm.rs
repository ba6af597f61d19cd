//! The modules `npm` and `gem`.

use crate::error::Result;
use crate::system::Attributes;
use crate::{
    Argument, Arguments, Command, Module, ModuleError, Outcome, Rule, System, split_words,
};
use serde_json::Value;

/// Manages Node.js packages.
pub struct Npm;
/// Manages Ruby gems.
pub struct Gem;

impl Module for Npm {
    fn names(&self) -> &'static [&'static str] {
        &["npm"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[&[
            Argument::text("name"),
            Argument::path("path"),
            Argument::text("version"),
            Argument::flag("global"),
            Argument::path("executable"),
            Argument::flag("ignore_scripts"),
            Argument::flag("unsafe_perm"),
            Argument::flag("ci"),
            Argument::flag("production"),
            Argument::text("registry"),
            Argument::text("state").default("present").one_of(&["absent", "latest", "present"]),
            Argument::flag("no_optional"),
            Argument::flag("no_bin_links"),
            Argument::flag("force"),
        ]];
        ALL
    }

    fn rules(&self) -> &'static [Rule] {
        &[Rule::RequiredIf("state", "absent", &["name"])]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        if !arguments.has("path") && !arguments.flag("global") {
            return Err(ModuleError::new("path must be specified when not using global"));
        }
        if let Some(path) = arguments.path("path").filter(|path| !path.is_dir()) {
            system.make_folders(&path, &Attributes::default())?;
            if system.check {
                return Ok(Outcome::new(true));
            }
        }
        if arguments.flag("ci") {
            system.run_change(&npm_command(&["ci"], arguments))?;
            return Ok(Outcome::new(true));
        }
        let name = arguments.text("name");
        let output = system.query(&npm_command(&["list", "--json", "--long"], arguments))?;
        let listed: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
        let is_installed = |wanted: &str| {
            let package = &listed["dependencies"][wanted];
            let version = arguments.text("version");
            package.is_object()
                && !is_broken(package)
                && version.is_none_or(|version| package["version"] == version.as_str())
        };
        let is_complete = || {
            let packages = listed["dependencies"].as_object();
            packages.is_some_and(|packages| !packages.values().any(is_broken))
        };
        let is_satisfied = match &name {
            Some(name) => is_installed(name),
            None => is_complete(),
        };
        let verb = match arguments.value("state").as_str() {
            "absent" => {
                let name = name.as_deref().unwrap_or_default();
                listed["dependencies"][name].is_object().then_some("uninstall")
            }
            _ if !is_satisfied => Some("install"),
            "latest" => {
                let outdated = system.query(&npm_command(&["outdated", "--json"], arguments))?;
                let outdated: Value = serde_json::from_slice(&outdated.stdout).unwrap_or_default();
                let is_old = match &name {
                    Some(name) => outdated[name].is_object(),
                    None => outdated.as_object().is_some_and(|outdated| !outdated.is_empty()),
                };
                is_old.then_some("update")
            }
            _ => None,
        };
        if let Some(verb) = verb {
            system.run_change(&npm_command(&[verb], arguments))?;
        }
        Ok(Outcome::new(verb.is_some()))
    }
}

/// Whether `npm list` reports that the package is missing or has the wrong version.
fn is_broken(package: &Value) -> bool {
    package["missing"] == true || !matches!(package["invalid"], Value::Null | Value::Bool(false))
}

/// `npm` with the options of the task.
fn npm_command(verb: &[&str], arguments: &Arguments) -> Command {
    let program = arguments.text("executable").unwrap_or_else(|| "npm".to_owned());
    let is_list = matches!(verb, ["list" | "outdated", ..]);
    let option = |name: &str, option: &'static str| arguments.flag(name).then_some(option);
    let mut command = Command::new(&program).args(verb).args(option("global", "--global"));
    command.folder = arguments.path("path");
    if is_list {
        return command;
    }
    let package = arguments.text("name").map(|name| match arguments.text("version") {
        Some(version) if verb != ["uninstall"] => format!("{name}@{version}"),
        _ => name,
    });
    let registry = arguments.text("registry");
    command
        .args(option("production", "--production"))
        .args(option("ignore_scripts", "--ignore-scripts"))
        .args(option("unsafe_perm", "--unsafe-perm"))
        .args(package)
        .args(registry.into_iter().flat_map(|registry| ["--registry".to_owned(), registry]))
        .args(option("no_optional", "--no-optional"))
        .args(option("no_bin_links", "--no-bin-links"))
        .args(option("force", "--force"))
}

impl Module for Gem {
    fn names(&self) -> &'static [&'static str] {
        &["gem"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[&[
            Argument::text("name").required(),
            Argument::text("state").default("present").one_of(&["absent", "latest", "present"]),
            Argument::path("gem_source"),
            Argument::flag("include_dependencies").default("yes"),
            Argument::text("repository").aliases(&["source"]),
            Argument::flag("user_install").default("yes"),
            Argument::path("executable"),
            Argument::path("install_dir"),
            Argument::path("bindir"),
            Argument::flag("norc").default("yes"),
            Argument::flag("env_shebang"),
            Argument::text("version"),
            Argument::flag("pre_release"),
            Argument::flag("include_doc"),
            Argument::text("build_flags"),
            Argument::flag("force"),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let (name, state) = (arguments.value("name"), arguments.value("state"));
        let mut version = arguments.text("version");
        if state == "latest" {
            if version.is_some() {
                return Err(ModuleError::new("Cannot specify version when state=latest"));
            }
            version = gem_versions(&name, "--remote", arguments, system)?.into_iter().next();
        }
        let existing = gem_versions(&name, "--local", arguments, system)?;
        let is_installed = match &version {
            Some(version) => existing.contains(version),
            None => !existing.is_empty(),
        };
        let changed = is_installed == (state == "absent");
        if changed {
            let command = match state.as_str() {
                "absent" => uninstall_command(&name, arguments)?,
                _ => install_command(&name, version.as_deref(), arguments)?,
            };
            system.run_change(&command)?;
        }
        let outcome = Outcome::new(changed).with("name", name).with("state", state);
        Ok(match version {
            Some(version) => outcome.with("version", version),
            None => outcome,
        })
    }
}

fn gem_command(arguments: &Arguments) -> Result<Command> {
    let words = split_words(&arguments.text("executable").unwrap_or_else(|| "gem".to_owned()))?;
    let (program, args) =
        words.split_first().ok_or_else(|| ModuleError::new("executable is empty"))?;
    let command = Command::new(program).args(args);
    Ok(match arguments.path("install_dir") {
        // `gem list` has no option for the folder.
        Some(folder) => command.env("GEM_HOME", &folder.display().to_string()),
        None => command,
    })
}

/// Returns `option` followed by the path in the argument `name`. Empty if that argument is unset.
fn path_option(option: &str, name: &str, arguments: &Arguments) -> Vec<String> {
    let path = arguments.path(name).map(|path| path.display().to_string());
    path.into_iter().flat_map(|path| [option.to_owned(), path]).collect()
}

/// The versions of a gem, the newest first, from a line like `rake (13.0.6, default: 12.0.0)`. `location_option` is
/// `--local` or `--remote`.
fn gem_versions(
    name: &str,
    location_option: &str,
    arguments: &Arguments,
    system: &System,
) -> Result<Vec<String>> {
    let norc = arguments.flag("norc").then_some("--norc");
    let repository = arguments.text("repository").filter(|_| location_option == "--remote");
    let query = gem_command(arguments)?
        .args(["list"])
        .args(norc)
        .args([location_option])
        .args(repository.into_iter().flat_map(|source| ["--source".to_owned(), source]))
        .args([format!("^{name}$")]);
    let text = query.succeeded(system.query(&query)?)?.text();
    let line = text.lines().find_map(|line| line.strip_prefix(name)?.trim().strip_prefix('('));
    let versions = line.unwrap_or_default().trim_end_matches(')').split(", ");
    let version =
        |text: &str| text.trim_start_matches("default: ").split(' ').next().map(str::to_owned);
    Ok(versions.filter_map(version).filter(|version| !version.is_empty()).collect())
}

fn install_command(name: &str, version: Option<&str>, arguments: &Arguments) -> Result<Command> {
    let flag = |name: &str, option: &'static str| arguments.flag(name).then_some(option);
    let unless_flag = |name: &str, option: &'static str| (!arguments.flag(name)).then_some(option);
    let repository = arguments.text("repository");
    // `--user-install` and `--install-dir` exclude each other.
    let is_for_user = arguments.flag("user_install") && arguments.path("install_dir").is_none();
    let user = if is_for_user { "--user-install" } else { "--no-user-install" };
    let source = arguments.path("gem_source").map(|path| path.display().to_string());
    let build_flags = arguments.text("build_flags");
    Ok(gem_command(arguments)?
        .args(["install"])
        .args(flag("norc", "--norc"))
        .args(version.into_iter().flat_map(|version| ["--version", version]))
        .args(repository.into_iter().flat_map(|source| ["--source".to_owned(), source]))
        .args(unless_flag("include_dependencies", "--ignore-dependencies"))
        .args([user])
        .args(path_option("--install-dir", "install_dir", arguments))
        .args(path_option("--bindir", "bindir", arguments))
        .args(flag("pre_release", "--pre"))
        .args(unless_flag("include_doc", "--no-document"))
        .args(flag("env_shebang", "--env-shebang"))
        .args([source.as_deref().unwrap_or(name)])
        .args(flag("force", "--force"))
        .args(build_flags.into_iter().flat_map(|flags| ["--".to_owned(), flags])))
}

fn uninstall_command(name: &str, arguments: &Arguments) -> Result<Command> {
    let which = match arguments.text("version") {
        Some(version) => vec!["--version".to_owned(), version],
        None => vec!["--all".to_owned()],
    };
    // With `--executable`, gem also removes the package's executables, without prompting.
    Ok(gem_command(arguments)?
        .args(["uninstall"])
        .args(arguments.flag("norc").then_some("--norc"))
        .args(path_option("--install-dir", "install_dir", arguments))
        .args(which)
        .args(["--executable"])
        .args(arguments.flag("force").then_some("--force"))
        .args([name]))
}
