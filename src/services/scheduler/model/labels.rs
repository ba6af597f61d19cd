//! The names of mesoform's own labels of apps and pods. Add a new label to [`KNOWN`].

use super::Problems;
use super::read::Object;

const PREFIX: &str = "MESOFORM_";
const KNOWN: &[&str] = &[
    "MESOFORM_DEADLINE_SECONDS",
    "MESOFORM_DRAIN_DELAY_SECONDS",
    "MESOFORM_DRAIN_TIMEOUT_SECONDS",
    "MESOFORM_EVERY_AGENT",
    "MESOFORM_EXPOSE",
    "MESOFORM_MAX_BODY_MB",
    "MESOFORM_MIN_RUN_SECONDS",
    "MESOFORM_PREEMPTIBLE",
    "MESOFORM_PRIORITY",
    "MESOFORM_SCALE_APP",
    "MESOFORM_SCALE_DOWN_DELAY_SECONDS",
    "MESOFORM_SCALE_FIELD",
    "MESOFORM_SCALE_HOLD_SECONDS",
    "MESOFORM_SCALE_MAX",
    "MESOFORM_SCALE_METRIC",
    "MESOFORM_SCALE_MIN",
    "MESOFORM_SCALE_PATH",
    "MESOFORM_SCALE_PORT_INDEX",
    "MESOFORM_SCALE_TARGET",
    "MESOFORM_STABLE_INDEX",
    "MESOFORM_TIMEOUT_SECONDS",
    "MESOFORM_VOLUME_RETENTION_SECONDS",
];

/// Names each label of `definition` that looks like one of ours, but is none.
pub(super) fn warn_unknown(definition: &Object<'_>, problems: &mut Problems) {
    let labels = definition.get("labels").and_then(|labels| labels.as_object());
    let names = labels.into_iter().flat_map(|labels| labels.keys());
    for name in names.filter(|name| !KNOWN.contains(&name.as_str())) {
        let upper = name.to_ascii_uppercase().replace(['.', '-'], "_");
        let is_similar = |known: &&str| {
            upper.len().abs_diff(known.len()) <= 2 && strsim::osa_distance(&upper, known) <= 2
        };
        if upper.starts_with(PREFIX) || KNOWN.iter().any(is_similar) {
            let path = format!("{}/{name}", definition.path("labels"));
            problems.warn(&path, &format!("is unknown; did you mean {}?", nearest(&upper)));
        }
    }
}

/// The known label with the most pairs of letters in common, which also finds a missing word.
fn nearest(name: &str) -> &'static str {
    let similarity = |known: &str| {
        strsim::sorensen_dice(name.trim_start_matches(PREFIX), known.trim_start_matches(PREFIX))
    };
    KNOWN.iter().copied().max_by(|a, b| similarity(a).total_cmp(&similarity(b))).unwrap_or(PREFIX)
}

#[cfg(test)]
mod tests {
    use crate::model::{AppUpdate, Pod};
    use serde_json::json;

    #[test]
    fn unknown_labels_of_apps_and_pods_are_named() {
        for (label, meant) in [
            ("MESOFORM_DEADLINE", "DEADLINE_SECONDS"),
            ("mesoform.stable-index", "STABLE_INDEX"),
            ("MESOFROM_EVERY_AGENT", "EVERY_AGENT"),
            ("MESOFORM_VOLUME_RETENTION", "VOLUME_RETENTION_SECONDS"),
            ("MESOFORM_RETENTION", "VOLUME_RETENTION_SECONDS"),
            ("MESOFORM_PRIORTY", "PRIORITY"),
            ("MESOFORM_PREEMPTABLE", "PREEMPTIBLE"),
            ("MESOFORM_DRAIN_TIMEOUT", "DRAIN_TIMEOUT_SECONDS"),
            ("MESOFORM_MAX_BODY", "MAX_BODY_MB"),
        ] {
            let labels = json!({ label: "1", "MESOFORM_PRIORITY": "1", "team": "a" });
            let expected = [format!("/labels/{label}: is unknown; did you mean MESOFORM_{meant}?")];
            assert_eq!(AppUpdate::read(&json!({ "labels": labels })).unwrap().warnings, expected);
            let container = json!({
                "name": "a", "resources": { "cpus": 1, "mem": 32 }, "exec": { "command": { "shell": "x" } },
            });
            let pod = json!({ "id": "/a", "labels": labels, "containers": [container] });
            assert_eq!(Pod::read(&pod, "/").unwrap().1, expected);
        }
    }
}
