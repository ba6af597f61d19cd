use mesoform_modules::{text_of, to_bool};
use mesoform_value::Error;
use minijinja::syntax::SyntaxConfig;
use serde_json::{Map, Value};

/// The options of a template file: its syntax, and the line endings of the rendered text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TemplateOptions {
    pub trim_blocks: bool,
    pub lstrip_blocks: bool,
    /// The delimiters of blocks, variables and comments: begin and end of each.
    delimiters: [String; 6],
    pub(crate) newline: String,
    keeps_last_newline: bool,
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
            keeps_last_newline: false,
            line_prefixes: Default::default(),
        }
    }
}

impl TemplateOptions {
    /// Whether `text` ends with `{% raw %}` and a line break. Jinja2 keeps that line break, also with `trim_blocks`.
    pub(super) fn ends_with_raw_line(&self, text: &str) -> bool {
        let [start, end, ..] = &self.delimiters;
        let tag = text.strip_suffix('\n').and_then(|text| text.strip_suffix(end.as_str()));
        tag.and_then(|tag| tag.trim_end().strip_suffix("raw")).is_some_and(|rest| {
            rest.trim_end().trim_end_matches(['-', '+']).ends_with(start.as_str())
        })
    }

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
        for (name, value) in arguments.iter().filter(|(_, value)| !value.is_null()) {
            let truth = to_bool(value).unwrap_or(false);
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
            "keep_trailing_newline" => self.keeps_last_newline = truth,
            _ => match DELIMITERS.iter().position(|option| *option == name) {
                Some(_) if text.is_empty() => {}
                Some(at) => text.clone_into(&mut self.delimiters[at]),
                None => return false,
            },
        }
        true
    }

    pub(super) fn syntax(&self) -> Result<SyntaxConfig, Error> {
        let mut syntax = SyntaxConfig::builder();
        syntax.trim_blocks(self.trim_blocks).lstrip_blocks(self.lstrip_blocks);
        syntax.keep_trailing_newline(self.keeps_last_newline);
        let [block, block_end, variable, variable_end, comment, comment_end] =
            self.delimiters.clone();
        syntax.block_delimiters(block, block_end);
        syntax.variable_delimiters(variable, variable_end);
        syntax.comment_delimiters(comment, comment_end);
        let [statement, comment] = self.line_prefixes.clone();
        syntax.line_statement_prefix(statement).line_comment_prefix(comment);
        syntax.build().map_err(|_| {
            Error::failed("blocks, variables and comments must start with different strings")
        })
    }
}
