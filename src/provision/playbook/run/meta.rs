//! `meta` tasks.

use super::cursor::TaskPosition;
use super::interpreter::{Interpreter, Stop, TaskResult, meta_action, stop_if_unanswered};
use super::task::failed;
use super::{Status, TaskChanges};
use crate::Task;
use crate::template::Scope;
use serde_json::{Map, json};
use std::sync::Arc;

/// Whether the action affects all hosts. As in Ansible, only one host evaluates its condition.
pub(super) fn applies_to_all_hosts(task: &Task) -> bool {
    matches!(
        meta_action(task).as_str(),
        "clear_host_errors" | "end_batch" | "end_play" | "refresh_inventory"
    )
}

impl Interpreter<'_> {
    /// Runs a `meta` task. As in Ansible, the output shows the task's title, but no result.
    pub(super) fn run_meta(
        &mut self,
        task: &Task,
        at: &TaskPosition,
        scope: &Arc<Scope>,
    ) -> Result<(), Stop> {
        let condition_holds = stop_if_unanswered(scope.holds(&json!(task.when)))?;
        let action = meta_action(task);
        // Make this request before reporting the title: the task is evaluated again when the answer
        // arrives, and its title must be reported only once.
        // As in Ansible, `refresh_inventory` ignores `when`.
        if action == "refresh_inventory"
            || (action == "clear_host_errors" && matches!(condition_holds, Ok(true)))
        {
            drop(stop_if_unanswered(self.request_global_action(&action, Map::new()))?);
        }
        if action == "reset_connection" && matches!(condition_holds, Ok(true)) {
            drop(stop_if_unanswered(self.reset_connection(task, scope))?);
        }
        self.report_begin(task, at, scope)?;
        self.segment.answers.end_task();
        let should_run = match condition_holds {
            Ok(holds) => holds,
            // Fail the task instead of skipping it: for `end_host`, for example, the host must not
            // continue if the condition cannot be evaluated.
            Err(error) => {
                let (status, result) = (Status::Failed, failed(error.to_string()));
                let task_result = TaskResult { status, result, has_items: false, is_shown: false };
                return self.finish_task(task, at, scope, task_result);
            }
        };
        if should_run && action == "flush_handlers" {
            self.mark_notified_handlers();
        }
        let state = &mut self.segment.state;
        if applies_to_all_hosts(task) {
            // The other hosts will copy `state.changes`, so clear the previous task's changes.
            state.changes = TaskChanges::default();
        }
        if let Some(handler) = state.cursor.handler().filter(|_| at.is_handler) {
            state.notified.remove(&handler);
        }
        match action.as_str() {
            _ if !should_run => state.cursor.advance(),
            "flush_handlers" => state.cursor.flush_handlers(),
            "end_host" => {
                state.has_left_play = true;
                state.cursor.end();
            }
            "end_play" => {
                state.has_ended_play = true;
                return Err(Stop::EndPlay);
            }
            "end_batch" => return Err(Stop::EndPlay),
            "end_role" => {
                let role = task.role.and_then(|role| self.segment.program.roles.get(role));
                match role {
                    Some(role) => state.cursor.end_role(role),
                    None => state.cursor.advance(),
                }
            }
            "clear_facts" => {
                state.facts = Default::default();
                state.cursor.advance();
            }
            _ => state.cursor.advance(),
        }
        Ok(())
    }
}
