//! The list of the distribution's own sources: `sources_list`, `disable_suites` and `preserve_sources_list`.

use super::entries::{self, MAIN_FILE, NAMES};
use super::files::RepositoryFiles;
use super::key::TRUSTED_FOLDER;
use super::mirrors::{Mirrors, deb822_file};
use crate::fields::Fields;
use crate::host::HostReader;
use crate::modules::Distro;
use crate::modules::placeholders::Values;
use crate::{Action, CloudInitError, Result};
use std::path::Path;

const LOCATION: &str = "apt: sources_list";

pub struct MainList {
    pub mirrors: Mirrors,
    template: Option<String>,
    disabled_suites: Vec<String>,
    is_preserved: Option<bool>,
}

impl MainList {
    pub fn read(fields: &mut Fields<'_>) -> Self {
        let template = fields.text("sources_list").filter(|text| !text.is_empty());
        if let Some(text) = &template {
            entries::check(fields, "sources_list", text, &NAMES);
        }
        let full_name = |suite: String| match suite.as_str() {
            "release" => "$RELEASE".to_owned(),
            "updates" | "backports" | "security" | "proposed" => format!("$RELEASE-{suite}"),
            _ => suite,
        };
        Self {
            mirrors: Mirrors::read(fields),
            template,
            disabled_suites: fields
                .texts("disable_suites")
                .into_iter()
                .flatten()
                .map(full_name)
                .collect(),
            is_preserved: fields.flag("preserve_sources_list"),
        }
    }

    /// # Errors
    /// A key cannot be downloaded, or the list cannot be created for this host.
    pub fn add_to(
        &self,
        reader: &dyn HostReader,
        files: &mut RepositoryFiles<'_>,
        distro: &Distro,
        values: &Values,
    ) -> Result<()> {
        let has_settings =
            self.template.is_some() || !self.mirrors.is_empty() || !self.disabled_suites.is_empty();
        if self.is_preserved.unwrap_or(!has_settings) {
            let text = "apt: with preserve_sources_list, mirrors, sources_list and disable_suites do not change the host's list";
            files.further_actions.extend(has_settings.then(|| Action::Note(text.to_owned())));
            return Ok(());
        }
        for (name, key) in self.mirrors.keys() {
            files.add_key(Path::new(&key_file(name)), key)?;
        }
        let template = self
            .template
            .clone()
            .map_or_else(|| self.default_template(reader, distro, values), Ok)?;
        let text = entries::render(LOCATION, &template, values)?;
        let disabled = self
            .disabled_suites
            .iter()
            .map(|suite| entries::render("apt: disable_suites", suite, values));
        let disabled = disabled.collect::<Result<Vec<_>>>()?;
        let (path, other) = match entries::is_deb822(&text) {
            true => (deb822_file(distro), MAIN_FILE.to_owned()),
            false => (MAIN_FILE.to_owned(), deb822_file(distro)),
        };
        // The list in the other format would keep the old mirrors in use. Ubuntu always has the main file.
        let comment = (distro.id == "ubuntu" && other == MAIN_FILE)
            .then(|| format!("# The sources are in {path}\n"));
        files.disabled = Some((other.into(), comment));
        files.replace(path.into(), entries::without_suites(&text, &disabled));
        Ok(())
    }

    /// The suites and components that cloud-init enables.
    fn default_template(
        &self,
        reader: &dyn HostReader,
        distro: &Distro,
        values: &Values,
    ) -> Result<String> {
        let is_deb822 = uses_deb822(reader, distro);
        let (kinds, components) = match distro.id.as_str() {
            "debian" => ("deb deb-src", "main"),
            "ubuntu" if is_deb822 => ("deb", "main universe restricted multiverse"),
            "ubuntu" => ("deb", "main restricted universe multiverse"),
            id => {
                let cause = format!("there is no default for the distribution {id:?}");
                return Err(CloudInitError::host(LOCATION, cause, "add it"));
            }
        };
        let has_security = values.contains_key("SECURITY");
        // The mirrors have no backports for Debian 11.
        let has_backports = distro.codename != "bullseye";
        if !is_deb822 {
            let suites = [
                Some("$MIRROR $RELEASE"),
                has_security.then_some("$SECURITY $RELEASE-security"),
                Some("$MIRROR $RELEASE-updates"),
                has_backports.then_some("$MIRROR $RELEASE-backports"),
            ];
            let lines =
                |suite| kinds.split(' ').map(move |kind| format!("{kind} {suite} {components}\n"));
            return Ok(suites.into_iter().flatten().flat_map(lines).collect());
        }
        let key_of =
            |kind: &str| self.mirrors.keys().any(|(name, _)| name == kind).then(|| key_file(kind));
        let paragraph = |mirror: &str, suites: &str| {
            let archive_key = format!("/usr/share/keyrings/{}-archive-keyring.gpg", distro.id);
            let key = key_of(mirror).or(key_of("primary")).unwrap_or(archive_key);
            format!(
                "Types: {kinds}\nURIs: ${mirror}\nSuites: {suites}\nComponents: {components}\nSigned-By: {key}\n"
            )
        };
        let backports = if has_backports { " $RELEASE-backports" } else { "" };
        let mut paragraphs =
            vec![paragraph("primary", &format!("$RELEASE $RELEASE-updates{backports}"))];
        paragraphs.extend(has_security.then(|| paragraph("security", "$RELEASE-security")));
        Ok(paragraphs.join("\n"))
    }
}

fn key_file(mirror: &str) -> String {
    format!("{TRUSTED_FOLDER}/{mirror}.gpg")
}

/// A host that an earlier document has moved to the one-line format keeps it: its mirror may need a key that
/// `Signed-By` would exclude.
fn uses_deb822(reader: &dyn HostReader, distro: &Distro) -> bool {
    let exists = |ending: &str| reader.exists(Path::new(&(deb822_file(distro) + ending)));
    exists("") || !(exists(".disabled") || distro.has_old_defaults())
}
