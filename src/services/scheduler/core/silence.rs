//! Notices when most agents are silent. The cause is then probably on the master's side, and their
//! tasks still run. Replacements wait for a while, since they would all land on the few other agents.

use super::{Core, Now, Offer};
use crate::model::{AppId, Instance, Timestamp};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// How long replacements wait after most agents have fallen silent together.
const FIRST_WAIT: Duration = Duration::from_secs(60);
/// How long they wait for further agents after one has returned.
const RETURN_WAIT: Duration = Duration::from_secs(15);
/// How long healthy agents may need to find a new master, since their attempts at the dead one must time out.
const SEARCH_TIME: Duration = Duration::from_secs(10);
/// Agents that fall silent within this time have a common cause.
const TOGETHER_SECONDS: f64 = 30.0;

#[derive(Debug, Default)]
pub struct Silence {
    /// The ids of the silent agents that have instances of each app.
    by_app: BTreeMap<AppId, BTreeSet<String>>,
    agents: BTreeMap<String, SilentAgent>,
    /// The number of the other agents, according to the last survey.
    answering: Option<usize>,
    is_majority: bool,
    wait_until: Option<Duration>,
    /// Agents that return before this time were only searching for the master.
    search_until: Option<Duration>,
}

#[derive(Debug)]
struct SilentAgent {
    apps: usize,
    since: Timestamp,
    is_unreachable: bool,
}

impl Silence {
    pub fn needs_survey(&self) -> bool {
        self.agents.len() > 1 || self.is_majority || self.wait_until.is_some()
    }

    /// Also true until a survey has counted the other agents, and while agents return.
    pub fn is_of_most_agents(&self) -> bool {
        self.is_majority || self.delays_replacements()
    }

    pub fn delays_replacements(&self) -> bool {
        self.wait_until.is_some() || self.needs_survey() && self.answering.is_none()
    }

    pub fn next(&self) -> Option<Duration> {
        self.wait_until
    }

    /// Call this after subscribing, since the master may be a new one. If replacements already wait, they keep waiting.
    pub fn expect_search_for_master(&mut self, now: Now) {
        self.search_until = self.wait_until.is_none().then(|| now.monotonic + SEARCH_TIME);
    }

    /// `silent` maps each agent to the time when it became unreachable, or to `None` if it is only disconnected.
    fn set_agents_of(
        &mut self,
        app: &AppId,
        silent: BTreeMap<String, Option<Timestamp>>,
        now: Now,
    ) {
        for (id, unreachable_since) in &silent {
            let since = unreachable_since.unwrap_or(now.wall);
            let new = SilentAgent { apps: 0, since, is_unreachable: false };
            let agent = self.agents.entry(id.clone()).or_insert(new);
            agent.apps += 1;
            agent.is_unreachable |= unreachable_since.is_some();
        }
        for id in self.by_app.remove(app).unwrap_or_default() {
            match self.agents.get_mut(&id) {
                Some(agent) if agent.apps > 1 => agent.apps -= 1,
                _ => self.remove_agent(&id),
            }
        }
        if !silent.is_empty() {
            self.by_app.insert(app.clone(), silent.into_keys().collect());
        } else if self.agents.is_empty() {
            *self = Self { search_until: self.search_until, ..Self::default() };
        }
    }

    fn remove_agent(&mut self, id: &str) {
        // If an unreachable agent returns, it was cut off, and others may follow.
        if self.agents.remove(id).is_some_and(|agent| agent.is_unreachable) {
            self.search_until = None;
        }
    }

    fn count_answering(&mut self, listed: &[Offer], now: Now) {
        let answering = listed.iter().filter(|it| !self.agents.contains_key(&it.agent_id)).count();
        let has_returned =
            self.answering.replace(answering).is_some_and(|before| before < answering);
        let was_majority =
            std::mem::replace(&mut self.is_majority, self.agents.len() > answering.max(1));
        let recent =
            self.agents.values().filter(|it| it.since.seconds_until(now.wall) < TOGETHER_SECONDS);
        let soon = Some(now.monotonic + RETURN_WAIT);
        if self.is_majority && !was_majority && recent.count() > 1 {
            self.wait_until = Some(now.monotonic + FIRST_WAIT);
        } else if self.is_majority && (answering == 0 || has_returned) {
            self.wait_until = self.wait_until.max(soon);
        } else if !self.is_majority && self.search_until.is_some_and(|at| now.monotonic < at) {
            // The master itself waits for the remaining agents before it removes them.
            self.wait_until = None;
        } else if (was_majority || self.wait_until.is_some()) && has_returned {
            self.wait_until = soon;
        }
    }
}

impl Core {
    /// Whether the agent of `instance` does not answer the master, or is unreachable already.
    pub(super) fn is_silent(&self, instance: &Instance) -> bool {
        instance.unreachable_since.is_some()
            || self.on_disconnected_agents.contains_key(&instance.id)
    }

    pub(super) fn find_silent_agents(&mut self, app: &AppId, now: Now) {
        let silent = self.state.instances_of(app).filter(|it| self.is_silent(it));
        let silent = silent.map(|it| (it.agent_id.clone(), it.unreachable_since)).collect();
        let before = self.silence.agents.len();
        self.change_silence(|silence| silence.set_agents_of(app, silent, now));
        if self.silence.agents.len() != before && self.silence.needs_survey() {
            self.preemption.survey_at_once();
        }
    }

    pub(super) fn count_answering_agents(&mut self, listed: &[Offer], now: Now) {
        if self.silence.needs_survey() {
            self.change_silence(|silence| silence.count_answering(listed, now));
        }
    }

    pub(super) fn end_wait_for_agents(&mut self, now: Now) {
        self.change_silence(|silence| _ = silence.wait_until.take_if(|at| *at <= now.monotonic));
    }

    fn change_silence(&mut self, change: impl FnOnce(&mut Silence)) {
        let effects = |it: &Silence| (it.is_of_most_agents(), it.delays_replacements());
        let before = effects(&self.silence);
        change(&mut self.silence);
        if !self.silence.needs_survey() {
            self.silence.answering = None;
        }
        if effects(&self.silence) != before {
            self.dirty.extend(self.silence.by_app.keys().cloned());
        }
    }
}
