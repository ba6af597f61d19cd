//! Finds releases that fit on no agent, even on an empty one.
//!
//! Most deployments wait for instances, so they cannot succeed with such a release. Those of apps
//! that are preemptible, autoscaled or for every agent may end without an instance, and must pass
//! this check instead. Nothing here is stored.

use super::constraints::PlacementRules;
use super::offer_plan::OfferPlan;
use super::rejections::Rejections;
use super::waiting::Waiting;
use super::{Core, Now, Offer, OfferMismatch, State, View};
use crate::model::{Action, AppDefinition, AppId, ScalingPolicy, Timestamp};
use mesoform_sharedmap::SharedMap;

/// Why no agent can run an app.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Misfit {
    pub reason: String,
    /// Whether an agent has the app's role, meets its constraints, and can run its image.
    pub has_match: bool,
}

impl Misfit {
    /// `None` if an instance fits on one of the agents, at least without other tasks.
    pub fn of<'a>(
        state: &State,
        app: &AppDefinition,
        agents: impl Iterator<Item = &'a Offer>,
    ) -> Option<Self> {
        use OfferMismatch::{AgentObstacle, InsufficientCpus};
        let (rules, mut rejections) = (PlacementRules::of(app), Rejections::default());
        for agent in agents.filter(|it| !state.drained.contains_key(it.host.as_str())) {
            let resources = agent.total.as_ref().unwrap_or(&agent.resources).clone();
            let empty = OfferPlan::new(Offer { resources, ..agent.clone() });
            let has_volumes = app.is_resident()
                && state.with_reservation_of(&app.id).any(|it| it.agent_id == agent.agent_id);
            let mismatch = if has_volumes {
                empty.mismatch(app, &rules, &Default::default())
            } else {
                empty.mismatch_for_new(app, &rules, &Default::default())
            }?;
            if mismatch >= InsufficientCpus && agent.total.is_none() {
                return None;
            }
            rejections.add(app, &empty.offer, mismatch);
        }
        let causes = match (rejections.mismatches().next(), state.drained.len()) {
            (None, 0) => "none is connected".to_owned(),
            (_, drained) => rejections.explain(app, drained),
        };
        let has_match =
            rejections.mismatches().any(|it| it == AgentObstacle || it >= InsufficientCpus);
        let start = if has_match { "it fits on no agent" } else { "it matches no agent" };
        Some(Self { reason: format!("{start}: {causes}"), has_match })
    }
}

/// The check of a configuration that has no instance.
#[derive(Debug, Clone, PartialEq)]
pub struct FitCheck {
    config_version: Timestamp,
    since: Timestamp,
    result: FitResult,
}

#[derive(Debug, Clone, PartialEq)]
enum FitResult {
    AwaitsSurvey,
    Fits,
    /// Surveys repeat the check.
    FitsNowhere(String),
    /// An app for every agent.
    MatchesNone {
        reason: String,
        is_failure: bool,
    },
}

impl FitCheck {
    fn needs_survey(&self) -> bool {
        matches!(self.result, FitResult::AwaitsSurvey | FitResult::FitsNowhere(_))
    }
}

pub type FitChecks = SharedMap<AppId, FitCheck>;

impl State {
    /// Whether `app` is not suspended, but has no instance of its configuration.
    pub(super) fn lacks_first_instance(&self, app: &AppDefinition) -> bool {
        let may_start =
            || ScalingPolicy::of(app).autoscaling.is_some() && !self.is_scaling_paused(&app.id);
        !self.instances_of(&app.id).any(|it| it.config_version == app.config_version())
            && (app.instances > 0 || may_start())
    }

    fn matches_no_agent(&self, app: &AppDefinition) -> bool {
        self.wanted_hosts.get(&app.id) == Some(&0) && app.runs_on_every_agent() && app.instances > 0
    }

    /// Whether it is a failure if `app` matches no agent. A new app may wait for its first agent.
    pub(super) fn needs_match(&self, app: &AppDefinition) -> bool {
        let mut locks = self.locks(&app.id);
        locks.any(|it| it.target.action != Action::Start && !it.deployment.progress.is_rollback())
            || self.instances_of(&app.id).any(|it| it.config_version != app.config_version())
    }

    fn needs_survey(&self, app: &AppDefinition) -> bool {
        self.lacks_first_instance(app)
            && self.required_instances(app).is_some()
            && !self.has_worked(app)
    }
}

impl Core {
    /// Whether the deployment of `app` must go on, since no agent is known that could run it.
    pub(super) fn may_fit_nowhere(&self, app: &AppDefinition) -> bool {
        if self.state.matches_no_agent(app) {
            return self.state.needs_match(app);
        }
        self.state.needs_survey(app)
            && self.fit_check(app).is_none_or(|it| it.result != FitResult::Fits)
    }

    fn fit_check(&self, app: &AppDefinition) -> Option<&FitCheck> {
        self.fit_checks.get(&app.id).filter(|it| it.config_version == app.config_version())
    }

    /// Begins, repeats or ends the check of an app that was converged.
    pub(super) fn update_fit_check(&mut self, id: &AppId, now: Now) {
        let Some(check) = self.next_fit_check(id, now) else {
            self.fit_checks.remove(id);
            return;
        };
        if check.result == FitResult::AwaitsSurvey {
            self.request_survey();
        }
        self.fit_checks.insert(id.clone(), check);
    }

    fn next_fit_check(&self, id: &AppId, now: Now) -> Option<FitCheck> {
        let app = self.state.apps.get(id)?;
        let known = self.fit_check(app);
        let result = if self.state.matches_no_agent(app) {
            let reason = Misfit::of(&self.state, app, self.agents.as_ref()?.values())?.reason;
            FitResult::MatchesNone { reason, is_failure: self.state.needs_match(app) }
        } else if self.state.needs_survey(app) {
            match known.map(|it| &it.result) {
                None | Some(FitResult::MatchesNone { .. }) => FitResult::AwaitsSurvey,
                Some(result) => result.clone(),
            }
        } else {
            return None;
        };
        let since = known.map_or(now.wall, |it| it.since);
        Some(FitCheck { config_version: app.config_version(), since, result })
    }

    pub(super) fn has_open_fit_checks(&self) -> bool {
        self.fit_checks.values().any(FitCheck::needs_survey)
    }

    /// Decides the open checks with the result of a survey.
    pub(super) fn check_fits(&mut self, agents: &[Offer]) {
        for (id, check) in self.fit_checks.clone().iter().filter(|(_, it)| it.needs_survey()) {
            let Some(app) = self.state.apps.get(id) else { continue };
            let misfit = Misfit::of(&self.state, app, agents.iter());
            let result = misfit.map_or(FitResult::Fits, |it| FitResult::FitsNowhere(it.reason));
            if result != check.result {
                self.fit_checks.insert(id.clone(), FitCheck { result, ..*check });
                self.dirty.insert(id.clone());
            }
        }
    }
}

impl View {
    /// Why no agent can run the app, if that is so.
    pub(super) fn waiting_for_agent(&self, id: &AppId) -> Option<Waiting> {
        let FitCheck { since, result, .. } = self.fit_checks.get(id)?;
        let (FitResult::FitsNowhere(reason) | FitResult::MatchesNone { reason, .. }) = result
        else {
            return None;
        };
        let instances = self.queue_item(id).map_or(1, |item| item.count);
        Some(Waiting { app: id.clone(), instances, reason: reason.clone(), since: *since })
    }

    /// The reason, if the app's release has fitted on no agent for `seconds`.
    pub(super) fn misfit(&self, id: &AppId, seconds: f64, now: Timestamp) -> Option<String> {
        if let FitResult::MatchesNone { is_failure: false, .. } = self.fit_checks.get(id)?.result {
            return None;
        }
        let waiting = self.waiting_for_agent(id)?;
        (waiting.since.seconds_until(now) >= seconds).then_some(waiting.reason)
    }
}
