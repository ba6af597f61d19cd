//! Fake hosts for tests. They run all modules on this machine, but requests and results are
//! serialized as for remote hosts.

use crate::run::{
    HostLink, Hosts, LocalRunner, ModuleResult, ModuleRunner, RemoteRunner, Segment, SegmentUpdate,
    Target, Unreachable, run_ahead,
};
use mesoform_modules::{Become, Call, FETCH_MODULE, OfferedFiles, PredictedFiles, Worker};
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};

/// The host (`None`: this machine), module and password of a call.
pub type DirectCall = (Option<String>, String, Option<String>);

/// Hosts that run all modules on this machine. Hosts whose names begin with `lost` are unreachable.
#[derive(Default)]
pub struct TestHosts {
    /// Changes the results that hosts send.
    pub modify_result: Option<fn(&mut ModuleResult)>,
    /// The number of initial connection attempts that fail. Later attempts succeed.
    pub failing_connections: Mutex<usize>,
    /// The calls of [`Hosts::call`], such as delegated tasks and reboots.
    pub calls: Mutex<Vec<DirectCall>>,
    /// How often the hosts have rebooted.
    pub boots: Mutex<usize>,
    /// The number of segments (parts of a play) that were sent to hosts.
    pub segments_sent: Mutex<usize>,
    /// The target of each module that has run on a host, and of each call.
    pub targets: Mutex<Vec<Target>>,
    /// The size in bytes of each update of a segment.
    pub update_sizes: Mutex<Vec<usize>>,
    /// By host: the last segment that was sent, and the host's copy of it.
    pub segments: Mutex<BTreeMap<String, (Segment, Segment)>>,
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
        target: &Target,
        call: Call,
        user: Option<Become>,
    ) -> Result<Map<String, Value>, Unreachable> {
        self.targets.lock().unwrap().push(target.clone());
        let host = (!target.is_local).then_some(target.host.as_str());
        let password = user.and_then(|user| user.password);
        let entry = (host.map(str::to_owned), call.module.clone(), password);
        self.calls.lock().unwrap().push(entry);
        if host.is_none() || call.module == FETCH_MODULE {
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

    fn disconnect(&self, _: &Target) {}

    fn login(&self, _: &str) -> Option<String> {
        None
    }
}

struct Link<'a> {
    hosts: &'a TestHosts,
    is_lost: bool,
    predicted: Arc<Mutex<PredictedFiles>>,
    results: VecDeque<String>,
}

impl HostLink for Link<'_> {
    fn start(&mut self, target: &Target, segment: &Segment) -> Result<(), Unreachable> {
        let mut failing = self.hosts.failing_connections.lock().unwrap();
        if self.is_lost || *failing > 0 {
            *failing = failing.saturating_sub(1);
            return Err(Unreachable("it is lost".to_owned()));
        }
        drop(failing);
        *self.hosts.segments_sent.lock().unwrap() += 1;
        let (sent, received) = self.hosts.segments.lock().unwrap().remove(&target.host).unzip();
        let update =
            serde_json::to_string(&SegmentUpdate::between(sent.as_ref(), segment.clone())).unwrap();
        self.hosts.update_sizes.lock().unwrap().push(update.len());
        let received =
            serde_json::from_str::<SegmentUpdate>(&update).unwrap().apply(received).unwrap();
        let both = (segment.clone(), received.clone());
        self.hosts.segments.lock().unwrap().insert(target.host.clone(), both);
        let files = OfferedFiles::readable(segment.answers.streamed_paths());
        let worker = Worker { operator: Some(Arc::new(files)), ..Worker::default() };
        let runner = LocalRunner { worker: &worker, predicted: Arc::clone(&self.predicted) };
        run_ahead(received, target, runner, &mut |mut result| {
            self.hosts.targets.lock().unwrap().push(target.clone());
            self.hosts.modify_result.iter().for_each(|modify_result| modify_result(&mut result));
            self.results.push_back(serde_json::to_string(&result).unwrap());
        });
        Ok(())
    }

    fn receive(&mut self) -> Result<Option<ModuleResult>, Unreachable> {
        Ok(self.results.pop_front().map(|text| serde_json::from_str(&text).unwrap()))
    }
}
