//! What the running `mesoform up` tells `mesoform status`, in place of systemd.

use crate::commands::report::CrashHistory;
use crate::version;
use mesoform_cluster::Service;
use mesoform_cluster::report::{CrashLoop, HostReport};
use mesoform_supervise::{Crashes, Handle};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Instant;

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct SupervisorReport {
    /// The binary of the services, which may differ from that of `mesoform status`, is not optimised.
    unoptimised: bool,
    crash_loops: BTreeMap<Service, CrashLoop>,
}

impl SupervisorReport {
    pub async fn of(supervisor: &Handle) -> Self {
        let crash_loops = supervisor.crashes().await.into_iter().filter_map(crash_loop).collect();
        Self { unoptimised: !version::IS_OPTIMISED, crash_loops }
    }

    pub fn add_to(mut self, report: &mut HostReport) {
        report.unoptimised = self.unoptimised;
        for (service, found) in &mut report.services {
            found.crash_loop = self.crash_loops.remove(service);
        }
    }
}

fn crash_loop(crashes: Crashes) -> Option<(Service, CrashLoop)> {
    let service = crashes.last.unit.parse().ok()?;
    let history = CrashHistory {
        restarts: crashes.count,
        ages: crashes.times.iter().map(Instant::elapsed).collect(),
        exit: Some(crashes.last.exit.to_string()),
        output: crashes.last.tail,
    };
    history.is_loop().then(|| (service, history.into_loop()))
}
