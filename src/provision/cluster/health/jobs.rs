//! Reports the jobs that fail or do not run in time. The leading scheduler finds them.

use super::{Health, HealthProblem};
use crate::report::SchedulerStatus;

/// Maximum number of jobs that are listed one by one.
const MAX_JOBS: usize = 10;

impl Health {
    pub(super) fn check_jobs(&mut self, leader: &SchedulerStatus) {
        let listed = leader.job_problems.iter().take(MAX_JOBS);
        let more = leader.jobs_with_problems.saturating_sub(listed.len());
        self.problems.extend(listed.map(|found| HealthProblem::from(found.explained())));
        if more > 0 {
            let message = format!("more jobs have problems ({more})");
            let remedy = "`mesoform status --output json` lists up to 100, as `job_problems`";
            self.problems.push(HealthProblem::new(message, remedy).made_permanent());
        }
    }
}
