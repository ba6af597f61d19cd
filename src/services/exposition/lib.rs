//! Writes metrics in the text format of Prometheus.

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

    pub fn into_text(self) -> String {
        self.text
    }

    fn line(&mut self, suffix: &str, labels: Labels, value: &dyn Display) -> &mut Self {
        let _ = write!(self.text, "{}{suffix}", self.name);
        for (index, (name, text)) in labels.iter().enumerate() {
            let text = text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
            let _ = write!(self.text, "{}{name}=\"{text}\"", if index == 0 { '{' } else { ',' });
        }
        let _ = writeln!(self.text, "{} {value}", if labels.is_empty() { "" } else { "}" });
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
