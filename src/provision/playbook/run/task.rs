//! Runs one task on one host, or one item of its loop: its conditions and retries.

use super::cursor::TaskPosition;
use super::interpreter::{Interpreter, Stop, TaskResult, stop_if_unanswered};
use super::lookahead::EarlyResult;
use super::{Report, Status};
use crate::model::ACTIONS;
use crate::template::{EvalError, Scope, is_truthy};
use crate::{Dialect, Task};
use mesoform_modules::text_of;
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// Maximum pause between items or attempts, in seconds.
const MAX_PAUSE: f64 = 86_400.0;

/// Keywords that are needed after the module has run. Their values are saved in advance, since
/// results of lookups such as `pipe` are cached for one item only.
const SAVED_KEYWORDS: &[&str] = &["any_errors_fatal", "ignore_errors", "ignore_unreachable"];

type Result<T> = std::result::Result<T, EvalError>;

impl Interpreter<'_> {
    pub(super) fn task_result(
        &self,
        task: &Task,
        mut result: Map<String, Value>,
        has_items: bool,
    ) -> TaskResult {
        // Action plugins set this field.
        let is_verbose =
            result.shift_remove("_ansible_verbose_always").is_some_and(|it| is_truthy(&it));
        let is = |name: &str| result.get(name).is_some_and(is_truthy);
        let status = match (has_failed(&result, has_items), is("skipped"), is("changed")) {
            _ if is("unreachable") => Status::Unreachable,
            (true, ..) => Status::Failed,
            (_, true, _) => Status::Skipped,
            (.., true) => Status::Changed,
            _ => Status::Ok,
        };
        let is_quiet = task.args.get("quiet").and_then(mesoform_modules::to_bool) == Some(true);
        let is_shown = match task.action.name() {
            "debug" => !has_items && status != Status::Failed,
            "assert" => !has_items && !is_quiet,
            _ => is_verbose && status != Status::Failed,
        };
        TaskResult { status, result, has_items, is_shown }
    }

    /// Runs a task without a loop, or one item.
    pub(super) fn run_item(
        &mut self,
        task: &Task,
        at: &TaskPosition,
        scope: &Arc<Scope>,
    ) -> std::result::Result<Map<String, Value>, Stop> {
        self.segment.answers.begin_item();
        let keywords = render_keywords(task, scope)?;
        let mut result = match self.run_attempts(task, at, scope) {
            Ok(result) => result,
            Err(EvalError::Unanswered(request)) => return Err(Stop::Ask(request)),
            Err(error @ EvalError::Unreachable(_)) => unreachable(error.to_string()),
            Err(error) => failed(error.to_string()),
        };
        if let Some(condition) =
            task.loop_spec.as_ref().and_then(|it| it.control.break_when.as_ref())
        {
            let holds = self.result_condition(task, scope, &mut result, "break_when", condition);
            if let Ok(Some(holds)) = stop_if_unanswered(holds)? {
                result.insert("break_when_result".into(), holds.into());
            }
        }
        self.segment.state.progress.keywords.push(keywords);
        self.segment.state.progress.raw = None;
        self.segment.state.progress.attempts = 0;
        self.segment.answers.end_item();
        Ok(result)
    }

    /// Runs the module until it succeeds (or `until` is true) or no retries are left.
    fn run_attempts(
        &mut self,
        task: &Task,
        at: &TaskPosition,
        scope: &Arc<Scope>,
    ) -> Result<Map<String, Value>> {
        self.restart_random(scope);
        if self.segment.state.progress.raw.is_none() {
            match self.early_result()? {
                Some(EarlyResult::Skipped(result)) => return Ok(result),
                Some(EarlyResult::Raw(raw)) => self.segment.state.progress.raw = Some(raw),
                None => {}
            }
        }
        let progress = &self.segment.state.progress;
        let is_resumed = progress.raw.is_some() || progress.attempts > 0;
        if !is_resumed
            && let Some(condition) =
                scope.first_false_condition(&Value::Array(task.when.clone()))?
        {
            return Ok(skipped_by(condition));
        }
        let number = |name: &str, value: Option<&Value>| -> Result<Option<f64>> {
            let value = value.map(|value| scope.render(value)).transpose()?;
            let text = value.as_ref().map(text_of).filter(|text| !text.is_empty());
            let error =
                |text: &str| EvalError::Failed(format!("'{name}' must be a number, not '{text}'"));
            text.map(|text| text.trim().parse().map_err(|_| error(&text))).transpose()
        };
        // The pause comes later, where an error cannot fail the task.
        number("pause", task.loop_spec.as_ref().and_then(|it| it.control.pause.as_ref()))?;
        // Old Ansible versions ignore `retries` unless the task has `until`.
        let mut retries = number("retries", task.retries.as_ref())?;
        if task.until.is_some() {
            retries = retries.or(Some(3.0));
        } else if scope.context.dialect == Dialect::Legacy {
            retries = None;
        }
        let retries = retries.unwrap_or(0.0).clamp(0.0, 1e9) as u64;
        // As in Ansible, `until` has no effect without retries.
        let tries_again = retries > 0;
        let delay = number("delay", task.delay.as_ref())?.unwrap_or(5.0);
        loop {
            let mut raw = match self.segment.state.progress.raw.clone() {
                Some(raw) => raw,
                None => {
                    let raw = self.run_action(task, at, scope)?;
                    self.segment.state.progress.raw = Some(raw.clone());
                    self.segment.answers.expire_reads();
                    raw
                }
            };
            let attempts = self.segment.state.progress.attempts + 1;
            if tries_again {
                // `changed_when` and `failed_when` can use the number of attempts.
                raw.insert("attempts".into(), attempts.into());
            }
            let mut result = self.evaluate_result(task, scope, raw)?;
            // In check mode, a command that is skipped gives the same result each time.
            if !tries_again || result.get("skipped").is_some_and(is_truthy) {
                return Ok(result);
            }
            let result_scope = self.result_scope(task, scope, &result);
            let has_succeeded = match &task.until {
                Some(until) => result_scope.holds(until)?,
                None => !result.get("failed").is_some_and(is_truthy),
            };
            if has_succeeded {
                return Ok(result);
            }
            if attempts > retries {
                // Ansible reports one attempt less than it has made.
                result.insert("attempts".into(), retries.into());
                result.insert("failed".into(), true.into());
                return Ok(result);
            }
            let title = result_scope
                .render(&json!(task.title()))
                .map_or_else(|_| task.title().to_owned(), |t| text_of(&t));
            let (position, left) = (at.position.clone(), retries + 1 - attempts);
            (self.report)(Report::Retry { position, title, left });
            self.segment.state.progress.attempts = attempts;
            self.segment.state.progress.raw = None;
            // The task may wait for a file that another process writes.
            if self.segment.common.is_local || ACTIONS.contains(&task.action.name()) {
                self.segment.answers.mark_changed_files();
            }
            self.segment.answers.end_item();
            self.segment.answers.begin_item();
            self.restart_random(scope);
            self.pause(Some(&json!(delay)));
        }
    }

    /// Reseeds the generator, so that an item or attempt gets the same random numbers each time it is evaluated.
    pub(super) fn restart_random(&self, scope: &Scope) {
        let progress = &self.segment.state.progress;
        restart_random_at(scope, progress.results.len(), progress.attempts);
    }

    pub(super) fn pause(&self, seconds: Option<&Value>) {
        let number = |value: &Value| value.as_f64().or_else(|| value.as_str()?.parse().ok());
        let seconds = seconds.and_then(number).unwrap_or(0.0).clamp(0.0, MAX_PAUSE);
        std::thread::sleep(Duration::try_from_secs_f64(seconds).unwrap_or_default());
    }
}

/// As in Ansible, `failed_when` decides, also if `until` has set `failed` after the last attempt.
fn has_failed(result: &Map<String, Value>, has_items: bool) -> bool {
    let items = result.get("results").and_then(Value::as_array);
    match (result.get("failed_when_result"), items) {
        (Some(Value::Bool(false)), _) => false,
        (_, Some(items)) if has_items && !result.contains_key("ansible_loop_var") => {
            items.iter().filter_map(Value::as_object).any(|item| has_failed(item, false))
        }
        _ => result.get("failed").is_some_and(is_truthy),
    }
}

/// See [`Interpreter::restart_random`].
pub(super) fn restart_random_at(scope: &Scope, item: usize, attempts: u64) {
    scope.context.random.restart(format!("{item} {attempts}"));
}

/// Renders the keywords that are needed after the module has run, and returns [`true_keywords`]. Then, a request to the
/// operator's machine would restart the task and run the module again.
pub(super) fn render_keywords(
    task: &Task,
    scope: &Arc<Scope>,
) -> std::result::Result<BTreeSet<String>, Stop> {
    let pause = task.loop_spec.iter().flat_map(|it| &it.control.pause);
    for value in task.notify.iter().chain(pause) {
        drop(stop_if_unanswered(scope.render(value))?);
    }
    true_keywords(task, scope)
}

/// The keywords in [`SAVED_KEYWORDS`] that are true for an item, or for a task without a loop.
pub(super) fn true_keywords(
    task: &Task,
    scope: &Arc<Scope>,
) -> std::result::Result<BTreeSet<String>, Stop> {
    // `no_log` is evaluated again for each report, when no requests are possible. Evaluate it now,
    // so that the answers to its lookups are cached.
    drop(stop_if_unanswered(task.flag(scope, "no_log"))?);
    let mut keywords = BTreeSet::new();
    for name in SAVED_KEYWORDS {
        if stop_if_unanswered(task.flag(scope, name))?.unwrap_or(false) {
            keywords.insert((*name).to_owned());
        }
    }
    Ok(keywords)
}

/// The result of a task that has failed.
pub(super) fn failed(message: String) -> Map<String, Value> {
    let result = json!({ "changed": false, "failed": true, "msg": message });
    result.as_object().cloned().unwrap_or_default()
}

/// The result of a task whose host cannot be reached.
pub(super) fn unreachable(message: String) -> Map<String, Value> {
    let result = json!({ "changed": false, "msg": message, "unreachable": true });
    result.as_object().cloned().unwrap_or_default()
}

/// The result of a task that has not run.
pub(super) fn skipped(reason: &str) -> Map<String, Value> {
    let result = json!({ "changed": false, "skipped": true, "skip_reason": reason });
    result.as_object().cloned().unwrap_or_default()
}

/// The result of a task that has not run, since this part of `when` is false.
pub(super) fn skipped_by(condition: Value) -> Map<String, Value> {
    let mut result = skipped("Conditional result was False");
    result.insert("false_condition".into(), condition);
    result
}
