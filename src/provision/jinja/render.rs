//! The three kinds of text that Ansible evaluates. All must come from the user, and never from a host: lookups read files and
//! run commands on the operator's machine.

use crate::environment::Env;
use crate::evaluate::evaluate;
use crate::printing::printed;
use crate::syntax::{self, Form, Statement, Stmt, TemplateOptions};
use mesoform_inventory::python_literal;
use mesoform_value::{Result, Value};

/// The value of an expression without braces, such as a condition.
pub fn evaluate_expression(env: &Env, code: &str) -> Result<Value> {
    evaluate(env, &syntax::parse(code, Form::Expression, &TemplateOptions::default())?)
}

/// The value of a string of a playbook or inventory.
pub fn render_string(env: &Env, text: &str) -> Result<Value> {
    let template = syntax::parse_string(text)?;
    let value = with_last_newlines(evaluate(env, &template)?, text, "\n");
    let is_expression = matches!(template.body[..], [Statement { kind: Stmt::Print(_), .. }]);
    if !env.is_legacy() || matches!(value, Value::Omit) || (is_expression && !text.ends_with('\n'))
    {
        return Ok(if env.is_legacy() && matches!(value, Value::Empty) {
            "".into()
        } else {
            value
        });
    }
    // Old playbooks build lists and mappings as text, such as `[{{ n }}, 2]`.
    let rendered = printed(&value)?;
    Ok(match rendered.starts_with(['[', '{']).then(|| python_literal(&rendered)) {
        Some(literal) if !literal.is_string() => Value::from_stored(&literal),
        _ => with_last_newlines(rendered.into(), text, "\n"),
    })
}

/// The value of a template file, whose content is [`printed`]. Errors name the file and line.
pub fn render_file(env: &Env, name: &str, text: &str, options: &TemplateOptions) -> Result<Value> {
    let value = evaluate(env, &syntax::parse(text, Form::File(name), options)?)?;
    Ok(with_last_newlines(value, text, &options.newline))
}

/// Jinja2 drops the last line break. Ansible lets a text end with at least as many as its template.
fn with_last_newlines(value: Value, template: &str, newline: &str) -> Value {
    let count = |text: &str| text.len() - text.trim_end_matches('\n').len();
    match value.as_str().or(matches!(value, Value::Empty).then_some("")) {
        Some(text) if count(text) < count(template) => {
            format!("{text}{}", newline.repeat(count(template) - count(text))).into()
        }
        _ => value,
    }
}
