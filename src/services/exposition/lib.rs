//! Writes metrics in the text format of Prometheus.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{Display, Write as _};

pub const CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

/// Names and values.
pub type Labels<'a> = &'a [(&'a str, &'a str)];

/// A list of metrics, each followed by its samples.
#[derive(Debug, Default)]
pub struct Exposition {
    text: String,
    /// The metric to which samples are added.
    name: String,
}

impl Exposition {
    /// Begins a metric. `kind` is `counter`, `gauge`, `histogram` or `untyped`; `help` may be empty.
    pub fn metric(&mut self, name: &str, kind: &str, help: &str) -> &mut Self {
        self.name = name.replace(|c: char| !c.is_ascii_alphanumeric(), "_");
        if !help.is_empty() {
            let _ = writeln!(self.text, "# HELP {} {help}", self.name);
        }
        let _ = writeln!(self.text, "# TYPE {} {kind}", self.name);
        self
    }

    pub fn sample(&mut self, labels: Labels, value: impl Display) -> &mut Self {
        self.line("", labels, &value)
    }

    pub fn gauge(&mut self, name: &str, help: &str, value: impl Display) -> &mut Self {
        self.metric(name, "gauge", help).sample(&[], value)
    }

    pub fn counter(&mut self, name: &str, help: &str, value: impl Display) -> &mut Self {
        self.metric(name, "counter", help).sample(&[], value)
    }

    /// The samples of a histogram. `totals` has the cumulative count for each of the upper `bounds`,
    /// and then that of all values.
    pub fn buckets(
        &mut self,
        labels: Labels,
        bounds: impl Iterator<Item = f64>,
        totals: &[u64],
        sum: f64,
    ) -> &mut Self {
        let bounds = bounds.map(|bound| bound.to_string()).chain(["+Inf".to_owned()]);
        for (bound, total) in bounds.zip(totals) {
            self.line("_bucket", &[labels, &[("le", &bound)]].concat(), total);
        }
        self.line("_sum", labels, &sum).line("_count", labels, totals.last().unwrap_or(&0))
    }

    /// Adds the texts of other expositions, each with its value for `label`. The samples of a metric stay together.
    pub fn merge(&mut self, label: &str, texts: &[(String, String)]) {
        let mut metrics = BTreeMap::<&str, (BTreeSet<&str>, String)>::new();
        for (value, text) in texts {
            let mut metric = "";
            for line in text.lines() {
                if line.starts_with('#') {
                    metric = line.split(' ').nth(2).unwrap_or_default();
                    metrics.entry(metric).or_default().0.insert(line);
                } else if let Some((name, rest)) = line.split_once(['{', ' ']) {
                    let separator = if rest.contains('}') { "," } else { "} " };
                    let samples = &mut metrics.entry(metric).or_default().1;
                    let _ = writeln!(
                        samples,
                        "{name}{{{label}=\"{}\"{separator}{rest}",
                        escaped(value)
                    );
                }
            }
        }
        for (comments, samples) in metrics.values() {
            self.text
                .extend(comments.iter().flat_map(|line| [*line, "\n"]).chain([samples.as_str()]));
        }
    }

    pub fn into_text(self) -> String {
        self.text
    }

    fn line(&mut self, suffix: &str, labels: Labels, value: &dyn Display) -> &mut Self {
        let _ = write!(self.text, "{}{suffix}", self.name);
        for (index, (name, text)) in labels.iter().enumerate() {
            let text = escaped(text);
            let _ = write!(self.text, "{}{name}=\"{text}\"", if index == 0 { '{' } else { ',' });
        }
        let _ = writeln!(self.text, "{} {value}", if labels.is_empty() { "" } else { "}" });
        self
    }
}

fn escaped(text: &str) -> String {
    text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn merged_texts_describe_each_metric_once() {
        let text = "# HELP a Text.\n# TYPE a gauge\na 1\n# TYPE b histogram\nb_sum{x=\"y z\"} 2\n";
        let mut out = Exposition::default();
        out.merge("host", &["h1", "h2"].map(|host| (host.to_owned(), text.to_owned())));
        let expected = r#"# HELP a Text.
# TYPE a gauge
a{host="h1"} 1
a{host="h2"} 1
# TYPE b histogram
b_sum{host="h1",x="y z"} 2
b_sum{host="h2",x="y z"} 2
"#;
        assert_eq!(out.into_text(), expected);
    }

    #[test]
    fn names_and_labels_are_escaped_and_histograms_are_complete() {
        let mut out = Exposition::default();
        out.gauge("a/b", "What it is.", 1);
        out.metric("c", "untyped", "").sample(&[("x", "\"\\\n"), ("y", "")], 0.5);
        out.metric("d", "histogram", "").buckets(&[("app", "/a")], [0.1].into_iter(), &[1, 3], 2.5);
        let expected = r#"# HELP a_b What it is.
# TYPE a_b gauge
a_b 1
# TYPE c untyped
c{x="\"\\\n",y=""} 0.5
# TYPE d histogram
d_bucket{app="/a",le="0.1"} 1
d_bucket{app="/a",le="+Inf"} 3
d_sum{app="/a"} 2.5
d_count{app="/a"} 3
"#;
        assert_eq!(out.into_text(), expected);
    }
}
