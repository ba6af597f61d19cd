//! The list of the distribution's own sources: `sources_list`, `disable_suites` and `preserve_sources_list`.

use super::entries::{self, MAIN_FILE, NAMES};
use super::files::RepositoryFiles;
use super::key::TRUSTED_FOLDER;
use super::mirrors::{Mirrors, deb822_file};
use crate::fields::Fields;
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
            files.add_key(&Path::new(TRUSTED_FOLDER).join(format!("{name}.gpg")), key)?;
        }
        let template =
            self.template.clone().map_or_else(|| default_template(distro, values), Ok)?;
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
        files.replace(path.into(), entries::without_suites(&text, &disabled));
        // The list in the other format would keep the old mirrors in use.
        files
            .further_actions
            .push(Action::Rename { to: format!("{other}.disabled").into(), from: other.into() });
        Ok(())
    }
}

/// The suites and components that cloud-init enables.
fn default_template(distro: &Distro, values: &Values) -> Result<String> {
    let (kinds, components): (&[&str], _) = match distro.id.as_str() {
        "debian" => (&["deb", "deb-src"], "main"),
        "ubuntu" => (&["deb"], "main restricted universe multiverse"),
        id => {
            return Err(CloudInitError::host(
                LOCATION,
                format!("there is no default for the distribution {id:?}"),
                "add it",
            ));
        }
    };
    let suites = [
        Some("$MIRROR $RELEASE"),
        values.contains_key("SECURITY").then_some("$SECURITY $RELEASE-security"),
        Some("$MIRROR $RELEASE-updates"),
        // The mirrors have no backports for Debian 11.
        (distro.codename != "bullseye").then_some("$MIRROR $RELEASE-backports"),
    ];
    let lines = |suite| kinds.iter().map(move |kind| format!("{kind} {suite} {components}\n"));
    Ok(suites.into_iter().flatten().flat_map(lines).collect())
}
