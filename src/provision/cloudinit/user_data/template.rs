//! Parts that begin with `## template: jinja`.

use super::instance_data;
use crate::document_error::Mistake;
use crate::host::HostReader;
use mesoform_jinja::render_text;
use minijinja::Environment;
use std::collections::BTreeSet;

pub struct Template {
    source: String,
    /// The variables that it uses, with their attributes: `v1.distro`.
    paths: BTreeSet<String>,
}

impl Template {
    pub fn parse(text: &str) -> Result<Self, Mistake> {
        let (header, body) = text.split_once('\n').unwrap_or((text, ""));
        if !header.split_whitespace().collect::<String>().eq_ignore_ascii_case("##template:jinja") {
            return Err(Mistake::new(
                "the template has no header",
                "write `## template: jinja` as its first line",
            ));
        }
        // A comment in place of the header keeps the line numbers. Jinja2 converts line endings.
        let source = format!("{{#\n#}}{{{{ '' }}}}{}", body.replace("\r\n", "\n"));
        let paths = Environment::new()
            .template_from_named_str("template", &source)
            .map_err(|error| Mistake::new(error.to_string(), "correct the template"))?
            .undeclared_variables(true);
        Ok(Self { source, paths: paths.into_iter().collect() })
    }

    pub fn render(&self, name: &str, host: &dyn HostReader) -> Result<String, Mistake> {
        let variables = instance_data::variables(host, &self.paths)?;
        // cloud-init keeps the last line break, also after a block. The empty comment protects the one before it.
        let (source, end) =
            self.source.strip_suffix('\n').map_or((&*self.source, ""), |text| (text, "\n"));
        let rendered = render_text(name, &format!("{source}{{# #}}"), variables);
        rendered.map(|text| text + end).map_err(|cause| {
            Mistake::new(format!("the template cannot be rendered: {cause}"), "correct it")
        })
    }
}
