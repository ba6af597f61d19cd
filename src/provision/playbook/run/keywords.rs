//! Keywords of tasks that can have templates.

use crate::Task;
use crate::template::{EvalError, OMIT, Scope};
use mesoform_modules::{text_of, to_bool};
use serde_json::Value;
use std::sync::Arc;

impl Task {
    /// The value of a keyword. `None` if it is unset or `omit`.
    fn keyword(&self, scope: &Arc<Scope>, name: &str) -> Result<Option<Value>, EvalError> {
        let Some(value) = self.settings.get(name) else { return Ok(None) };
        Ok(Some(scope.render(value)?).filter(|value| *value != OMIT))
    }

    /// A boolean keyword. Defaults to false.
    pub(super) fn flag(&self, scope: &Arc<Scope>, name: &str) -> Result<bool, EvalError> {
        let Some(value) = self.keyword(scope, name)? else { return Ok(false) };
        to_bool(&value).ok_or_else(|| {
            EvalError::Failed(format!("'{name}' must be true or false, not {value}"))
        })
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
