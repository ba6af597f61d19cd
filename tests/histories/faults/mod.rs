//! Rules 6 and 7: faults of hosts. An alert does not say which history has caused it, so these histories have a cluster
//! of their own, with one project and one fault at a time.

mod fault;
pub mod history;
mod inject;
mod network;
mod operator;
mod reports;
mod traffic;
mod verdict;
pub mod webhook;

use crate::clients::Clients;
use crate::files::Files;
use crate::model::Model;
use crate::rule::{Rule, describe};
use crate::site::Site;
use crate::words::{FaultKind, Feature};
use fault::Fault;
use history::{FaultHistory, Step};
use mesoform_tests::{Host, Rig, with_background};
use operator::{Operator, Outcome};
use std::fs;
use std::sync::atomic::AtomicBool;
use std::time::Instant;
use traffic::Traffic;
use webhook::{WEBHOOK_PORT, Webhook};

const PROJECT: &str = "shop";

/// Returns whether all rules have held.
pub fn run(rig: &Rig, history: &FaultHistory) -> bool {
    println!("--faults '{history}'");
    let (_registry, webhook) = (rig.start_registry(), &Webhook::start(rig));
    let hosts = ["node1", "node2", "node3"].map(|name| rig.docker_host(name));
    std::thread::scope(|scope| {
        for host in &hosts {
            scope.spawn(|| prepare(host, history.is_encrypted));
        }
    });
    let overlay = if history.is_encrypted { "encrypted" } else { "yes" };
    let site = &Site::start_with_overlay(rig, &hosts, overlay);
    let url = format!("http://{}:{WEBHOOK_PORT}/hook", rig.operator_address());
    fs::write(rig.dir().join("webhook"), url).unwrap();
    site.mesoform(&["secret", "set", "mesoform/webhook", "--file", "webhook"]).expect_success();

    let files = Files::first(&[Feature::Db, Feature::Checks, Feature::Dependencies].into());
    let (clients, traffic) = (&Clients::new(site, PROJECT), &Traffic::default());
    clients.announce(&files);
    operator::deploy(site, &files);
    let operator = Operator { site, clients, traffic, webhook, model: Model::first(files) };
    let mut player = Player { operator, history, rounds: Vec::new() };
    let observe = |stopped: &AtomicBool| {
        std::thread::scope(|scope| {
            scope.spawn(|| site.watch_containers(stopped));
            scope.spawn(|| clients.run(stopped));
            traffic.run(site, stopped);
        });
    };
    let (result, ()) = with_background(observe, || player.play());
    let has_held = player.summarise();
    result.inspect_err(|reason| println!("FAILED, and ended early: {reason}")).is_ok() && has_held
}

/// Gives the host `nft`, and the Docker that `up` would install.
fn prepare(host: &Host, is_encrypted: bool) {
    let settings = host.root().join("etc/docker/daemon.json");
    let text = fs::read_to_string(&settings).unwrap();
    fs::write(settings, text.replacen('{', r#"{"live-restore":true,"#, 1)).unwrap();
    host.install_wireguard();
    if !is_encrypted {
        host.run_in_root(&["systemctl", "--root=/", "disable", "wireguard-go"]).expect_success();
    }
    host.boot();
}

struct Player<'a> {
    operator: Operator<'a>,
    history: &'a FaultHistory,
    rounds: Vec<Round>,
}

struct Round {
    /// They repeat the round. The last one is its own step.
    steps: Vec<Step>,
    outcome: Outcome,
}

impl Player<'_> {
    fn play(&mut self) -> Result<(), String> {
        let operator = &self.operator;
        let start =
            operator.expect_recovery(Instant::now()).and_then(|()| operator.expect_project());
        start.map_err(|violation| describe(&[violation]))?;
        // The warning that the volume has no backup belongs to no fault.
        if let Err(violation) = operator.expect_agreement() {
            print!("{}", describe(&[violation]));
        }
        let mut last: Option<Fault> = None;
        for step in &self.history.steps {
            if let Some(fault) = last.as_ref().filter(|_| step.kind == FaultKind::Again) {
                self.play_round(fault, vec![fault.step.clone(), step.clone()])?;
                continue;
            }
            for fault in self.expand(step)? {
                self.play_round(&fault, vec![fault.step.clone()])?;
                last = Some(fault);
            }
        }
        Ok(())
    }

    /// `delete` stands for many faults.
    fn expand(&self, step: &Step) -> Result<Vec<Fault>, String> {
        let fault = self.operator.locate(step);
        if step.kind != FaultKind::Delete {
            return Ok(vec![fault]);
        }
        let mut commands = network::deletions(&self.operator.site.hosts[fault.host - 1]);
        commands.retain(|command| command.contains(&step.filter));
        if commands.is_empty() {
            return Err(format!("`{step}` finds nothing to delete"));
        }
        let of_command = |filter| Fault { step: Step { filter, ..step.clone() }, ..fault.clone() };
        Ok(commands.into_iter().map(of_command).collect())
    }

    fn play_round(&mut self, fault: &Fault, steps: Vec<Step>) -> Result<(), String> {
        let Site { rig, hosts, .. } = self.operator.site;
        let is_gone = || !network::deletions(&hosts[fault.host - 1]).contains(&fault.step.filter);
        if fault.step.kind == FaultKind::Delete && is_gone() {
            rig.log(&format!("{} is skipped: an earlier fault has removed that", fault.step));
            return Ok(());
        }
        let place = fault.step.place.map(|_| format!(" ({})", fault.host_name()));
        rig.log(&format!("{}{}", fault.step, place.unwrap_or_default()));
        let outcome = self.operator.play(fault);
        for alert in &outcome.alerts {
            let seconds = (alert.arrived - outcome.began).as_secs();
            println!("{seconds:12} s: [{}] {}; {}", alert.kind, alert.cause, alert.cure);
        }
        if fault.step.kind == FaultKind::Delete && is_gone() {
            rig.log("   it has not come back");
        }
        if !outcome.violations.is_empty() {
            print!("{}", describe(&outcome.violations));
            let name = format!("faults-{}-{}", std::process::id(), self.rounds.len() + 1);
            rig.keep_logs(&name, outcome.began.elapsed());
        }
        let has_healed = outcome.violations.iter().all(|violation| violation.rule != Rule::Heals);
        self.rounds.push(Round { steps, outcome });
        if has_healed {
            return Ok(());
        }
        self.operator.repair(fault).map_err(|violation| describe(&[violation]))
    }

    fn summarise(&self) -> bool {
        println!("\nhealed  named  alerts  failed requests");
        for round in &self.rounds {
            let Outcome { healing_time, naming_time, alerts, failed_requests, .. } = &round.outcome;
            let named = naming_time.map_or("-".to_owned(), |time| format!("{} s", time.as_secs()));
            let (healed, alerts, step) = (healing_time.as_secs(), alerts.len(), round.step());
            println!("{healed:4} s {named:>6} {alerts:7} {failed_requests:7}  {step}");
        }
        println!("\nThese faults have happened:");
        for kind in FaultKind::ALL {
            let count = self.rounds.iter().filter(|round| round.step().kind == *kind).count();
            println!("{count:6} {kind}");
        }
        let mut failed = 0;
        for Round { steps, outcome } in &self.rounds {
            let Some(violation) = outcome.violations.first() else { continue };
            let shortest = FaultHistory { steps: steps.clone(), ..*self.history };
            println!("{}\n    --faults '{shortest}'", violation.rule);
            failed += 1;
        }
        println!("faults: {} passed, {failed} failed", self.rounds.len() - failed);
        failed == 0
    }
}

impl Round {
    fn step(&self) -> &Step {
        self.steps.last().unwrap()
    }
}
