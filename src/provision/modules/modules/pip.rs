use crate::error::Result;
use crate::{
    Argument, Arguments, Command, Module, ModuleError, Outcome, Rule, System, split_words,
};
use std::path::PathBuf;

/// Manages Python packages. This module needs Python on the host.
pub struct Pip;

impl Module for Pip {
    fn names(&self) -> &'static [&'static str] {
        &["pip"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const STATES: &[&str] = &["absent", "forcereinstall", "latest", "present"];
        const ALL: &[&[Argument]] = &[&[
            Argument::list("name"),
            Argument::text("version"),
            Argument::text("requirements"),
            Argument::path("virtualenv"),
            Argument::flag("virtualenv_site_packages"),
            Argument::text("virtualenv_command").default("virtualenv"),
            Argument::text("virtualenv_python"),
            Argument::text("state").default("present").one_of(STATES),
            Argument::text("extra_args"),
            Argument::flag("editable"),
            Argument::path("chdir"),
            Argument::text("executable"),
            Argument::text("umask"),
            Argument::flag("break_system_packages"),
            // Ignored: pip has no option for mirrors. Playbooks for Ansible 1.9 set this argument.
            Argument::flag("use_mirrors"),
        ]];
        ALL
    }

    fn rules(&self) -> &'static [Rule] {
        &[
            Rule::AnyOf(&["name", "requirements"]),
            Rule::Exclusive(&["name", "requirements"]),
            Rule::Exclusive(&["executable", "virtualenv"]),
        ]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let mut changed = false;
        let environment = arguments.path("virtualenv");
        if let Some(folder) =
            environment.as_ref().filter(|folder| !folder.join("bin/activate").exists())
        {
            let line = arguments.value("virtualenv_command");
            let mut words = split_words(&line)?;
            let python = arguments.text("virtualenv_python");
            // Without virtualenv, Python's module venv creates the environment.
            if words == ["virtualenv"] && system.which("virtualenv").is_none() {
                let python = python.unwrap_or_else(|| "python3".to_owned());
                words = vec![python, "-m".to_owned(), "venv".to_owned()];
            } else if let Some(python) = python {
                words.extend(["-p".to_owned(), python]);
            }
            let Some((program, args)) = words.split_first() else {
                return Err(ModuleError::new("virtualenv_command is empty"));
            };
            let site =
                arguments.flag("virtualenv_site_packages").then_some("--system-site-packages");
            let folder = folder.display().to_string();
            let command = Command::new(program).args(args).args(site).args([&folder]);
            system.run_change(&command)?;
            changed = true;
        }
        let pip = find_pip(arguments, environment, system)?;
        let state = arguments.value("state");
        let mut args: Vec<String> = match state.as_str() {
            "absent" => vec!["uninstall".into(), "-y".into()],
            "latest" => vec!["install".into(), "-U".into()],
            "forcereinstall" => vec!["install".into(), "-U".into(), "--force-reinstall".into()],
            _ => vec!["install".into()],
        };
        args.extend(split_words(&arguments.text("extra_args").unwrap_or_default())?);
        args.extend(arguments.flag("editable").then(|| "-e".to_owned()));
        let names = packages(arguments.list("name"));
        let version = arguments.text("version").filter(|version| !version.is_empty());
        match (version, &names[..]) {
            (Some(version), [name]) => args.push(with_version(name, &version)),
            (Some(_), [_, _, ..]) => {
                return Err(ModuleError::new(
                    "'version' argument is ambiguous when installing multiple packages",
                ));
            }
            // As in Ansible, `version` has no effect on requirement files.
            (_, names) => args.extend(names.iter().cloned()),
        }
        args.extend(
            arguments.text("requirements").into_iter().flat_map(|file| ["-r".to_owned(), file]),
        );
        let mut command = Command::new(&pip).args(&args).env("LC_ALL", "C.UTF-8");
        let words: Vec<String> = std::iter::once(pip.clone()).chain(args).collect();
        command.folder = arguments.path("chdir");
        if arguments.flag("break_system_packages") {
            // Versions before 23.0.1 refuse the option `--break-system-packages`, but ignore the variable.
            command = command.env("PIP_BREAK_SYSTEM_PACKAGES", "1");
        }
        // For a task with a requirements file, `name` in the result is null.
        let result_names = arguments.has("name").then(|| names.clone());
        if system.check {
            // Only pip can evaluate versions and requirement files, so check mode reports a change
            // for tasks that use them.
            let is_predictable = matches!(state.as_str(), "present" | "absent")
                && ["version", "requirements", "extra_args"]
                    .iter()
                    .all(|name| !arguments.has(name));
            changed |= !is_predictable;
            for name in &names {
                changed = changed || is_installed(&pip, name, system)? == (state == "absent");
            }
            return Ok(Outcome::new(changed).with("cmd", words).with("name", result_names));
        }
        let output = system.run_change(&command.umask(arguments.text("umask").as_deref()))?;
        let text = output.text();
        changed |=
            ["Successfully installed", "Successfully uninstalled"].iter().any(|w| text.contains(w));
        let outcome = Outcome::new(changed).with("cmd", words).with("name", result_names);
        let outcome = outcome.with("version", arguments.text("version")).with("state", state);
        let outcome = outcome.with("requirements", arguments.text("requirements"));
        let outcome = outcome.with("virtualenv", arguments.text("virtualenv"));
        Ok(outcome.with("stdout", text).with("stderr", output.error_text()))
    }
}

/// The packages that a task names. List arguments are split at commas, so this rejoins version ranges (`flask>1,<3`)
/// and extras (`celery[redis,sqs]`).
fn packages(parts: Vec<String>) -> Vec<String> {
    let mut packages: Vec<String> = Vec::new();
    for part in parts {
        let is_version = part.starts_with(['<', '>', '=', '!', '~']);
        match packages.last_mut() {
            Some(last) if is_version || (last.contains('[') && !last.contains(']')) => {
                last.push_str(&format!(",{part}"));
            }
            _ => packages.push(part),
        }
    }
    packages
}

/// A package with its version, which may begin with an operator such as `>=`.
fn with_version(name: &str, version: &str) -> String {
    let has_operator = version.starts_with(['<', '>', '=', '!', '~']);
    format!("{name}{}{version}", if has_operator { "" } else { "==" })
}

/// Whether a package is installed. A name with a version, or a URL, always counts as missing.
fn is_installed(pip: &str, name: &str, system: &System) -> Result<bool> {
    let is_plain = name.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c));
    Ok(is_plain && system.query(&Command::new(pip).args(["show", name]))?.is_success())
}

/// The path of pip: in the virtual environment `folder`, or else on the host.
fn find_pip(arguments: &Arguments, folder: Option<PathBuf>, system: &System) -> Result<String> {
    if let Some(folder) = folder {
        return Ok(folder.join("bin/pip").display().to_string());
    }
    let path = |name: &str| system.which(name).map(|path| path.display().to_string());
    let found = match arguments.text("executable") {
        Some(name) if name.contains('/') => Some(name),
        Some(name) => path(&name),
        None => ["pip3", "pip"].into_iter().find_map(path),
    };
    found.ok_or_else(|| {
        ModuleError::new(
            "pip is not on this host; install it (python3-pip), or name it with executable",
        )
    })
}

#[cfg(test)]
mod tests {
    use super::packages;

    #[test]
    fn version_ranges_and_extras_are_rejoined_after_the_split_at_commas() {
        let parts = ["flask>1", "<3", "celery[redis", "sqs]", "requests"].map(str::to_owned);
        let expected = ["flask>1,<3", "celery[redis,sqs]", "requests"];
        assert_eq!(packages(parts.to_vec()), expected);
    }
}
