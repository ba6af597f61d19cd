use axum::response::{IntoResponse as _, Response};
use http::header;
use mesoform_exposition::{CONTENT_TYPE, Exposition};
use std::collections::BTreeMap;

/// Mesos' metrics in the text format of Prometheus: `master/cpus_used` becomes `mesos_master_cpus_used`.
pub fn prometheus(metrics: &BTreeMap<String, f64>) -> Response {
    ([(header::CONTENT_TYPE, CONTENT_TYPE)], text(metrics)).into_response()
}

fn text(metrics: &BTreeMap<String, f64>) -> String {
    let mut families: BTreeMap<String, BTreeMap<Option<&str>, f64>> = BTreeMap::new();
    for (name, value) in metrics {
        let (name, role) =
            without_role(name).map_or((name.clone(), None), |(name, role)| (name, Some(role)));
        // Names that differ only in such characters are one metric for Prometheus.
        let name = name.replace(|c: char| !c.is_ascii_alphanumeric(), "_");
        families.entry(name).or_default().insert(role, *value);
    }
    let mut out = Exposition::default();
    for (name, samples) in families {
        // Mesos' snapshot does not tell counters from gauges.
        out.metric(&format!("mesos_{name}"), "untyped", "");
        for (role, value) in samples {
            out.sample(role.map(|role| ("role", role)).as_slice(), value);
        }
    }
    out.into_text()
}

/// The name of a role's metric without the role, and the role.
fn without_role(name: &str) -> Option<(String, &str)> {
    let (prefix, rest) = name.split_once("/roles/")?;
    let (role, suffix) = rest.split_at(rest.rfind("/resources/").max(rest.rfind("/shares/"))?);
    Some((format!("{prefix}{suffix}"), role))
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
