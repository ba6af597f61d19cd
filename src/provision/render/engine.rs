//! The container engine of a host that is set up by its user data.

use crate::{File, RenderContext, RenderError};
use mesoform_plan::{
    ContainerEngine, Ownership, PackageManager, PackageNames, paths, unit_file, wants_link,
};
use serde::Serialize;
use std::path::PathBuf;

/// A container engine, its packages and its unit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Engine {
    /// Names for the host's package manager.
    pub packages: Vec<String>,
    pub unit: &'static str,
    /// Unit that installs the packages at the first boot, unless the image has an engine. It removes itself afterwards.
    pub install: File,
    /// The programs by which an engine of the image is found.
    unless: Vec<PathBuf>,
}

/// Variables for the template of the unit that installs the packages.
#[derive(Serialize)]
struct Context<'a> {
    cluster: &'a str,
    packages: &'a [String],
    program: &'a str,
    update: Vec<String>,
    install: Vec<String>,
    environment: String,
    /// Skip the installation if any of these files exists, since the image then has an engine.
    unless: &'a [PathBuf],
    engine: &'a str,
    unit_file: PathBuf,
    link: PathBuf,
}

impl Engine {
    /// The engine that the packages `names` install, unless the image has one of the files in `unless`.
    ///
    /// # Errors
    /// The template cannot be rendered.
    pub fn of(
        cluster: &str,
        names: &PackageNames,
        unless: &[PathBuf],
        context: &RenderContext,
    ) -> Result<Self, RenderError> {
        let manager = context.package_manager;
        let packages = names.of(manager);
        let engine = ContainerEngine::from_packages(Some(manager));
        // Every engine has a unit except Docker's snap, which these packages do not install.
        let unit = engine.unit().unwrap_or_default();
        let (name, value) = PackageManager::ENVIRONMENT;
        let variables = Context {
            cluster,
            packages: &packages,
            program: manager.program(),
            update: manager.update_arguments(),
            install: manager.add_arguments(&packages),
            environment: format!("{name}={value}"),
            unless,
            engine: unit,
            unit_file: unit_file(paths::PACKAGES_UNIT),
            link: wants_link(paths::PACKAGES_UNIT),
        };
        let template = format!("units/{}", paths::PACKAGES_UNIT);
        let content = context.templates.render(&template, &variables)?;
        let install =
            File { path: variables.unit_file, ownership: Ownership::root(0o644), content };
        Ok(Self { packages, unit, install, unless: unless.to_vec() })
    }

    /// Writes Docker's settings, unless the image has some. An engine of the image gets `for_existing`.
    pub(crate) fn settings_command(&self, for_new: &File, for_existing: &File) -> Vec<String> {
        let tests = self.unless.iter().map(|program| format!("test -e {}", program.display()));
        let script = format!(
            r#"if {}; then text=$3; else text=$2; fi; test -e "$1" || {{ mkdir -p "${{1%/*}}" && printf %s "$text" >"$1" && systemctl try-reload-or-restart {}; }}"#,
            Vec::from_iter(tests).join(" || "),
            self.unit,
        );
        let path = for_new.path.display().to_string();
        ["sh", "-c", &script, "-", &path, &for_new.content, &for_existing.content]
            .map(str::to_owned)
            .into()
    }

    /// The unit that installs the packages, with [`Self::settings_command`] before them.
    pub(crate) fn install_with_settings(&self, for_new: &File, for_existing: &File) -> File {
        let quote = |word: &String| {
            let escaped = word.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
            format!("\"{}\"", escaped.replace('$', "$$").replace('%', "%%"))
        };
        let words =
            Vec::from_iter(self.settings_command(for_new, for_existing).iter().skip(1).map(quote));
        let content = format!(
            "{}\n[Service]\nExecStartPre=-/bin/sh {}\n",
            self.install.content,
            words.join(" ")
        );
        File { content, ..self.install.clone() }
    }

    /// Commands that install, enable and start the engine. They wait for the installation, since the operator's own
    /// commands may need the engine.
    pub(crate) fn commands(&self) -> [Vec<String>; 3] {
        let args = |args: &[&str]| args.iter().map(|word| (*word).to_owned()).collect();
        [
            args(&["systemctl", "enable", "--now", paths::PACKAGES_UNIT]),
            args(&["systemctl", "enable", self.unit]),
            args(&["systemctl", "start", "--no-block", self.unit]),
        ]
    }
}
