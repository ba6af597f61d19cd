use crate::host::{HostReader, HostWriter};
use crate::modules::Module;
use crate::predicted_accounts::PredictedAccounts;
use crate::{Action, CloudInitError, Document, FileAction, Record, Result};
use mesoform_plan::{Event, Failure, Outcome};
use std::collections::BTreeSet;

/// Options for applying a document.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ApplyOptions {
    /// Only report the changes, as far as they are known in advance.
    pub check: bool,
    /// Include diffs of files.
    pub diff: bool,
}

/// The host to which a document is applied, and the receiver of the events.
pub struct ApplyContext<'a> {
    pub reader: &'a dyn HostReader,
    pub writer: &'a mut dyn HostWriter,
    pub options: ApplyOptions,
    pub report: &'a mut dyn FnMut(Event),
}

/// Applies all modules that the host's [`Record`] does not list as completed. As in cloud-init, a
/// failed module does not stop the others. The next call retries it. If a module failed, the host
/// is neither switched off nor restarted.
pub fn apply(document: &Document, mut context: ApplyContext<'_>) -> Outcome {
    for warning in &document.warnings {
        note(&mut context, warning.clone());
    }
    let mut record = match Record::of(context.reader, &document.id) {
        Ok(record) => record,
        Err(error) => return Outcome::Failed { changed: 0, step: None, failure: error.failure() },
    };
    // Later boots run the `bootcmd` of the previous document until the record is replaced. So the
    // record is saved even if this document changes nothing or fails.
    let is_record_unsaved = record.is_new() && !context.options.check;
    let mut progress = Progress {
        changed: 0,
        failures: Vec::new(),
        is_record_unsaved,
        lists_updated_by: None,
        predicted_accounts: PredictedAccounts::default(),
    };
    for (module_index, module) in document.modules().iter().enumerate() {
        if record.is_done(module.name()) {
            continue;
        }
        if module.needs_success() && !progress.failures.is_empty() {
            note(&mut context, format!("{} is skipped because of earlier errors", module.name()));
            continue;
        }
        match progress.apply_module(module_index, module.as_ref(), &mut context, &mut record) {
            Ok(()) => {}
            Err(error) => progress.add_failure(module.as_ref(), &error),
        }
    }
    let result = match progress.is_record_unsaved {
        true => progress.save(&mut context, &record),
        false => context.writer.flush(),
    };
    if let Err(error) = result {
        progress.failures.push(error.failure());
    }
    progress.outcome()
}

struct Progress {
    changed: usize,
    failures: Vec<Failure>,
    /// Whether the record has unsaved changes. It is saved right after actions that must not be repeated. Other actions
    /// are idempotent, so for them the record is saved once at the end.
    is_record_unsaved: bool,
    /// The module that has updated the package lists from the present sources. Later modules do not repeat this.
    lists_updated_by: Option<usize>,
    /// Only used in a dry run.
    predicted_accounts: PredictedAccounts,
}

impl Progress {
    fn apply_module(
        &mut self,
        module_index: usize,
        module: &dyn Module,
        context: &mut ApplyContext<'_>,
        record: &mut Record,
    ) -> Result<()> {
        let changes_host = !context.options.check;
        if module.changes_package_sources() {
            self.lists_updated_by = None;
        }
        // Save the record before the host is switched off or restarted.
        if module.ends_run() && changes_host {
            record.mark_done(module.name());
            save(context, record)?;
        }
        let result = module
            .actions(context.reader)
            .and_then(|mut actions| {
                if module.ends_with_user_commands() && record.was_done_earlier(module.name()) {
                    actions.pop();
                    note(
                        context,
                        format!(
                            "{} has run for this document before, and is skipped",
                            module.name()
                        ),
                    );
                }
                self.apply_actions(module_index, &actions, context, record)
            })
            .and_then(|needs_save| {
                Ok(self.apply_deferred_steps(module_index, module, context, record)? || needs_save)
            });
        match result {
            Err(error) if module.ends_run() && changes_host => {
                record.mark_undone(module.name());
                save(context, record)?;
                Err(error)
            }
            Ok(needs_save) if !module.ends_run() && changes_host => {
                record.mark_done(module.name());
                self.is_record_unsaved = true;
                if needs_save { self.save(context, record) } else { Ok(()) }
            }
            other => other.map(drop),
        }
    }

    /// Applies the steps of a module. Steps for different resources are independent. The first
    /// error is the error of the module. Returns whether the record must be saved at once.
    fn apply_deferred_steps(
        &mut self,
        module_index: usize,
        module: &dyn Module,
        context: &mut ApplyContext<'_>,
        record: &mut Record,
    ) -> Result<bool> {
        let (mut needs_save, mut first_error, mut failed_resources) =
            (false, None, BTreeSet::new());
        for step in module.deferred_steps() {
            if failed_resources.contains(step.resource_name()) {
                continue;
            }
            let actions = step.actions(context.reader, context.options.check);
            match actions
                .and_then(|actions| self.apply_actions(module_index, &actions, context, record))
            {
                Ok(step_needs_save) => needs_save |= step_needs_save,
                Err(error) => {
                    failed_resources.insert(step.resource_name());
                    first_error = first_error.or(Some(error));
                }
            }
        }
        first_error.map_or(Ok(needs_save), Err)
    }

    /// Returns whether the record must be saved at once, since an action that must not be repeated
    /// has run (or would run).
    fn apply_actions(
        &mut self,
        module_index: usize,
        actions: &[Action],
        context: &mut ApplyContext<'_>,
        record: &mut Record,
    ) -> Result<bool> {
        let (mut has_changed, mut first_error) = (false, None);
        for action in actions {
            let is_unneeded = action.runs_only_after_changes() && !has_changed;
            let is_stopped = first_error.is_some() && !action.continues_on_error();
            if is_unneeded || is_stopped {
                continue;
            }
            match self.apply_action(module_index, action, context, record) {
                Ok(changed) => has_changed |= changed,
                Err(error) if action.continues_on_error() => {
                    first_error = first_error.or(Some(error))
                }
                Err(error) => return Err(error),
            }
        }
        first_error.map_or(Ok(has_changed && actions.iter().any(Action::runs_once)), Err)
    }

    /// Same as [`save`], and also clears `is_record_unsaved`.
    fn save(&mut self, context: &mut ApplyContext<'_>, record: &Record) -> Result<()> {
        self.is_record_unsaved = false;
        save(context, record)
    }

    /// Returns whether the host was (or would be) changed.
    fn apply_action(
        &mut self,
        module_index: usize,
        action: &Action,
        context: &mut ApplyContext<'_>,
        record: &mut Record,
    ) -> Result<bool> {
        if let Action::Note(text) = action {
            note(context, text.clone());
        }
        // A dry run does not report these files, and without root it cannot read them.
        if context.options.check && matches!(action, Action::StateFile(_)) {
            return Ok(false);
        }
        if action.updates_package_lists()
            && self.lists_updated_by.is_some_and(|index| index < module_index)
        {
            return Ok(false);
        }
        let Some(mut change) = action.change(context.reader, record)? else { return Ok(false) };
        change.step = module_index;
        if action.is_reported() && !context.options.check {
            (context.report)(Event::ChangeStarted { change: change.without_diff() });
        }
        if context.options.check {
            if let Some(warning) = self.predicted_accounts.check_owner(context.reader, action)? {
                note(context, warning);
            }
            self.predicted_accounts.record(action);
        } else {
            match (context.writer.perform(context.reader, action), action) {
                (Ok(()), _) => {}
                (Err(error), Action::Run(command)) if command.may_fail => {
                    note(context, error.to_string());
                }
                (Err(error), _) => return Err(error),
            }
        }
        if action.updates_package_lists() {
            self.lists_updated_by = Some(module_index);
        }
        if let Action::File(file) = action
            && let Some(id) = &file.append_id
        {
            record.mark_appended(id);
            // Save the record before later actions can fail, so that the content is not appended
            // again.
            if !context.options.check {
                self.save(context, record)?;
            }
        }
        if action.is_reported() {
            self.changed += 1;
            let change = if context.options.diff { change } else { change.without_diff() };
            (context.report)(Event::ChangeDone { change });
        }
        Ok(true)
    }

    fn add_failure(&mut self, module: &dyn Module, error: &CloudInitError) {
        let mut failure = error.failure();
        failure.place = format!("{}: {}", module.name(), failure.place);
        self.failures.push(failure);
    }

    /// The result of the run. If there are failures, reports the first and lists the rest as its
    /// details.
    fn outcome(self) -> Outcome {
        let changed = self.changed;
        let mut failures = self.failures.into_iter();
        match failures.next() {
            None => Outcome::Done { changed },
            Some(mut failure) => {
                failure.lines.extend(failures.map(|other| other.to_string()));
                Outcome::Failed { changed, step: None, failure }
            }
        }
    }
}

/// Writes and flushes the record. Flushes the changed files first, so that the record never lists
/// changes that a crash has lost.
fn save(context: &mut ApplyContext<'_>, record: &Record) -> Result<()> {
    context.writer.flush()?;
    write_record(context, record)?;
    context.writer.flush()
}

fn write_record(context: &mut ApplyContext<'_>, record: &Record) -> Result<()> {
    let text = serde_json::to_string(record)
        .map_err(|error| CloudInitError::io("writing", Record::path())(error.into()))?;
    let file = FileAction { mode: 0o600, ..FileAction::new(Record::path(), format!("{text}\n")) };
    context.writer.perform(context.reader, &Action::File(file))
}

fn note(context: &mut ApplyContext<'_>, text: String) {
    (context.report)(Event::Note { text });
}
