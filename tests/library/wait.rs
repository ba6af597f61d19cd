use std::time::{Duration, Instant};

/// Waits until a condition is true, and returns how long this took. Fails the test after `timeout`.
#[track_caller]
pub fn eventually(what: &str, timeout: Duration, mut condition: impl FnMut() -> bool) -> Duration {
    let start = Instant::now();
    loop {
        let check_start = Instant::now();
        if condition() {
            return start.elapsed();
        }
        assert!(
            start.elapsed() < timeout,
            "timed out after {} s waiting until: {what}",
            timeout.as_secs()
        );
        pause_after(check_start);
    }
}

/// Sleeps for three times the duration of the last check, which began at `check_start`.
/// This leaves CPU time for the hosts, since a check may start programs.
pub fn pause_after(check_start: Instant) {
    const MIN_PAUSE: Duration = Duration::from_millis(25);
    const MAX_PAUSE: Duration = Duration::from_secs(2);
    std::thread::sleep((check_start.elapsed() * 3).clamp(MIN_PAUSE, MAX_PAUSE));
}
