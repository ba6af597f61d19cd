//! Groups contain apps and other groups, and may have dependencies.

use super::read::{MISSING_FIELD, Object};
use super::unknown_fields::warn_unknown;
use super::unsupported::ROLE_WARNING;
use super::update::read_dependencies;
use super::{AppDefinition, AppId, AppUpdate, Extent, Pod, Problems, StoredApps, Timestamp};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::borrow::Borrow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// The absolute path of a group, such as `/shop`. `/` is the root group, which always exists.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct GroupId(String);

impl GroupId {
    pub fn root() -> Self {
        Self("/".to_owned())
    }

    /// Parses a path. Relative ones start at `base`.
    /// # Errors
    /// As for [`AppId::parse`].
    pub fn parse_in(text: &str, base: &Self) -> Result<Self, String> {
        let path = if text.starts_with('/') { text.to_owned() } else { format!("{base}/{text}") };
        if depth(&path) == 0 {
            return Ok(Self::root());
        }
        AppId::parse(&path).map(|id| Self(id.to_string()))
    }

    /// The group with the same path as `app`.
    pub fn with_path_of(app: &AppId) -> Self {
        Self(app.to_string())
    }

    /// The group that contains `app`.
    pub fn parent_of_app(app: &AppId) -> Self {
        Self(parent(app.as_str()).to_owned())
    }

    /// The parent group; `None` for the root group.
    pub fn parent(&self) -> Option<Self> {
        (!self.is_root()).then(|| Self(parent(&self.0).to_owned()))
    }

    pub fn is_root(&self) -> bool {
        self.0 == "/"
    }

    /// The direct subgroup that contains `path`, which must be in this group.
    pub fn child_containing(&self, path: &str) -> Option<Self> {
        let prefix = self.0.trim_end_matches('/');
        let rest = path.strip_prefix(prefix)?.strip_prefix('/')?;
        let name = rest.split('/').next().filter(|name| !name.is_empty())?;
        Some(Self(format!("{prefix}/{name}")))
    }

    /// Whether `app` is in this group or one of its subgroups.
    pub fn contains_app(&self, app: &AppId) -> bool {
        app.is_within(&self.0)
    }

    /// Whether `other` is this group or one of its subgroups.
    pub fn contains_group(&self, other: &Self) -> bool {
        self == other || self.child_containing(&other.0).is_some()
    }

    /// The prefix of all paths in this group, such as `/shop/`.
    pub fn prefix(&self) -> String {
        format!("{}/", self.0.trim_end_matches('/'))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl Borrow<str> for GroupId {
    fn borrow(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for GroupId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

fn parent(path: &str) -> &str {
    match path.rsplit_once('/') {
        Some(("", _)) | None => "/",
        Some((parent, _)) => parent,
    }
}

/// The number of parts after `.` and `..` are resolved.
fn depth(path: &str) -> usize {
    path.split('/').fold(0, |depth: usize, part| match part {
        "" | "." => depth,
        ".." => depth.saturating_sub(1),
        _ => depth + 1,
    })
}

/// A group that a request created explicitly, and that has a record. Other groups exist while they contain an app.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Group {
    pub id: GroupId,
    /// Apps or groups that must run before the apps in this group start.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub dependencies: Vec<AppId>,
    pub version: Timestamp,
}

/// An older version of the root group, for `PUT /v2/groups`. `apps` holds only the version of each
/// app; its definition is in the app's history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupVersion {
    pub version: Timestamp,
    pub groups: BTreeMap<GroupId, Group>,
    pub apps: BTreeMap<AppId, Timestamp>,
}

impl GroupVersion {
    /// Whether the version contains `group`.
    pub fn has(&self, group: &GroupId) -> bool {
        group.is_root()
            || self.groups.keys().any(|other| group.contains_group(other))
            || self.apps.keys().any(|app| group.contains_app(app))
    }
}

/// A change of a group. Parts that are `None` stay the same.
#[derive(Debug, Clone, PartialEq)]
pub struct GroupUpdate {
    pub id: GroupId,
    /// All apps directly in the group.
    pub apps: Option<Vec<AppDefinition>>,
    /// All pods directly in the group.
    pub pods: Option<Vec<AppDefinition>>,
    /// All direct subgroups.
    pub groups: Option<Vec<GroupUpdate>>,
    pub dependencies: Option<Vec<AppId>>,
    /// Warnings about parts of the request that have no effect.
    pub warnings: Vec<String>,
}

impl GroupUpdate {
    /// Marathon ignores `pods` in a change of a group, so its clients send an empty list although the
    /// group has pods.
    pub fn ignore_empty_pod_lists(&mut self) {
        self.pods.take_if(|pods| pods.is_empty());
        self.groups.iter_mut().flatten().for_each(Self::ignore_empty_pod_lists);
    }
}

/// The kinds of changes in `PUT /v2/groups`.
#[derive(Debug, Clone, PartialEq)]
pub enum GroupChange {
    Update(GroupUpdate),
    /// Multiply the instances of all apps in the group.
    Scale {
        group: GroupId,
        factor: f64,
    },
    /// Revert the group to this version.
    Version {
        group: GroupId,
        version: Timestamp,
    },
}

const FIELDS: [&str; 8] =
    ["id", "apps", "dependencies", "enforceRole", "groups", "pods", "scaleBy", "version"];
const NOT_COMBINABLE: &str = "not allowed in conjunction with other properties.";

impl GroupChange {
    /// Parses a request for the group `base`.
    /// # Errors
    /// All problems with their paths.
    pub fn read_with(value: &Value, base: &GroupId, stored: &StoredApps) -> Result<Self, Problems> {
        let mut problems = Problems::default();
        let Some(object) = Object::new(value, "", &mut problems) else { return Err(problems) };
        // A `GET` response with the whole group also contains the group's version. A client that
        // sends such a response back does not want to revert to that version.
        let is_response = ["apps", "groups"].iter().all(|name| object.get(name).is_some());
        let version: Option<Timestamp> =
            object.parsed("version", &mut problems).filter(|_| !is_response);
        let factor = object.number("scaleBy", &mut problems);
        if version.is_none() && factor.is_none() {
            return match read_update(value, "", base, None, stored, &mut problems) {
                Some(update) if problems.is_empty() => {
                    let warnings = problems.take_warnings();
                    Ok(Self::Update(GroupUpdate { warnings, ..update }))
                }
                _ => Err(problems),
            };
        }
        let others = ["apps", "groups", "dependencies"];
        let has_pods = object.list("pods", &mut problems).is_some_and(|pods| !pods.is_empty());
        if has_pods || others.iter().any(|name| object.get(name).is_some()) {
            let path = if version.is_some() { "/version" } else { "/scaleBy" };
            problems.add(path, NOT_COMBINABLE);
        }
        if factor.is_some_and(|factor| factor < 0.0) {
            problems.add("/scaleBy", "must be greater than or equal to 0");
        }
        let group = read_id(&object, base, &mut problems).unwrap_or_else(|| base.clone());
        // At least one field is set. If both `version` and `scaleBy` are set, Marathon reverts to
        // the version and does not scale.
        problems.ok_if_empty(match (version, factor) {
            (Some(version), _) => Self::Version { group, version },
            (None, factor) => Self::Scale { group, factor: factor.unwrap_or(1.0) },
        })
    }

    #[cfg(test)]
    pub fn read(value: &Value, base: &GroupId) -> Result<Self, Problems> {
        Self::read_with(value, base, &StoredApps::default())
    }

    /// Warnings about parts of the request that have no effect.
    pub fn warnings(&self) -> &[String] {
        match self {
            Self::Update(update) => &update.warnings,
            Self::Scale { .. } | Self::Version { .. } => &[],
        }
    }

    pub fn group(&self) -> &GroupId {
        match self {
            Self::Update(update) => &update.id,
            Self::Scale { group, .. } | Self::Version { group, .. } => group,
        }
    }
}

fn read_id(object: &Object<'_>, base: &GroupId, problems: &mut Problems) -> Option<GroupId> {
    let text = object.string("id", problems)?;
    let id = GroupId::parse_in(&text, base);
    id.map_err(|e| problems.add(&object.path("id"), e)).ok()
}

/// Reads the group at `path` in a request. `parent` is `None` for the outermost group, which may have any id.
fn read_update(
    value: &Value,
    path: &str,
    base: &GroupId,
    parent: Option<&GroupId>,
    stored: &StoredApps,
    problems: &mut Problems,
) -> Option<GroupUpdate> {
    let object = Object::new(value, path, problems)?;
    warn_unknown(&object, &FIELDS, problems);
    check_unsupported(&object, problems);
    let id = match read_id(&object, base, problems) {
        Some(id) => id,
        None if parent.is_none() && object.get("id").is_none() => base.clone(),
        None => {
            if object.get("id").is_none() {
                problems.add(&object.path("id"), MISSING_FIELD);
            }
            return None;
        }
    };
    if parent.is_some() && id.parent().as_ref() != parent {
        problems.add(&object.path("id"), not_child(base));
    }
    let apps: Option<Vec<AppDefinition>> = object.list("apps", problems).map(|list| {
        let apps = list.iter().enumerate();
        apps.filter_map(|(n, app)| {
            read_app(app, &format!("{path}/apps({n})"), &id, stored, problems)
        })
        .collect()
    });
    let pods: Option<Vec<AppDefinition>> = object.list("pods", problems).map(|list| {
        let pods = list.iter().enumerate();
        pods.filter_map(|(n, pod)| {
            read_pod(pod, &format!("{path}/pods({n})"), &id, stored, problems)
        })
        .collect()
    });
    let groups: Option<Vec<GroupUpdate>> = object.list("groups", problems).map(|list| {
        let groups = list.iter().enumerate();
        let read = |(n, group)| {
            read_update(group, &format!("{path}/groups({n})"), &id, Some(&id), stored, problems)
        };
        groups.filter_map(read).collect()
    });
    let names = apps.iter().chain(&pods).flatten().map(|app| app.id.as_str());
    let names = names.chain(groups.iter().flatten().map(|group| group.id.as_str()));
    let mut unique_names = BTreeSet::new();
    for name in names.filter(|name| !unique_names.insert(*name)) {
        let path = if path.is_empty() { "/" } else { path };
        problems.add(path, format!("{name} is defined more than once"));
    }
    let dependencies = read_dependencies(&object, id.as_str(), problems);
    Some(GroupUpdate { id, apps, pods, groups, dependencies, warnings: Vec::new() })
}

fn not_child(parent: &GroupId) -> String {
    format!("Identifier is not child of '{parent}'. Hint: use relative paths.")
}

/// Reports unsupported fields. Fields with empty values are ignored.
fn check_unsupported(object: &Object<'_>, problems: &mut Problems) {
    if object.boolean("enforceRole", problems) == Some(true) {
        problems.warn(&object.path("enforceRole"), ROLE_WARNING);
    }
}

/// Reads an app in a group. Such an app is a complete definition, not a partial update, so missing
/// fields get Marathon's defaults.
fn read_app(
    value: &Value,
    path: &str,
    group: &GroupId,
    stored: &StoredApps,
    problems: &mut Problems,
) -> Option<AppDefinition> {
    let read = AppUpdate::read_with_id(value, group.as_str(), Extent::Complete);
    let result = read.and_then(|(id, update)| {
        if GroupId::parent_of_app(&id) != *group {
            let warnings = update.warnings_for(None);
            let problems = Problems::single("/id", not_child(group)).with_warnings(warnings);
            return Err(update.with_rule_violations(problems, Extent::Complete));
        }
        update.apply_with(AppDefinition::with_defaults(id), stored)
    });
    match result {
        Ok((app, warnings)) => {
            problems.add_at(path, Problems::default().with_warnings(warnings));
            Some(app)
        }
        Err(inner) => {
            problems.add_at(path, inner);
            None
        }
    }
}

fn read_pod(
    value: &Value,
    path: &str,
    group: &GroupId,
    stored: &StoredApps,
    problems: &mut Problems,
) -> Option<AppDefinition> {
    let read = Pod::read_with(value, group.as_str(), stored);
    let (pod, warnings) = read.map_err(|found| problems.add_at(path, found)).ok()?;
    problems.add_at(path, Problems::default().with_warnings(warnings));
    if GroupId::parent_of_app(&pod.id) != *group {
        problems.add(&format!("{path}/id"), not_child(group));
    }
    Some(pod)
}
