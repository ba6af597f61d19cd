//! Runs the tasks of a play on one host.

use super::actions::INCLUDE_ERROR;
use super::cursor::{AfterFailure, Position, TaskPosition};
use super::facts::are_gathered;
use super::hosts::{Hosts, ItemResults};
use super::report::take_warnings;
use super::state::FatalError;
use super::variables::HostVariables;
use super::{
    ControllerRequest, EndReason, HostState, Permit, Report, Segment, SegmentEnd, Status,
    TaskChanges, Wait,
};
use crate::model::Vars;
use crate::template::{EvalError, Random, Scope, TaskContext, is_truthy};
use crate::words::RAW;
use crate::{Dialect, Task};
use mesoform_modules::text_of;
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Runs the tasks of a segment until one must wait for other hosts or for the operator's machine,
/// or until the play ends for the segment's host.
pub fn interpret(
    segment: Segment,
    hosts: &dyn Hosts,
    report: &mut dyn FnMut(Report),
) -> SegmentEnd {
    let mut interpreter = Interpreter { segment, hosts, report, item_results: None };
    let reason = interpreter.run();
    interpreter.store_early_results();
    SegmentEnd { state: interpreter.segment.state, reason }
}

pub(super) struct Interpreter<'a> {
    pub segment: Segment,
    pub hosts: &'a dyn Hosts,
    pub report: &'a mut dyn FnMut(Report),
    /// The results of the loop items that were sent early.
    pub item_results: Option<ItemResults<'a>>,
}

/// Why the segment ends before or within a task.
pub(super) enum Stop {
    /// The task needs the operator's machine to answer this request.
    Ask(Box<ControllerRequest>),
    Wait(Wait),
    EndPlay,
    Unreachable,
}

/// Turns an unanswered request into [`Stop::Ask`], which ends the segment. Passes all other results through.
pub(super) fn stop_if_unanswered<T>(
    found: Result<T, EvalError>,
) -> Result<Result<T, EvalError>, Stop> {
    match found {
        Err(EvalError::Unanswered(request)) => Err(Stop::Ask(request)),
        other => Ok(other),
    }
}

impl Interpreter<'_> {
    fn run(&mut self) -> EndReason {
        let program = Arc::clone(&self.segment.program);
        loop {
            let state = &mut self.segment.state;
            // The positions of included tasks depend on the files that the other hosts include.
            if self.segment.common.is_stepwise
                && !state.cursor.is_forcing_handlers
                && let Some(position) = state.cursor.before_unranked_files()
            {
                return EndReason::Wait { position, wait: Wait::Others };
            }
            let Some(at) = state.cursor.current_task(&program, &state.notified) else {
                if !state.cursor.is_failed {
                    return EndReason::Done;
                }
                // With `force_handlers`, a host that has failed runs its notified handlers, but only once.
                let forces_handlers = self.segment.common.force_handlers;
                if forces_handlers
                    && self.mark_notified_handlers()
                    && self.segment.state.cursor.force_handlers()
                {
                    continue;
                }
                return EndReason::Failed;
            };
            let Some(task) = program.tasks.get(at.task).cloned() else { return EndReason::Done };
            if self.has_run_role(&task) || self.has_gathered_facts(&task) {
                self.segment.state.cursor.advance();
                continue;
            }
            match self.run_task(&task, &at) {
                Ok(()) => {}
                Err(Stop::Ask(request)) => {
                    return EndReason::Ask { position: at.position, request };
                }
                Err(Stop::Wait(wait)) => return EndReason::Wait { position: at.position, wait },
                Err(Stop::EndPlay) => return EndReason::EndPlay,
                Err(Stop::Unreachable) => return EndReason::Unreachable,
            }
        }
    }

    /// Whether the task belongs to a role that runs only once, and the host has already run a role
    /// with the same `identity` (path, parameters and keywords).
    fn has_run_role(&self, task: &Task) -> bool {
        let Segment { program, state, .. } = &self.segment;
        let Some(id) = task.role else { return false };
        let Some(role) = program.roles.get(id).filter(|role| !role.may_repeat) else {
            return false;
        };
        let position = state.cursor.position_of_role(role);
        let is_equal = |(other, other_position): &(usize, Option<Position>)| match *other == id {
            // The items of a loop share the roles that they include.
            true => {
                program.dialect == Dialect::Modern
                    && other_position.is_some()
                    && *other_position != position
            }
            false => program.roles.get(*other).is_some_and(|it| it.identity == role.identity),
        };
        // Handlers run whenever they are notified.
        !state.cursor.is_in_handlers() && state.roles.iter().any(is_equal)
    }

    /// Whether the task gathers facts that the host has from an earlier play or from the cache.
    fn has_gathered_facts(&self, task: &Task) -> bool {
        let Segment { program, state, .. } = &self.segment;
        program.gathers_facts_once
            && task.is_implicit
            && task.gathers_facts()
            && are_gathered(&state.facts)
    }

    fn run_task(&mut self, task: &Task, at: &TaskPosition) -> Result<(), Stop> {
        let scope = self.scope(task, at);
        // The module's name can be a template. If it renders to an invalid name, the task fails
        // later, unless `when` skips the task.
        let named =
            stop_if_unanswered(self.with_named_module(task, at, &scope))?.unwrap_or_default();
        let task = named.as_ref().unwrap_or(task);
        let controlled = stop_if_unanswered(task.with_loop_control(&scope))?.unwrap_or_default();
        let task = controlled.as_ref().unwrap_or(task);
        // A task that resumes after a request does not wait for other hosts again.
        let has_started = self.segment.state.progress.started_task.as_ref() == Some(&at.position);
        if !has_started {
            self.check_wait(task, at, &scope)?;
        }
        if task.action.name() == "meta" {
            return self.run_meta(task, at, &scope);
        }
        if !has_started {
            self.report_begin(task, at, &scope)?;
            let state = &mut self.segment.state;
            state.progress = Default::default();
            state.progress.started_task = Some(at.position.clone());
            state.changes = TaskChanges::default();
        }
        let task_result = self.run_items(task, at, &scope)?;
        self.finish_task(task, at, &scope, task_result)
    }

    /// Ends the segment if the task must wait for other hosts.
    fn check_wait(
        &mut self,
        task: &Task,
        at: &TaskPosition,
        scope: &Arc<Scope>,
    ) -> Result<(), Stop> {
        let name = task.action.name();
        let concerns_only_this_host = name == "meta" && !super::meta::applies_to_all_hosts(task);
        // A failed host runs its handlers (`force_handlers`) without waiting for other hosts.
        if concerns_only_this_host || self.segment.state.cursor.is_forcing_handlers {
            return Ok(());
        }
        let has_used_permit = match &self.segment.permit {
            Permit::Only(position) if *position == at.position => return Ok(()),
            Permit::Only(_) => true,
            Permit::UntilBarrier => false,
        };
        // As in Ansible, one host runs these actions for all hosts.
        let is_once = matches!(name, "add_host" | "meta" | "pause")
            || stop_if_unanswered(task.flag(scope, "run_once"))?.unwrap_or(false);
        let throttle = stop_if_unanswered(task.text_keyword(scope, "throttle"))?.ok().flatten();
        let throttle: usize = throttle.and_then(|limit| limit.trim().parse().ok()).unwrap_or(0);
        let must_wait = has_used_permit || self.segment.common.is_stepwise;
        match (is_once, throttle) {
            (true, _) => Err(Stop::Wait(Wait::Once)),
            (false, limit @ 1..) => Err(Stop::Wait(Wait::Throttle(limit))),
            (false, 0) if must_wait => Err(Stop::Wait(Wait::Others)),
            (false, 0) => Ok(()),
        }
    }

    pub(super) fn report_begin(
        &mut self,
        task: &Task,
        at: &TaskPosition,
        scope: &Arc<Scope>,
    ) -> Result<(), Stop> {
        if !task.is_visible() {
            return Ok(());
        }
        // As in Ansible, a name that cannot be rendered is shown unrendered.
        let title = stop_if_unanswered(scope.render(&json!(task.title())))?;
        let title = title.map_or_else(|_| task.title().to_owned(), |title| text_of(&title));
        let role = task.role.and_then(|role| self.segment.program.roles.get(role));
        // As in Ansible, the title of `include_role` does not name the role that it is in.
        let role = role.filter(|_| task.action.name() != "include_role");
        let title = role.map_or_else(|| title.clone(), |role| format!("{} : {title}", role.name));
        let (position, path) = (at.position.clone(), task.location.to_string());
        let is_handler = self.segment.state.cursor.is_in_handlers();
        (self.report)(Report::Begin { position, title, is_handler, path });
        Ok(())
    }

    /// The variables of a task.
    pub(super) fn scope(&self, task: &Task, at: &TaskPosition) -> Arc<Scope> {
        self.scope_with(&self.segment.state, &at.params, task, at)
    }

    /// Like [`Self::scope`], but for the given host state. `params` are the variables of the enclosing includes.
    pub(super) fn scope_with(
        &self,
        state: &HostState,
        params: &[Vars],
        task: &Task,
        at: &TaskPosition,
    ) -> Arc<Scope> {
        let Segment { program, common, inventory, answers, .. } = &self.segment;
        let host = HostVariables { state, common, inventory };
        let context = TaskContext {
            dialect: program.dialect,
            answers: Arc::clone(answers),
            task: at.task,
            random: Arc::new(Random::new(format!("{} {:?}", common.seed, at.position))),
            own_vars: Arc::new(host.of_host()),
            allows_any_condition: common.allows_any_condition,
            can_ask_python: true,
            replaced_plugins: Arc::clone(&program.replaced_plugins),
            lookup_counts: None,
            early: None,
        };
        Scope::new(host.of_task(task, params, program), context)
    }

    /// Stores and reports the result of a task, and moves to the next one.
    pub(super) fn finish_task(
        &mut self,
        task: &Task,
        at: &TaskPosition,
        scope: &Arc<Scope>,
        task_result: TaskResult,
    ) -> Result<(), Stop> {
        let TaskResult { mut status, mut result, has_items, is_shown } = task_result;
        let is_ignored = match status {
            Status::Failed => self.is_ignored(task, scope, &result, "failed", "ignore_errors"),
            Status::Unreachable => {
                self.is_ignored(task, scope, &result, "unreachable", "ignore_unreachable")
            }
            _ => false,
        };
        if matches!(status, Status::Failed | Status::Unreachable) {
            self.segment.state.undo_variables();
        }
        if let Some(name) = &task.register {
            let set = Map::from_iter([(name.clone(), Value::Object(result.clone()))]);
            self.segment.state.apply(TaskChanges { set, ..TaskChanges::default() });
        }
        if status == Status::Changed
            && let Err(cause) = self.notify(task, scope, &result)
        {
            result.insert("msg".into(), cause.into());
            status = Status::Failed;
        }
        let is_failed = status == Status::Failed && !is_ignored;
        let is_unreachable = status == Status::Unreachable && !is_ignored;
        let mut items = 0..self.segment.state.progress.keywords.len().max(1);
        let is_fatal = (is_failed || is_unreachable)
            && items.any(|item| self.was_keyword_true(task, scope, item, "any_errors_fatal"));
        let program = Arc::clone(&self.segment.program);
        let template_warnings = self.segment.answers.take_warnings();
        self.segment.answers.end_task();
        let state = &mut self.segment.state;
        if !matches!(status, Status::Skipped | Status::Unreachable)
            && let Some(id) = task.role
        {
            // Only the first run matters, and a role can run very often.
            let has_run = state.roles.iter().any(|(role, at)| *role == id && at.is_some());
            let role = program.roles.get(id).filter(|_| !has_run);
            state.roles.extend(role.map(|role| (id, state.cursor.position_of_role(role))));
        }
        let included = std::mem::take(&mut state.progress.included);
        if let Some(handler) = state.cursor.handler().filter(|_| at.is_handler) {
            state.notified.remove(&handler);
        }
        self.report_pending_handlers(BTreeSet::new());
        let state = &mut self.segment.state;
        state.progress = Default::default();
        if is_fatal && state.fatal_error.is_none() {
            let rescued_by = state.cursor.rescuing_block(&program);
            state.fatal_error = Some(FatalError { position: at.position.clone(), rescued_by });
        }
        let mut is_rescued = false;
        if is_failed {
            let failed = json!({ "name": task.name.as_deref().unwrap_or_default(), "action": task.action.name(), "args": task.args });
            let set = Map::from_iter([
                ("ansible_failed_task".to_owned(), failed),
                ("ansible_failed_result".to_owned(), Value::Object(result.clone())),
            ]);
            is_rescued = state.cursor.fail(&program) == AfterFailure::Rescued;
            state.changes.has_failed = true;
            if is_rescued {
                state.apply(TaskChanges { set, ..TaskChanges::default() });
            }
        } else if !included.is_empty() {
            state.cursor.include(included);
        } else {
            state.cursor.advance();
        }
        if task.is_visible() || is_failed || is_unreachable {
            let position = at.position.clone();
            let is_ignored_failure = is_ignored && status == Status::Failed;
            let warning = self.warning_about_failure(task, &result).filter(|_| is_ignored_failure);
            let mut result = self.visible_result(task, scope, result);
            for text in
                take_warnings(&mut result).into_iter().chain(warning).chain(template_warnings)
            {
                (self.report)(Report::Warning { position: position.clone(), text });
            }
            (self.report)(Report::End {
                position,
                status,
                result,
                is_ignored,
                is_rescued,
                has_items,
                is_shown,
            });
        }
        if is_unreachable { Err(Stop::Unreachable) } else { Ok(()) }
    }

    /// Whether `keyword` lets the host continue after a failure. A loop's failure is ignored only
    /// if the failure of every failed item is ignored. `failure` is the result field to check:
    /// `failed` or `unreachable`.
    fn is_ignored(
        &self,
        task: &Task,
        scope: &Arc<Scope>,
        result: &Map<String, Value>,
        failure: &str,
        keyword: &str,
    ) -> bool {
        let is_include = matches!(task.action.name(), "include_role" | "include_tasks");
        let has_items = task.loop_spec.is_some() && self.segment.state.progress.items.is_some();
        let results = result.get("results").and_then(Value::as_array).filter(|_| has_items);
        let Some(results) = results else {
            let is_fatal = is_include && result.contains_key(INCLUDE_ERROR);
            return !is_fatal && self.was_keyword_true(task, scope, 0, keyword);
        };
        let has_failed = |result: &Value| result.get(failure).is_some_and(is_truthy);
        let mut failed = results.iter().enumerate().filter(|(_, result)| has_failed(result));
        failed.all(|(item, result)| {
            let is_fatal = is_include && result.get(INCLUDE_ERROR).is_some();
            !is_fatal && self.was_keyword_true(task, scope, item, keyword)
        })
    }

    /// Whether the keyword `name` was true for a loop item, or for the task if it has no loop. Uses
    /// the value that was saved before the module ran.
    fn was_keyword_true(&self, task: &Task, scope: &Arc<Scope>, item: usize, name: &str) -> bool {
        match self.segment.state.progress.keywords.get(item) {
            Some(keywords) => keywords.contains(name),
            // `meta` tasks run no module.
            None => task.flag(scope, name).unwrap_or(false),
        }
    }

    /// The result for the report. Hides it for `no_log`, and omits gathered facts without `-v`.
    pub(super) fn visible_result(
        &self,
        task: &Task,
        scope: &Arc<Scope>,
        mut result: Map<String, Value>,
    ) -> Map<String, Value> {
        let items = result.get("results").and_then(Value::as_array).into_iter().flatten();
        let mut marks = items.map(|item| &item[NO_LOG]).chain(result.get(NO_LOG));
        if has_no_log(task, scope) || marks.any(|mark| mark == true) {
            let censored = "the output has been hidden due to the fact that 'no_log: true' was specified for this result";
            let mut hidden = Map::from_iter([("censored".to_owned(), json!(censored))]);
            hidden.extend(result.remove_entry("changed"));
            return hidden;
        }
        if matches!(task.action.name(), "gather_facts" | "setup") {
            if self.segment.common.verbosity == 0 && task.is_implicit {
                result.remove("ansible_facts");
            }
            result.insert("_ansible_verbose_override".into(), true.into());
        }
        result
    }
}

/// The field with which an action hides its own result.
pub(super) const NO_LOG: &str = "_ansible_no_log";

/// Whether `no_log` hides the results. True if its template cannot be rendered.
pub(super) fn has_no_log(task: &Task, scope: &Arc<Scope>) -> bool {
    task.flag(scope, "no_log").unwrap_or(true)
}

/// The result of a task, before handlers and blocks are updated.
pub(super) struct TaskResult {
    pub status: Status,
    pub result: Map<String, Value>,
    pub has_items: bool,
    /// The result is always printed, as for `debug`.
    pub is_shown: bool,
}

/// The argument of `meta`.
pub(super) fn meta_action(task: &Task) -> String {
    task.args.get(RAW).map(text_of).unwrap_or_default().trim().to_owned()
}
