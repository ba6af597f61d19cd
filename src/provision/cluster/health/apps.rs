//! Reports the apps that do not run as they are defined. The leading scheduler finds them.

use super::{Health, HealthProblem, Views};

/// Maximum number of apps that are listed one by one.
const MAX_APPS: usize = 10;

impl Health {
    pub(super) fn check_apps(&mut self, views: &Views) {
        for (host, view) in &views.schedulers {
            let problem = view.content.as_ref().and_then(|content| content.problem());
            self.problems.extend(problem.map(|it| HealthProblem::from(it).on_host(host)));
        }
        let Some((_, view)) = views.schedulers.iter().find(|(_, view)| view.leading) else {
            return;
        };
        let listed = view.app_problems.iter().take(MAX_APPS);
        let more = view.apps_with_problems.saturating_sub(listed.len());
        let drained = view.drained.first().map(|it| it.host.as_str());
        self.problems.extend(listed.map(|found| HealthProblem::from(found.explained(drained))));
        if more > 0 {
            let message = format!("more apps have problems ({more})");
            let remedy = "`mesoform status --output json` lists up to 100, as `app_problems`";
            self.problems.push(HealthProblem::new(message, remedy).made_permanent());
        }
        if self.agents_registered > view.drained.len() + 1 {
            self.warnings.extend(view.apps_on_one_host.iter().take(MAX_APPS).map(|app| {
                HealthProblem::new(
                    format!("all instances of {app} run on one host"),
                    &format!(
                        "`mesoform app restart {app}` spreads them, if the other agents have room"
                    ),
                )
            }));
        }
        self.check_jobs(view);
        for found in &view.backup_problems {
            let list = if found.warning { &mut self.warnings } else { &mut self.problems };
            list.push(found.clone().into());
        }
    }
}
