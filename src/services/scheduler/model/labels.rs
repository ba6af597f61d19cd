//! Reports mistakes in mesoform's own labels.

use super::read::Object;
use super::{AppDefinition, Problems};
use mesoform_api::labels::{self, Label, Parse};

/// Names each label of `definition` that looks like one of ours, but is none, and our labels among its variables.
pub(super) fn warn_unknown(definition: &Object<'_>, problems: &mut Problems) {
    let labels = definition.get("labels").and_then(|labels| labels.as_object());
    for name in labels.into_iter().flat_map(|labels| labels.keys()) {
        if let Some(meant) = labels::meant_by(name) {
            let path = format!("{}/{name}", definition.path("labels"));
            problems.warn(&path, &format!("is unknown; did you mean {meant}?"));
        }
    }
    for field in ["env", "environment"] {
        let variables = definition.get(field).and_then(|variables| variables.as_object());
        let names = variables.into_iter().flat_map(|variables| variables.keys());
        for name in names.filter(|name| labels::find(name).is_some()) {
            let path = format!("{}/{name}", definition.path(field));
            problems.warn(&path, "has an effect only in `labels`");
        }
    }
}

/// Refuses an invalid value.
pub(super) fn check(label: &Label<impl Parse>, app: &AppDefinition, problems: &mut Problems) {
    if label.is_invalid(&app.labels) {
        problems.add(&format!("/labels/{label}"), format!("must be {}", label.kind.expected()));
    }
}

#[cfg(test)]
mod tests {
    use crate::model::{AppUpdate, Pod};
    use serde_json::json;

    #[test]
    fn label_among_the_variables_is_named() {
        let update = AppUpdate::read(&json!({ "env": { "MESOFORM_EXPOSE": "false" } })).unwrap();
        assert_eq!(update.warnings, ["/env/MESOFORM_EXPOSE: has an effect only in `labels`"]);
    }

    #[test]
    fn unknown_labels_of_apps_and_pods_are_named() {
        for (label, meant) in [
            ("MESOFORM_DEADLINE", "DEADLINE_SECONDS"),
            ("mesoform.stable-index", "STABLE_INDEX"),
            ("MESOFROM_EVERY_AGENT", "EVERY_AGENT"),
            ("MESOFORM_VOLUME_RETENTION", "VOLUME_RETENTION_SECONDS"),
            ("MESOFORM_RETENTION", "VOLUME_RETENTION_SECONDS"),
            ("MESOFORM_PRIVATE", "EXPOSE"),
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
