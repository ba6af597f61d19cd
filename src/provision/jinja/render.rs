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
    let value = match value {
        _ if !env.is_legacy() => return Ok(value),
        Value::Omit => value,
        Value::Empty => "".into(),
        _ if is_expression(&template.body, text) => value,
        _ => with_last_newlines(printed(&value)?.into(), text, "\n"),
    };
    Ok(value.as_str().and_then(|rendered| converted(text, rendered)).unwrap_or(value))
}

fn is_expression(body: &[Statement], template: &str) -> bool {
    matches!(body, [Statement { kind: Stmt::Print(_), .. }]) && !template.ends_with('\n')
}

/// The value that Ansible up to 2.18 makes of the text of a template, such as `[{{ n }}, 2]`. `None` if it stays a text.
pub fn converted(template: &str, text: &str) -> Option<Value> {
    let is_boolean = matches!(text, "True" | "False");
    if !(is_boolean || text.starts_with(['[', '{'])) || !syntax::is_template(template) {
        return None;
    }
    // The text of one expression may come from a host, or from a filter such as `string` or `to_json`.
    let is_spelled_out = is_boolean && template.contains(text) && !template.contains("string");
    if is_expression(&syntax::parse_string(template).ok()?.body, template) && !is_spelled_out {
        return None;
    }
    Some(python_literal(text)).filter(|it| !it.is_string()).map(|it| Value::from_stored(&it))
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
