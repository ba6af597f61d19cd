//! Reports services that crash again and again.

use super::{Health, HealthProblem, excerpt};
use crate::Service;
use crate::report::{CrashLoop, Reports};

impl Health {
    /// Reports the loops of services that answer between two crashes. `check_service` has reported
    /// the others. A repaired service counts as looping for some seconds, which must not delay `up`.
    pub(super) fn check_crash_loops(&mut self, reports: &Reports) {
        for (host, report) in reports {
            for (service, found) in report.iter().flat_map(|report| &report.services) {
                let Some(crashes) = &found.crash_loop else { continue };
                let problem = problem(host, *service, crashes);
                if !self.problems.contains(&problem) {
                    self.problems.push(problem);
                }
            }
        }
    }
}

pub(super) fn problem(host: &str, service: Service, crashes: &CrashLoop) -> HealthProblem {
    let mut message = format!("the {service} crashes in a loop ({} restarts)", crashes.restarts);
    if let Some(exit) = &crashes.exit {
        message.push_str(&format!("; its last process {}", excerpt(exit)));
    }
    if let Some(error) = &crashes.error {
        message.push_str(&format!(": {}", excerpt(error)));
    }
    let remedy = format!(
        "remove the cause, and systemd starts it again; `mesoform up` repairs its settings and its \
         binary; see `journalctl -u {}` there",
        service.unit()
    );
    HealthProblem::new(message, &remedy).on_host(host).with_service(service)
}
