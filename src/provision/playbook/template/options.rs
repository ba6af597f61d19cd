//! Renders template files with the options of Ansible's module `template`.

use super::blocks::Delimiters;
use super::scope::ScopeData;
use super::source;
use super::values::is_truthy;
use crate::request::{ControllerRequest, FileKind};
use mesoform_modules::{text_of, to_bool};
use minijinja::syntax::SyntaxConfig;
use minijinja::{Environment, Error, ErrorKind};
use serde_json::{Map, Value};
use std::path::Path;
use std::sync::Arc;

/// The options of a template file: its syntax, and the line endings of the rendered text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TemplateOptions {
    pub trim_blocks: bool,
    pub lstrip_blocks: bool,
    /// The delimiters of blocks, variables and comments: begin and end of each.
    delimiters: [String; 6],
    newline: String,
    /// The prefixes of line statements and of line comments. Empty if there are none.
    line_prefixes: [String; 2],
}

/// The options for the delimiters, in the order of [`TemplateOptions::delimiters`].
const DELIMITERS: [&str; 6] = [
    "block_start_string",
    "block_end_string",
    "variable_start_string",
    "variable_end_string",
    "comment_start_string",
    "comment_end_string",
];

impl Default for TemplateOptions {
    fn default() -> Self {
        Self {
            trim_blocks: true,
            lstrip_blocks: false,
            delimiters: ["{%", "%}", "{{", "}}", "{#", "#}"].map(str::to_owned),
            newline: "\n".to_owned(),
            line_prefixes: Default::default(),
        }
    }
}

impl TemplateOptions {
    /// Reads the options in the arguments of the task, and then those in the first line of the file, such as `#jinja2:
    /// trim_blocks: False`. Also returns the text without that line.
    ///
    /// # Errors
    /// The first line has an option that is unknown or has no value.
    pub fn read<'t>(
        arguments: &Map<String, Value>,
        text: &'t str,
    ) -> Result<(Self, &'t str), String> {
        let mut options = Self::default();
        for (name, value) in arguments {
            let truth = to_bool(value).unwrap_or_else(|| is_truthy(value));
            options.set(name, &text_of(value), truth);
        }
        let Some(rest) = text.strip_prefix("#jinja2:") else { return Ok((options, text)) };
        let (line, rest) = rest.split_once('\n').unwrap_or((rest, ""));
        for pair in line.split(',').map(str::trim).filter(|pair| !pair.is_empty()) {
            let is_set = pair.split_once(':').is_some_and(|(name, value)| {
                let value = value.trim().trim_matches(['"', '\'']);
                options.set(name.trim(), value, !matches!(value, "False" | "false" | "no" | "0"))
            });
            if !is_set {
                return Err(format!(
                    "'{pair}' after #jinja2: is not supported; write options such as 'trim_blocks: False'"
                ));
            }
        }
        Ok((options, rest))
    }

    /// Returns whether the option is known.
    fn set(&mut self, name: &str, text: &str, truth: bool) -> bool {
        match name {
            "trim_blocks" => self.trim_blocks = truth,
            "lstrip_blocks" => self.lstrip_blocks = truth,
            "newline_sequence" => self.newline = text.replace("\\n", "\n").replace("\\r", "\r"),
            "line_statement_prefix" => text.clone_into(&mut self.line_prefixes[0]),
            "line_comment_prefix" => text.clone_into(&mut self.line_prefixes[1]),
            // Ansible restores the last line break in either case.
            "keep_trailing_newline" => {}
            _ => match DELIMITERS.iter().position(|option| *option == name) {
                Some(_) if text.is_empty() => {}
                Some(at) => text.clone_into(&mut self.delimiters[at]),
                None => return false,
            },
        }
        true
    }

    /// The text of a template file for minijinja. As in Jinja2, line endings are normalized to `\n`.
    pub(super) fn prepared(&self, text: &str) -> String {
        let text = text.replace("\r\n", "\n").replace('\r', "\n");
        let [block, block_end, variable, variable_end, comment, comment_end] = &self.delimiters;
        let delimiters = Delimiters {
            block: [block, block_end],
            variable: [variable, variable_end],
            comment: [comment, comment_end],
        };
        source::prepared(&text, delimiters)
    }

    /// Converts the line endings of a rendered text to the option `newline_sequence`.
    pub(super) fn with_newlines(&self, rendered: String) -> String {
        match self.newline.as_str() {
            "\n" => rendered,
            newline => rendered.replace("\r\n", "\n").replace('\n', newline),
        }
    }

    /// The minijinja environment for the file `name`, with a loader for the files that it includes.
    pub(super) fn environment(
        &self,
        base: &Environment<'static>,
        scope: &Arc<ScopeData>,
        name: &str,
    ) -> Environment<'static> {
        let mut environment = base.clone();
        let mut syntax = SyntaxConfig::builder();
        syntax
            .trim_blocks(self.trim_blocks)
            .lstrip_blocks(self.lstrip_blocks)
            .keep_trailing_newline(true);
        let [block, block_end, variable, variable_end, comment, comment_end] =
            self.delimiters.clone();
        syntax.block_delimiters(block, block_end);
        syntax.variable_delimiters(variable, variable_end);
        syntax.comment_delimiters(comment, comment_end);
        let [statement, comment] = self.line_prefixes.clone();
        syntax.line_statement_prefix(statement).line_comment_prefix(comment);
        environment.set_syntax(syntax.build().unwrap_or_default());
        let (scope, parent, options) = (Arc::clone(scope), name.to_owned(), self.clone());
        environment.set_loader(move |name| {
            // A file cannot include itself.
            if name == parent {
                return Ok(None);
            }
            included(&scope, &options, &parent, name).map(Some)
        });
        environment
    }
}

/// Loads the template `name`, which `parent` includes. Searches the task's folders, and then the folder of `parent`.
fn included(
    scope: &ScopeData,
    options: &TemplateOptions,
    parent: &str,
    name: &str,
) -> Result<String, Error> {
    let sibling_path = Path::new(parent).with_file_name(name).display().to_string();
    let mut missing = None;
    for name in [name.to_owned(), sibling_path] {
        let request =
            ControllerRequest::File { task: scope.context.task, kind: FileKind::Template, name };
        let Some(answer) = scope.context.answers.get(&request) else {
            return Err(scope.request(request));
        };
        let (path, file) = match answer.into_file() {
            Ok(found) => found,
            Err(cause) => {
                missing.get_or_insert(cause);
                continue;
            }
        };
        let text = String::from_utf8(file.content.unwrap_or_default()).map_err(|_| {
            let cause = format!("the template {path} is not UTF-8 text");
            Error::new(ErrorKind::InvalidOperation, cause)
        })?;
        let text = options.prepared(&text);
        // An included file loses its trailing newline. Only the top-level template keeps it.
        return Ok(text.strip_suffix('\n').unwrap_or(&text).to_owned());
    }
    Err(Error::new(ErrorKind::TemplateNotFound, missing.unwrap_or_else(|| name.to_owned())))
}
