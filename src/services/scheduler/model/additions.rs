//! The labels that add to what a container can do in Marathon.

use super::{AppDefinition, AppId, Problems, Volume};
use mesoform_api::labels::{
    AWAITED, CHECK_HOST, FILL, LASTING_ADDRESS, MAY_END, NAMES, PLAIN, VOLUMES_OF,
};
use mesoform_api::volumes::HOLDER;
use mesoform_endpoints::names::group_names;
use mesoform_mesos::{Additions, Fill, GroupNames};

/// These labels also apply to the command before a release.
pub(super) const LABELS: [&str; 4] = [FILL.name, NAMES.name, PLAIN.name, VOLUMES_OF.name];

impl AppDefinition {
    pub fn is_awaited(&self) -> bool {
        AWAITED.get_or_default(&self.labels)
    }

    pub fn is_plain(&self) -> bool {
        PLAIN.get_or_default(&self.labels)
    }

    pub fn has_group_names(&self) -> bool {
        self.is_app() && self.labels.contains_key(NAMES.name)
    }

    pub fn wants_lasting_address(&self) -> bool {
        let is_on_overlay = |it: &super::Network| it.mode == super::NetworkMode::Bridge;
        self.has_group_names()
            && self.networks.iter().any(is_on_overlay)
            && LASTING_ADDRESS.get_or_default(&self.labels)
    }

    pub fn may_end(&self) -> bool {
        MAY_END.get_or_default(&self.labels)
    }

    /// Whether all its instances mount the volumes that a single one had before.
    pub fn shares_own_volumes(&self) -> bool {
        self.volumes_of().contains(&self.id)
    }

    /// The apps whose volumes it mounts.
    pub fn volumes_of(&self) -> Vec<AppId> {
        VOLUMES_OF
            .text(&self.labels)
            .unwrap_or_default()
            .split_whitespace()
            .filter_map(|id| AppId::parse(id).ok())
            .chain(self.borrowed_paths().next().and_then(|_| self.command_of()))
            .collect()
    }

    /// Whether a `hostPath` begins with the name `volume`, which is none of its own persistent volumes.
    pub fn mounts_from_other(&self, volume: &str) -> bool {
        let is_within = |it: &Volume| matches!(it, Volume::Host { host_path, .. } if host_path.trim_start_matches("./").split('/').next() == Some(volume));
        self.borrowed_paths().any(|path| path == volume)
            || !self.volume_sizes().contains_key(volume)
                && self.container.iter().flat_map(|it| &it.volumes).any(is_within)
    }

    pub fn additions(&self) -> Additions {
        let names = match self.command_of() {
            Some(app) => group_names(app.as_str(), &self.labels).map(|names| GroupNames {
                own: Vec::new(),
                own_domain: None,
                ..names
            }),
            None => group_names(self.id.as_str(), &self.labels),
        };
        let fills =
            FILL.text(&self.labels).unwrap_or_default().lines().filter_map(Fill::parse).collect();
        let only_holds_volumes =
            !self.needs_image() && self.id.as_str().rsplit('/').next() == Some(HOLDER);
        Additions {
            names,
            fills,
            shares_secrets: self.is_plain(),
            may_end: self.may_end(),
            only_holds_volumes,
        }
    }

    /// The header `Host` of its checks, if that is not the address of the instance.
    pub fn check_host(&self) -> Option<&str> {
        CHECK_HOST.text(&self.labels).map(str::trim).filter(|host| !host.is_empty())
    }
}

pub(super) fn validate(app: &AppDefinition, problems: &mut Problems) {
    super::backup::validate(app, problems);
    [AWAITED, LASTING_ADDRESS, MAY_END]
        .iter()
        .for_each(|label| super::labels::check(label, app, problems));
    let mut refuse =
        |label: &str, message: &str| problems.add(&format!("/labels/{label}"), message);
    let is_in_name = |c: char| c.is_ascii_alphanumeric() || "-._".contains(c);
    if app.check_host().is_some_and(|host| !host.chars().all(is_in_name)) {
        refuse(CHECK_HOST.name, "must be a host name without a port, such as shop.example.com");
    }
    if app.may_end()
        && (!app.is_app()
            || !app.needs_image()
            || app.runs_on_every_agent()
            || app.has_stable_index())
    {
        refuse(
            MAY_END.name,
            "works only for apps with an image, and excludes MESOFORM_EVERY_AGENT and MESOFORM_STABLE_INDEX",
        );
    }
    let given = Vec::from_iter(
        LABELS
            .into_iter()
            .filter(|label| app.labels.get(*label).is_some_and(|it| !it.trim().is_empty())),
    );
    if given.is_empty() {
        return;
    }
    if app.pod().is_some() || !app.needs_image() {
        return given
            .into_iter()
            .for_each(|label| refuse(label, "works only for apps with an image"));
    }
    let Additions { names, fills, .. } = app.additions();
    if names.is_some_and(|it| {
        it.own.len() != NAMES.text(&app.labels).unwrap_or_default().split_whitespace().count()
    }) {
        refuse(
            NAMES.name,
            "must be names of letters, digits, dashes, underscores and dots, with blanks between them",
        );
    }
    if fills.len() != FILL.text(&app.labels).unwrap_or_default().lines().count() {
        refuse(
            FILL.name,
            "must be lines of the form `VOLUME/FOLDER=SOURCE`, where SOURCE is absolute, a name in the sandbox, or empty",
        );
    }
    let is_other_app = |text: &str| {
        text.starts_with('/')
            && AppId::parse(text).is_ok_and(|owner| owner != app.id || !app.is_resident())
    };
    if VOLUMES_OF
        .text(&app.labels)
        .is_some_and(|text| !text.split_whitespace().all(is_other_app) || app.runs_on_every_agent())
    {
        refuse(
            VOLUMES_OF.name,
            "must have the absolute ids of other apps, and excludes MESOFORM_EVERY_AGENT",
        );
    }
    super::labels::check(&PLAIN, app, problems);
}
