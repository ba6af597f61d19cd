//! Rules 8 and 9: the machines of a group come and go with lasting user data. These histories have a cluster of their own:
//! one host of the inventory, and machines with cloud-init.

pub mod history;
mod machine;
mod operator;
mod rules;

use crate::faults::webhook::{Alert, WEBHOOK_PORT, Webhook};
use crate::request::{self, Caller};
use crate::rule::{Rule, Violation, describe};
use crate::words::JoinKind;
use history::{JoinHistory, MACHINE_COUNT, Step};
use machine::{Machine, State};
use mesoform_tests::{App, Host, Rig, eventually, with_background};
use operator::Operator;
use serde_json::json;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

const DOMAIN: &str = "example.test";
const REQUEST_PAUSE: Duration = Duration::from_millis(200);
/// So many answers in a row show that each instance works.
const PASSES: usize = 20;
/// How long after a loss its alert may come.
const ALERT_TIME: Duration = Duration::from_secs(60);

/// For each request, its time and whether it has passed.
#[derive(Default)]
struct Requests(Mutex<Vec<(Instant, bool)>>);

/// Returns whether all rules have held.
pub fn run(rig: &Rig, history: &JoinHistory) -> bool {
    println!("--joining '{history}'");
    let (webhook, master) = (Webhook::start(rig), rig.host("m1"));
    // The rig numbers its hosts, and the last one gets no stated address.
    let stated = (1..=MACHINE_COUNT as u32 + 1).map(|step| master.address().to_bits() + step);
    let stated = Vec::from_iter(stated.map(|bits| std::net::Ipv4Addr::from_bits(bits).to_string()));
    let cluster = rig.cluster(&format!(
        "[masters]\nm1\n[agents]\nm1\n[all:vars]\nmesoform_overlay=yes\nmesoform_domain={DOMAIN}\nmesoform_join_from={}",
        stated.join(",")
    ));
    let machine = |name: &str| Machine::new(rig.cloud_host(name));
    let machines = std::array::from_fn(|index| machine(&format!("spot-{}", index + 1)));
    let (latecomer, stranger) = (machine("latecomer"), machine("stranger"));

    cluster.up().expect_success();
    let url = format!("http://{}:{WEBHOOK_PORT}/hook", rig.operator_address());
    std::fs::write(rig.dir().join("webhook"), url).unwrap();
    cluster.run(&["secret", "set", "mesoform/webhook", "--file", "webhook"]).expect_success();
    let mut web = App::web_with_check("/web", 1);
    web["labels"] = json!({ "MESOFORM_EXPOSE": "true" });
    cluster.create_app("/web", &web).expect_healthy(1);
    eventually("the balancer answers", ALERT_TIME, || passes(rig, &master));

    let requests = Requests::default();
    let operator = Operator::new(rig, &cluster, &master, machines, latecomer, stranger);
    let mut player = Player { operator, requests: &requests, webhook, heard_until: Instant::now() };
    with_background(|stopped| requests.send(rig, &master, stopped), || player.play(history)).0
}

fn passes(rig: &Rig, balancer: &Host) -> bool {
    request::send(rig, balancer, Caller::Stranger, &format!("web.{DOMAIN}"), "/").is_success()
}

impl Requests {
    fn send(&self, rig: &Rig, balancer: &Host, stopped: &AtomicBool) {
        while !stopped.load(Ordering::Relaxed) {
            let request = (Instant::now(), passes(rig, balancer));
            self.0.lock().unwrap().push(request);
            sleep(REQUEST_PAUSE);
        }
    }

    fn failures_since(&self, time: Instant) -> usize {
        self.0
            .lock()
            .unwrap()
            .iter()
            .filter(|(sent, has_passed)| *sent >= time && !has_passed)
            .count()
    }

    fn pass_since(&self, time: Instant) -> bool {
        let all = self.0.lock().unwrap();
        all.iter().rev().take_while(|(sent, has_passed)| *sent >= time && *has_passed).count()
            >= PASSES
    }
}

struct Player<'a> {
    operator: Operator<'a>,
    requests: &'a Requests,
    webhook: Webhook,
    /// Earlier alerts are judged.
    heard_until: Instant,
}

impl Player<'_> {
    fn play(&mut self, history: &JoinHistory) -> bool {
        let (rig, mut failed) = (self.operator.rig, Vec::new());
        let mut played = 0;
        for step in &history.0 {
            rig.log(&step.to_string());
            let began = Instant::now();
            played += 1;
            let outcome = self.play_step(*step, played == history.0.len());
            let has_ended = outcome.is_err();
            let violations = outcome.unwrap_or_else(|violation| vec![violation]);
            if let Some(first) = violations.first() {
                print!("{}", describe(&violations));
                rig.keep_logs(
                    &format!("joining-{}-{played}", std::process::id()),
                    began.elapsed() + ALERT_TIME,
                );
                failed.push(format!(
                    "{}\n    --joining '{}'",
                    first.rule,
                    JoinHistory(history.0[..played].to_vec())
                ));
            }
            if has_ended {
                break;
            }
        }
        println!("\nThese steps have happened:");
        for kind in JoinKind::ALL {
            println!(
                "{:6} {kind}",
                history.0[..played].iter().filter(|step| step.kind == *kind).count()
            );
        }
        failed.iter().for_each(|failure| println!("{failure}"));
        println!("joining: {} passed, {} failed", played - failed.len(), failed.len());
        failed.is_empty()
    }

    /// After an error, the cluster is not in the state that the next steps need.
    fn play_step(&mut self, step: Step, is_last: bool) -> Result<Vec<Violation>, Violation> {
        use JoinKind::*;
        let state = step.machine.map(|number| self.operator.machines[number - 1].state);
        let is_restore = matches!(step.kind, Restore | DataLoss);
        // These steps end instances without a drain.
        let is_fault = is_restore
            || matches!(
                step.kind,
                Delete | Replace | Reboot | Expel | LateExpel | ExpelOff | LoseVolume
            ) && state == Some(State::Active);
        let began = Instant::now();
        self.operator.play(step)?;
        let (ended, mut violations) = (Instant::now(), self.operator.check());
        if !rules::holds_within(crate::site::HEALING_TIME, || self.requests.pass_since(ended)) {
            return Err(Rule::Heals
                .broken(format!("requests still fail\n{}", self.operator.cluster.status())));
        }
        let failures = self.requests.failures_since(began);
        if failures > 0 && !is_fault {
            violations
                .push(Rule::ServedKeepsServing.broken(format!("{failures} requests have failed")));
        }
        // A successor would hide a late alert about a machine, and a restore may send one.
        if matches!(step.kind, Delete | Expel | LateExpel | ExpelOff) || is_restore || is_last {
            sleep(ALERT_TIME.saturating_sub(ended.elapsed()));
        }
        let mut alerts =
            self.webhook.alerts_since(std::mem::replace(&mut self.heard_until, Instant::now()));
        alerts.retain(|alert| alert.kind != "disk-speed");
        for Alert { kind, cause, cure, .. } in &alerts {
            println!("{:12}[{kind}] {cause}; {cure}", "");
        }
        let latecomer = format!("{} cannot join", self.operator.latecomer.host.address());
        let mut expected = vec![latecomer.as_str()];
        if let Some(number) = step.machine.filter(|_| step.kind == LoseVolume) {
            expected.extend([self.operator.machines[number - 1].name(), "/pinned"]);
        }
        alerts.retain(|alert| !alert.says_one_of(&expected));
        // A restore may be reported, but a machine of the group without volumes is never a problem.
        if alerts.iter().any(|alert| !is_restore || alert.says_one_of(&["spot-"])) {
            violations.push(
                Rule::TellsTheTruth.broken("the work of an autoscaling group sends an alert"),
            );
        }
        Ok(violations)
    }
}
