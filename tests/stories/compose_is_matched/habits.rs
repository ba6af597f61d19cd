//! The steps that come from working on a laptop: deploying from its checkout, `down`, `run` after `build`, and reading logs.

use super::project::{ANONYMOUS, Project, Values};
use super::{Comparison, PATIENCE, Side};
use mesoform_tests::{Run, eventually, with_background};
use rand::prelude::*;
use rand::rngs::StdRng;
use std::fs;
use std::sync::atomic::{AtomicBool, Ordering};

/// What a developer's checkout has for `docker compose up` on the laptop.
#[derive(Debug, Clone, Copy, PartialEq)]
enum LocalSettings {
    Override,
    /// A `.env` for development, in a project whose deployments use `--env-file` or exported variables.
    EnvFile,
    ComposeFileInEnvironment,
    ComposeFileInEnvFile,
}

impl Comparison<'_> {
    /// Compose gets none of these lines, so the next comparison finds each setting that has reached the cluster.
    pub fn work_from_laptop_checkouts(&mut self, index: usize, random: &mut StdRng) {
        use LocalSettings::*;
        let (service, project) = (self.project.services[index].clone(), self.project.name.clone());
        let name = &service.name;
        let local = format!("services: {{{name}: {{environment: {{GREETING: laptop}}}}}}");
        let others = [
            format!("up -d --no-deps {name}"),
            format!("scale {name}={}", service.replicas),
            format!("restart {name}"),
            format!("run --rm --no-deps --allow run-twice {name} printenv GREETING"),
        ];
        for settings in [Override, EnvFile, ComposeFileInEnvironment, ComposeFileInEnvFile] {
            if settings == EnvFile && self.project.values == Values::DefaultFile {
                continue;
            }
            let folder = format!("{settings:?}/{project}");
            let path = self.rig.dir().join(&folder);
            self.project.write(&path);
            let write = |file: &str, content: &str| fs::write(path.join(file), content).unwrap();
            let mut start = self.project.values.before("compose");
            write("dev.yaml", &local);
            match settings {
                Override => write("compose.override.yaml", &local),
                EnvFile => {
                    write(".env", "GREETING=laptop\n");
                    start = "compose".into();
                }
                ComposeFileInEnvironment => {
                    start = format!("COMPOSE_FILE=compose.yaml:dev.yaml {start}");
                }
                ComposeFileInEnvFile => {
                    write(".env", "GREETING=hello\nCOMPOSE_FILE=compose.yaml:dev.yaml\n");
                }
            }
            for line in ["up -d", others.choose(random).unwrap()] {
                let run = self.mesoform_after(&start, &folder, line);
                self.rig.log(&format!("{settings:?}: {line}: exit {}", run.code));
                let greetings = self.in_each(Side::Mesoform, index, "echo $GREETING");
                if greetings.iter().chain([&run.stdout]).any(|it| it == "laptop\n") {
                    self.differences
                        .insert(format!("{project}: `{line}` has used the laptop's {settings:?}"));
                }
            }
        }
    }

    /// Each service that ends asks the one that it depends on, and writes the answer to a volume.
    pub fn end_and_start_project(&mut self, with_down: bool) {
        for side in [Side::Compose, Side::Mesoform] {
            for index in 0..self.project.services.len() {
                self.in_each(
                    side,
                    index,
                    &format!("touch /tmp/ask; rm -f {ANONYMOUS}/rows /m/last/answer"),
                );
            }
        }
        let (line, project) = (if with_down { "down" } else { "stop" }, &self.project.name);
        self.compose(line).expect_success();
        self.mesoform(project, &format!("{line} --yes")).expect_success();
        self.deploy(self.project.clone());
        if with_down {
            self.compose("up -d seed").expect_success();
        }
        let answers = self.in_each(Side::Compose, self.project.dependent, "cat /m/last/answer");
        assert_eq!(answers.first(), Some(&format!("{}\n", 1 - self.project.dependent)));
    }

    /// The second build returns to the earlier files, so the engine has it in its cache.
    pub fn build_and_run(&mut self, index: usize) {
        let mut next = self.project.clone();
        next.services[index].is_built = true;
        self.build_and_try_run(&next, index);
        let earlier = next.clone();
        next.text += 1;
        self.deploy_beside_other_builds(&next, index);
        self.deploy(next);
        self.build_and_try_run(&earlier, index);
        let deployed = self.project.clone();
        let run = self.build_and_try_run(&deployed, index);
        if deployed.services[index].is_built {
            run.expect_success();
        }
    }

    /// Pipelines share an engine, and give their images the same name.
    fn deploy_beside_other_builds(&mut self, next: &Project, index: usize) {
        let (name, laptop) = (&next.name, self.laptop);
        next.write(&self.rig.dir().join(name));
        let build_earlier_files = |stopped: &AtomicBool| {
            while !stopped.load(Ordering::Relaxed) {
                laptop
                    .run(&format!("docker build -q -t {name} /srv/{name}/image"))
                    .expect_success();
            }
        };
        let (deployment, ()) = with_background(build_earlier_files, || self.deploy_from(name));
        let texts = self.in_each(Side::Mesoform, index, "cat /copied");
        if deployment.success() && texts.iter().any(|it| *it != format!("text {}\n", next.text)) {
            self.differences.insert(format!("{name}: `up` has deployed another build: {texts:?}"));
        }
    }

    /// `run` may refuse an image that is not deployed, but must not use another one.
    fn build_and_try_run(&mut self, project: &Project, index: usize) -> Run {
        let (name, service) = (&project.name, &project.services[index].name);
        project.write(&self.rig.dir().join(name));
        self.mesoform(name, "build").expect_success();
        let line = format!("run --rm --no-deps --allow run-twice {service} cat /copied");
        let run = self.mesoform(name, &line);
        if project.services[index].is_built
            && run.stdout != format!("text {}\n", project.text)
            && !run.has_output("nothing was run")
        {
            self.differences.insert(format!("{name}: `run` after `build` gives {run}"));
        }
        run
    }

    pub fn expect_output_of_both(&self, line: &str, text: &str) {
        eventually(&format!("`{line}` prints {text:?} on both sides"), PATIENCE, || {
            let runs = [self.compose(line), self.mesoform(&self.project.name, line)];
            runs.iter().all(|run| run.stdout.contains(text))
        });
    }
}
