use axum::response::{IntoResponse as _, Response};
use http::header;
use std::collections::BTreeMap;

/// Mesos' metrics in the text format of Prometheus: `master/cpus_used` becomes `mesos_master_cpus_used`.
pub fn prometheus(metrics: &BTreeMap<String, f64>) -> Response {
    ([(header::CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], text(metrics))
        .into_response()
}

fn text(metrics: &BTreeMap<String, f64>) -> String {
    let mut families: BTreeMap<String, BTreeMap<String, f64>> = BTreeMap::new();
    for (name, value) in metrics {
        let (name, labels) =
            with_role_as_label(name).unwrap_or_else(|| (name.clone(), String::new()));
        let name = name.replace(|c: char| !c.is_ascii_alphanumeric(), "_");
        families.entry(name).or_default().insert(labels, *value);
    }
    let mut text = String::new();
    for (name, samples) in families {
        // Mesos' snapshot does not tell counters from gauges.
        text += &format!("# TYPE mesos_{name} untyped\n");
        text.extend(
            samples.iter().map(|(labels, value)| format!("mesos_{name}{labels} {value}\n")),
        );
    }
    text
}

fn with_role_as_label(name: &str) -> Option<(String, String)> {
    let (prefix, rest) = name.split_once("/roles/")?;
    let (role, suffix) = rest.split_at(rest.rfind("/resources/").max(rest.rfind("/shares/"))?);
    let role = role.replace('\\', "\\\\").replace('"', "\\\"");
    Some((format!("{prefix}{suffix}"), format!("{{role=\"{role}\"}}")))
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_role_becomes_a_label() {
        let metrics = [("allocator/roles/a/\"b/shares/dominant".to_owned(), 0.5)].into();
        let name = "mesos_allocator_shares_dominant";
        assert_eq!(
            super::text(&metrics),
            format!("# TYPE {name} untyped\n{name}{{role=\"a/\\\"b\"}} 0.5\n")
        );
    }
}
