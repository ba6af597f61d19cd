//! The cause and the cure of problems, in the same words for `mesoform status`, the web UI and notifications.

use crate::apps::{AppProblem, ProblemKind};
use crate::images::ContentUsage;
use crate::jobs::JobProblem;
use crate::monitoring::{Kind, Problem, excerpt};

const NEARLY_FULL_PERCENT: u64 = 90;

impl AppProblem {
    /// `drained` is one of the drained hosts.
    pub fn explained(&self, drained: Option<&str>) -> Problem {
        let (app, cause) = (&self.app, excerpt(&self.cause));
        let fix = self.remedy.as_deref().map_or_else(|| self.usual_remedy(drained), excerpt);
        let canary = self.canary_percent.map(|it| format!(" --canary {it}%")).unwrap_or_default();
        let change = if self.is_update { "update" } else { "deployment" };
        let (cause, cure) = match self.deployment {
            None if matches!(self.kind, ProblemKind::Migration | ProblemKind::Secret) => {
                (format!("the app {app} needs attention: {cause}"), fix)
            }
            None => (format!("the app {app} does not run as defined: {cause}"), fix),
            Some(_) => (
                format!("the {change} of the app {app} is stuck: {cause}"),
                format!(
                    "{fix}; `mesoform app deploy FILE{canary}` releases a correction, and `mesoform app rollback {app}` \
                     undoes the {change}"
                ),
            ),
        };
        // Their parts are limited already.
        Problem { cause, cure, ..Problem::new(Kind::App, app, "", "") }
    }

    fn usual_remedy(&self, drained: Option<&str>) -> String {
        let app = &self.app;
        match self.kind {
        ProblemKind::Crashing => {
            format!("correct the app (`mesoform app logs {app}` shows its output); if the cause is gone, `mesoform app restart {app}` tries again at once")
        }
        ProblemKind::Unhealthy => {
            format!("correct the app or its health check, or raise `gracePeriodSeconds`; if it hangs, run `mesoform app restart {app}`")
        }
        ProblemKind::Waiting => {
            let undrain = drained.map(|host| format!("run `mesoform undrain {host}`, "));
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
}

impl JobProblem {
    pub fn explained(&self) -> Problem {
        let Self { job, kind, cause, remedy, .. } = self;
        let cause = format!("the job {job} is {kind}: {}", excerpt(cause));
        Problem { cause, cure: remedy.clone(), ..Problem::new(Kind::Job, job, "", "") }
    }
}

impl ContentUsage {
    pub fn problem(&self) -> Option<Problem> {
        let cause = format!("the store lacks content of: {}", self.incomplete.join(", "));
        let cure = "start the other masters, and make room; if it is lost, send it again with `mesoform app deploy FILE --push` or `mesoform image push IMAGE`";
        (!self.incomplete.is_empty())
            .then(|| Problem::new(Kind::Store, "", cause, cure))
            .or_else(|| self.lack_of_room())
    }

    fn lack_of_room(&self) -> Option<Problem> {
        let [used, limit] = [self.bytes, self.limit_bytes].map(|bytes| bytes >> 20);
        let cause = format!("the store of images and files is nearly full: {used} of {limit} MiB");
        let cure = "run `mesoform image prune --unused-tags 7d`, raise mesoform_store_limit_mb, or free space on the masters' disks";
        let is_nearly_full = self.bytes > self.limit_bytes / 100 * NEARLY_FULL_PERCENT;
        is_nearly_full.then(|| Problem::new(Kind::Store, "space", cause, cure))
    }
}
