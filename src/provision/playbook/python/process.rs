//! The Python process that runs `helper.py`.

use super::questions::{OperatorInput, reply_to};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::fs::File;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, sync_channel};
use std::time::Duration;

const START: &str = include_str!("start.py");
const SOURCES: [(&str, &str); 7] = [
    ("mesoform", ""),
    ("mesoform.actions", include_str!("actions.py")),
    ("mesoform.channel", include_str!("channel.py")),
    ("mesoform.connection", include_str!("connection.py")),
    ("mesoform.helper", include_str!("helper.py")),
    ("mesoform.templating", include_str!("templating.py")),
    ("mesoform.vars_plugins", include_str!("vars_plugins.py")),
];

/// Lookups may wait for servers, or for the operator to unlock a password store.
const REPLY_TIMEOUT: Duration = Duration::from_secs(600);
/// The time for Ansible to remove its temporary files.
const EXIT_TIMEOUT: Duration = Duration::from_secs(1);

pub struct Process {
    child: Child,
    replies: Receiver<String>,
    pub has_ansible: bool,
    /// The process has ended, or was ended since it did not reply.
    pub has_ended: bool,
}

impl Process {
    /// Starts the first of `interpreters` that has ansible-core, or else the first that works.
    pub fn start(interpreters: &[PathBuf]) -> Option<Self> {
        let mut without_ansible = None;
        for process in interpreters.iter().filter_map(|path| Self::start_one(path)) {
            if process.has_ansible {
                return Some(process);
            }
            without_ansible.get_or_insert(process);
        }
        without_ansible
    }

    fn start_one(interpreter: &Path) -> Option<Self> {
        #[derive(Deserialize)]
        struct Description {
            has_ansible: bool,
        }
        let mut command = Command::new(interpreter);
        let sources = Value::from_iter(SOURCES).to_string();
        command.args(["-c", START, &sources]).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.spawn().ok()?;
        let mut lines = BufReader::new(child.stdout.take()?).lines().map_while(Result::ok);
        let (sender, replies) = sync_channel(1);
        let mut process = Self { child, replies, has_ansible: false, has_ended: false };
        let read = move || lines.try_for_each(|line| sender.send(line));
        std::thread::Builder::new().spawn(read).ok()?;
        process.has_ansible = process
            .call::<Description>("describe", json!({}), &OperatorInput::default())
            .ok()?
            .has_ansible;
        Some(process)
    }

    /// Calls a function of the helper. `arguments` is an object.
    pub fn call<T: DeserializeOwned>(
        &mut self,
        function: &str,
        mut arguments: Value,
        input: &OperatorInput,
    ) -> Result<T, String> {
        arguments["function"] = function.into();
        reply_to(arguments, |line| self.exchange(line), |question| input.answer(question))
    }

    fn exchange(&mut self, line: &str) -> Result<String, String> {
        if let Some(input) = &mut self.child.stdin {
            // If the process has ended, the missing reply reports it.
            drop(input.write_all(line.as_bytes()));
        }
        self.replies.recv_timeout(REPLY_TIMEOUT).map_err(|error| {
            self.has_ended = true;
            match error {
                RecvTimeoutError::Timeout => {
                    format!("Python did not reply within {} s", REPLY_TIMEOUT.as_secs())
                }
                RecvTimeoutError::Disconnected => "Python ended without a reply".to_owned(),
            }
        })
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // The helper exits at the end of its input.
        drop(self.child.stdin.take());
        drop(self.replies.recv_timeout(EXIT_TIMEOUT));
        drop(self.child.kill());
        drop(self.child.wait());
    }
}

/// The interpreters that may have ansible-core, by priority: that of `ansible-playbook`, and `python3`.
pub fn interpreters_in(folders: &[PathBuf]) -> Vec<PathBuf> {
    let find = |name: &str| folders.iter().map(|folder| folder.join(name)).find(|it| it.is_file());
    let script = find("ansible-playbook").and_then(|path| path.canonicalize().ok());
    // In a virtual environment with a long path, the first line names a shell.
    let own = script.and_then(|script| {
        python_in_first_line(&script).or_else(|| Some(script.with_file_name("python3")))
    });
    let mut interpreters: Vec<PathBuf> = own.into_iter().chain(find("python3")).collect();
    interpreters.dedup();
    interpreters
}

fn python_in_first_line(script: &Path) -> Option<PathBuf> {
    let mut line = String::new();
    BufReader::new(File::open(script).ok()?.take(4096)).read_line(&mut line).ok()?;
    let is_python =
        |word: &&str| word.rsplit('/').next().is_some_and(|it| it.starts_with("python"));
    line.strip_prefix("#!")?.split_whitespace().find(is_python).map(PathBuf::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_python_of_ansible_comes_first() {
        let folder = tempfile::tempdir().unwrap();
        let folders = [folder.path().canonicalize().unwrap()];
        let python = folders[0].join("python3");
        std::fs::write(&python, "").unwrap();
        assert_eq!(interpreters_in(&folders), [python.as_path()]);
        for (line, expected) in [
            ("#!/opt/pipx/bin/python -E", vec!["/opt/pipx/bin/python".into(), python.clone()]),
            ("#!/usr/bin/env python3.12", vec!["python3.12".into(), python.clone()]),
            ("#!/bin/sh", vec![python.clone()]),
        ] {
            std::fs::write(folders[0].join("ansible-playbook"), line).unwrap();
            assert_eq!(interpreters_in(&folders), expected, "{line}");
        }
    }
}
