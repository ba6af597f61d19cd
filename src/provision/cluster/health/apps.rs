//! Reports the apps, jobs and backups that do not run as they are defined. The leading scheduler finds them.

use super::{Health, HealthProblem, Kind, Problem, Views};
use mesoform_problems::{explains, rules};

/// Maximum number of apps, and of jobs, that are listed one by one.
const MAX_LISTED: usize = 10;

impl Health {
    pub(super) fn check_apps(&mut self, views: &Views) {
        for (host, view) in &views.schedulers {
            let problem = view.content.as_ref().and_then(|content| content.problem());
            self.problems.extend(problem.map(|found| HealthProblem::from(found).on_host(host)));
        }
        let Some(leader) = views.leading_scheduler() else { return };
        let drained = leader.drained.first().map(|drain| drain.host.as_str());
        let of_apps = leader.app_problems.iter().map(|found| {
            // An alert names such an app only with its host. Here it keeps its line, which says how to go on.
            let is_cause =
                |cause: &&Problem| explains(cause, Kind::App) && cause.apps.contains(&found.app);
            let kind = leader.problems.iter().find(is_cause).map_or(Kind::App, |cause| cause.kind);
            Problem { kind, ..found.explained(drained) }
        });
        self.add_first(Kind::App, of_apps, leader.apps_with_problems);
        if self.agents_registered > leader.drained.len() + 1 {
            for app in leader.apps_on_one_host.iter().take(MAX_LISTED) {
                self.add(rules::of_app_on_one_host(app));
            }
        }
        let of_jobs = leader.job_problems.iter().map(|found| found.explained());
        self.add_first(Kind::Job, of_jobs, leader.jobs_with_problems);
        for found in &leader.backup_problems {
            self.add(found.clone());
        }
    }

    fn add_first(&mut self, kind: Kind, all: impl ExactSizeIterator<Item = Problem>, total: usize) {
        let more = total.saturating_sub(all.len().min(MAX_LISTED));
        self.problems.extend(all.take(MAX_LISTED).map(HealthProblem::from));
        if more > 0 {
            let cure =
                format!("`mesoform status --output json` lists up to 100, as `{kind}_problems`");
            self.add(Problem::new(kind, "", format!("more {kind}s have problems ({more})"), cure));
        }
    }
}
