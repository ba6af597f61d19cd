//! Unknown fields are ignored with a warning; Marathon ignores them, too.

use super::Problems;
use super::read::Object;

/// Minimum similarity of names for a suggestion, from 0 to 1.
const MIN_SIMILARITY: f64 = 0.8;

/// Fields of an app, including those that only responses contain.
pub const APP: [&str; 53] = [
    "id",
    "acceptedResourceRoles",
    "args",
    "backoffFactor",
    "backoffSeconds",
    "check",
    "cmd",
    "constraints",
    "container",
    "containers",
    "cpus",
    "dependencies",
    "disk",
    "env",
    "executor",
    "executorResources",
    "fetch",
    "gpus",
    "healthChecks",
    "instances",
    "ipAddress",
    "killSelection",
    "labels",
    "maxLaunchDelaySeconds",
    "mem",
    "networks",
    "portDefinitions",
    "ports",
    "readinessChecks",
    "requirePorts",
    "residency",
    "resourceLimits",
    "role",
    "secrets",
    "storeUrls",
    "taskKillGracePeriodSeconds",
    "tty",
    "unreachableStrategy",
    "upgradeStrategy",
    "uris",
    "user",
    "version",
    "versionInfo",
    "deployments",
    "lastTaskFailure",
    "readinessCheckResults",
    "taskStats",
    "tasks",
    "tasksHealthy",
    "tasksRunning",
    "tasksStaged",
    // Marathon's schema has this name for `taskStats`.
    "tasksStats",
    "tasksUnhealthy",
];

/// Fields that Marathon ignores, each with the field to use instead. The Java client writes
/// `outputFile`.
const REPLACED: [(&str, &str); 1] = [("outputFile", "destPath")];

/// Warns about each field of `object` that is not in `known`.
pub fn warn_unknown(object: &Object<'_>, known: &[&str], problems: &mut Problems) {
    for (path, suggestion) in find_unknown(object, known) {
        problems.warn(&path, &format!("unknown field, ignored{suggestion}"));
    }
}

/// The path of each field that is not in `known`, with a suggestion for the end of a message. Names
/// that start with an underscore count as comments, and a top-level `$schema` is for editors.
pub fn find_unknown(object: &Object<'_>, known: &[&str]) -> Vec<(String, String)> {
    let is_ignored = |name: &str| name.starts_with('_') || object.path(name) == "/$schema";
    let unknown = object.names().filter(|name| !known.contains(name) && !is_ignored(name));
    let suggestion = |name| nearest(name, known).map(|it| format!("; did you mean '{it}'?"));
    unknown.map(|name| (object.path(name), suggestion(name).unwrap_or_default())).collect()
}

fn nearest<'a>(name: &str, known: &[&'a str]) -> Option<&'a str> {
    if let Some((_, replacement)) = REPLACED.iter().find(|(old, _)| *old == name) {
        return Some(*replacement);
    }
    let name = name.to_lowercase();
    let rated = known.iter().map(|k| (strsim::jaro_winkler(&name, &k.to_lowercase()), *k));
    let similar = rated.filter(|(similarity, _)| *similarity >= MIN_SIMILARITY);
    similar.max_by(|(a, _), (b, _)| a.total_cmp(b)).map(|(_, known)| known)
}
