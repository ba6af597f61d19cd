//! Parses templates with minijinja, and converts its syntax tree, which borrows the text, to one that can be kept.

mod literals;
mod lower;
mod options;
mod scopes;
mod source;
mod tree;

pub use literals::is_template;
pub use options::TemplateOptions;
pub use tree::{
    Argument, Block, Expr, ForLoop, Import, Macro, Statement, Stmt, Template, UsedNames,
};

use lower::Lowering;
use mesoform_value::{Error, Result};
use minijinja::machinery;
use source::Source;
use std::cell::RefCell;
use std::collections::HashMap;
use std::rc::Rc;

/// The cache of a thread is emptied when it has this many templates.
const MAX_CACHED: usize = 2_000;

/// What kind of text is parsed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Form<'a> {
    /// A template file with this name.
    File(&'a str),
    /// A string of a playbook. YAML has resolved its escapes, so the literals in `{{ }}` keep their backslashes.
    String,
    /// An expression without braces. Its literals may hold text from hosts, and are never rendered.
    Expression,
}

thread_local! {
    static STRINGS: RefCell<HashMap<String, Rc<Template>>> = RefCell::default();
}

/// Parses a string of a playbook. Variables are rendered at each use, so their trees are cached.
pub fn parse_string(text: &str) -> Result<Rc<Template>> {
    if let Some(template) = STRINGS.with_borrow(|cache| cache.get(text).cloned()) {
        return Ok(template);
    }
    let (options, rest) =
        TemplateOptions::read(&serde_json::Map::new(), text).map_err(Error::failed)?;
    let template = parse(rest, Form::String, &options)?;
    STRINGS.with_borrow_mut(|cache| {
        if cache.len() >= MAX_CACHED {
            cache.clear();
        }
        cache.insert(text.to_owned(), Rc::clone(&template));
    });
    Ok(template)
}

pub fn parse(text: &str, form: Form<'_>, options: &TemplateOptions) -> Result<Rc<Template>> {
    let syntax = options.syntax()?;
    let attempt = |source: &Source| {
        let lowering = Lowering::new(source, form, options);
        match form {
            Form::Expression => {
                machinery::parse_expr(source.masked()).map(|tree| lowering.expression(&tree))
            }
            _ => machinery::parse(source.masked(), "", syntax.clone())
                .map(|tree| lowering.template(&tree)),
        }
    };
    let source = Source::new(text);
    let parsed = attempt(&source)
        .or_else(|_| attempt(&source.widened(form == Form::Expression, syntax.clone())));
    let template = parsed.map_err(|error| {
        let cause = error.detail().unwrap_or("invalid syntax");
        Error::failed(match form {
            Form::File(name) => {
                format!("{name}, line {}: syntax error: {cause}", error.line().unwrap_or(1))
            }
            _ => format!("syntax error in template: {cause}"),
        })
    })??;
    Ok(Rc::new(template))
}

impl UsedNames {
    /// `is_code` means that the text may be an expression without braces, such as a condition. A text with a syntax error
    /// uses no names.
    pub fn of(text: &str, is_code: bool) -> Self {
        let code = is_code.then(|| parse(text, Form::Expression, &TemplateOptions::default()));
        let template = literals::is_template(text).then(|| parse_string(text));
        let mut all = Self::default();
        for parsed in code.into_iter().chain(template).flatten() {
            all.filters.extend_from_slice(&parsed.used.filters);
            all.tests.extend_from_slice(&parsed.used.tests);
            all.lookups.extend_from_slice(&parsed.used.lookups);
        }
        all
    }
}
