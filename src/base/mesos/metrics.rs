//! The metrics that masters and agents share.

use crate::TaskState;
use nix::libc;
use std::collections::BTreeMap;

impl TaskState {
    /// The name of the metric with the number of tasks in this state, such as `tasks_running`.
    pub fn metric(self) -> String {
        format!("tasks_{}", self.as_str().trim_start_matches("TASK_").to_ascii_lowercase())
    }
}

/// The number of online cores, independent of this process's CPU affinity.
pub fn online_cores() -> Option<f64> {
    // SAFETY: the call only reads a setting. nix has this one only for Linux.
    let online = unsafe { libc::sysconf(libc::_SC_NPROCESSORS_ONLN) };
    (online > 0).then_some(online as f64)
}

/// The load and the memory of the host. Unavailable values are omitted.
pub fn system_metrics() -> BTreeMap<String, f64> {
    let mut metrics = BTreeMap::new();
    let mut put = |name: &str, value: f64| metrics.insert(format!("system/{name}"), value);
    if let Some(cores) = online_cores() {
        put("cpus_total", cores);
    }
    #[cfg(target_os = "linux")]
    if let Ok(info) = nix::sys::sysinfo::sysinfo() {
        let (one, five, fifteen) = info.load_average();
        put("load_1min", one);
        put("load_5min", five);
        put("load_15min", fifteen);
        put("mem_total_bytes", info.ram_total() as f64);
        put("mem_free_bytes", info.ram_unused() as f64);
    }
    metrics
}
