//! What the operator and the autoscaling group do.

use super::history::{MACHINE_COUNT, Step};
use super::machine::{Machine, State};
use super::rules::{expect_next_step, succeeds, with_volume};
use crate::rule::{Rule, Violation};
use crate::words::JoinKind;
use mesoform_tests::{Cluster, Host, Rig};
use serde_json::json;
use std::fs;

const BACKUP: &str = "quorum.backup";
/// The name of the joined agents in patterns.
const GROUP: &str = "mesoform_joined";

pub struct Operator<'a> {
    pub rig: &'a Rig,
    pub cluster: &'a Cluster<'a>,
    pub master: &'a Host,
    pub machines: [Machine; MACHINE_COUNT],
    /// Has a stated address, and keeps trying with a token that has ended.
    pub latecomer: Machine,
    /// Has another address, and keeps trying with a valid token.
    pub stranger: Machine,
    /// The user data of the group. `None` if its token has ended.
    document: Option<String>,
    document_in_backup: String,
    /// All tokens that the cluster has had.
    pub tokens: Vec<String>,
    plays: usize,
}

impl<'a> Operator<'a> {
    pub fn new(
        rig: &'a Rig,
        cluster: &'a Cluster<'a>,
        master: &'a Host,
        machines: [Machine; MACHINE_COUNT],
        latecomer: Machine,
        stranger: Machine,
    ) -> Self {
        let (document, document_in_backup, tokens) = (None, String::new(), Vec::new());
        Self {
            rig,
            cluster,
            master,
            machines,
            latecomer,
            stranger,
            document,
            document_in_backup,
            tokens,
            plays: 0,
        }
    }

    pub fn play(&mut self, step: Step) -> Result<(), Violation> {
        let index = step.machine.map_or(0, |number| number - 1);
        let name = self.machines[index].name().to_owned();
        match step.kind {
            JoinKind::Join | JoinKind::Replace => self.join(index)?,
            JoinKind::HalfJoin => {
                let document = self.document();
                self.machines[index].create_broken(&document);
                self.machines[index].expect_attempt(0, &["mesoform-agent.service"])?;
            }
            JoinKind::Drain => {
                self.command(&["drain", &name, "--yes"])?;
                self.machines[index].state = State::Drained;
            }
            JoinKind::Reboot => {
                let machine = &self.machines[index];
                machine.host.shut_down();
                machine.host.boot();
                machine.expect_agent()?;
            }
            JoinKind::Delete => self.machines[index].delete(),
            JoinKind::Expel => {
                let document = self.document();
                self.command(&["rotate", "--yes", "--without", &name])?;
                self.machines[index].state = State::Outside;
                self.end_token(&document)?;
            }
            JoinKind::LateExpel => {
                let document = self.document();
                self.machines[index].host.run("systemctl stop 'ssh.*'").expect_success();
                self.cluster.run(&["rotate", "--yes"]).expect_output(&name).expect_unreachable();
                self.end_token(&document)?;
                self.machines[index].host.run("systemctl start ssh").expect_success();
                self.command(&["rotate", "--yes", "--without", &name])?;
                self.machines[index].state = State::Outside;
            }
            JoinKind::ExpelOff => {
                let document = self.document();
                self.machines[index].host.shut_down();
                self.command(&["rotate", "--yes", "--without", &name])?;
                self.machines[index].host.boot();
                self.machines[index].state = State::Outside;
                self.end_token(&document)?;
            }
            JoinKind::LoseVolume => self.lose_volume(index)?,
            JoinKind::Revoke | JoinKind::NewToken => {
                let document = self.document();
                let revoke = succeeds(self.cluster.run(&["token", "revoke", "@join"]))?;
                expect_next_step(&revoke)?;
                self.end_token(&document)?;
                self.expect_report(&self.latecomer, "revoked")?;
                if step.kind == JoinKind::NewToken {
                    self.document();
                }
            }
            JoinKind::Stranger => {
                let document = self.document();
                self.stranger.create(&document);
                self.stranger.expect_attempt(0, &["mesoform_join_from"])?;
            }
            JoinKind::Backup => {
                self.document_in_backup = self.document();
                let _ = fs::remove_file(self.rig.dir().join(BACKUP));
                self.command(&["backup", "-o", BACKUP])?;
                for machine in self.machines.iter_mut().filter(|machine| machine.is_member()) {
                    machine.state_in_backup = machine.state;
                }
            }
            JoinKind::Restore | JoinKind::DataLoss => self.restore(step.kind)?,
            JoinKind::Play => self.run_plays()?,
            JoinKind::Upgrade => {
                succeeds(self.cluster.upgrade())?;
                self.expect_members()?;
            }
        }
        Ok(())
    }

    fn command(&self, args: &[&str]) -> Result<(), Violation> {
        succeeds(self.cluster.run(args)).map(drop)
    }

    /// The user data of the group. The operator renders it only if its token has ended.
    fn document(&mut self) -> String {
        if self.document.is_none() {
            let document = self.render();
            let token = document.split('"').find(|word| word.starts_with("mfj_")).unwrap();
            self.tokens.push(token.trim_end_matches('\\').to_owned());
            self.document = Some(document);
        }
        self.document.clone().unwrap()
    }

    fn render(&self) -> String {
        self.cluster
            .run(&["render", "--cloud-config", "--lasting", "-o", "documents"])
            .expect_success();
        fs::read_to_string(self.rig.dir().join("documents/agents.yaml")).unwrap()
    }

    fn end_token(&mut self, document: &str) -> Result<(), Violation> {
        self.document = None;
        self.latecomer.create(document);
        self.latecomer.expect_refusal()
    }

    fn join(&mut self, index: usize) -> Result<(), Violation> {
        let document = self.document();
        self.machines[index].create(&document);
        self.expect_task(&self.machines[index])?;
        self.machines[index].state = State::Active;
        self.expect_volumes_elsewhere()?;
        // A further instance goes to the empty machine, so that later steps concern the clients.
        let web = self.cluster.app("/web");
        let instances = web.state()["instances"].as_u64().unwrap() as usize + 1;
        web.scale(instances);
        web.expect_healthy(instances);
        Ok(())
    }

    fn lose_volume(&mut self, index: usize) -> Result<(), Violation> {
        let (document, mut app) = (self.document(), with_volume(1));
        app["constraints"] = json!([["hostname", "IS", self.machines[index].name()]]);
        let app = self.cluster.create_app("/pinned", &app);
        app.expect_running(1);
        let machine = &mut self.machines[index];
        machine.create(&document);
        machine.expect_attempt(0, &["persistent volumes"])?;
        self.command(&["up"])?;
        self.expect_report(&self.machines[index], "persistent volumes")?;
        self.command(&["volume", "wipe", "/pinned", "--yes", "--force"])?;
        app.remove();
        self.expect_task(&self.machines[index])?;
        self.machines[index].state = State::Active;
        Ok(())
    }

    fn restore(&mut self, kind: JoinKind) -> Result<(), Violation> {
        let has_ended = self.document.as_ref() != Some(&self.document_in_backup);
        if has_ended {
            self.latecomer.create(&self.document_in_backup);
        }
        if kind == JoinKind::DataLoss {
            ["scheduler", "master", "quorum"]
                .iter()
                .for_each(|name| self.master.service(name).stop());
            self.master.run("rm -r /var/lib/mesoform/quorum/*").expect_success();
            self.document = None;
        }
        let restore = succeeds(self.cluster.run(&["restore", BACKUP, "--yes", "--overwrite"]))?;
        for machine in self.machines.iter_mut().filter(|machine| machine.is_member()) {
            machine.state = machine.state_in_backup;
        }
        if has_ended {
            self.latecomer.expect_refusal()?;
        }
        match &self.document {
            Some(document) if self.render() != *document => Err(Rule::GroupJoins
                .broken(format!("the restore has ended the current token\n{restore}"))),
            None => expect_next_step(&restore),
            _ => Ok(()),
        }
    }

    /// Runs a play for `all` as it is, and then for the group, too.
    fn run_plays(&mut self) -> Result<(), Violation> {
        let limit = format!("all,{GROUP}");
        for options in [&[][..], &["--limit", &limit]] {
            self.plays += 1;
            let marker = format!("play-{}", self.plays);
            let play = format!(
                "[{{hosts: all, tasks: [{{copy: {{content: secret, dest: /{marker}}}}}]}}]"
            );
            fs::write(self.rig.dir().join("site.yml"), play).unwrap();
            let run = succeeds(self.cluster.run(&[&["play", "site.yml"], options].concat()))?;
            for machine in self.machines.iter().chain([&self.latecomer, &self.stranger]) {
                let name = machine.name();
                match (
                    machine.host.root().join(&marker).exists(),
                    machine.is_member() && !options.is_empty(),
                ) {
                    (true, false) => {
                        return Err(
                            Rule::StrangersStayOut.broken(format!("{name} gets the play\n{run}"))
                        );
                    }
                    (false, true) => {
                        return Err(
                            Rule::GroupJoins.broken(format!("the play misses {name}\n{run}"))
                        );
                    }
                    _ => {}
                }
            }
            if options.is_empty() && !run.has_output(&limit) {
                return Err(Rule::TellsTheTruth
                    .broken(format!("the play does not say how to include the group\n{run}")));
            }
        }
        Ok(())
    }
}
