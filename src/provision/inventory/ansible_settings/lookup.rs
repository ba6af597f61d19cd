//! Finds settings in the environment and in `ansible.cfg`.

use super::config_file::Config;
use crate::Origin;
use crate::var::parse_bool;
use std::path::{Path, PathBuf};

/// The environment variables, which have priority, and the `ansible.cfg`.
pub(super) struct Lookup<'a> {
    pub environment: &'a dyn Fn(&str) -> Option<String>,
    pub config: Config,
}

/// A setting and its origin.
pub(super) struct Found<'a> {
    pub text: String,
    pub origin: Origin,
    /// The base folder for relative paths.
    pub folder: &'a Path,
}

impl Lookup<'_> {
    /// The first of the environment's `variables` that is set, or else the first of `keys` in `ansible.cfg`. Each key
    /// is a section and a name.
    pub fn find(&self, variables: &[&str], keys: &[(&str, &str)]) -> Option<Found<'_>> {
        let from_environment = variables.iter().find_map(|name| {
            let text = (self.environment)(name)?;
            Some(Found { text, origin: Origin::option(name), folder: Path::new("") })
        });
        // Asks for all keys, so that those with a lower priority do not count as unused.
        let in_file: Vec<_> =
            keys.iter().filter_map(|(section, key)| self.config.get(section, key)).collect();
        from_environment.or_else(|| {
            let (text, line) = in_file.first()?;
            let origin = Origin::file(&self.config.path).at(*line, None);
            Some(Found { text: text.clone(), origin, folder: &self.config.folder })
        })
    }

    pub fn text(&self, variable: &str, keys: &[(&str, &str)]) -> Option<String> {
        self.find(&[variable], keys).map(|found| found.text)
    }

    pub fn is_on(&self, variable: &str, section: &str, key: &str) -> bool {
        let text = self.text(variable, &[(section, key)]);
        text.is_some_and(|text| parse_bool(&text) == Some(true))
    }

    /// The paths in an environment variable, or else in a key of the section `[defaults]`.
    pub fn paths(
        &self,
        variable: &str,
        key: &str,
        separator: char,
        resolve: fn(&str, &Path) -> PathBuf,
    ) -> Vec<PathBuf> {
        let Some(Found { text, folder, .. }) = self.find(&[variable], &[("defaults", key)]) else {
            return Vec::new();
        };
        let paths = text.split(separator).map(str::trim).filter(|path| !path.is_empty());
        paths.map(|path| resolve(path, folder)).collect()
    }
}
