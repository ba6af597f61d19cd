//! Fake hosts for tests. They run all modules on this machine, but requests and results are
//! serialized as for remote hosts.

use crate::run::{
    HostLink, Hosts, LocalRunner, ModuleResult, ModuleRunner, RemoteRunner, Segment, Unreachable,
    run_ahead,
};
use mesoform_modules::{Become, Call, PredictedFiles, Worker};
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, VecDeque};
use std::process::Command;
use std::sync::{Arc, Mutex};

/// The host (`None`: this machine), module and password of a call.
pub type DirectCall = (Option<String>, String, Option<String>);

/// Hosts that run all modules on this machine. Hosts whose names begin with `lost` are unreachable.
#[derive(Default)]
pub struct TestHosts {
    /// Changes the results that hosts send.
    pub modify_result: Option<fn(&mut ModuleResult)>,
    /// The login user on the hosts. `None`: the user who runs the tests.
    pub login: Option<&'static str>,
    /// The number of initial connection attempts that fail. Later attempts succeed.
    pub failing_connections: Mutex<usize>,
    /// The calls of [`Hosts::call`], such as delegated tasks and reboots.
    pub calls: Mutex<Vec<DirectCall>>,
    /// How often the hosts have rebooted.
    pub boots: Mutex<usize>,
    /// The number of segments (parts of a play) that were sent to hosts.
    pub segments_sent: Mutex<usize>,
    /// The files that check mode predicts, by host.
    pub predicted: Mutex<BTreeMap<String, Arc<Mutex<PredictedFiles>>>>,
}

impl Hosts for TestHosts {
    fn runner(&self, host: &str, _is_local: bool) -> Box<dyn ModuleRunner + '_> {
        let predicted = self.predicted.lock().unwrap().entry(host.to_owned()).or_default().clone();
        let (is_lost, results) = (host.starts_with("lost"), VecDeque::new());
        Box::new(RemoteRunner::new(Link { hosts: self, is_lost, predicted, results }))
    }

    fn call(
        &self,
        host: Option<&str>,
        call: Call,
        user: Option<Become>,
    ) -> Result<Map<String, Value>, Unreachable> {
        let password = user.and_then(|user| user.password);
        let entry = (host.map(str::to_owned), call.module.clone(), password);
        self.calls.lock().unwrap().push(entry);
        if host.is_none() {
            return Ok(Worker::default().run(call, None).0);
        }
        let line = call.arguments.get("_raw_params").and_then(Value::as_str).unwrap_or_default();
        let mut boots = self.boots.lock().unwrap();
        // Simulate the commands that the action `reboot` runs to restart a host and to read its
        // boot ID.
        let output = match line {
            line if line.contains("boot_id") => boots.to_string(),
            line if line.contains("shutdown") => {
                *boots += 1;
                String::new()
            }
            _ => String::new(),
        };
        Ok(json!({ "rc": 0, "stdout": output, "changed": true }).as_object().cloned().unwrap())
    }

    fn reconnect(&self, _: &str) -> Result<(), Unreachable> {
        Ok(())
    }

    fn login(&self, _: &str) -> Option<String> {
        self.login.map(str::to_owned)
    }
}

/// The user of this process.
fn own_user() -> String {
    let output = Command::new("id").arg("-un").output().unwrap();
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

struct Link<'a> {
    hosts: &'a TestHosts,
    is_lost: bool,
    predicted: Arc<Mutex<PredictedFiles>>,
    results: VecDeque<String>,
}

impl HostLink for Link<'_> {
    fn start(&mut self, segment: &Segment) -> Result<(), Unreachable> {
        let mut failing = self.hosts.failing_connections.lock().unwrap();
        if self.is_lost || *failing > 0 {
            *failing = failing.saturating_sub(1);
            return Err(Unreachable("it is lost".to_owned()));
        }
        drop(failing);
        *self.hosts.segments_sent.lock().unwrap() += 1;
        let login = self.hosts.login.map_or_else(own_user, str::to_owned);
        let segment = serde_json::from_str(&serde_json::to_string(segment).unwrap()).unwrap();
        let worker = Worker::default();
        let runner = LocalRunner { worker: &worker, predicted: Arc::clone(&self.predicted) };
        run_ahead(segment, login, runner, &mut |mut result| {
            self.hosts.modify_result.iter().for_each(|modify_result| modify_result(&mut result));
            self.results.push_back(serde_json::to_string(&result).unwrap());
            true
        });
        Ok(())
    }

    fn receive(&mut self) -> Result<Option<ModuleResult>, Unreachable> {
        Ok(self.results.pop_front().map(|text| serde_json::from_str(&text).unwrap()))
    }
}
