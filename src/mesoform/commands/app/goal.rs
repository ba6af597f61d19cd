//! Decides whether an app has reached the goal of a change. No IO.

use mesoform_api::apps::{AppStatus, ProblemKind};

/// How long instances without health checks must run. Their deployment ends as soon as they have
/// started, also if they fail a moment later.
const MIN_RUN_SECONDS: f64 = 3.0;

#[derive(Debug, Clone)]
pub struct Goal {
    pub app: String,
    /// The version that the change has given the app; `None` if it removes the app.
    pub version: Option<String>,
    /// The change only stops instances, so the health of the others does not matter.
    pub only_stops: bool,
    /// The change has created the app, so there is no version to return to.
    pub is_new: bool,
    /// Otherwise a ready canary ends the wait.
    pub awaits_promotion: bool,
}

#[derive(Debug, PartialEq, Eq)]
pub enum Verdict {
    Reached,
    Pending,
    /// The app's canary is ready, and waits for its promotion.
    Undecided,
    /// With the cause.
    Failed(String),
    /// Another change has replaced this one.
    Replaced,
}

impl Goal {
    pub fn running(app: &str, version: &str) -> Self {
        Self {
            app: app.to_owned(),
            version: Some(version.to_owned()),
            only_stops: false,
            is_new: false,
            awaits_promotion: false,
        }
    }

    pub fn removed(app: &str) -> Self {
        Self {
            app: app.to_owned(),
            version: None,
            only_stops: true,
            is_new: false,
            awaits_promotion: false,
        }
    }

    /// `app` is `None` if it has neither a definition nor instances.
    pub fn verdict(&self, app: Option<&AppStatus>) -> Verdict {
        let Some(app) = app else {
            return if self.version.is_none() { Verdict::Reached } else { Verdict::Replaced };
        };
        if app.version != self.version {
            return Verdict::Replaced;
        }
        let is_deployed = app.deployment.is_none() && app.version.is_some();
        if self.only_stops {
            return if is_deployed { Verdict::Reached } else { Verdict::Pending };
        }
        // The instances that autoscaling adds meanwhile must not prolong the wait.
        let awaited = app.required.map_or(usize::MAX, |required| required.max(1));
        let confirmed = app.instances().iter().filter(|it| !it.unconfirmed);
        let stable = confirmed.filter(|it| it.seconds >= MIN_RUN_SECONDS).count();
        let is_stable = app.healthy.is_some() || stable >= awaited.min(app.instances().len());
        let is_ready = is_deployed && is_stable && app.ready >= app.required.unwrap_or(app.wanted);
        let is_canary_ready =
            app.canary.as_ref().is_some_and(|canary| canary.ready >= canary.wanted);
        // During a deployment, a problem that does not block it is one of the old instances.
        let problem = app.problem.as_ref().filter(|it| it.deployment.is_some() || is_deployed);
        let is_final = |kind| match kind {
            ProblemKind::Crashing => true,
            ProblemKind::Unhealthy => !is_ready,
            // Instances that are stopping will free their resources.
            ProblemKind::Waiting => app.stopping == 0 && (!is_ready || app.ready == 0),
            _ => false,
        };
        match problem.filter(|problem| is_final(problem.kind)) {
            Some(problem) => Verdict::Failed(problem.cause.clone()),
            None if is_ready => Verdict::Reached,
            None if is_canary_ready && self.awaits_promotion => Verdict::Undecided,
            None if is_canary_ready => Verdict::Reached,
            None => Verdict::Pending,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use mesoform_api::apps::InstanceStatus;
    use serde_json::{Value, json};

    fn verdict(goal: &Goal, fields: Value) -> Verdict {
        let mut app = json!({ "version": "v2", "wanted": 1, "ready": 1, "healthy": 1 });
        app.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
        goal.verdict(Some(&serde_json::from_value(app).unwrap()))
    }

    #[test]
    fn only_problems_of_the_new_instances_fail_a_deployment() {
        use Verdict::{Failed, Pending, Reached, Replaced};
        let problem = |kind, blocks: Option<&str>, stopping: u8| {
            let problem = json!({ "kind": kind, "cause": "why", "deployment": blocks });
            json!({ "ready": 0, "deployment": "d", "problem": problem, "stopping": stopping })
        };
        let unchecked = |seconds: f64, unconfirmed| {
            let instance = InstanceStatus { seconds, unconfirmed, ..Default::default() };
            json!({ "healthy": null, "instances": [instance] })
        };
        let canary = |ready: u8| json!({ "percent": 10, "stableVersion": "v1", "wanted": 1, "ready": ready });
        for (fields, expected) in [
            (json!({}), Reached),
            (json!({ "deployment": "d" }), Pending),
            (json!({ "deployment": "d", "canary": canary(0) }), Pending),
            (json!({ "deployment": "d", "canary": canary(1) }), Verdict::Undecided),
            (json!({ "version": "v3" }), Replaced),
            (unchecked(0.2, false), Pending),
            (unchecked(3.0, false), Reached),
            (unchecked(3.0, true), Pending),
            (problem("crashing", Some("d"), 0), Failed("why".into())),
            (problem("unhealthy", None, 0), Pending),
            (problem("staging", Some("d"), 0), Pending),
            (problem("waiting", Some("d"), 1), Pending),
            (problem("waiting", Some("d"), 0), Failed("why".into())),
        ] {
            assert_eq!(
                verdict(
                    &Goal { awaits_promotion: true, ..Goal::running("/web", "v2") },
                    fields.clone()
                ),
                expected,
                "{fields}"
            );
        }
    }

    #[test]
    fn stopping_instances_does_not_depend_on_health() {
        let goal = Goal { only_stops: true, ..Goal::running("/web", "v2") };
        let problem = json!({ "kind": "crashing", "cause": "" });
        assert_eq!(verdict(&goal, json!({ "ready": 0, "problem": problem })), Verdict::Reached);
        let goal = Goal::removed("/web");
        assert_eq!(verdict(&goal, json!({ "version": null })), Verdict::Pending);
        assert_eq!(goal.verdict(None), Verdict::Reached);
    }
}
