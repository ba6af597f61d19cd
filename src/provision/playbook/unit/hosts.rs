//! Fake hosts for tests. They run all modules on this machine, but requests and results are
//! serialized as for remote hosts.

use crate::run::{
    Hosts, ItemCall, ItemResults, Target, Unreachable, may_end_loop, with_limited_size,
};
use mesoform_modules::{Become, Call, FETCH_MODULE, OfferedFiles, PredictedFiles, Worker};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// The host (`None`: this machine), module and password of a call.
pub type DirectCall = (Option<String>, String, Option<String>);

/// Hosts that run all modules on this machine. Hosts whose names begin with `lost` are unreachable.
#[derive(Default)]
pub struct TestHosts {
    /// Changes the results that hosts send.
    pub modify_result: Option<fn(&mut Map<String, Value>)>,
    /// The number of initial connection attempts that fail. Later attempts succeed.
    pub failing_connections: Mutex<usize>,
    /// The calls of [`Hosts::call`], such as delegated tasks and reboots.
    pub calls: Mutex<Vec<DirectCall>>,
    /// How often the hosts have rebooted.
    pub boots: Mutex<usize>,
    /// The target of each module that has run on a host, and of each call.
    pub targets: Mutex<Vec<Target>>,
    /// The JSON of each call of [`Hosts::run_task`].
    pub received: Mutex<Vec<String>>,
    /// By host. A worker keeps its Python between calls.
    pub workers: Mutex<BTreeMap<String, Worker>>,
    /// The files that check mode predicts, by host.
    pub predicted: Mutex<BTreeMap<String, PredictedFiles>>,
    /// Each loop item makes its own call.
    pub has_no_lookahead: bool,
    /// The hosts stop after this number of calls of one request, as after a slow item.
    pub calls_per_request: Option<usize>,
    /// The number of calls in each request of [`Hosts::run_task`] and [`Hosts::run_items`].
    pub requests: Mutex<Vec<usize>>,
    pub pending_handlers: Mutex<Vec<String>>,
    /// What an interruption during each call of [`Hosts::run_task`] would name.
    pub handlers_during_calls: Mutex<Vec<Vec<String>>>,
}

impl TestHosts {
    fn run_call(
        &self,
        target: &Target,
        call: Call,
        user: Option<Become>,
        predicts: bool,
    ) -> Result<Map<String, Value>, Unreachable> {
        let mut failing = self.failing_connections.lock().unwrap();
        if target.host.starts_with("lost") || *failing > 0 {
            *failing = failing.saturating_sub(1);
            return Err(Unreachable("it is lost".to_owned()));
        }
        drop(failing);
        self.targets.lock().unwrap().push(target.clone());
        let mut worker = self.workers.lock().unwrap().remove(&target.host).unwrap_or_default();
        worker.operator = Some(Arc::new(OfferedFiles::of_call(&call)));
        let sent = serde_json::to_string(&call).unwrap();
        let mut call: Call = serde_json::from_str(&sent).unwrap();
        self.received.lock().unwrap().push(sent);
        let pending = self.pending_handlers.lock().unwrap().clone();
        self.handlers_during_calls.lock().unwrap().push(pending);
        call.predicted = self.predicted.lock().unwrap().remove(&target.host).unwrap_or_default();
        let (mut result, predicted) = worker.run(call, user.as_ref());
        self.workers.lock().unwrap().insert(target.host.clone(), worker);
        if predicts {
            self.predicted.lock().unwrap().insert(target.host.clone(), predicted);
        }
        self.modify_result.iter().for_each(|modify_result| modify_result(&mut result));
        Ok(serde_json::from_str(&json!(with_limited_size(result)).to_string()).unwrap())
    }
}

impl Hosts for TestHosts {
    fn run_task(
        &self,
        target: &Target,
        call: Call,
        user: Option<Become>,
        predicts: bool,
    ) -> Result<Map<String, Value>, Unreachable> {
        self.requests.lock().unwrap().push(1);
        self.run_call(target, call, user, predicts)
    }

    /// Runs all calls before it returns the first result, as a host that is faster than the operator's machine would.
    fn run_items(&self, target: &Target, calls: Vec<ItemCall>, predicts: bool) -> ItemResults<'_> {
        self.requests.lock().unwrap().push(calls.len());
        let mut results = Vec::new();
        for item in calls.into_iter().take(self.calls_per_request.unwrap_or(usize::MAX)) {
            let result = self.run_call(target, item.call, item.user, predicts);
            let is_last = result.as_ref().map_or(true, may_end_loop);
            results.push(result);
            if is_last {
                break;
            }
        }
        Box::new(results.into_iter())
    }

    fn set_pending_handlers(&self, _: &str, names: Vec<String>) {
        *self.pending_handlers.lock().unwrap() = names;
    }

    fn lookahead_time(&self) -> Duration {
        if self.has_no_lookahead { Duration::ZERO } else { Duration::MAX }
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
