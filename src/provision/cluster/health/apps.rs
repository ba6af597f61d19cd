//! Reports the apps that do not run as they are defined. The leading scheduler finds them.

use super::{Health, HealthProblem, Views, excerpt};
use crate::report::{AppProblem, DrainedHost};
use mesoform_api::apps::ProblemKind;

/// Maximum number of apps that are listed one by one.
const MAX_APPS: usize = 10;

impl Health {
    pub(super) fn check_apps(&mut self, views: &Views) {
        for (host, view) in &views.schedulers {
            if let Some(content) = view.content.as_ref().filter(|it| !it.incomplete.is_empty()) {
                let message = format!(
                    "its store lacks content of: {}",
                    excerpt(&content.incomplete.join(", "))
                );
                let remedy = "start the other masters, and make room; if it is lost, send it again with `mesoform app deploy FILE --push` or `mesoform image push IMAGE`";
                self.problems
                    .push(HealthProblem::new(message, remedy).on_host(host).made_permanent());
            }
        }
        let Some((_, view)) = views.schedulers.iter().find(|(_, view)| view.leading) else {
            return;
        };
        let listed = view.app_problems.iter().take(MAX_APPS);
        let more = view.apps_with_problems.saturating_sub(listed.len());
        self.problems.extend(listed.map(|found| problem(found, &view.drained)));
        if more > 0 {
            let message = format!("more apps have problems ({more})");
            let remedy = "`mesoform status --output json` lists up to 100, as `app_problems`";
            self.problems.push(HealthProblem::new(message, remedy).made_permanent());
        }
        self.check_jobs(view);
    }
}

fn remedy(found: &AppProblem, drained: &[DrainedHost]) -> String {
    let app = &found.app;
    match found.kind {
        ProblemKind::Crashing => {
            format!("correct the app (`mesoform app logs {app}` shows its output)")
        }
        ProblemKind::Unhealthy => {
            "correct the app or its health check, or raise `gracePeriodSeconds`".into()
        }
        ProblemKind::Waiting => {
            let undrain = drained.first().map(|it| format!("run `mesoform undrain {}`, ", it.host));
            format!(
                "{}add or repair agents, or change what the app needs (`mesoform app show {app}`)",
                undrain.unwrap_or_default()
            )
        }
        ProblemKind::Staging => {
            "wait if its image or files are large, or else see the log of the agent on that host"
                .into()
        }
        ProblemKind::Unreachable => {
            "repair that host, or change the app's `unreachableStrategy`".into()
        }
        _ => format!("`mesoform app show {app}` shows its instances"),
    }
}

fn problem(found: &AppProblem, drained: &[DrainedHost]) -> HealthProblem {
    let (app, cause) = (&found.app, excerpt(&found.cause));
    let fix = found.remedy.as_deref().map_or_else(|| remedy(found, drained), excerpt);
    if found.deployment.is_none() {
        let message = format!("the app {app} does not run as defined: {cause}");
        return HealthProblem::new(message, &fix).made_permanent();
    }
    let change = if found.is_update { "update" } else { "deployment" };
    let remedy = format!(
        "{fix}; a change needs `mesoform app deploy FILE --force`, and `mesoform app rollback {app}` \
         undoes the {change}"
    );
    HealthProblem::new(format!("the {change} of the app {app} is stuck: {cause}"), &remedy)
        .made_permanent()
}
