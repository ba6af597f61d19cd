//! Keywords of tasks that can have templates.

use crate::model::outer_keyword;
use crate::template::{CONNECTION_KEYWORDS, EvalError, OMIT, Scope, is_template};
use crate::{Loop, LoopControl, Task};
use mesoform_modules::{text_of, to_bool};
use serde_json::{Value, json};
use std::sync::Arc;

impl Task {
    /// The value of a keyword. `None` if it is unset or `omit`.
    fn keyword(&self, scope: &Arc<Scope>, name: &str) -> Result<Option<Value>, EvalError> {
        let Some(value) = self.settings.get(name) else { return Ok(None) };
        let scope = &match CONNECTION_KEYWORDS.contains(&name) {
            true => scope.without_keywords(),
            false => Arc::clone(scope),
        };
        match scope.render(value)? {
            value if value == OMIT => self.keyword(scope, &outer_keyword(name)),
            value => Ok(Some(value)),
        }
    }

    /// A boolean keyword. Defaults to false.
    pub(super) fn flag(&self, scope: &Arc<Scope>, name: &str) -> Result<bool, EvalError> {
        Ok(self.optional_flag(scope, name)?.unwrap_or(false))
    }

    pub(super) fn optional_flag(
        &self,
        scope: &Arc<Scope>,
        name: &str,
    ) -> Result<Option<bool>, EvalError> {
        let Some(value) = self.keyword(scope, name)? else { return Ok(None) };
        to_bool(&value).map(Some).ok_or_else(|| {
            EvalError::Failed(format!("'{name}' must be true or false, not {value}"))
        })
    }

    /// A copy of the task with the names and flags of its `loop_control` rendered. `None` if they have no templates.
    pub(super) fn with_loop_control(&self, scope: &Arc<Scope>) -> Result<Option<Self>, EvalError> {
        let Some(spec) = &self.loop_spec else { return Ok(None) };
        let LoopControl { loop_var, index_var, extended, extended_allitems, .. } = &spec.control;
        if !is_template(&json!([loop_var, index_var, extended, extended_allitems]).to_string()) {
            return Ok(None);
        }
        let render = |value: &Value| {
            scope.render(value).map(|it| Some(it).filter(|it| it != OMIT && !it.is_null()))
        };
        let name =
            |name: &Option<String>| render(&json!(name)).map(|name| name.as_ref().map(text_of));
        let control = LoopControl {
            loop_var: name(loop_var)?,
            index_var: name(index_var)?,
            extended: render(extended)?.unwrap_or_default(),
            extended_allitems: render(extended_allitems)?.unwrap_or_default(),
            ..spec.control.clone()
        };
        Ok(Some(Self { loop_spec: Some(Loop { control, ..spec.clone() }), ..self.clone() }))
    }

    /// A string keyword. `None` if it is unset or empty.
    pub(super) fn text_keyword(
        &self,
        scope: &Arc<Scope>,
        name: &str,
    ) -> Result<Option<String>, EvalError> {
        let value = self.keyword(scope, name)?;
        Ok(value.map(|value| text_of(&value)).filter(|text| !text.is_empty()))
    }
}
