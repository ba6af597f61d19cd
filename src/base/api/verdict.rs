//! Judges whether the last change of an app has succeeded.
//!
//! The scheduler reports the verdict with the app. A client calls [`Verdict::of`] only for an older scheduler.

use crate::apps::{AppStatus, ProblemKind, Verdict};

/// How long instances without health checks must run. Their deployment may end as soon as they have
/// started, also if they fail a moment later.
const MIN_RUN_SECONDS: f64 = 3.0;

impl Verdict {
    /// `app` must have its instances.
    pub fn of(app: &AppStatus) -> Self {
        let is_deployed = app.deployment.is_none() && app.version.is_some();
        // The instances that autoscaling adds meanwhile must not prolong the wait.
        let awaited = app.required.map_or(usize::MAX, |required| required.max(1));
        let confirmed = app.instances().iter().filter(|instance| !instance.unconfirmed);
        let stable = confirmed.filter(|instance| instance.seconds >= MIN_RUN_SECONDS).count();
        let is_stable = app.healthy.is_some() || stable >= awaited.min(app.instances().len());
        let is_ready = is_deployed && is_stable && app.ready >= app.required.unwrap_or(app.wanted);
        // During a deployment, a problem that does not block it is one of the old instances.
        let problem = app.problem.as_ref().filter(|it| it.deployment.is_some() || is_deployed);
        let has_failed = problem.is_some_and(|problem| match problem.kind {
            ProblemKind::Crashing => true,
            ProblemKind::Unhealthy => !is_ready,
            // Instances that are stopping will free their resources.
            ProblemKind::Waiting => app.stopping == 0 && (!is_ready || app.ready == 0),
            _ => false,
        });
        // A release that is all or nothing has only failed when the scheduler undoes it.
        if has_failed && !app.undoes_failure {
            Self::Failed
        } else if is_ready {
            Self::Ready
        } else if app.canary.as_ref().is_some_and(|it| it.ready >= it.wanted) && !has_failed {
            Self::CanaryReady
        } else {
            Self::Pending
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Verdict::{self, CanaryReady, Failed, Pending, Ready};
    use crate::apps::InstanceStatus;
    use serde_json::json;

    #[test]
    fn only_problems_of_the_new_instances_fail_a_deployment() {
        let problem = |kind, blocks: Option<&str>, stopping: u8| {
            let problem = json!({ "kind": kind, "cause": "why", "deployment": blocks });
            json!({ "ready": 0, "deployment": "d", "problem": problem, "stopping": stopping })
        };
        let unchecked = |seconds: f64, unconfirmed| {
            let instance = InstanceStatus { seconds, unconfirmed, ..Default::default() };
            json!({ "healthy": null, "instances": [instance] })
        };
        let canary = |ready: u8| json!({ "percent": 10, "stableVersion": "v1", "wanted": 1, "ready": ready });
        let mut to_be_undone = problem("crashing", Some("d"), 0);
        to_be_undone["undoesFailure"] = true.into();
        for (fields, expected) in [
            (json!({}), Ready),
            (json!({ "deployment": "d" }), Pending),
            (json!({ "deployment": "d", "canary": canary(0) }), Pending),
            (json!({ "deployment": "d", "canary": canary(1) }), CanaryReady),
            (unchecked(0.2, false), Pending),
            (unchecked(3.0, false), Ready),
            (unchecked(3.0, true), Pending),
            (problem("crashing", Some("d"), 0), Failed),
            (to_be_undone, Pending),
            (problem("unhealthy", None, 0), Pending),
            (problem("staging", Some("d"), 0), Pending),
            (problem("waiting", Some("d"), 1), Pending),
            (problem("waiting", Some("d"), 0), Failed),
        ] {
            let mut app = json!({ "version": "v2", "wanted": 1, "ready": 1, "healthy": 1 });
            app.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
            assert_eq!(Verdict::of(&serde_json::from_value(app).unwrap()), expected, "{fields}");
        }
    }
}
