//! Common helpers of tests about failures of hosts and of the quorum (the key-value store, whose
//! servers are the voters).

use std::time::Duration;

use jiff::Timestamp;
use mesoform_tests::{Cluster, Host, MachineLoad, Rig, Task, eventually};

const TIMEOUT: Duration = Duration::from_secs(180);

/// The documentation promises that the tasks of a failed host are replaced within this time.
const MAX_REPLACEMENT: Duration = Duration::from_secs(15);
/// Extra time, in proportion to how long the machine's processes wait for a CPU or a disk. Under load, masters send
/// their pings late, and may lose their leadership.
pub const MAX_LOAD_DELAY: Duration = Duration::from_secs(45);

/// Three hosts with all roles and a running cluster.
pub fn three_hosts_with_all_services(rig: &Rig) -> ([Host; 3], Cluster<'_>) {
    let hosts = rig.hosts(["h1", "h2", "h3"]);
    let cluster = rig.cluster("[mesos_masters]\nh[1:3]\n\n[mesos_slaves]\nh[1:3]\n");
    cluster.up().expect_success();
    (hosts, cluster)
}

/// The host of a leader: `leading_master`, `leading_scheduler` or `quorum_leader`. Waits for it, since a busy machine
/// may cause an election, or delay the answer to `status`.
#[track_caller]
pub fn leading_host<'h>(cluster: &Cluster<'_>, hosts: &'h [Host], leader: &str) -> &'h Host {
    let mut found = None;
    eventually(&format!("the status names the {leader}"), TIMEOUT, || {
        let health = cluster.health();
        found = hosts.iter().find(|host| health[leader] == host.name());
        found.is_some()
    });
    found.unwrap()
}

/// A host that has lost its power.
pub struct PowerFailure {
    time: Timestamp,
    load: MachineLoad,
}

impl PowerFailure {
    /// Cuts the power of a host.
    pub fn of(host: &Host) -> Self {
        host.kill();
        Self { time: Timestamp::now(), load: MachineLoad::measure() }
    }

    /// Checks how long the scheduler took to replace the host's tasks. `tasks` are all running tasks. Measures until
    /// the tasks were staged, since their startup and the test's requests are slow under load.
    #[track_caller]
    pub fn expect_replaced_in_time(&self, rig: &Rig, tasks: &[Task]) {
        let last = tasks.iter().map(|task| task.staged_at).max().expect("tasks");
        let took = Duration::try_from(last.duration_since(self.time)).expect("a new task");
        let limit = MAX_REPLACEMENT + MAX_LOAD_DELAY.mul_f64(self.load.busy_fraction());
        rig.log(&format!("the tasks were replaced after {took:.1?}, with a limit of {limit:.1?}"));
        assert!(took < limit, "{took:?}, not {limit:?}");
    }
}

/// Stops the voters of these hosts, which keep their data.
pub fn stop_voters(hosts: &[Host]) {
    hosts.iter().for_each(|host| host.service("quorum").stop());
}

/// Stops the voters of these hosts and deletes their data.
pub fn lose_disks(hosts: &[Host]) {
    stop_voters(hosts);
    for host in hosts {
        host.run("rm -rf /var/lib/mesoform/quorum/*").expect_success();
    }
}

/// Starts the voters of these hosts.
pub fn start_voters(hosts: &[Host]) {
    for host in hosts {
        host.run("systemctl start --no-block mesoform-quorum").expect_success();
    }
}
