//! Checks agents and frameworks with the data of the leading master.

use super::leaders::KnownLeader;
use super::{Health, HealthProblem, Views, excerpt};
use crate::report::{FencedEntry, FrameworkEntry, MasterStatus};
use crate::{ClusterSpec, HostSpec, Service};

const NOT_REGISTERED: &str = "its agent is not registered with the leading master";
/// A restore and `--force-new-cluster` raise the revision of the quorum (the key-value store) above
/// this number.
const REVISION_BUMP: i64 = 1_000_000_000;
const AGENT_LOGS: &str = "see `journalctl -u mesoform-agent` there";

impl Health {
    pub(super) fn check_masters(&mut self, spec: &ClusterSpec, views: &Views) {
        self.agents_wanted = spec.hosts_with(Service::Agent).count();
        let Some((host, view)) = views.masters.iter().find(|(_, view)| view.leading) else {
            self.check_agents_without_master(spec, views);
            let known_leaders =
                views.masters.iter().map(|(host, view)| (*host, view.leader.as_ref()));
            let known_leaders: Vec<KnownLeader> = known_leaders.collect();
            return self.report_missing_leader(spec, views, Service::Master, &known_leaders);
        };
        self.leading_master = Some((*host).to_owned());
        for host in spec.hosts_with(Service::Agent) {
            if view.agents.iter().any(|agent| agent.registered && agent.hostname == host.hostname) {
                self.agents_registered += 1;
            } else if let Some(agent) = view.fenced.iter().find(|f| f.hostname == host.hostname) {
                self.report_fenced_agent(host, agent, view);
            } else if !self.has_known_cause(host) {
                self.report_unregistered_agent(host, views);
            }
        }
        self.check_unlisted_agents(spec, view);
        // Skip the framework of mesoform's own scheduler: `check_schedulers` reports it if it is
        // disconnected.
        let scheduler_ids: Vec<&str> =
            views.schedulers.iter().filter_map(|(_, view)| view.framework_id.as_deref()).collect();
        for framework in &view.frameworks {
            if !scheduler_ids.contains(&framework.id.as_str()) {
                self.report_orphaned_tasks(framework, view);
                self.check_framework(framework);
            }
        }
        for agent in view.agents.iter().filter(|agent| agent.deactivated) {
            self.add(mesoform_problems::rules::of_deactivated_agent(&agent.hostname));
        }
    }

    fn check_framework(&mut self, framework: &FrameworkEntry) {
        let name =
            format!("the framework {} ({})", excerpt(&framework.name), excerpt(&framework.id));
        if framework.keeps_offers {
            let message = format!("{name} keeps its offers, so other tasks may have to wait");
            self.warnings.push(HealthProblem::new(message, "make it decline them, limit its role with a quota, or lower mesoform_offer_timeout_ms"));
        }
        if !framework.ignored.is_empty() {
            let message = format!(
                "{name} uses features that have no effect: {}",
                framework.ignored.join(", ")
            );
            self.warnings.push(HealthProblem::new(message, "check that it works without them"));
        }
    }

    fn report_unregistered_agent(&mut self, host: &HostSpec, views: &Views) {
        let agent = views.agents.iter().find(|(name, _)| *name == host.name);
        let message = match agent.and_then(|(_, view)| view.status.registration_error.as_ref()) {
            Some(cause) => format!("{NOT_REGISTERED}: {}", excerpt(cause)),
            None => NOT_REGISTERED.to_owned(),
        };
        let problem = HealthProblem::new(message, AGENT_LOGS).on_host(&host.name);
        self.problems.push(problem.with_service(Service::Agent));
    }

    /// Whether the agent of `host` does not run or waits for disk space, so that it cannot be
    /// registered.
    fn has_known_cause(&self, host: &HostSpec) -> bool {
        self.problems.iter().any(|problem| {
            (problem.stopped || problem.permanent)
                && problem.service == Some(Service::Agent)
                && problem.host.as_ref() == Some(&host.name)
        })
    }

    /// Warns about registered agents that are not in the inventory, since they still receive tasks.
    fn check_unlisted_agents(&mut self, spec: &ClusterSpec, view: &MasterStatus) {
        for agent in view.agents.iter().filter(|agent| agent.registered) {
            let name = &agent.hostname;
            let remedy = match spec.hosts.iter().find(|host| host.hostname == *name) {
                Some(host) if host.runs(Service::Agent) => continue,
                Some(_) => "`mesoform up --prune` removes it".to_owned(),
                None => format!(
                    "add the host to the inventory again, and remove it with `mesoform down -l {name}`"
                ),
            };
            let message =
                format!("the agent on {name} receives tasks, but it is not in the inventory");
            self.warnings.push(HealthProblem::new(message, &remedy));
        }
    }

    /// With --limit, the leading master may not have been queried. In that case, uses the
    /// registration state that each agent reports.
    fn check_agents_without_master(&mut self, spec: &ClusterSpec, views: &Views) {
        if spec.hosts_with(Service::Master).all(|host| views.queried.contains(&host.name.as_str()))
        {
            return;
        }
        for (name, _) in views.agents.iter().filter(|(_, view)| !view.status.registered) {
            let host = spec.hosts_with(Service::Agent).find(|host| host.name == *name);
            if let Some(host) = host {
                self.report_unregistered_agent(host, views);
            }
        }
    }

    /// A fenced agent rejects the leading master because it has seen the masters of another quorum.
    /// Only the operator can resolve this.
    fn report_fenced_agent(&mut self, host: &HostSpec, agent: &FencedEntry, view: &MasterStatus) {
        let or_unknown =
            |quorum: &Option<String>| quorum.clone().unwrap_or_else(|| "unknown".into());
        let message = format!(
            "its agent has accepted messages from the masters of quorum {} up to revision {}, and \
             refuses those of quorum {} (revision {})",
            or_unknown(&agent.seen_quorum),
            agent.seen_revision,
            or_unknown(&view.quorum),
            view.revision.unwrap_or_default()
        );
        let remedy = match view.revision {
            Some(revision) if revision > REVISION_BUMP => {
                "if the first quorum is permanently lost, run `mesoform restart agent \
                 --accept-quorum`; otherwise start that quorum again"
            }
            // A revision up to `REVISION_BUMP` means that the new quorum started empty, not from
            // a backup.
            _ => {
                "if the first quorum is permanently lost, restore its backup (`mesoform restore FILE \
                 --overwrite`), or, without a backup, run `mesoform restart agent \
                 --accept-quorum`; otherwise start that quorum again"
            }
        };
        let problem = HealthProblem::new(message, remedy).on_host(&host.name);
        self.problems.push(problem.with_service(Service::Agent).made_permanent());
    }

    /// The tasks of a disconnected framework use resources until its failover timeout expires.
    fn report_orphaned_tasks(&mut self, framework: &FrameworkEntry, view: &MasterStatus) {
        if !framework.recovered || framework.connected || framework.tasks == 0 {
            return;
        }
        let FrameworkEntry { id, name, tasks, .. } = framework;
        let tasks = if *tasks == 1 { "one task".into() } else { format!("{tasks} tasks") };
        let message = format!("{tasks} of the disconnected framework {name} ({id}) still run");
        let master = view.leader.as_ref().map_or("the leading master", |leader| &leader.http);
        let remedy = format!(
            "they end with its failover time-out, or at once by POST of frameworkId={id} to \
             {master}/master/teardown"
        );
        self.warnings.push(HealthProblem::new(message, &remedy));
    }
}
