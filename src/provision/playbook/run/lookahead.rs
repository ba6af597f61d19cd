//! Renders the next items of a loop before the current one has run, and sends their calls in one request.
//!
//! The items then pass through `run_item` as usual, which takes each result as it arrives. An item that cannot be rendered
//! early ends the request, and makes its own call when its turn has come.

use super::cursor::TaskPosition;
use super::hosts::ItemCall;
use super::interpreter::{Interpreter, Stop};
use super::loops::loop_vars;
use super::task::{render_keywords, restart_random_at, skipped_by};
use super::{Answer, ControllerRequest, Target, Unreachable};
use crate::model::ACTIONS;
use crate::template::{EarlyRendering, EvalError, Scope, TaskContext};
use crate::{Action, Loop, Task};
use mesoform_modules::text_of;
use serde_json::{Map, Value};
use std::collections::VecDeque;
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

/// Maximum number of items in one request.
const MAX_ITEMS: usize = 256;
/// The lowest limit for the items of a request, after the host has ended an earlier one before its last item.
const MIN_ITEMS: usize = 8;
/// Maximum size of the calls in one request, in bytes.
const MAX_SIZE: usize = 1024 * 1024;

/// Built-in modules whose results can have facts, which later items may see.
pub const MODULES_WITH_FACTS: &[&str] = &[
    "async_status",
    "docker",
    "gather_facts",
    "getent",
    "hostname",
    "package_facts",
    "service_facts",
    "setup",
];

type Fields = Map<String, Value>;

/// The items of the current loop that were rendered early.
#[derive(Debug, Clone, Default)]
pub struct Lookahead {
    /// Whether the items of the loop can be rendered early. `None` before the first one.
    is_allowed: Option<bool>,
    /// A request that is incomplete, since the operator's machine must read a file first.
    draft: Option<Draft>,
    /// The items of the last request that `run_item` has not taken yet, beginning with the current one.
    items: VecDeque<EarlyItem>,
    /// Their results, if the segment has ended in the meantime.
    received: VecDeque<Result<Fields, Unreachable>>,
    /// The number of items that were taken from the last request.
    taken: Option<usize>,
}

#[derive(Debug, Clone)]
enum EarlyItem {
    Called,
    /// This part of `when` is false.
    Skipped(Value),
}

/// What an item that was rendered early has led to.
pub(super) enum EarlyResult {
    /// The result of the module, before `changed_when` and `failed_when`.
    Raw(Fields),
    Skipped(Fields),
}

/// A request, while its items are being rendered.
#[derive(Debug, Clone)]
struct Draft {
    started: Instant,
    items: VecDeque<EarlyItem>,
    calls: Vec<ItemCall>,
    /// The target of all calls.
    target: Option<Target>,
    size: usize,
    /// The file that the next item has asked for.
    requested_file: Option<ControllerRequest>,
}

enum Rendered {
    Call(Target, Box<ItemCall>),
    Skipped(Value),
    NeedsFile(Box<ControllerRequest>),
    /// The item makes its own call, and reports its own errors.
    Postponed,
}

impl Draft {
    fn new() -> Self {
        let (items, calls, target, size, requested_file) = Default::default();
        Self { started: Instant::now(), items, calls, target, size, requested_file }
    }

    /// Returns false if the call does not fit into the request.
    fn add_call(&mut self, target: Target, call: ItemCall) -> bool {
        let size = serde_json::to_vec(&call).map_or(usize::MAX, |json| json.len());
        if size > MAX_SIZE - self.size || self.target.as_ref().is_some_and(|own| *own != target) {
            return false;
        }
        self.size += size;
        self.target = Some(target);
        self.calls.push(call);
        self.items.push_back(EarlyItem::Called);
        true
    }

    /// Whether the calls may create or change a file that was read for a later item. The host can be the operator's
    /// machine, or share a folder with it.
    fn may_write(&self, file: Option<Answer>) -> bool {
        let Some(Answer::Files { path, .. }) = file else { return true };
        let Ok(path) = std::path::absolute(path) else { return true };
        let mut destinations = self.calls.iter().map(|item| item.call.arguments.get("dest"));
        destinations.any(|dest| {
            let Some(dest) = dest.map(text_of) else { return true };
            !dest.starts_with('/') || path.starts_with(&dest) || Path::new(&dest).starts_with(&path)
        })
    }
}

impl Interpreter<'_> {
    /// Sends the calls of the current item and the next ones, unless the last request still has items.
    pub(super) fn send_items_early(
        &mut self,
        task: &Task,
        at: &TaskPosition,
        loop_spec: &Loop,
        items: &[Value],
        scope: &Arc<Scope>,
    ) -> Result<(), Stop> {
        let time_limit = self.hosts.lookahead_time();
        let progress = &mut self.segment.state.progress;
        let has_packages = progress.packages.as_ref().is_some_and(|results| !results.is_empty());
        let (first, lookahead) = (progress.results.len(), &mut progress.lookahead);
        if time_limit.is_zero()
            || self.segment.common.is_local
            || has_packages
            || progress.raw.is_some()
            || !lookahead.items.is_empty()
            || !*lookahead.is_allowed.get_or_insert_with(|| is_allowed(task, loop_spec, scope))
        {
            return Ok(());
        }
        // A host ends a request after a slow item. Do not render and send many items again for each of these.
        let count =
            lookahead.taken.map_or(MAX_ITEMS, |taken| (2 * taken).clamp(MIN_ITEMS, MAX_ITEMS));
        let mut draft = lookahead.draft.take().unwrap_or_else(Draft::new);
        let answers = Arc::clone(&self.segment.answers);
        if let Some(request) = draft.requested_file.take()
            && draft.may_write(answers.get(&request))
        {
            answers.forget(&request);
            self.send(draft);
            return Ok(());
        }
        answers.begin_item();
        let early = Arc::new(EarlyRendering::new(task.register.clone()));
        let random = Arc::new(scope.context.random.with_same_seed());
        let context =
            TaskContext { early: Some(Arc::clone(&early)), random, ..scope.context.clone() };
        let scope = Scope::new(scope.layers.clone(), context);
        for (index, item) in
            items.iter().enumerate().take(first + count).skip(first + draft.items.len())
        {
            let scope = scope.with(loop_vars(loop_spec, items, index, item));
            let rendered = self.render_early(task, at, &scope, index);
            if early.is_dependent() {
                self.segment.state.progress.lookahead.is_allowed = Some(false);
                break;
            }
            let is_added = match rendered {
                Rendered::Call(target, call) => draft.add_call(target, *call),
                Rendered::Skipped(condition) => {
                    draft.items.push_back(EarlyItem::Skipped(condition));
                    true
                }
                Rendered::NeedsFile(request) if !draft.items.is_empty() => {
                    draft.requested_file = Some((*request).clone());
                    self.segment.state.progress.lookahead.draft = Some(draft);
                    return Err(Stop::Ask(request));
                }
                Rendered::NeedsFile(_) | Rendered::Postponed => false,
            };
            if !is_added || draft.started.elapsed() > time_limit {
                break;
            }
        }
        self.send(draft);
        Ok(())
    }

    /// Renders an item in the same order as `run_item`, so that it gets the same random numbers.
    fn render_early(
        &self,
        task: &Task,
        at: &TaskPosition,
        scope: &Arc<Scope>,
        index: usize,
    ) -> Rendered {
        if render_keywords(task, scope).is_err() {
            return Rendered::Postponed;
        }
        let attempts = 0;
        restart_random_at(scope, index, attempts);
        let rendered = match scope.first_false_condition(&Value::Array(task.when.clone())) {
            Ok(Some(condition)) => return Rendered::Skipped(condition),
            Ok(None) => self.remote_call(task, at, scope),
            Err(error) => Err(error),
        };
        // These modules only write their `dest`, so it is known which files they can change.
        let can_read_early = matches!(task.action.name(), "copy" | "template");
        match rendered {
            Ok(Some((target, item))) if is_self_contained(&item) => {
                Rendered::Call(target, Box::new(item))
            }
            Err(EvalError::Unanswered(request))
                if can_read_early && matches!(*request, ControllerRequest::File { .. }) =>
            {
                Rendered::NeedsFile(request)
            }
            _ => Rendered::Postponed,
        }
    }

    fn send(&mut self, draft: Draft) {
        let Draft { items, calls, target, .. } = draft;
        let lookahead = &mut self.segment.state.progress.lookahead;
        if !items.is_empty() {
            (lookahead.items, lookahead.taken) = (items, Some(0));
        }
        let (hosts, predicts) = (self.hosts, self.segment.common.check);
        self.item_results = target.map(|target| hosts.run_items(&target, calls, predicts));
    }

    /// Waits for the result of the current item. `None`: it was not rendered early, or the host has not begun it.
    pub(super) fn early_result(&mut self) -> Result<Option<EarlyResult>, EvalError> {
        let lookahead = &mut self.segment.state.progress.lookahead;
        let result = match lookahead.items.pop_front() {
            None => return Ok(None),
            Some(EarlyItem::Skipped(condition)) => {
                Some(Ok(EarlyResult::Skipped(skipped_by(condition))))
            }
            Some(EarlyItem::Called) => {
                let result = lookahead.received.pop_front();
                let result = result.or_else(|| self.item_results.as_mut()?.next());
                result
                    .map(|result| result.map(|raw| EarlyResult::Raw(without_internal_fields(raw))))
            }
        };
        match result {
            Some(Ok(_)) => lookahead.taken = lookahead.taken.map(|taken| taken + 1),
            _ => lookahead.items.clear(),
        }
        if lookahead.items.is_empty() {
            self.item_results = None;
        }
        Ok(result.transpose()?)
    }

    /// Receives the remaining results at the end of a segment, since other hosts may need the connection. This happens only
    /// if a condition such as `changed_when` makes a request that its text does not show.
    pub(super) fn store_early_results(&mut self) {
        let Some(results) = self.item_results.take() else { return };
        let lookahead = &mut self.segment.state.progress.lookahead;
        lookahead.received.extend(results);
        lookahead.is_allowed = Some(false);
    }
}

/// Whether the module and the keywords of a task let an item begin before the operator's machine has seen the last result.
fn is_allowed(task: &Task, loop_spec: &Loop, scope: &Scope) -> bool {
    let Action::Module(name) = &task.action else { return false };
    let control = &loop_spec.control;
    let waiting = [&task.until, &task.retries, &task.delay, &control.pause, &control.break_when];
    let conditions = [&task.changed_when, &task.failed_when];
    mesoform_modules::find(name).is_some()
        && name != "synchronize"
        && !ACTIONS.contains(&name.as_str())
        && !MODULES_WITH_FACTS.contains(&name.as_str())
        && waiting.iter().all(|keyword| keyword.is_none())
        && !conditions.into_iter().flatten().any(|condition| scope.may_make_requests(condition))
}

/// Whether the host needs nothing else from the operator's machine for the call, and ends it before the next one.
fn is_self_contained(ItemCall { call, .. }: &ItemCall) -> bool {
    call.python.is_none()
        && !call.is_async
        && call.attachments.iter().all(|file| file.streamed.is_none())
}

/// Only the operator's machine may set fields with the prefix `_ansible_`.
fn without_internal_fields(mut result: Fields) -> Fields {
    super::secrets::take(&mut result);
    result.retain(|name, _| !name.starts_with("_ansible_"));
    result
}
