//! Runs playbooks for tests, and records what the command line would print.

use super::hosts::TestHosts;
use crate::run::{Event, Observer, Report, RunOptions, Status, prepare_plugins, run};
use crate::{LoadOptions, VarsPrompt, load};
use mesoform_inventory::{ExtraVars, Inventory};
use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

/// A folder with playbooks and the files that they use.
pub struct Site(tempfile::TempDir);

impl Site {
    pub fn new(files: &[(&str, &str)]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        for (name, text) in files {
            let path = folder.path().join(name);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        }
        Self(folder)
    }

    /// A site with one play that gathers no facts. `tasks` and `handlers` are lines of YAML,
    /// indented by two spaces.
    pub fn with_handlers(tasks: &str, handlers: &str) -> Self {
        let play = format!(
            "\
- hosts: all
  gather_facts: no
  tasks:
{tasks}  handlers:
{handlers}"
        );
        Self::new(&[("site.yml", &play)])
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// The errors from loading `site.yml`.
    pub fn errors(&self) -> String {
        let errors = load(&[self.path("site.yml")], &LoadOptions::default()).unwrap_err();
        errors.to_string().replace(&format!("{}/", self.0.path().display()), "")
    }

    pub fn run(&self, hosts: &str) -> RunLog {
        self.run_with(hosts, RunOptions::default())
    }

    pub fn run_with(&self, hosts: &str, options: RunOptions) -> RunLog {
        let connection = options.connection.clone().or_else(|| Some("local".to_owned()));
        let options = RunOptions { connection, ..options };
        self.run_on(hosts, options, &TestHosts::default())
    }

    pub fn run_on(&self, hosts: &str, options: RunOptions, test_hosts: &TestHosts) -> RunLog {
        self.run_in(&["site.yml"], inventory(hosts), options, test_hosts, Recorder::default())
    }

    /// Runs the playbook on local hosts. The operator gives these answers to the questions of the run.
    pub fn run_with_answers(
        &self,
        hosts: &str,
        options: RunOptions,
        answers: &[&'static str],
    ) -> RunLog {
        let options = RunOptions { connection: Some("local".to_owned()), ..options };
        let recorder = Recorder::with_answers(answers);
        self.run_in(&["site.yml"], inventory(hosts), options, &TestHosts::default(), recorder)
    }

    /// Runs these playbooks one after the other.
    pub fn run_playbooks(&self, names: &[&str], hosts: &str) -> RunLog {
        let options = RunOptions { connection: Some("local".to_owned()), ..RunOptions::default() };
        let (test_hosts, recorder) = (TestHosts::default(), Recorder::default());
        self.run_in(names, inventory(hosts), options, &test_hosts, recorder)
    }

    /// Runs `site.yml`, and returns the error that aborts the run.
    pub fn run_error(&self, hosts: &str, options: &RunOptions) -> String {
        let playbook = load(&[self.path("site.yml")], &options.load).unwrap();
        let (test_hosts, recorder) = (TestHosts::default(), Recorder::default());
        let outcome = run(&playbook, inventory(hosts), options, &test_hosts, &recorder);
        outcome.error.unwrap()
    }

    /// Runs the playbook with the inventory `hosts.ini` of this site, and with the variable files beside it. All hosts are
    /// local.
    pub fn run_with_files(&self, options: RunOptions) -> RunLog {
        let sources = vec![self.path("hosts.ini").display().to_string()];
        let load = mesoform_inventory::LoadOptions { sources, ..Default::default() };
        let inventory = load.load("").unwrap_or_else(|(errors, _)| panic!("{errors}"));
        let options = RunOptions { connection: Some("local".to_owned()), ..options };
        let (test_hosts, recorder) = (TestHosts::default(), Recorder::default());
        self.run_in(&["site.yml"], inventory, options, &test_hosts, recorder)
    }

    fn run_in(
        &self,
        names: &[&str],
        mut inventory: Inventory,
        options: RunOptions,
        test_hosts: &TestHosts,
        recorder: Recorder,
    ) -> RunLog {
        let files: Vec<PathBuf> = names.iter().map(|name| self.path(name)).collect();
        let playbook = load(&files, &options.load);
        let playbook = playbook.unwrap_or_else(|errors| panic!("{errors}"));
        prepare_plugins(&playbook, &mut inventory, &Default::default(), &options).unwrap();
        let outcome = run(&playbook, inventory, &options, test_hosts, &recorder);
        assert_eq!(outcome.error, None);
        let lines = recorder.lines.into_inner().unwrap();
        let warnings = recorder.warnings.into_inner().unwrap();
        let questions = recorder.questions.into_inner().unwrap();
        let reports = recorder.reports.into_inner().unwrap();
        RunLog { lines, reports, warnings, questions, recap: outcome.recap }
    }
}

fn inventory(hosts: &str) -> Inventory {
    Inventory::parse(hosts, Path::new("hosts"), &ExtraVars::default()).unwrap()
}

pub struct RunLog {
    /// The title of each task with a `host=status` entry for each result, in output order. For
    /// `debug` tasks, the status is the message instead of `ok`. Each title ends with the task's
    /// position, which [`Self::normalized`] removes.
    pub lines: Vec<(String, Vec<String>)>,
    /// The reports of all hosts, in output order.
    pub reports: Vec<Report>,
    /// Warnings of the run and of modules.
    pub warnings: Vec<String>,
    /// The prompts that the run has shown to the operator.
    pub questions: Vec<String>,
    pub recap: crate::run::Recap,
}

impl RunLog {
    pub fn text(&self) -> String {
        let line = |(task, hosts): &(String, Vec<String>)| format!("{task}: {}\n", hosts.join(" "));
        self.lines.iter().map(line).collect()
    }

    /// The same lines with the hosts sorted, and without the positions that tell tasks of the same name apart.
    pub fn normalized(mut self) -> Self {
        for (title, results) in &mut self.lines {
            *title = title.split('\0').next().unwrap().to_owned();
            results.sort();
        }
        self.lines.retain(|(title, results)| !title.is_empty() || !results.is_empty());
        self
    }
}

#[derive(Default)]
struct Recorder {
    lines: Mutex<Vec<(String, Vec<String>)>>,
    reports: Mutex<Vec<Report>>,
    warnings: Mutex<Vec<String>>,
    questions: Mutex<Vec<String>>,
    /// The answers to the next questions. Later questions get no answer, as without a terminal.
    answers: Mutex<VecDeque<&'static str>>,
}

impl Recorder {
    fn with_answers(answers: &[&'static str]) -> Self {
        Self { answers: Mutex::new(answers.iter().copied().collect()), ..Self::default() }
    }
}

impl Observer for Recorder {
    fn on(&self, event: Event<'_>) {
        let mut lines = self.lines.lock().unwrap();
        if let Event::Report { report, .. } = event {
            self.reports.lock().unwrap().push(report.clone());
        }
        match event {
            Event::Warning { text } => self.warnings.lock().unwrap().push(text.to_owned()),
            Event::Report { report: Report::Warning { text, .. }, .. } => {
                self.warnings.lock().unwrap().push(text.clone());
            }
            Event::Report { report: Report::Begin { title, position, .. }, .. } => {
                let key = format!("{title}\0{position:?}");
                if lines.last().is_none_or(|(last, _)| *last != key) {
                    lines.push((key, Vec::new()));
                }
            }
            Event::Report {
                host,
                report: Report::End { status, result, is_ignored, is_rescued, is_shown, .. },
            } => {
                let word = match status {
                    Status::Failed if *is_ignored => "ignored".to_owned(),
                    Status::Failed if *is_rescued => "rescued".to_owned(),
                    Status::Failed => {
                        format!(
                            "failed({})",
                            result.get("msg").unwrap_or_default().as_str().unwrap_or_default()
                        )
                    }
                    Status::Ok if *is_shown => {
                        result.get("msg").map(mesoform_modules::text_of).unwrap_or_default()
                    }
                    other => format!("{other:?}").to_lowercase(),
                };
                lines.last_mut().unwrap().1.push(format!("{host}={word}"));
            }
            // Add a separator, so that the first task of a batch starts a new line even if the
            // previous batch ended with the same task.
            Event::Play { .. } => lines.push((String::new(), Vec::new())),
            Event::NoHostsLeft => lines.push(("NO MORE HOSTS LEFT".to_owned(), Vec::new())),
            _ => {}
        }
    }

    fn ask(&self, prompt: &VarsPrompt) -> Option<String> {
        self.questions.lock().unwrap().push(prompt.prompt.clone());
        self.answers.lock().unwrap().pop_front().map(str::to_owned)
    }
}

/// Options that make the hosts behave like SSH hosts, which must request files and lookups from the
/// operator's machine.
pub fn remote() -> RunOptions {
    RunOptions { connection: Some("ssh".to_owned()), ..RunOptions::default() }
}
