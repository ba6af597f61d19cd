//! Reports the apps that do not run as they are defined. The leading scheduler finds them.

use super::{Health, HealthProblem, Views, excerpt};
use crate::report::AppProblem;

/// Maximum number of apps that are listed one by one.
const MAX_APPS: usize = 10;

impl Health {
    pub(super) fn check_apps(&mut self, views: &Views) {
        let Some((_, view)) = views.schedulers.iter().find(|(_, view)| view.leading) else {
            return;
        };
        let listed = view.app_problems.iter().take(MAX_APPS);
        let more = view.apps_with_problems.saturating_sub(listed.len());
        self.problems.extend(listed.map(problem));
        if more > 0 {
            let message = format!("more apps have problems ({more})");
            let remedy = "`mesoform status --output json` lists up to 100, as `app_problems`";
            self.problems.push(HealthProblem::new(message, remedy).made_permanent());
        }
    }
}

fn problem(found: &AppProblem) -> HealthProblem {
    let (app, cause) = (&found.app, excerpt(&found.cause));
    let fix = match found.kind.as_str() {
        "crashing" => "correct the app (its output is in `stderr` in the task's sandbox)",
        "unhealthy" => "correct the app or its health check, or raise `gracePeriodSeconds`",
        "waiting" => "add or repair agents, or change what the app needs (GET /v2/queue)",
        "staging" => {
            "wait if its image or files are large, or else see the log of the agent on that host"
        }
        "unreachable" => "repair that host, or change the app's `unreachableStrategy`",
        _ => "check the app's tasks (GET /v2/tasks)",
    };
    let Some(id) = &found.deployment else {
        let message = format!("the app {app} does not run as defined: {cause}");
        return HealthProblem::new(message, fix).made_permanent();
    };
    let change = if found.is_update { "update" } else { "deployment" };
    let remedy = format!(
        "{fix}; a change needs PUT /v2/apps{app}?force=true, and DELETE /v2/deployments/{id} rolls \
         the {change} back"
    );
    HealthProblem::new(format!("the {change} of the app {app} is stuck: {cause}"), &remedy)
        .made_permanent()
}
