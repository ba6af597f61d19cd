//! Executes the decisions of the [`BatchScheduler`], which schedules the hosts of a batch.

use super::Run;
use super::additions::{FactsByHost, groups_of};
use super::batch::{BatchHost, HostRunner, STACK_SIZE, Slots};
use super::includes::rank_included_files;
use super::steps::ConfirmedTasks;
use super::variables::{HOSTS_OF_PLAY, group_names, inventory_vars};
use crate::python::SYNCHRONIZE;
use crate::run::facts::{add_facts, fact_vars};
use crate::run::{
    AllHostVars, Answer, BatchScheduler, Controller, ControllerRequest, FatalError, HostAction,
    Permit,
};
use mesoform_inventory::LOCALHOST;
use mesoform_modules::FETCH_MODULE;
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Modules that wait or take long. Delegated calls of these modules from several hosts run
/// concurrently. Other delegated calls run sequentially, since they may change the same file.
const SLOW_MODULES: &[&str] = &[
    FETCH_MODULE,
    SYNCHRONIZE,
    "command",
    "expect",
    "get_url",
    "git",
    "raw",
    "reboot",
    "script",
    "shell",
    "uri",
    "wait_for",
    "wait_for_connection",
];

pub(super) struct BatchRun<'a> {
    run: &'a Run<'a>,
    controller: &'a Controller<'a>,
    pub hosts: Vec<BatchHost>,
    pub facts: FactsByHost,
    pub batch_scheduler: BatchScheduler,
    /// The hosts that had failed when `meta: clear_host_errors` ran. They take part in later plays.
    pub cleared: Option<BTreeSet<usize>>,
    /// Whether tasks have added hosts or groups, which the next tasks must see.
    has_new_groups: bool,
    confirmed_tasks: ConfirmedTasks,
}

impl<'a> BatchRun<'a> {
    pub fn new(
        run: &'a Run<'a>,
        controller: &'a Controller<'a>,
        hosts: Vec<BatchHost>,
        batch_scheduler: BatchScheduler,
    ) -> Self {
        let confirmed_tasks = ConfirmedTasks::default();
        let (cleared, has_new_groups) = (None, false);
        Self {
            run,
            controller,
            hosts,
            facts: FactsByHost::new(),
            batch_scheduler,
            cleared,
            has_new_groups,
            confirmed_tasks,
        }
    }

    /// Runs the hosts until all have ended. An error ends the whole run.
    pub fn run(&mut self, runner: &HostRunner<'_>) -> Result<(), String> {
        loop {
            self.hosts
                .iter()
                .try_for_each(|host| self.run.cache.save(&host.name, &host.state.facts))?;
            let actions = self.batch_scheduler.next_actions();
            if actions.is_empty() {
                return Ok(());
            }
            let runs = self.apply_actions(actions, &runner.slots)?;
            let ended = runner.run(&mut self.hosts, runs);
            for (host, reason) in &ended {
                if let Some(error) = &self.hosts[*host].state.fatal_error {
                    self.batch_scheduler.failed_fatally(error);
                }
                self.batch_scheduler.segment_ended(*host, reason);
            }
            let has_left = |host: &usize| {
                self.batch_scheduler.is_failed(*host) || self.hosts[*host].state.has_left_play
            };
            let left = ended.iter().map(|(host, _)| *host).filter(has_left);
            let left: BTreeSet<String> = left.map(|host| self.hosts[host].name.clone()).collect();
            if !left.is_empty() {
                self.remove_from_play(&left);
            }
        }
    }

    /// Carries out all actions except `Run`. Returns the hosts of the `Run` actions with their
    /// permits, for the caller to run.
    fn apply_actions(
        &mut self,
        actions: Vec<HostAction>,
        slots: &Slots,
    ) -> Result<Vec<(usize, Permit)>, String> {
        let mut delegated = self.run_slow_modules(&actions, slots);
        let running = actions.iter().filter_map(|next| match next {
            HostAction::Run { host, .. } => Some(*host),
            _ => None,
        });
        rank_included_files(&mut self.hosts, running);
        let (mut runs, mut host_vars) = (Vec::new(), None);
        for next in actions {
            match next {
                HostAction::Run { host: number, permit } => {
                    let host = &mut self.hosts[number];
                    if let Permit::Only(position) = &permit
                        && host.common.is_stepwise
                    {
                        host.last_task = (position.clone(), host.state.cursor.clone());
                        let program = self.controller.program();
                        let state = &mut host.state;
                        if !self.confirmed_tasks.confirm(self.run, &program, state, position) {
                            state.skip_task();
                        }
                    }
                    runs.push((number, permit));
                }
                HostAction::FailAll(error) => self.fail_all(&error),
                HostAction::Share { from, to } => {
                    let (program, changes) =
                        (self.controller.program(), self.hosts[from].state.changes.clone());
                    let error = self.hosts[from].state.fatal_error.clone();
                    // As in Ansible, hosts that are not at this task get its variables, too.
                    for (number, host) in self.hosts.iter_mut().enumerate() {
                        if number != from && !to.contains(&number) {
                            host.state.copy_variables(&changes);
                        }
                    }
                    for host in to {
                        self.hosts[host].state.copy_results(&changes, &program);
                        self.hosts[host].state.fatal_error.clone_from(&error);
                        // The task may have changed files of this machine, which the hosts must read again.
                        self.hosts[host].answers.mark_outdated();
                        self.hosts[host].answers.end_task();
                    }
                }
                HostAction::Answer { host } => {
                    match self.hosts[host].request.take() {
                        Some(ControllerRequest::HostVars { host: other }) => {
                            let all = host_vars.get_or_insert_with(|| {
                                Arc::new(self.run.host_vars(&self.hosts, &self.facts))
                            });
                            self.answer_host_vars(host, other, all)?;
                        }
                        Some(request) => self.answer(host, request, delegated.remove(&host))?,
                        None => {}
                    }
                    self.batch_scheduler.answered(host);
                }
            }
        }
        // Publish once after all actions, since each host may have added facts, hosts or groups.
        if !self.facts.is_empty() {
            self.publish_facts();
        }
        if std::mem::take(&mut self.has_new_groups) {
            self.run.accept_inventory(self.hosts.iter().map(|host| &host.name))?;
            self.publish_inventory();
        }
        Ok(runs)
    }

    /// Fails a task with `any_errors_fatal` on all hosts, after it has failed on one of them. As in
    /// Ansible, all hosts continue with the same `rescue` or `always`. Hosts that did not run the
    /// rescued block continue with their next task.
    fn fail_all(&mut self, error: &FatalError) {
        let program = self.controller.program();
        for (number, host) in self.hosts.iter_mut().enumerate() {
            let has_own_fatal_error = host.state.fatal_error.take().is_some();
            if has_own_fatal_error || self.batch_scheduler.is_failed(number) {
                continue;
            }
            let (position, cursor) = &host.last_task;
            let is_affected = match error.rescued_by {
                Some(block) => cursor.is_within(block),
                None => true,
            };
            // If the failed task was the last one, this host has already completed the play. Its
            // cursor is then moved back only to run a `rescue`.
            let has_completed = self.batch_scheduler.has_completed(number);
            let can_rewind = error.rescued_by.is_some() && *position == error.position;
            if is_affected && (!has_completed || can_rewind) {
                host.state.cursor = cursor.clone();
                // The failed task can be a handler that this host did not run. The block of this
                // host's last task has then already ended, so its `rescue` must not run. An empty
                // position means that another host became unreachable between two tasks.
                if !error.position.is_empty() {
                    host.state.cursor.leave_other_blocks(&error.position);
                }
                host.state.cursor.fail(&program);
                host.state.progress = Default::default();
                self.batch_scheduler.cursor_moved(number);
            }
        }
    }

    /// Runs the slow modules that hosts delegate, each in a thread. Returns their answers by host.
    fn run_slow_modules(&self, actions: &[HostAction], slots: &Slots) -> BTreeMap<usize, Answer> {
        let (run, controller) = (self.run, self.controller);
        let (hosts, facts) = (&self.hosts, &self.facts);
        let asking = actions.iter().filter_map(|next| match next {
            HostAction::Answer { host } => Some((*host, hosts[*host].request.as_ref()?)),
            _ => None,
        });
        let is_slow = |request: &ControllerRequest| match request {
            ControllerRequest::RunModule { call, .. } => {
                SLOW_MODULES.contains(&call.module.as_str())
            }
            _ => false,
        };
        std::thread::scope(|scope| {
            let mut threads = Vec::new();
            for (host, request) in asking.filter(|(_, request)| is_slow(request)) {
                let work = move || {
                    slots.run_in_slot(|| run.run_delegated(request, host, hosts, facts, controller))
                };
                let thread = std::thread::Builder::new().stack_size(STACK_SIZE);
                threads.push((host, thread.spawn_scoped(scope, work)));
            }
            let ended = threads.into_iter().map(|(host, thread)| {
                let answer = match thread.map(|thread| thread.join()) {
                    Ok(Ok(answer)) => answer,
                    Ok(Err(_)) => Answer::Failed("the module panicked, which is a bug".to_owned()),
                    Err(error) => Answer::Failed(format!("cannot start a thread: {error}")),
                };
                (host, answer)
            });
            ended.collect()
        })
    }

    fn answer_host_vars(
        &self,
        host: usize,
        other: String,
        all: &Arc<AllHostVars>,
    ) -> Result<(), String> {
        let answers = &self.hosts[host].answers;
        answers.set_vars_of_all_hosts(all);
        if !all.contains_key(&other) {
            let answer = self.run.missing_host_vars(&other)?;
            answers.add(ControllerRequest::HostVars { host: other }, answer);
        }
        Ok(())
    }

    /// Answers the request of a host. `precomputed`: the answer, if the module has run in [`Self::run_slow_modules`].
    fn answer(
        &mut self,
        host: usize,
        request: ControllerRequest,
        precomputed: Option<Answer>,
    ) -> Result<(), String> {
        let mut answer = match precomputed {
            Some(answer) => answer,
            None => {
                let facts = &mut self.facts;
                self.run.answer(&request, host, &self.hosts, facts, self.controller)
            }
        };
        match &request {
            ControllerRequest::GlobalAction { action, .. } if action == "clear_host_errors" => {
                self.hosts.iter_mut().for_each(|host| host.state.cursor.clear_failure());
                let hosts = 0..self.hosts.len();
                self.cleared =
                    Some(hosts.filter(|host| self.batch_scheduler.is_failed(*host)).collect());
            }
            ControllerRequest::GlobalAction { action, .. }
                if matches!(action.as_str(), "add_host" | "group_by") =>
            {
                self.has_new_groups |=
                    matches!(&answer, Answer::Value(result) if result["changed"] == true);
            }
            ControllerRequest::GlobalAction { action, .. } if action == "refresh_inventory" => {
                self.refresh_inventory().map_err(|cause| format!("refresh_inventory: {cause}"))?;
            }
            ControllerRequest::RunModule { host: other, delegate_facts, .. } => {
                if *delegate_facts {
                    let facts = self.facts.entry(other.clone()).or_default();
                    move_facts(&mut answer, &mut facts.from_modules);
                }
                // The module may have changed files of this machine.
                self.hosts[host].answers.mark_outdated();
            }
            _ => {}
        }
        self.hosts[host].answers.add(request, answer);
        Ok(())
    }

    fn refresh_inventory(&mut self) -> Result<(), String> {
        self.run.inventory.refresh().map_err(|errors| errors.to_string())?;
        self.has_new_groups = true;
        let inventory = self.run.inventory.current();
        let is_gone = |name: &&str| inventory.host(name).is_none() && !LOCALHOST.contains(name);
        self.hosts.iter().map(|host| host.name.as_str()).find(is_gone).map_or(Ok(()), |name| {
            Err(format!("{name} has left the inventory; refresh it in a play without this host"))
        })
    }

    /// Makes delegated facts visible to the next tasks of their target hosts.
    fn publish_facts(&mut self) {
        for host in &mut self.hosts {
            if let Some(facts) = self.facts.remove(&host.name) {
                facts.add_to(&mut host.state);
            }
        }
    }

    /// Makes added hosts and groups, and the variables of these groups, visible to the next tasks of the play.
    fn publish_inventory(&mut self) {
        let inventory = self.run.inventory.current();
        for host in &mut self.hosts {
            host.inventory = inventory_vars(&inventory, &host.name);
            let common = Arc::make_mut(&mut host.common);
            let group_names = group_names(&inventory, &host.name);
            Arc::make_mut(&mut common.magic).insert("group_names".into(), group_names);
        }
        self.change_shared_magic(|magic| {
            magic.insert("groups".into(), json!(groups_of(&inventory)));
        });
    }

    fn change_shared_magic(&mut self, change: impl FnOnce(&mut Map<String, Value>)) {
        let Some(first) = self.hosts.first() else { return };
        let mut magic = (*first.common.shared_magic).clone();
        change(&mut magic);
        let magic = Arc::new(magic);
        for host in &mut self.hosts {
            Arc::make_mut(&mut host.common).shared_magic = Arc::clone(&magic);
        }
    }

    /// Removes hosts that have failed or ended from the lists of the play's hosts that the next tasks see.
    fn remove_from_play(&mut self, left: &BTreeSet<String>) {
        let has_left = |name: &Value| name.as_str().is_some_and(|name| left.contains(name));
        self.change_shared_magic(|magic| {
            let lists = magic.get_mut(HOSTS_OF_PLAY).and_then(Value::as_object_mut);
            for names in lists.into_iter().flat_map(|lists| lists.values_mut()) {
                if let Value::Array(names) = names {
                    names.retain(|name| !has_left(name));
                }
            }
        });
    }
}

/// Moves the facts in a result into `facts`, which belongs to the host that the task was delegated
/// to.
fn move_facts(answer: &mut Answer, facts: &mut Map<String, Value>) {
    if let Answer::Value(Value::Object(result)) = answer
        && let Some(Value::Object(new)) = result.shift_remove("ansible_facts")
    {
        add_facts(facts, fact_vars(&new));
    }
}
