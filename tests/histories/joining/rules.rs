//! Judges the machines by their files and processes, and the operator's commands by their exit codes.

use super::machine::{Machine, State};
use super::operator::Operator;
use crate::rule::{Rule, Violation};
use mesoform_tests::{App, Host, Run, pause_after};
use serde_json::{Value, json};
use std::time::{Duration, Instant};

/// From the boot to the first task. A successor waits until the agent before it has timed out.
const JOINING_TIME: Duration = Duration::from_secs(120);
/// What the journal of a machine says if its token or its CA has ended.
const REFUSALS: &[&str] = &["revoked", "certificate"];
/// Excludes the parts of the rig's folder that are not the operator's.
const NOT_THE_OPERATORS: [&str; 4] =
    ["-x/hosts", "-x/binary-layer", "-x/newer-mesoform", "-x/checkout.git"];

pub fn holds_within(time: Duration, condition: impl Fn() -> bool) -> bool {
    let deadline = Instant::now() + time;
    loop {
        let began = Instant::now();
        if condition() {
            return true;
        }
        if began > deadline {
            return false;
        }
        pause_after(began);
    }
}

pub fn succeeds(run: Run) -> Result<Run, Violation> {
    if run.success() {
        Ok(run)
    } else {
        Err(Rule::GroupJoins.broken(format!("a command fails\n{run}")))
    }
}

pub fn expect_next_step(run: &Run) -> Result<(), Violation> {
    if run.has_output("--lasting") {
        return Ok(());
    }
    Err(Rule::TellsTheTruth
        .broken(format!("the output does not say how machines can join again\n{run}")))
}

pub fn with_volume(instances: usize) -> Value {
    let volume = json!({ "containerPath": "data", "persistent": { "size": 8 } });
    json!({
        "cmd": "sleep 9999", "instances": instances, "container": { "type": "MESOS", "volumes": [volume] },
        "labels": { "MESOFORM_VOLUME_RETENTION_SECONDS": "0" },
    })
}

impl Machine {
    pub fn expect_agent(&self) -> Result<(), Violation> {
        if holds_within(JOINING_TIME, || self.runs_agent()) {
            return Ok(());
        }
        Err(Rule::GroupJoins.broken(format!("{} runs no agent\n{}", self.name(), self.journal())))
    }

    /// Waits until an attempt to join has failed with one of these words, after the first `known` bytes of the journal.
    pub fn expect_attempt(&self, known: usize, words: &[&str]) -> Result<(), Violation> {
        let has_failed = || {
            let journal = self.journal();
            words.iter().any(|word| journal.get(known..).is_some_and(|new| new.contains(word)))
        };
        if holds_within(JOINING_TIME, || has_failed() || self.runs_agent()) && has_failed() {
            return Ok(());
        }
        let (name, journal) = (self.name(), self.journal());
        Err(Rule::StrangersStayOut
            .broken(format!("{name} does not fail with one of {words:?}\n{journal}")))
    }

    /// Waits for a further refusal.
    pub fn expect_refusal(&self) -> Result<(), Violation> {
        self.expect_attempt(self.journal().len(), REFUSALS)
    }
}

impl Operator<'_> {
    /// What must hold after each step. `up` comes first, so that the cluster has no time to notice a deleted machine.
    pub fn check(&self) -> Vec<Violation> {
        let results = [
            succeeds(self.cluster.run(&["up", "--prune"])).map(drop),
            self.expect_members(),
            self.expect_drains(),
            self.expect_no_strangers(),
            self.expect_hidden_tokens(),
        ];
        results.into_iter().filter_map(Result::err).collect()
    }

    pub fn expect_task(&self, machine: &Machine) -> Result<(), Violation> {
        let mut probe = App::web("/probe", 1);
        probe["constraints"] = json!([["hostname", "IS", machine.name()]]);
        let began = Instant::now();
        machine.expect_agent()?;
        let probe = self.cluster.create_app("/probe", &probe);
        let runs_probe =
            || machine.host.web_server_tasks().iter().any(|id| id.starts_with("probe"));
        if !holds_within(JOINING_TIME.saturating_sub(began.elapsed()), runs_probe) {
            return Err(Rule::GroupJoins.broken(format!(
                "{} runs no task\n{}",
                machine.name(),
                self.cluster.status()
            )));
        }
        self.rig
            .log(&format!("   its first task runs {} s after its boot", began.elapsed().as_secs()));
        probe.remove();
        Ok(())
    }

    /// The group may delete any machine. Two instances would spread, so one of them would get its volume there.
    pub fn expect_volumes_elsewhere(&self) -> Result<(), Violation> {
        let app = self.cluster.create_app("/store", &with_volume(2));
        let tasks = app.expect_running(2);
        if let Some(task) = tasks.iter().find(|task| task.host != self.master.name()) {
            return Err(Rule::ConfirmedDataStays.broken(format!(
                "{} gets a volume of an app that has not asked for it",
                task.host
            )));
        }
        app.remove();
        Ok(())
    }

    /// No command reaches the journal of a refused machine, so the cluster must name it, and the `cause`.
    pub fn expect_report(&self, machine: &Machine, cause: &str) -> Result<(), Violation> {
        let address = format!("{} cannot join", machine.host.address());
        for command in [&["status"][..], &["alerts"], &["app", "events", "--since", "1h"]] {
            let tells = || {
                let run = self.cluster.run(command);
                run.has_output("cannot join")
                    && (run.has_output(&address) && run.has_output(cause)
                        || self.has_other_refused(machine))
            };
            if !holds_within(JOINING_TIME, tells) {
                let (name, run) = (machine.name(), self.cluster.run(command));
                return Err(
                    Rule::TellsTheTruth.broken(format!("{name} is refused silently\n{run}"))
                );
            }
        }
        Ok(())
    }

    /// One problem stands for all refused machines.
    fn has_other_refused(&self, machine: &Machine) -> bool {
        machine.name() != self.latecomer.name() && self.latecomer.state != State::Absent
    }

    /// Each member runs the agent, with the binary and the CA of the master.
    pub fn expect_members(&self) -> Result<(), Violation> {
        let wanted = version_and_ca(self.master);
        for machine in self.machines.iter().filter(|machine| machine.is_member()) {
            if !machine.runs_agent() || version_and_ca(&machine.host) != wanted {
                return Err(Rule::GroupJoins
                    .broken(format!("`up` has removed or missed {}", machine.name())));
            }
        }
        Ok(())
    }

    fn expect_drains(&self) -> Result<(), Violation> {
        let drains = self.cluster.call_api("GET", "/mesoform/drained", None).body;
        let mut places = Vec::new();
        for machine in self.machines.iter().filter(|machine| machine.is_member()) {
            let (name, is_drained) = (machine.name(), machine.state == State::Drained);
            let tasks = || machine.host.web_server_tasks();
            if drains.contains(&json!(name).to_string()) != is_drained
                || is_drained && !holds_within(JOINING_TIME, || tasks().is_empty())
            {
                return Err(Rule::GroupJoins.broken(format!(
                    "{name} must be {:?}, and runs {:?}\n{drains}",
                    machine.state,
                    tasks()
                )));
            }
            places.push(format!("{} on {name}", tasks().len()));
        }
        self.rig.log(&format!("   instances: {}", places.join(", ")));
        Ok(())
    }

    fn expect_no_strangers(&self) -> Result<(), Violation> {
        let refused =
            [&self.latecomer, &self.stranger].into_iter().find(|machine| machine.has_certificate());
        let mut expelled = self.machines.iter().filter(|machine| machine.state == State::Outside);
        let is_back =
            |machine: &&Machine| machine.runs_agent() && ca(&machine.host) == ca(self.master);
        match refused.or_else(|| expelled.find(is_back)) {
            Some(machine) => {
                Err(Rule::StrangersStayOut.broken(format!("{} has joined", machine.name())))
            }
            None => Ok(()),
        }
    }

    /// The folder becomes a checkout only here, since a team may run `git init` at any time.
    fn expect_hidden_tokens(&self) -> Result<(), Violation> {
        let git = |args: &[&str]| {
            let args = [&["--git-dir=checkout.git", "--work-tree=."], args].concat();
            self.rig.run("git", &args).expect_success()
        };
        git(&["init", "-q"]);
        let files =
            git(&[&["ls-files", "--others", "--exclude-standard"][..], &NOT_THE_OPERATORS[..]]
                .concat());
        let has_token = |file: &&str| {
            let bytes = std::fs::read(self.rig.dir().join(file)).unwrap_or_default();
            let text = String::from_utf8_lossy(&bytes);
            self.tokens.iter().any(|token| text.contains(token))
        };
        match files.stdout.lines().find(has_token) {
            Some(file) => Err(Rule::StrangersStayOut
                .broken(format!("`git add .` would commit the token in {file}"))),
            None => Ok(()),
        }
    }
}

fn version_and_ca(host: &Host) -> (String, String) {
    (host.run("readlink /opt/mesoform/bin/mesoform-agent").stdout, ca(host))
}

fn ca(host: &Host) -> String {
    host.run("cat /etc/mesoform/pki/ca.crt").stdout
}
