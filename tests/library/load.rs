//! How busy the machine is, for timeouts that scale with the load.

use std::fs;
use std::time::{Duration, Instant};

/// Measures for how long processes of this machine have to wait for a CPU or a disk, from the kernel's pressure
/// stall information (PSI).
pub struct MachineLoad {
    start: Instant,
    /// The waiting time before `start`.
    waited: Option<Duration>,
}

impl MachineLoad {
    /// Starts to measure the load of the machine.
    pub fn measure() -> Self {
        Self { start: Instant::now(), waited: waiting_time() }
    }

    /// The share of the time since the start in which a process had to wait, from 0 to 1. It is 1 if the kernel does
    /// not provide PSI.
    pub fn busy_fraction(&self) -> f64 {
        let Some((now, before)) = waiting_time().zip(self.waited) else { return 1.0 };
        let waited = now.saturating_sub(before);
        (waited.as_secs_f64() / self.start.elapsed().as_secs_f64()).min(1.0)
    }
}

/// How long at least one process was waiting since the machine booted.
fn waiting_time() -> Option<Duration> {
    let waiting_for = |resource| {
        let text = fs::read_to_string(format!("/proc/pressure/{resource}")).ok()?;
        // `some avg10=0.00 avg60=0.00 avg300=0.00 total=0`, with the total in microseconds.
        let (_, total) = text.lines().next()?.rsplit_once("total=")?;
        total.parse().ok().map(Duration::from_micros)
    };
    Some(waiting_for("cpu")? + waiting_for("io")?)
}
