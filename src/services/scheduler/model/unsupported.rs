//! Fields of Marathon that mesoform does not support. Some are rejected with a message that names
//! an alternative; the others are ignored with a warning, since the app runs without them.

use super::Problems;
use super::read::Object;
use serde_json::Value;

/// Whether the value means the same as leaving the field out.
type IsDefault = fn(&Value) -> bool;

/// The warning for fields that set a role other than `*`.
pub const ROLE_WARNING: &str = "has no effect: the role of each app is '*'";
pub const NO_GPUS: &str = "GPUs are not supported by mesoform; leave the field out";

/// Fields that are rejected unless they have their default value. Each entry is the name, a test
/// for the default, and the message.
const REFUSED: [(&str, IsDefault, &str); 3] = [
    ("containers", is_empty, "only pods have containers; send this definition to /v2/pods"),
    ("gpus", is_zero, NO_GPUS),
    (
        "executor",
        // `//cmd` is Marathon's name of the command executor.
        |v| matches!(v.as_str(), Some("" | "//cmd")),
        "executors are not supported by mesoform; name the program in 'cmd'",
    ),
];

/// Fields that cause a warning unless they have their default value. The entries are as in
/// `REFUSED`.
const WITHOUT_EFFECT: [(&str, IsDefault, &str); 4] = [
    ("check", |_| false, "has no effect; use 'healthChecks'"),
    ("executorResources", |_| false, "has no effect: tasks have no separate executors"),
    ("storeUrls", is_empty, "has no effect; use 'fetch'"),
    ("role", |v| v.as_str() == Some("*"), ROLE_WARNING),
];

/// Reports unsupported fields of the app `object`.
pub fn check(object: &Object<'_>, problems: &mut Problems) {
    let is_set = |name: &str, is_default: IsDefault| {
        object.get(name).is_some_and(|value| !is_default(value))
    };
    for (name, _, message) in
        REFUSED.into_iter().filter(|(name, is_default, _)| is_set(name, *is_default))
    {
        problems.add(&object.path(name), message);
    }
    let without_effect = WITHOUT_EFFECT.into_iter();
    for (name, _, message) in
        without_effect.filter(|(name, is_default, _)| is_set(name, *is_default))
    {
        problems.warn(&object.path(name), message);
    }
    super::persistent::check_residency(object, problems);
    let container = object.get("container");
    let image = container.and_then(|c| c.get("docker").or_else(|| c.get("image")));
    if object.get("tty").is_some_and(|tty| *tty == true) && image.is_none() {
        problems.warn(&object.path("tty"), "has no effect without a container image");
    }
}

fn is_empty(value: &Value) -> bool {
    value.as_array().is_some_and(Vec::is_empty)
}

/// Whether the value is 0, as a number or as a string.
fn is_zero(value: &Value) -> bool {
    let text = value.as_str().and_then(|text| text.trim().parse().ok());
    value.as_f64().or(text) == Some(0.0)
}
