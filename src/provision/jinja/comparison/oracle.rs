//! Asks Ansible, and keeps its answers in the folder of its installation.

use serde_json::Value as Json;
use std::collections::{BTreeSet, HashMap};
use std::fs::{self, OpenOptions};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::io::Write;
use std::path::PathBuf;
use std::process::{Command, Stdio};

const SCRIPT: &str = include_str!("oracle.py");

pub struct Oracle {
    bin: PathBuf,
    pub collections: Option<PathBuf>,
}

impl Oracle {
    /// `version` is the argument of `tests/oracles/ansible.sh`.
    pub fn install(version: &str) -> Option<Self> {
        let bin = mesoform_skip::installed_by(&format!("ansible.sh {version}"))?;
        Some(Self { bin, collections: None })
    }

    /// The answer to each template. `oracle.py` describes the format.
    pub fn ask<'a>(&self, templates: impl IntoIterator<Item = &'a str>) -> Vec<Json> {
        let requests: Vec<_> =
            templates.into_iter().map(|text| Json::from(text).to_string()).collect();
        self.cached(&requests).unwrap_or_else(|missing| {
            self.run(&missing);
            self.cached(&requests).unwrap()
        })
    }

    fn cache(&self) -> PathBuf {
        let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one(SCRIPT);
        self.bin.with_file_name(format!("answers-{hash:016x}"))
    }

    /// The error has a line for each request without an answer.
    fn cached(&self, requests: &[String]) -> Result<Vec<Json>, String> {
        let text = fs::read_to_string(self.cache()).unwrap_or_default();
        let known: HashMap<_, _> = text.lines().filter_map(|line| line.split_once('\t')).collect();
        let answer =
            |request: &String| serde_json::from_str::<Json>(known.get(request.as_str())?).ok();
        requests.iter().map(answer).collect::<Option<_>>().ok_or_else(|| {
            let missing: BTreeSet<_> =
                requests.iter().filter(|request| answer(request).is_none()).collect();
            missing.into_iter().flat_map(|request| [request.as_str(), "\n"]).collect()
        })
    }

    fn run(&self, requests: &str) {
        let mut python = Command::new(self.bin.join("python"))
            .args(["-X", "utf8", "-W", "ignore", "-c", SCRIPT])
            .current_dir(&self.bin)
            .env_clear()
            .envs([("TZ", "UTC"), ("LC_ALL", "C.UTF-8"), ("PYTHONHASHSEED", "0")])
            .env("HOME", self.bin.with_file_name("home"))
            .env("ANSIBLE_DEPRECATION_WARNINGS", "false")
            .envs(self.collections.iter().map(|path| ("ANSIBLE_COLLECTIONS_PATH", path)))
            .stdin(Stdio::piped())
            .stdout(OpenOptions::new().create(true).append(true).open(self.cache()).unwrap())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let sent = python.stdin.take().unwrap().write_all(requests.as_bytes());
        let output = python.wait_with_output().unwrap();
        assert!(
            output.status.success() && sent.is_ok(),
            "{}",
            String::from_utf8_lossy(&output.stderr)
        );
    }
}
