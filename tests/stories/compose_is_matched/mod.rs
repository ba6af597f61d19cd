//! Random projects go through random steps under Docker Compose and under mesoform. After each step, their containers have the
//! same files, variables and names, or mesoform has refused it. `differences.md` lists what may differ.
//! Both get the same lines; `lines.rs` also compares what the everyday lines print.

mod habits;
mod lines;
mod project;

use mesoform_tests::{Cluster, Host, Rig, Run, eventually, pause_after};
use project::{ANONYMOUS, Project};
use rand::prelude::*;
use rand::rngs::StdRng;
use std::collections::BTreeSet;
use std::fs;
use std::ops::Range;
use std::time::{Duration, Instant};

const PATIENCE: Duration = Duration::from_secs(180);
/// Once the test has failed, it only collects further differences.
const SHORT_PATIENCE: Duration = Duration::from_secs(15);
const UP: &str = "up -d --remove-orphans --wait-timeout 100";
const INVENTORY: &str =
    "[masters]\nh1\n[agents]\nh1\n[all:vars]\nmesoform_overlay=yes\nmesoform_safeguards=yes\n";

#[derive(Debug, Clone, Copy, PartialEq)]
enum Step {
    Crash,
    Reboot,
    ChangeFile,
    Update,
    RenameService,
    RenameFolder,
    Scale,
    OtherCheckout,
    StopAndStart,
    Restart,
    Down,
    StopAll,
    BuildAndRun,
    LaptopCheckouts,
}

#[derive(Clone, Copy)]
enum Side {
    Compose,
    Mesoform,
}

struct Comparison<'a> {
    rig: &'a Rig,
    laptop: &'a Host,
    host: &'a Host,
    cluster: &'a Cluster<'a>,
    project: Project,
    differences: &'a mut BTreeSet<String>,
}

#[test]
fn compose_is_matched() {
    compare("compose_is_matched", 0..2);
}

#[test]
fn compose_is_matched_with_more_seeds_long() {
    compare("compose_is_matched_long", 2..10);
}

#[test]
fn compose_is_matched_in_everyday_lines_long() {
    let Some(rig) = &Rig::with_binary("compose_lines") else { return };
    let Some(compose) = mesoform_skip::installed_by("compose.sh") else { return };
    let (_registry, [laptop, _]) = (rig.start_registry(), &rig.docker_hosts(["laptop", "h1"]));
    fs::copy(compose, laptop.root().join("usr/local/bin/docker-compose")).unwrap();
    let cluster = &rig.cluster(INVENTORY);
    cluster.up().expect_success();
    lines::compare(rig, laptop, cluster);
}

fn compare(story: &str, seeds: Range<u64>) {
    use Step::*;
    let Some(rig) = &Rig::with_binary(story) else { return };
    let Some(compose) = mesoform_skip::installed_by("compose.sh") else { return };
    let (_registry, [laptop, host]) = (rig.start_registry(), &rig.docker_hosts(["laptop", "h1"]));
    fs::copy(compose, laptop.root().join("usr/local/bin/docker-compose")).unwrap();
    let (cluster, mut differences) = (&rig.cluster(INVENTORY), BTreeSet::new());
    cluster.up().expect_success();
    if seeds.start == 0 {
        lines::habits_do_no_harm(rig, cluster);
    }
    for seed in
        std::env::var("MESOFORM_SEED").map_or(seeds, |it| it.parse().map(|it| it..it + 1).unwrap())
    {
        // Two seeds together have each kind of step.
        let mut steps = [
            Crash,
            Reboot,
            ChangeFile,
            Update,
            RenameService,
            RenameFolder,
            Scale,
            OtherCheckout,
            StopAndStart,
            Restart,
            Down,
            StopAll,
        ];
        steps.shuffle(&mut StdRng::seed_from_u64(seed / 2));
        let random = &mut StdRng::seed_from_u64(seed);
        let mut both = Comparison {
            rig,
            laptop,
            host,
            cluster,
            project: Project::random(seed, random),
            differences: &mut differences,
        };
        rig.log(&format!("{:?}", both.project));
        both.deploy(both.project.clone());
        both.compose("up -d seed").expect_success();
        both.compare();
        both.expect_output_of_both("logs seed", "seeded");
        both.expect_output_of_both("ps -a seed", "Exited (0)");
        both.compose("start seed").expect_success();
        both.mesoform(&both.project.name, "start seed").expect_success();
        let mut steps = Vec::from_iter(steps.into_iter().skip(seed as usize % 2).step_by(2));
        for step in [BuildAndRun, LaptopCheckouts] {
            steps.insert(random.random_range(0..=steps.len()), step);
        }
        for step in steps {
            let service = random.random_range(0..both.project.services.len());
            rig.log(&format!("seed {seed}: {step:?} of service {service}"));
            both.write(service, step);
            both.perform(step, service, random);
            both.compare();
        }
        both.compose("down").expect_success();
        both.mesoform(&both.project.name, "down --yes --force").expect_success();
    }
    assert!(differences.is_empty(), "{differences:#?}");
}

impl Comparison<'_> {
    fn perform(&mut self, step: Step, index: usize, random: &mut StdRng) {
        let mut next = self.project.clone();
        let service = &mut next.services[index];
        match step {
            Step::Crash | Step::Reboot => return self.interrupt(step, index),
            Step::OtherCheckout => return self.deploy_other_checkout(),
            Step::LaptopCheckouts => return self.work_from_laptop_checkouts(index, random),
            Step::Down | Step::StopAll => return self.end_and_start_project(step == Step::Down),
            Step::BuildAndRun => return self.build_and_run(index),
            Step::StopAndStart | Step::Restart => {
                let lines =
                    if step == Step::Restart { &["restart"][..] } else { &["stop", "start"] };
                for line in lines.iter().map(|command| format!("{command} {}", service.name)) {
                    self.compose(&line).expect_success();
                    let yes = if line.starts_with("stop") { " --yes" } else { "" };
                    self.mesoform(&self.project.name, &(line + yes)).expect_success();
                }
                return;
            }
            Step::ChangeFile => next.text += 1,
            Step::Update => service.release += 1,
            Step::RenameService => service.name += "2",
            Step::RenameFolder => {
                self.laptop
                    .run(&format!("cd /srv/{} && ! test -e state || mv state moved", next.name))
                    .expect_success();
                next.state_folder = "moved".into();
            }
            Step::Scale => next
                .services
                .iter_mut()
                .filter(|it| !it.mounts.contains(&ANONYMOUS))
                .for_each(|it| it.replicas = 2),
        }
        self.deploy(next);
    }

    /// Follows the advice of a refusal, or else leaves the step out.
    fn deploy(&mut self, mut next: Project) {
        next.write(&self.rig.dir().join(&next.name));
        let (mut result, choices) = (self.deploy_from(&next.name), next.choices.clone());
        let mut both = self.project.services.iter().zip(&next.services);
        if both.any(|(old, new)| old.replicas < new.replicas)
            && result.has_output("--allow run-twice")
        {
            result = self.mesoform(&next.name, &format!("{UP} --allow run-twice"));
        }
        for path in ["./config", "./settings.ini"] {
            if result.has_output("--allow send-writable") && next.mounts(path) {
                next.choices["paths"][path] = "copy".into();
            }
        }
        if result.has_output("{renamed: {./moved: ./state}}") {
            next.choices["renamed"]["./moved"] = "./state".into();
        }
        if next.choices != choices {
            return self.deploy(next);
        }
        if result.has_output("--allow leave-data")
            && result.has_output(&format!("has in {ANONYMOUS}"))
        {
            self.project.write(&self.rig.dir().join(&next.name));
            return drop(result.expect_refused());
        }
        if !result.success() {
            self.differences
                .insert(format!("{}: the deployment fails: {}", next.name, result.stderr));
        }
        self.project = next;
        self.project.write(&self.laptop.root().join("srv").join(&self.project.name));
        self.compose_up();
    }

    fn deploy_from(&self, folder: &str) -> Run {
        self.mesoform(folder, UP)
    }

    fn mesoform(&self, folder: &str, line: &str) -> Run {
        self.mesoform_after(&self.project.values.before("compose"), folder, line)
    }

    /// `start` has variables, the word `compose`, and options.
    fn mesoform_after(&self, start: &str, folder: &str, line: &str) -> Run {
        self.laptop.lend_engine(self.rig.dir(), "docker");
        let inventory = self.cluster.inventory().display().to_string();
        let program = format!("compose() {{ $MESOFORM_BIN compose -i {inventory} \"$@\"; }}");
        self.rig.run("bash", &["-c", &format!("{program}; cd {folder} && {start} {line}")])
    }

    /// It has none of the choices, which the cluster remembers. Then it lacks the values.
    fn deploy_other_checkout(&self) {
        let folder = format!("colleague/{}", self.project.name);
        Project { choices: serde_json::json!({}), ..self.project.clone() }
            .write(&self.rig.dir().join(&folder));
        self.deploy_from(&folder).expect_no_output("--allow");
        drop(fs::remove_file(self.rig.dir().join(&folder).join(".env")));
        self.mesoform_after("compose", &folder, "up -d");
    }

    fn interrupt(&mut self, step: Step, index: usize) {
        let sides = [Side::Compose, Side::Mesoform];
        let host_names = |both: &Self| {
            sides.map(|side| BTreeSet::from_iter(both.in_each(side, index, "hostname")))
        };
        let starts = |side| self.in_each(side, index, "cut -d\\  -f22 /proc/1/stat");
        let (names_before, starts_before) = (host_names(self), sides.map(starts));
        for (side, host) in sides.into_iter().zip([self.laptop, self.host]) {
            if step == Step::Crash {
                self.in_each(side, index, "touch /tmp/crash");
            } else {
                host.kill();
                host.boot();
            }
        }
        let not_restarted = self.project.services.iter().filter(|it| it.restart == Some("no"));
        let not_restarted = Vec::from_iter(not_restarted.map(|it| it.name.as_str())).join(" ");
        for (side, before) in sides.into_iter().zip(starts_before) {
            eventually("the service has started again", PATIENCE, || {
                if matches!(side, Side::Compose) {
                    self.compose(&format!("start {}", self.service_names()));
                }
                if matches!(side, Side::Mesoform) && !not_restarted.is_empty() {
                    self.mesoform(&self.project.name, &format!("start {not_restarted}"));
                }
                starts(side).iter().filter(|it| !before.contains(it)).count() == before.len()
            });
        }
        if step == Step::Crash {
            let line = format!("logs --tail 50 {}", self.project.services[index].name);
            self.expect_output_of_both(&line, "last words");
        }
        let names = host_names(self);
        if names != names_before {
            self.differences.insert(format!(
                "{}: the host names {names_before:?} have become {names:?}",
                self.project.name
            ));
        }
    }

    fn write(&self, index: usize, step: Step) {
        let script = format!(
            "for path in $(grep -o \" /m/[a-z]*\" /proc/mounts); do [ -f $path ] || path=$path/rows; echo {step:?} >>$path; done 2>/dev/null; true"
        );
        [Side::Compose, Side::Mesoform]
            .into_iter()
            .for_each(|side| drop(self.in_each(side, index, &script)));
    }

    fn compare(&mut self) {
        let deadline = Instant::now()
            + if self.differences.is_empty() { PATIENCE / 2 } else { SHORT_PATIENCE };
        loop {
            let began = Instant::now();
            let [expected, found] = [Side::Compose, Side::Mesoform].map(|side| self.observe(side));
            if expected == found && expected.contains("0.0: variables hello") {
                return;
            }
            if Instant::now() > deadline {
                assert_ne!(expected, found, "nothing runs on either side");
                let name = &self.project.name;
                self.differences.extend(
                    expected.difference(&found).map(|it| format!("{name}: only Compose has {it}")),
                );
                return self.differences.extend(
                    found.difference(&expected).map(|it| format!("{name}: only mesoform has {it}")),
                );
            }
            pause_after(began);
        }
    }

    /// Each line begins with the numbers of the service and of its container.
    fn observe(&self, side: Side) -> BTreeSet<String> {
        let names = self.project.names().join(" ");
        let script = format!(
            "echo variables $GREETING; echo release $RELEASE; stat -c %n:%u /copied; grep -rn . /m /copied
            for name in {names}; do
                echo $name answers $(timeout 5 wget -qO- http://$name/)
                echo $name at 127.0.0.11: $(timeout 5 nslookup -type=a $name. 127.0.0.11 | grep -om1 Name)
            done"
        );
        let mut lines = BTreeSet::new();
        for index in 0..self.project.services.len() {
            for (number, output) in self.in_each(side, index, &script).iter().enumerate() {
                lines.extend(output.lines().map(|line| format!("{index}.{number}: {line}")));
            }
        }
        lines
    }

    /// The output of `script` in each running container of a service.
    fn in_each(&self, side: Side, index: usize, script: &str) -> Vec<String> {
        let host = match side {
            Side::Compose => self.laptop,
            Side::Mesoform => self.host,
        };
        let containers =
            host.run(&format!("docker ps -qf label=role={}-{index}", self.project.name));
        let runs = containers
            .text()
            .lines()
            .map(|id| host.run(&format!("docker exec {id} sh -c '{script}'")));
        runs.filter(Run::success).map(|run| run.stdout).collect()
    }

    fn service_names(&self) -> String {
        Vec::from_iter(self.project.services.iter().map(|it| it.name.as_str())).join(" ")
    }

    /// Compose's own build needs a plugin that the host lacks.
    fn compose_up(&self) {
        self.laptop
            .run(&format!("docker build -q -t {0} /srv/{0}/image", self.project.name))
            .expect_success();
        self.compose(&format!("up -d --no-build --remove-orphans {}", self.service_names()))
            .expect_success();
    }

    fn compose(&self, arguments: &str) -> Run {
        let start = self.project.values.before("docker-compose");
        self.laptop.run(&format!("cd /srv/{} && {start} {arguments}", self.project.name))
    }
}
