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
    /// Unit that installs the packages at the first boot, for a [`crate::FileTree`]. It removes itself
    /// afterwards.
    pub install: File,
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
            install: manager.install_arguments(&packages),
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
        Ok(Self { packages, unit, install })
    }

    /// Commands that start and enable the engine.
    pub(crate) fn commands(&self) -> [Vec<String>; 2] {
        let args = |args: &[&str]| args.iter().map(|word| (*word).to_owned()).collect();
        [
            args(&["systemctl", "enable", self.unit]),
            args(&["systemctl", "start", "--no-block", self.unit]),
        ]
    }
}
