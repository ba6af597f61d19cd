//! Reports agents that run, but cannot start tasks, or cannot start containers.

use super::{Health, HealthProblem, Views, excerpt};
use crate::report::Obstacle;
use crate::{ClusterSpec, HostSpec, Service};

const START_ENGINE: &str = "start the engine there (`systemctl start docker`, or `podman.socket`); \
    the agent then continues automatically";
const RESTART_DOCKER: &str = "`systemctl restart docker` there writes them again; without Docker's \
    `live-restore`, that restarts the host's containers";

impl Health {
    pub(super) fn check_obstacles(&mut self, spec: &ClusterSpec, views: &Views) {
        for (name, view) in &views.agents {
            let Some(host) = spec.hosts.iter().find(|host| host.name == *name) else { continue };
            // `check_service` has reported a full disk with its folder.
            let is_reported = |obstacle: &Obstacle| {
                obstacle.kind == "disk" && views.with_full_agent_disk.contains(name)
            };
            for obstacle in view.obstacles.iter().filter(|obstacle| !is_reported(obstacle)) {
                self.report_obstacle(host, obstacle);
            }
            // An agent that has never seen an engine does not know that it should have one.
            let is_known = view.obstacles.iter().any(|obstacle| obstacle.kind == "engine");
            if host.engine.is_some() && view.lacks_engine && !is_known {
                let message = "its agent cannot start containers: mesoform_docker is set, but no \
                    container engine answers";
                let remedy = "`mesoform up` installs and starts the engine";
                self.report_on_agent(host, HealthProblem::new(message, remedy));
            }
        }
    }

    fn report_obstacle(&mut self, host: &HostSpec, obstacle: &Obstacle) {
        let tasks = if obstacle.tasks == "containers" { "containers" } else { "tasks" };
        let message = format!("its agent cannot start {tasks}: {}", excerpt(&obstacle.reason));
        let remedy = match obstacle.kind.as_str() {
            "engine" => START_ENGINE,
            "network" => RESTART_DOCKER,
            "disk" => "free some space there; the agent then continues automatically",
            _ => "see the agent's log there",
        };
        self.report_on_agent(host, HealthProblem::new(message, remedy));
    }

    fn report_on_agent(&mut self, host: &HostSpec, problem: HealthProblem) {
        let problem = problem.on_host(&host.name).with_service(Service::Agent);
        self.problems.push(problem.made_permanent());
    }
}
