//! Parts that begin with `## template: jinja`.

use super::instance_data::{self, Variables};
use crate::document_error::Mistake;
use crate::host::HostReader;
use minijinja::syntax::SyntaxConfig;
use minijinja::{AutoEscape, Environment, UndefinedBehavior};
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
        let rendered = evaluate(name, &format!("{source}{{# #}}"), variables);
        rendered.map(|text| text + end).map_err(|cause| {
            Mistake::new(format!("the template cannot be rendered: {cause}"), "correct it")
        })
    }
}

/// Renders with `trim_blocks`. An undefined value is an error.
fn evaluate(name: &str, source: &str, variables: Variables) -> Result<String, String> {
    let mut environment = Environment::new();
    environment.set_syntax(SyntaxConfig::builder().trim_blocks(true).build().unwrap_or_default());
    environment.set_auto_escape_callback(|_| AutoEscape::None);
    environment.set_undefined_behavior(UndefinedBehavior::Strict);
    environment.set_debug(true);
    let variables = minijinja::value::Serde(variables);
    environment.render_named_str(name, source, variables).map_err(|error| error.to_string())
}
