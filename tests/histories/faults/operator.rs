//! Lets one fault after the other happen, and watches as the operator would.

use super::PROJECT;
use super::fault::{Fault, Message};
use super::history::Step;
use super::inject::{CLOSED_PORT, inject};
use super::reports::Reports;
use super::traffic::{self, Traffic};
use super::verdict::{NAMING_TIME, Observation};
use super::webhook::{Alert, Webhook};
use crate::clients::Clients;
use crate::files::Files;
use crate::history::{HOST_COUNT, Release};
use crate::judge::{Judge, SETTLING_TIME};
use crate::model::Model;
use crate::rule::{Rule, Violation};
use crate::site::{HEALING_TIME, Site};
use crate::words::{FaultKind, Place, Service};
use mesoform_tests::{Host, eventually};
use serde_json::json;
use std::thread::sleep;
use std::time::{Duration, Instant};

/// For `status` and `alerts` to agree, and for an alert that comes too late to show how late.
const GRACE: Duration = Duration::from_secs(30);
/// After the cluster is well again, alerts still belong to the fault for this long.
const QUIET_TIME: Duration = Duration::from_secs(8);
const RESTART_DOCKER: &str = "systemctl restart docker";
/// The exit code of `timeout`.
const TIMED_OUT: i32 = 124;
const PAUSE: Duration = Duration::from_millis(500);

pub struct Operator<'a> {
    pub site: &'a Site<'a>,
    pub clients: &'a Clients<'a>,
    pub traffic: &'a Traffic,
    pub webhook: &'a Webhook,
    pub model: Model,
}

pub struct Outcome {
    pub began: Instant,
    pub healing_time: Duration,
    pub naming_time: Option<Duration>,
    pub failed_requests: usize,
    pub alerts: Vec<Alert>,
    pub violations: Vec<Violation>,
}

pub fn deploy(site: &Site<'_>, files: &Files) {
    let paths = files.write(PROJECT, &site.rig.dir().join(PROJECT));
    site.mesoform(&["app", "deploy", &paths[0]]).expect_success();
}

impl Operator<'_> {
    pub fn locate(&self, step: &Step) -> Fault {
        let instances = self.instances();
        let count =
            |service, host| instances.iter().filter(|found| **found == (service, host)).count();
        let hosts = 1..=HOST_COUNT;
        let place = match step.kind {
            FaultKind::MuteLeader => Place::LeadingScheduler,
            _ => step.place.unwrap_or(Place::Db),
        };
        let host = match place {
            Place::Web => hosts
                .min_by_key(|host| (count(Service::Web, *host) == 0, count(Service::Db, *host))),
            Place::Db => hosts.max_by_key(|host| count(Service::Db, *host)),
            Place::Idle => {
                hosts.min_by_key(|host| (count(Service::Db, *host), count(Service::Web, *host)))
            }
            Place::LeadingScheduler => self.leader("leading_scheduler"),
            Place::LeadingMaster => self.leader("leading_master"),
            Place::LeadingVoter => self.leader("quorum_leader"),
        };
        let host = host.unwrap();
        Fault { step: step.clone(), host, has_db: count(Service::Db, host) > 0 }
    }

    /// `field` is one of `status`.
    fn leader(&self, field: &str) -> Option<usize> {
        let mut number = None;
        eventually("`status` names the leader", HEALING_TIME, || {
            let health = self.site.cluster.health();
            number = (1..=HOST_COUNT).find(|number| health[field] == format!("node{number}"));
            number.is_some()
        });
        number
    }

    fn instances(&self) -> Vec<(Service, usize)> {
        let containers = self.site.containers_of(PROJECT);
        containers.iter().map(|container| (container.service, container.host)).collect()
    }

    pub fn play(&mut self, fault: &Fault) -> Outcome {
        let (began, instances) = (Instant::now(), self.instances());
        let mut violations = Vec::new();
        if fault.step.kind == FaultKind::Release {
            let files = self.model.files.next(&Release::default(), self.model.files.build + 1);
            deploy(self.site, &files);
            self.model = self.model.released(&files);
        } else {
            inject(self.site, fault, || violations.extend(self.watch(fault, began).err()));
        }
        let ended = Instant::now();
        let observe = || Observation {
            fault,
            began,
            ended,
            failures: self.traffic.failures_since(began),
            alerts: self.alerts_of(fault, began),
            instances: &instances,
        };
        let recovery =
            if matches!(fault.step.kind, FaultKind::FirewallReload | FaultKind::FirewallFile) {
                self.expect_requests(ended)
                    .and_then(|()| self.expect_new_instance(fault, began))
                    .and_then(|()| self.restart_docker(fault))
            } else {
                self.expect_recovery(ended)
            };
        if fault.step.kind == FaultKind::ClosedPort {
            violations.extend(self.expect_closed_port(fault).err());
        }
        let has_recovered = recovery.is_ok();
        violations.extend(recovery.err());
        let message_deadline = match fault.message() {
            Message::AtOnce => began + NAMING_TIME + GRACE,
            _ => Instant::now() + NAMING_TIME,
        };
        wait_until(message_deadline, || !observe().lacks_message());
        if has_recovered {
            let quiet_until = Instant::now() + QUIET_TIME;
            violations.extend(self.expect_project().err());
            sleep(quiet_until.saturating_duration_since(Instant::now()));
            violations.extend(self.expect_recovery(ended).err());
            violations.extend(self.expect_agreement().err());
        }
        let observation = observe();
        violations.extend(observation.violations());
        Outcome {
            began,
            healing_time: observation.healing_time(),
            naming_time: observation.naming_time(),
            failed_requests: observation.failures.len(),
            alerts: observation.alerts,
            violations,
        }
    }

    /// Runs while a fault lasts.
    fn watch(&self, fault: &Fault, began: Instant) -> Result<(), Violation> {
        wait_until(began + NAMING_TIME + GRACE, || !self.alerts_of(fault, began).is_empty());
        self.expect_agreement()
    }

    /// Leaves out the true alerts about other faults: the blocked webhook, and the disk of a busy test machine.
    fn alerts_of(&self, fault: &Fault, began: Instant) -> Vec<Alert> {
        let is_mute = fault.step.kind == FaultKind::MuteLeader;
        let mut alerts = self.webhook.alerts_since(began);
        alerts.retain(|alert| !(alert.kind == "disk-speed" || is_mute && alert.kind == "receiver"));
        alerts.retain(|alert| !alert.has_happened_before(began));
        alerts
    }

    pub fn expect_agreement(&self) -> Result<(), Violation> {
        self.judge().retry(Rule::TellsTheTruth, GRACE, || {
            let reports = Reports::read(self.site);
            if reports.agree_with(self.webhook) {
                return Ok(());
            }
            Err(format!("`status`, `alerts` and the webhook disagree\n{reports}"))
        })
    }

    fn expect_requests(&self, ended: Instant) -> Result<(), Violation> {
        let deadline = ended + HEALING_TIME;
        // The clients need some seconds to be sure.
        if wait_until(deadline + GRACE, || self.traffic.passes_since(ended)) {
            return Ok(());
        }
        let failures = traffic::describe(&self.traffic.failures_since(deadline));
        let reports = Reports::read(self.site);
        Err(Rule::Heals.broken(format!("requests still fail: {failures}\n{reports}")))
    }

    /// When the alert has arrived, the host can still start a service that publishes a port.
    fn expect_new_instance(&self, fault: &Fault, began: Instant) -> Result<(), Violation> {
        let asks_for_restart = |alert: &Alert| alert.cure.contains(RESTART_DOCKER);
        wait_until(began + NAMING_TIME, || {
            self.webhook.alerts_since(began).iter().any(asks_for_restart)
        });
        let service = json!({
            "image": "debian:12", "init": true, "restart": "always", "ports": ["8000"],
            "command": ["busybox", "httpd", "-f", "-p", "8000"],
            "deploy": { "placement": { "constraints": [format!("node.hostname == {}", fault.host_name())] } },
        });
        let compose = json!({ "name": "newcomer", "services": { "web": service } });
        std::fs::write(self.site.rig.dir().join("compose.yaml"), compose.to_string()).unwrap();
        let deployment = self.site.mesoform(&["app", "deploy", "compose.yaml", "--timeout", "40"]);
        self.site.mesoform(&["app", "remove", "newcomer", "--yes", "--force"]);
        if deployment.success() {
            return Ok(());
        }
        Err(Rule::Heals.broken(format!("the host cannot start a service\n{deployment}")))
    }

    /// Without the operator's rule, a container would refuse the connection at once.
    fn expect_closed_port(&self, fault: &Fault) -> Result<(), Violation> {
        let [host, other] =
            [fault.host, fault.next_host()].map(|number| &self.site.hosts[number - 1]);
        let format = "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}";
        let address =
            host.run(&format!("docker inspect -f '{format}' $(docker ps -q | head -n 1)"));
        let connect = format!("timeout 3 bash -c '</dev/tcp/{}/{CLOSED_PORT}'", address.text());
        let (attempt, rules) = (other.run(&connect), host.run("iptables -S"));
        host.run("iptables -S DOCKER-USER | sed -n '/-j DROP/s/^-A/-D/p' | xargs -L 1 iptables");
        if attempt.code == TIMED_OUT {
            return Ok(());
        }
        Err(Rule::ClosedStaysClosed.broken(format!("{attempt}\n{rules}")))
    }

    /// Only Docker can write its own rules again, and only the operator restarts it.
    fn restart_docker(&self, fault: &Fault) -> Result<(), Violation> {
        let host = &self.site.hosts[fault.host - 1];
        if fault.step.kind == FaultKind::FirewallFile {
            host.filter("-D FORWARD -j REJECT");
        }
        host.run(RESTART_DOCKER).expect_success();
        self.expect_recovery(Instant::now())
    }

    /// Waits until all requests pass, no service hangs, and no problem is left.
    pub fn expect_recovery(&self, ended: Instant) -> Result<(), Violation> {
        self.expect_requests(ended)?;
        let deadline = ended + HEALING_TIME;
        let stopped = |host: &Host| host.run("ps -eo stat=,args= | grep '^T.*mesoform'").stdout;
        let all_stopped = || String::from_iter(self.site.hosts.iter().map(stopped));
        if !wait_until(deadline, || all_stopped().is_empty()) {
            return Err(Rule::Heals.broken(format!("a service still hangs\n{}", all_stopped())));
        }
        self.judge().retry(Rule::Heals, deadline - Instant::now(), || {
            let reports = Reports::read(self.site);
            if reports.are_well() { Ok(()) } else { Err(format!("a problem stays\n{reports}")) }
        })
    }

    /// Each instance runs once, and each confirmed row is there.
    pub fn expect_project(&self) -> Result<(), Violation> {
        let judge = self.judge();
        judge.expect_one_of(std::slice::from_ref(&self.model), Rule::Heals, SETTLING_TIME)?;
        judge.expect_confirmed_rows()?;
        self.clients.violations().into_iter().next().map_or(Ok(()), Err)
    }

    /// Reboots a host that has not healed, so that the next fault is judged by itself.
    pub fn repair(&self, fault: &Fault) -> Result<(), Violation> {
        self.site.without_hosts(&[fault.host], Host::kill, || ());
        self.expect_recovery(Instant::now())?;
        self.expect_project()?;
        sleep(QUIET_TIME);
        Ok(())
    }

    fn judge(&self) -> Judge<'_> {
        Judge { site: self.site, project: PROJECT, clients: self.clients }
    }
}

/// Returns whether the condition holds.
fn wait_until(deadline: Instant, condition: impl Fn() -> bool) -> bool {
    while !condition() {
        if Instant::now() > deadline {
            return false;
        }
        sleep(PAUSE);
    }
    true
}
