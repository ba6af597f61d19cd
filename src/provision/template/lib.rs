//! Renders templates for units, settings and user data, with minijinja.
//!
//! The syntax is Jinja2 with Ansible's settings: `trim_blocks`, trailing newlines are kept, and
//! undefined variables are errors. The files in `templates/` are embedded in the binary; operators
//! can override them.

mod custom;
mod embedded;
mod error;
mod filters;

pub use embedded::names;
pub use error::TemplateError;

use minijinja::syntax::SyntaxConfig;
use minijinja::value::Serde;
use minijinja::{Environment, UndefinedBehavior, Value};
use serde::Serialize;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// Parsed templates.
#[derive(Debug)]
pub struct Templates {
    environment: Environment<'static>,
    /// Paths of the custom templates by name.
    custom_paths: BTreeMap<String, PathBuf>,
}

impl Templates {
    /// The embedded templates.
    ///
    /// # Errors
    /// A template cannot be parsed, which is a bug.
    pub fn embedded() -> Result<Self, TemplateError> {
        let mut environment = environment();
        for (name, source) in embedded::FILES {
            environment.add_template(name, source).map_err(TemplateError::from)?;
        }
        Ok(Self { environment, custom_paths: BTreeMap::new() })
    }

    /// The embedded templates, overridden by those in `folder`.
    ///
    /// # Errors
    /// The folder cannot be read, contains a file with an unknown name, or a template cannot be
    /// parsed.
    pub fn with_folder(folder: &Path) -> Result<Self, TemplateError> {
        let mut templates = Self::embedded()?;
        for custom in custom::read(folder)? {
            templates.custom_paths.insert(custom.name.clone(), custom.path);
            let added = templates.environment.add_template_owned(custom.name, custom.source);
            added.map_err(|error| templates.with_path(error))?;
        }
        Ok(templates)
    }

    /// Adds the path of a custom template to an error.
    fn with_path(&self, error: minijinja::Error) -> TemplateError {
        let error = TemplateError::from(error);
        match self.custom_paths.get(&error.name) {
            Some(path) => TemplateError { name: path.display().to_string(), ..error },
            None => error,
        }
    }

    /// Renders the template `name` (`units/mesoform-quorum.service`) with the variables in
    /// `context`.
    ///
    /// # Errors
    /// The template does not exist or cannot be rendered.
    pub fn render(&self, name: &str, context: impl Serialize) -> Result<String, TemplateError> {
        let template = self.environment.get_template(name).map_err(|e| self.with_path(e))?;
        template.render(Value::from(Serde(context))).map_err(|e| self.with_path(e))
    }
}

fn environment() -> Environment<'static> {
    let mut environment = Environment::new();
    environment.set_syntax(syntax());
    environment.set_undefined_behavior(UndefinedBehavior::Strict);
    // By default, minijinja writes each value in a `.yml` template as JSON. The templates use
    // `tojson` where needed.
    environment.set_auto_escape_callback(|_| minijinja::AutoEscape::None);
    environment.set_unknown_method_callback(minijinja_contrib::pycompat::unknown_method_callback);
    // Adds the names of missing variables to errors, at no cost for valid templates.
    environment.set_debug(true);
    filters::add(&mut environment);
    environment
}

fn syntax() -> SyntaxConfig {
    let mut syntax = SyntaxConfig::builder();
    syntax.trim_blocks(true).keep_trailing_newline(true);
    // Cannot fail, since the delimiters are the defaults.
    syntax.build().unwrap_or_default()
}

#[cfg(test)]
mod tests;
