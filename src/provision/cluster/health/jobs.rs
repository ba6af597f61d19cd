//! Reports the jobs that fail or do not run in time. The leading scheduler finds them.

use super::{Health, HealthProblem, excerpt};
use crate::report::{JobProblem, SchedulerStatus};

/// Maximum number of jobs that are listed one by one.
const MAX_JOBS: usize = 10;

impl Health {
    pub(super) fn check_jobs(&mut self, leader: &SchedulerStatus) {
        let listed = leader.job_problems.iter().take(MAX_JOBS);
        let more = leader.jobs_with_problems.saturating_sub(listed.len());
        for JobProblem { job, kind, cause, remedy, .. } in listed {
            let message = format!("the job {job} is {kind}: {}", excerpt(cause));
            self.problems.push(HealthProblem::new(message, remedy).made_permanent());
        }
        if more > 0 {
            let message = format!("more jobs have problems ({more})");
            let remedy = "`mesoform status --output json` lists up to 100, as `job_problems`";
            self.problems.push(HealthProblem::new(message, remedy).made_permanent());
        }
    }
}
