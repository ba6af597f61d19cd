//! The record of the settings that `up` has last applied, with the author and the earlier values of each.

mod inventory;
#[cfg(test)]
mod tests;
mod values;

pub(crate) use values::current_values;

use crate::spec::shared::SharedInventory;
use crate::{ClusterSpec, Rotation, Service};
use jiff::Timestamp;
use mesoform_api::risks::{Risk, RiskKind};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use values::{Values, is_kept_if_omitted, shown};

/// On the hosts.
pub(crate) const FILE: &str = "/etc/mesoform/applied.json";
const MAX_EARLIER_VALUES: usize = 10;
/// A setting that was removed is forgotten after a year.
const REMOVAL_SECONDS: i64 = 365 * 24 * 3600;
const MAX_LISTED: usize = 8;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct AppliedSettings {
    pub cluster: String,
    /// Counts the runs that have changed a setting.
    pub revision: u64,
    /// Of the last such run.
    pub author: Author,
    pub(crate) safeguards: Option<bool>,
    inventory: SharedInventory,
    settings: BTreeMap<String, Setting>,
    /// The last one. A restore must not bring back what it has revoked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) rotation: Option<Rotation>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Author {
    /// `user@machine:folder`. A second checkout counts as somebody else.
    pub by: String,
    pub at: Timestamp,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Setting {
    /// `None`: it is not set.
    value: Option<String>,
    /// The latest one first.
    earlier: Vec<Option<String>>,
    #[serde(flatten)]
    author: Author,
}

impl Author {
    pub(crate) fn here(spec: &ClusterSpec) -> Self {
        let user = std::env::var("USER").unwrap_or_else(|_| "someone".into());
        let folder = mesoform_files::folder_of(mesoform_files::folder_of(&spec.state_dir))
            .canonicalize()
            .unwrap_or_default();
        Self {
            by: format!("{user}@{}:{}", mesoform_platform::host_name(), folder.display()),
            at: Timestamp::now(),
        }
    }
}

impl fmt::Display for Author {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "by {} on {}", self.by, self.at.strftime("%Y-%m-%d %H:%M UTC"))
    }
}

impl AppliedSettings {
    /// The record after `author` has applied `values`. It is the one from `before` if no setting changes.
    pub(crate) fn after(
        before: Option<&Self>,
        spec: &ClusterSpec,
        mut values: Values,
        author: Author,
    ) -> Self {
        let mut settings = before.map(|it| it.settings.clone()).unwrap_or_default();
        for name in BTreeSet::from_iter(settings.keys().chain(values.keys()).cloned()) {
            let value = values.remove(&name);
            if value.is_none() && is_kept_if_omitted(&name) {
                continue;
            }
            let setting = settings.entry(name).or_insert_with(|| Setting {
                value: None,
                earlier: Vec::new(),
                author: author.clone(),
            });
            if setting.value != value {
                setting.earlier.retain(|it| *it != value);
                setting.earlier.insert(0, std::mem::replace(&mut setting.value, value));
                setting.earlier.truncate(MAX_EARLIER_VALUES);
                setting.author = author.clone();
            }
        }
        let safeguards = spec.options.safeguards.or(before.and_then(|it| it.safeguards));
        let rotation = Rotation::ending(&spec.state_dir).or_else(|| before?.rotation.clone());
        if let Some(before) = before.filter(|it| {
            it.settings == settings && it.rotation == rotation && it.safeguards == safeguards
        }) {
            return before.clone();
        }
        settings.retain(|_, it| {
            it.value.is_some() || author.at.as_second() - it.author.at.as_second() < REMOVAL_SECONDS
        });
        let revision = before.map_or(1, |it| it.revision.saturating_add(1));
        Self {
            cluster: spec.name.clone(),
            revision,
            author,
            safeguards,
            inventory: spec.shared.clone(),
            settings,
            rotation,
        }
    }

    /// A value that the cluster has never had is a new decision. An earlier one suggests an outdated inventory.
    pub(crate) fn risk_of_undoing(
        &self,
        values: &Values,
        me: &Author,
        spec: &ClusterSpec,
    ) -> Option<Risk> {
        let undone =
            self.settings.iter().filter_map(|(name, Setting { value, earlier, author })| {
                let wanted = values.get(name).cloned();
                let is_undone = author.by != me.by
                    && earlier.contains(&wanted)
                    && (wanted.is_some() || !is_kept_if_omitted(name));
                is_undone
                    .then(|| (author.to_string(), shown(name, value.as_deref(), wanted.as_deref())))
            });
        let undone = Vec::from_iter(undone);
        let mut by_author = BTreeMap::<&str, Vec<&str>>::new();
        undone
            .iter()
            .take(MAX_LISTED)
            .for_each(|(author, text)| by_author.entry(author).or_default().push(text));
        let mut list = Vec::from_iter(
            by_author
                .iter()
                .map(|(author, texts)| format!("{} (changed {author})", texts.join(", "))),
        );
        list.extend(
            (undone.len() > MAX_LISTED).then(|| format!("and {} more", undone.len() - MAX_LISTED)),
        );
        let master = spec.hosts_with(Service::Master).next()?;
        let address = master.connection.address.as_ref().unwrap_or(&master.name);
        (!undone.is_empty()).then(|| {
            Risk::new(
                RiskKind::UndoChange,
                format!("this would undo somebody else's change: {}", list.join("; ")),
                format!("Get their files (`mesoform adopt {address} -i current.ini` writes the cluster's settings)"),
            )
        })
    }
}
