//! Conditions such as `when` and `until`.

use super::source::{self, Part};
use super::values::{is_truthy, python_text, type_name};
use super::{EvalError, Scope, is_template};
use crate::Dialect;
use crate::yaml::UNSAFE;
use mesoform_modules::to_bool;
use mesoform_value::stored::is_tagged;
use serde_json::{Map, Value as Json};
use std::sync::Arc;

/// Maximum depth of conditions that name other variables. Anything deeper is treated as a cycle.
const MAX_DEPTH: usize = 20;

impl Scope {
    /// Whether a condition such as `when` or `until` is true.
    ///
    /// # Errors
    /// Same as [`Self::render`], or the condition is neither true nor false.
    pub fn holds(self: &Arc<Self>, condition: &Json) -> Result<bool, EvalError> {
        Ok(self.first_false_condition(condition)?.is_none())
    }

    /// Returns the first item of a list of conditions that is false, or `None` if all are true. A
    /// single condition counts as a list with one item.
    ///
    /// # Errors
    /// Same as [`Self::holds`].
    pub fn first_false_condition(
        self: &Arc<Self>,
        condition: &Json,
    ) -> Result<Option<Json>, EvalError> {
        let items = match condition {
            Json::Array(items) => items.as_slice(),
            one => std::slice::from_ref(one),
        };
        for item in items {
            let depth = 0;
            if !self.part_holds(item, depth)? {
                return Ok(Some(item.clone()));
            }
        }
        Ok(None)
    }

    /// The unrendered value of the variable that a template such as `{{ checks }}` names, unless it comes from a host.
    pub fn playbook_variable(&self, template: &str) -> Option<&Json> {
        let (value, is_template) = self.raw(source::single_expression(template)?)?;
        is_template.then_some(value)
    }

    /// `depth` is the number of variables that were followed to reach the condition.
    fn part_holds(self: &Arc<Self>, condition: &Json, depth: usize) -> Result<bool, EvalError> {
        let text = match condition {
            Json::String(text) if !is_tagged(text) => text.trim(),
            Json::Object(map) if map.contains_key(UNSAFE) => {
                return Err(EvalError::Failed(
                    "a condition cannot be unsafe text; remove !unsafe".to_owned(),
                ));
            }
            other => return self.condition_to_bool(other.clone(), other),
        };
        if text.is_empty() {
            // An empty condition is true, but an empty variable that is used as a condition is false.
            return Ok(depth == 0);
        }
        if depth > MAX_DEPTH {
            return Err(EvalError::Failed(format!(
                "recursive loop detected in the condition {text}"
            )));
        }
        let expression = source::single_expression(text);
        // The text of a variable can be a condition itself; current versions of Ansible need braces for this. Text from
        // hosts is never evaluated.
        if (self.context.dialect == Dialect::Legacy || expression.is_some())
            && let Some((inner @ Json::String(_), true)) = self.raw(expression.unwrap_or(text))
        {
            return self.variable_holds(expression.unwrap_or(text), inner, depth + 1);
        }
        let value = match expression {
            Some(_) => self.render(&text.into())?,
            None if is_template(text) => self.expression_with_templates(text)?,
            None => self.expression(text)?,
        };
        self.condition_to_bool(value, condition)
    }

    /// Evaluates the text of a variable as a condition. Errors do not show it, since it may be a password.
    fn variable_holds(
        self: &Arc<Self>,
        name: &str,
        value: &Json,
        depth: usize,
    ) -> Result<bool, EvalError> {
        let text = value.as_str().unwrap_or_default().trim();
        let is_code = is_template(text) || self.raw(text).is_some();
        let message = || {
            format!(
                "the text of the variable '{name}' is no valid condition, or uses an undefined variable; to test for an empty text, write '{name} | length > 0'"
            )
        };
        match self.part_holds(value, depth) {
            result @ (Ok(_) | Err(EvalError::Unanswered(_))) => result,
            error if is_code => error,
            // Evaluated as an expression, a value such as `yes` is an undefined variable.
            Err(EvalError::Undefined(cause)) if to_bool(value).is_some() => {
                Err(EvalError::Undefined(format!("{cause}; write '{name} | bool'")))
            }
            // As from Ansible 2.12 to 2.18, a word such as `example.com` is true.
            Err(_) if self.context.dialect == Dialect::Legacy && !text.contains(' ') => Ok(true),
            Err(EvalError::Undefined(_)) => Err(EvalError::Undefined(message())),
            Err(_) => Err(EvalError::Failed(message())),
        }
    }

    /// Evaluates a condition that contains `{{ }}`, as old versions of Ansible did. The value of
    /// each template is inserted only as a literal or a variable name, so that text from hosts
    /// cannot inject code.
    fn expression_with_templates(self: &Arc<Self>, text: &str) -> Result<Json, EvalError> {
        let Some(parts) = source::split_at_templates(text) else {
            // The text has blocks such as `{% if … %}`.
            let rendered = self.render(&Json::String(text.to_owned()))?;
            return match rendered.as_str().map(str::trim).filter(|text| is_name_or_number(text)) {
                Some(word) => self.expression(word),
                None => Ok(rendered),
            };
        };
        let (mut code, mut inserted) = (String::new(), Map::new());
        for part in parts {
            match part {
                Part::Code(text) => code.push_str(text),
                Part::Template { expression, is_in_quotes } => {
                    let value = self.expression(expression)?;
                    code.push_str(&match (is_in_quotes, &value) {
                        (true, Json::Null) => String::new(),

                        (true, other) => escaped(&python_text(other)),
                        (false, Json::String(text)) if is_name_or_number(text) => text.clone(),
                        (false, Json::Number(_) | Json::Bool(_)) => python_text(&value),
                        (false, _) => {
                            let name = format!("__inserted_{}", inserted.len());
                            inserted.insert(name.clone(), value);
                            format!("({name})")
                        }
                    });
                }
            }
        }
        self.with(inserted).expression(&code)
    }

    /// Converts the value of a condition to true or false.
    fn condition_to_bool(&self, value: Json, condition: &Json) -> Result<bool, EvalError> {
        match (value, self.context.dialect) {
            (Json::Bool(truth), _) => Ok(truth),
            (other, Dialect::Modern) if !self.context.allows_any_condition => {
                let kind = type_name(&other);
                Err(EvalError::Failed(format!(
                    "the condition {} gives a value of type '{kind}', and conditions must be true or false; for a \
                     word such as 'yes' write '| bool'; for a role from before Ansible 2.19, use --dialect legacy, or \
                     set allow_broken_conditionals in ansible.cfg",
                    mesoform_modules::text_of(condition),
                )))
            }
            (other, _) => Ok(is_truthy(&other)),
        }
    }
}

/// Whether a string is a number or a variable name with optional attributes, such as `a.b`.
/// Evaluating such a string cannot call functions.
pub fn is_name_or_number(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|c| c.is_alphanumeric() || c == '_' || c == '.')
}

/// Escapes a string for use inside a string literal.
fn escaped(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        if matches!(c, '\\' | '\'' | '"') {
            escaped.push('\\');
        }
        escaped.push(c);
    }
    escaped
}
