//! Reports agents that lack the container engine which the inventory asks for.

use super::{Health, HealthProblem, Kind, Views};
use crate::{ClusterSpec, Service};

impl Health {
    pub(super) fn check_engines(&mut self, spec: &ClusterSpec, views: &Views) {
        for (name, view) in &views.agents {
            let is_wanted =
                spec.hosts.iter().any(|host| host.name == *name && host.engine.is_some());
            // An agent that has never seen an engine does not know that it should have one.
            let is_known = view.obstacles.iter().any(|obstacle| obstacle.kind == "engine");
            if is_wanted && view.lacks_engine && !is_known {
                let message = "its agent cannot start containers: mesoform_docker is set, but no \
                    container engine answers";
                let problem =
                    HealthProblem::new(message, "`mesoform up` installs and starts the engine");
                let problem = problem.on_host(name).with_service(Service::Agent);
                self.problems.push(problem.of_kind(Kind::Obstacle).made_permanent());
            }
        }
    }
}
