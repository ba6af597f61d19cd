//! Drives a run through all its plays.
//!
//! - `interface`: the options, traits and events for the command line.
//! - `play_keywords`: the keywords of a play, such as `hosts`.
//! - `plugins`: runs vars plugins, and refuses plugins that do not run.
//! - `selection`: the hosts and tasks of a play.
//! - `variables`: the variables of a host that are known before its tasks run.
//! - `additions`: hosts, groups and facts that tasks add.
//! - `fact_cache`: the facts of earlier runs.
//! - `checks`: stops a run whose variables are incomplete.
//! - `batch`, `batch_run`: run the hosts of a batch in parallel, as `BatchScheduler` decides.
//! - `steps`: asks the operator before each task.
//! - `answers`: answers the requests of tasks that depend on several hosts.
//! - `connection`: calls that the operator's machine makes, such as `reboot`.
//! - `includes`: the order of the files that hosts include.

mod additions;
mod answers;
mod batch;
mod batch_run;
mod checks;
mod connection;
mod fact_cache;
mod includes;
mod interface;
mod masking;
mod play_keywords;
mod plugins;
mod selection;
mod steps;
mod variables;

use super::Hosts;
pub use additions::groups_of;
pub(crate) use fact_cache::FactCache;
pub use interface::{Event, Observer, Outcome, RunOptions};
pub use play_keywords::PlayKeywords;
pub use plugins::prepare_plugins;
pub use selection::{check_patterns, hosts_of, tasks_in_order};

use super::batch_scheduler::Limits;
use super::{BatchScheduler, Controller, HostState, Lookups, PlayContext, Recap};
use crate::model::Vars;
use crate::template::{CONNECTION, OMIT, random_salt};
use crate::{Dialect, Play, Playbook, Program, Task, VarsPrompt};
use additions::RunInventory;
use batch::{BatchHost, HostRunner, ReportSink, Slots};
use batch_run::BatchRun;
use mesoform_inventory::{Inventory, LOCALHOST, closest_name};
use mesoform_modules::{password_hash, text_of};
use selection::{is_local, select, select_within_limit, sort_hosts, start_at};
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use variables::{inventory_vars, magic};

/// Carries out all plays. Tasks can add hosts and groups to the inventory.
pub fn run(
    playbook: &Playbook,
    inventory: Inventory,
    options: &RunOptions,
    hosts: &dyn Hosts,
    observer: &dyn Observer,
) -> Outcome {
    let mut run = Run {
        inventory: RunInventory::new(inventory, options.inventory.clone()),
        options,
        hosts,
        observer: &masking::Masking(observer),
        states: BTreeMap::new(),
        failed: BTreeSet::new(),
        cleared: BTreeSet::new(),
        recap: Recap::default(),
        cache: FactCache::new(&options.load.settings.fact_caching),
        prompted: Map::new(),
        warnings: Mutex::new(playbook.warnings.iter().cloned().collect()),
        last_hosts: Vec::new(),
        asks_before_tasks: AtomicBool::new(options.asks_before_tasks),
    };
    if options.flushes_cache
        && let Err(error) = run.flush_cache()
    {
        return run.outcome(Some(error));
    }
    let mut has_started = options.start_at_task.is_none();
    for play in &playbook.plays {
        // As in Ansible, no further playbook runs after one that has failed.
        if play.begins_playbook && run.has_failed() {
            return run.outcome(None);
        }
        match run.run_play(play, &mut has_started) {
            Ok(true) => {}
            Ok(false) => return run.outcome(None),
            Err(error) => return run.outcome(Some(error)),
        }
    }
    let missing = options.start_at_task.as_ref().filter(|_| !has_started);
    let error = missing.map(|title| {
        format!(
            "no task matches --start-at-task '{title}'; it cannot begin at a task of include_tasks or include_role"
        )
    });
    run.outcome(error)
}

struct Run<'a> {
    inventory: RunInventory,
    options: &'a RunOptions,
    hosts: &'a dyn Hosts,
    observer: &'a dyn Observer,
    /// The states of the hosts after earlier plays, with their facts and other variables.
    states: BTreeMap<String, HostState>,
    /// Hosts that have failed. Later plays leave them out.
    failed: BTreeSet<String>,
    /// The hosts of the plays that ran `meta: clear_host_errors`.
    cleared: BTreeSet<String>,
    recap: Recap,
    cache: FactCache<'a>,
    /// Answers to the `vars_prompt` of the current play.
    prompted: Map<String, Value>,
    /// The warnings that were already reported, also before the run.
    warnings: Mutex<BTreeSet<String>>,
    /// The hosts that the last play selected, including those that failed in earlier plays.
    last_hosts: Vec<String>,
    /// Set by `--step`. Cleared when the operator answers `continue`.
    asks_before_tasks: AtomicBool,
}

impl Run<'_> {
    fn outcome(self, error: Option<String>) -> Outcome {
        let error = error.as_deref().map(super::secrets::masked);
        Outcome { recap: self.recap, cleared: &self.cleared - &self.failed, error }
    }

    fn flush_cache(&self) -> Result<(), String> {
        let hosts = select_within_limit(&self.inventory.current(), "all", self.options)?;
        let mut hosts = hosts.iter().map(String::as_str).chain(["localhost"]);
        hosts.try_for_each(|host| self.cache.save(host, &Vars::default()))
    }

    /// The state of a host before its first task.
    fn first_state(&self, host: &str) -> HostState {
        HostState { facts: self.cache.get(host), ..HostState::default() }
    }

    fn take_state(&mut self, host: &str) -> HostState {
        self.states.remove(host).unwrap_or_else(|| self.first_state(host))
    }

    /// Runs a play. Returns whether the run goes on. `has_started`: whether the run has reached `--start-at-task`.
    fn run_play(&mut self, play: &Play, has_started: &mut bool) -> Result<bool, String> {
        if !self.last_hosts.is_empty() {
            self.inventory.repeat_vars_plugins().map_err(|errors| errors.to_string())?;
        }
        if play.program.dialect == Dialect::Modern {
            self.inventory
                .set_playbook_dir(&play.program.playbook_dir)
                .map_err(|errors| errors.to_string())?;
        }
        self.ask_for_vars(play)?;
        let selected = self.hosts_of(play)?;
        self.name_unmatched_patterns(play)?;
        if !selected.is_empty() {
            self.last_hosts.clone_from(&selected);
        }
        let mut hosts: Vec<String> =
            selected.iter().filter(|host| !self.failed.contains(*host)).cloned().collect();
        sort_hosts(&mut hosts, play.order.as_deref());
        let title = self.keywords(play, &self.inventory.current()).name();
        if hosts.is_empty() {
            self.observer.on(Event::Play { name: &title, hosts: &hosts });
            if selected.is_empty() {
                self.observer.on(Event::NoHosts);
            }
            return Ok(true);
        }
        let mut program = (*play.program).clone();
        if !*has_started && let Some(title) = &self.options.start_at_task {
            *has_started = start_at(&mut program, title);
        }
        let program = Arc::new(program);
        let mut remaining = hosts.as_slice();
        let mut sizes = self.batch_sizes(play, hosts.len())?.into_iter();
        let mut size = hosts.len();
        while !remaining.is_empty() {
            size = sizes.next().unwrap_or(size).clamp(1, remaining.len());
            let (batch, rest) = remaining.split_at(size);
            remaining = rest;
            let batch: Vec<String> = batch.to_vec();
            self.observer.on(Event::Play { name: &title, hosts: &hosts });
            if !self.run_batch(play, &program, &batch, &selected)? {
                return Ok(false);
            }
            // `end_play` also ends the next batches.
            let has_ended =
                |host: &String| self.states.get(host).is_some_and(|state| state.has_ended_play);
            if batch.iter().any(has_ended) {
                break;
            }
        }
        Ok(true)
    }

    /// Whether a host of the last play has failed, or any host is unreachable.
    fn has_failed(&self) -> bool {
        let is_unreachable =
            |host: &String| self.recap.0.get(host).is_some_and(|counts| counts.unreachable > 0);
        self.failed.iter().any(|host| self.last_hosts.contains(host) || is_unreachable(host))
    }

    /// Renders a keyword of a play, which is the same for all hosts.
    fn rendered(&self, play: &Play, value: &Value) -> Result<Value, String> {
        self.keywords(play, &self.inventory.current()).render(value)
    }

    fn keywords<'a>(&'a self, play: &'a Play, inventory: &'a Inventory) -> PlayKeywords<'a> {
        let (options, prompted) = (self.options, self.prompted.clone());
        PlayKeywords { play, inventory, options, prompted, lookups: Lookups::All }
    }

    /// The hosts that the play's pattern and `--limit` select, including hosts that tasks have
    /// added.
    fn hosts_of(&self, play: &Play) -> Result<Vec<String>, String> {
        hosts_of(&self.keywords(play, &self.inventory.current()))
    }

    /// Names the parts of a play's pattern that match no host, as the setting `host_pattern_mismatch` says.
    fn name_unmatched_patterns(&self, play: &Play) -> Result<(), String> {
        let inventory = self.inventory.current();
        let setting = self.options.load.settings.get("HOST_PATTERN_MISMATCH").unwrap_or_default();
        let keywords =
            PlayKeywords { lookups: Lookups::ReadOnly, ..self.keywords(play, &inventory) };
        let pattern = keywords.patterns().unwrap_or_default().join(",");
        let unmatched =
            inventory.match_pattern(&pattern).map(|it| it.unmatched).unwrap_or_default();
        for name in unmatched.iter().map(|part| part.trim_start_matches(['!', '&'])) {
            // As in Ansible, a group may be empty.
            let groups = || inventory.groups().map(|group| group.name());
            if setting == "ignore" || LOCALHOST.contains(&name) || groups().any(|it| it == name) {
                continue;
            }
            let closest = closest_name(name, groups().chain(inventory.hosts().map(|it| it.name())));
            let hint = closest.map(|name| format!("; did you mean '{name}'?")).unwrap_or_default();
            let text = format!("{}: no host or group matches '{name}'{hint}", play.location);
            if setting == "error" {
                return Err(text);
            }
            self.observer.on(Event::Warning { text: &text });
        }
        Ok(())
    }

    /// The sizes of the batches of `serial`. The last size repeats.
    fn batch_sizes(&self, play: &Play, count: usize) -> Result<Vec<usize>, String> {
        let mut sizes = Vec::new();
        let rendered = self.rendered(play, &json!(play.serial))?;
        // A template can give the whole list.
        let items = rendered.as_array().into_iter().flatten();
        for size in
            items.flat_map(|size| size.as_array().map_or(std::slice::from_ref(size), Vec::as_slice))
        {
            let text = text_of(size);
            let size = match text.strip_suffix('%') {
                Some(share) => share
                    .trim()
                    .parse::<f64>()
                    .ok()
                    .map(|share| (share * count as f64 / 100.0) as usize),
                None => text.trim().parse().ok(),
            };
            let size = size.ok_or_else(|| {
                format!("{}: serial must be a number or a percentage", play.location)
            })?;
            // As in Ansible, `serial: 0` means all hosts, and a percentage means at least one host.
            sizes.push(if size == 0 { if text.ends_with('%') { 1 } else { count } } else { size });
        }
        Ok(sizes)
    }

    fn ask_for_vars(&mut self, play: &Play) -> Result<(), String> {
        // The answers of an earlier play do not apply to this play.
        self.prompted.clear();
        for prompt in &play.prompts {
            if self.options.load.extra_vars.contains_key(&prompt.name) {
                continue;
            }
            let render = |text: &String| -> Result<String, String> {
                let text = self.rendered(play, &json!(text)).map(|text| text_of(&text));
                text.map_err(|error| format!("{}: vars_prompt: {error}", play.location))
            };
            let default = prompt.default.as_ref().map(render).transpose()?;
            let prompt = VarsPrompt { prompt: render(&prompt.prompt)?, default, ..prompt.clone() };
            let answer = self.ask(&prompt).filter(|answer| !answer.is_empty());
            let mut answer = answer.or_else(|| prompt.default.clone()).unwrap_or_default();
            if let Some(kind) = &prompt.encrypt {
                let salt = prompt.salt.clone().unwrap_or_else(|| random_salt(kind));
                answer = password_hash(&answer, kind, &salt, None)?;
            }
            self.prompted.insert(prompt.name, answer.into());
        }
        Ok(())
    }

    /// Asks once, or with `confirm` until two answers are equal. `None` without a terminal.
    fn ask(&self, prompt: &VarsPrompt) -> Option<String> {
        let confirmation =
            VarsPrompt { prompt: format!("confirm {}", prompt.prompt), ..prompt.clone() };
        loop {
            let answer = self.observer.ask(prompt)?;
            if !prompt.confirm || self.observer.ask(&confirmation)? == answer {
                return Some(answer);
            }
            self.observer.on(Event::Note { text: "***** VALUES ENTERED DO NOT MATCH ****" });
        }
    }

    /// Runs a play on a batch of its hosts. `selected` holds all hosts that the play selects,
    /// including those that failed in earlier plays. Returns whether the run goes on.
    fn run_batch(
        &mut self,
        play: &Play,
        program: &Arc<Program>,
        batch: &[String],
        selected: &[String],
    ) -> Result<bool, String> {
        let limits = self.limits(play, program, batch.len())?;
        self.accept_inventory(batch.iter())?;
        self.cache.load(batch.iter().map(String::as_str))?;
        let batch_hosts = self.prepare_hosts(play, program, batch, selected, limits.is_stepwise);
        let run_inventory = &self.inventory;
        let select = |pattern: &str| select(&run_inventory.current(), pattern).unwrap_or_default();
        let controller = Controller::new(&self.options.load, Arc::clone(program), &select);
        batch_hosts.iter().for_each(|host| host.answers.set_python(&self.options.load.python));
        let recap = std::mem::take(&mut self.recap);
        let sink = ReportSink::new(batch, is_free(play), recap, self.observer, &self.warnings);
        let runner = HostRunner {
            hosts: self.hosts,
            controller: &controller,
            sink: &sink,
            slots: Slots::new(self.options.forks.unwrap_or(usize::MAX)),
        };
        let batch_scheduler = BatchScheduler::new(batch_hosts.len(), limits);
        let mut batch_run = BatchRun::new(self, &controller, batch_hosts, batch_scheduler);
        batch_run.run(&runner)?;
        let BatchRun { hosts, facts, batch_scheduler, cleared, .. } = batch_run;
        if cleared.is_some() {
            // After `meta: clear_host_errors`, hosts that had failed before this play take part again, too.
            self.failed.retain(|host| !selected.contains(host));
            self.cleared.extend(selected.iter().cloned());
        }
        let cleared = cleared.unwrap_or_default();
        for (index, host) in hosts.into_iter().enumerate() {
            if batch_scheduler.is_failed(index) && !cleared.contains(&index) {
                self.failed.insert(host.name.clone());
            }
            self.states.insert(host.name, host.state);
        }
        let ends_run = batch_scheduler.ends_run();
        if batch_scheduler.is_stopped() {
            self.observer.on(Event::NoHostsLeft);
        }
        self.recap = sink.into_recap();
        for host in batch {
            self.recap.0.entry(host.clone()).or_default();
        }
        self.cache.load(facts.keys().map(String::as_str))?;
        for (host, facts) in facts {
            let mut state = self.take_state(&host);
            facts.add_to(&mut state);
            self.cache.save(&host, &state.facts)?;
            self.states.insert(host, state);
        }
        Ok(!ends_run)
    }

    /// Collects what the hosts of a batch need for the play: their variables, and their states after earlier plays.
    fn prepare_hosts(
        &mut self,
        play: &Play,
        program: &Program,
        batch: &[String],
        play_hosts: &[String],
        is_stepwise: bool,
    ) -> Vec<BatchHost> {
        let inventory = self.inventory.current();
        let shared_magic =
            Arc::new(self.shared_magic(play, &groups_of(&inventory), batch, play_hosts));
        let vars: Vec<Vars> = batch.iter().map(|host| inventory_vars(&inventory, host)).collect();
        let remote_user = play.remote_user.as_ref().and_then(|user| self.rendered(play, user).ok());
        let remote_user = remote_user.as_ref().map(text_of);
        let prompted = Arc::new(self.prompted.clone());
        let mut batch_hosts: Vec<BatchHost> = Vec::new();
        for (host, vars) in batch.iter().zip(vars) {
            let mut state = self.take_state(host);
            state.reset_for_play(program);
            let is_local = is_local(host, &vars, play.connection.as_deref(), self.options);
            let login = match is_local {
                true => std::env::var("USER").ok(),
                false => remote_user.clone().or_else(|| self.hosts.login(host)),
            };
            let connection = if is_local { "local" } else { "ssh" };
            let connection = json!({
                "ansible_connection": connection, "ansible_host": host, "ansible_user": login,
            });
            let common = Arc::new(PlayContext {
                extra: Arc::clone(&self.options.load.extra_vars),
                magic: Arc::new(magic(&inventory, host)),
                shared_magic: Arc::clone(&shared_magic),
                connection: Arc::new(Map::from_iter([(CONNECTION.to_owned(), connection)])),
                merges_dictionaries: inventory.merges_dictionaries(),
                allows_any_condition: self.options.allows_any_condition,
                requires_handlers: self.options.load.settings.is_on("ERROR_ON_MISSING_HANDLER"),
                hides_fact_vars: !self.options.load.settings.is_on("INJECT_FACTS_AS_VARS"),
                prompted: Arc::clone(&prompted),
                check: self.options.check,
                diff: self.options.diff,
                verbosity: self.options.verbosity,
                is_stepwise,
                force_handlers: self.options.force_handlers || play.force_handlers,
                is_local,
                elevation: self.options.elevation.clone(),
                seed: format!("{:032x}", rand::random::<u128>()),
            });
            batch_hosts.push(BatchHost {
                name: host.clone(),
                state,
                inventory: vars,
                common,
                ..BatchHost::default()
            });
        }
        batch_hosts
    }

    fn limits(&self, play: &Play, program: &Program, count: usize) -> Result<Limits, String> {
        // If `any_errors_fatal` is a template, assume true, since its value is not known yet.
        let is_fatal = |task: &Arc<Task>| {
            let value = task.settings.get("any_errors_fatal");
            value.is_some_and(|value| mesoform_modules::to_bool(value).unwrap_or(true))
        };
        let has_fatal_tasks = program.tasks.iter().any(is_fatal);
        let any_errors_fatal =
            has_fatal_tasks && program.tasks.iter().filter(|task| !task.is_implicit).all(is_fatal);
        let percentage = play.max_fail_percentage.as_ref().map(|it| self.rendered(play, it));
        let percentage = match percentage.transpose()?.filter(|it| it != OMIT) {
            Some(percentage) => {
                let percentage = text_of(&percentage);
                let number = percentage.trim_end_matches('%').trim().parse::<f64>();
                Some(number.map_err(|_| {
                    format!("{}: max_fail_percentage must be a number", play.location)
                })?)
            }
            None => None,
        };
        let asks_before_tasks = self.asks_before_tasks.load(Ordering::Relaxed);
        let is_stepwise = (count > 1 && !is_free(play))
            || has_fatal_tasks
            || percentage.is_some()
            || asks_before_tasks;
        Ok(Limits { is_stepwise, any_errors_fatal, max_fail_percentage: percentage })
    }
}

/// Whether the hosts of a play never wait for each other.
fn is_free(play: &Play) -> bool {
    matches!(play.strategy.as_deref(), Some("free" | "host_pinned"))
}
