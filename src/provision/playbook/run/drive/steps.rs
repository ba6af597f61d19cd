//! `--step`: asks the operator before each task.

use super::Run;
use crate::run::{HostState, Position};
use crate::{Program, VarsPrompt};
use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

/// The answers of the operator, by task position and index. Hosts can include different files, and then
/// have different tasks at the same position.
#[derive(Debug, Default)]
pub(super) struct ConfirmedTasks(BTreeMap<(Position, usize), bool>);

impl ConfirmedTasks {
    /// Whether the host that waits at `position` should run the task there. Asks the operator once
    /// for all hosts.
    pub fn confirm(
        &mut self,
        run: &Run<'_>,
        program: &Program,
        state: &mut HostState,
        position: &Position,
    ) -> bool {
        // After the operator has answered `continue`, the earlier answers still apply to hosts that
        // reach those tasks later.
        if self.0.is_empty() && !run.asks_before_tasks.load(Ordering::Relaxed) {
            return true;
        }
        let current = state.cursor.current_task(program, &state.notified);
        // The host may have completed the task at `position` already. Do not ask then: the host
        // only advances to the next task, and waits there.
        let Some(current) = current.filter(|current| current.position == *position) else {
            return true;
        };
        let Some(task) = program.tasks.get(current.task) else { return true };
        if !task.is_visible() || task.action.name() == "meta" {
            return true;
        }
        let role = task.role.and_then(|role| program.roles.get(role));
        let role = role.map(|role| format!("{} : ", role.name)).unwrap_or_default();
        let answer = self.0.entry((current.position, current.task));
        *answer.or_insert_with(|| run.confirms(&format!("{role}{}", task.title())))
    }
}

impl Run<'_> {
    /// Whether the operator wants to run a task. With the answer `continue`, there are no more questions.
    fn confirms(&self, title: &str) -> bool {
        if !self.asks_before_tasks.load(Ordering::Relaxed) {
            return true;
        }
        // Same prompt as in Ansible.
        let prompt = format!("Perform task: TASK: {title} (N)o/(y)es/(c)ontinue");
        let answer = self.observer.ask(&VarsPrompt { prompt, ..VarsPrompt::default() });
        match answer.unwrap_or_default().trim().to_lowercase().as_str() {
            "y" | "yes" => true,
            "c" | "continue" => {
                self.asks_before_tasks.store(false, Ordering::Relaxed);
                true
            }
            _ => false,
        }
    }
}
