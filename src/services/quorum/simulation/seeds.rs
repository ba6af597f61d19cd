use super::bug::SimulatedBug;
use super::rounds::is_long;
use super::scenario::run_seed;
use mesoform_checks::SeededRng;
use std::process::{Command, Stdio};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

const SEED_VAR: &str = "MESOFORM_SEED";
const BUG_VAR: &str = "MESOFORM_SIMULATED_BUG";
const ONE_SEED_TEST: &str = "simulation::seeds::one_seed";

/// How long to run random seeds, on all cores.
fn budget() -> Duration {
    Duration::from_secs(if is_long() { 300 } else { 12 })
}

/// Runs the seed in `MESOFORM_SEED`. Does nothing if the variable is not set.
#[test]
fn one_seed() {
    let Some(seed) = std::env::var(SEED_VAR).ok().and_then(|seed| seed.parse().ok()) else {
        return;
    };
    let filter = tracing_subscriber::EnvFilter::try_from_default_env();
    tracing_subscriber::fmt()
        .with_env_filter(filter.unwrap_or_else(|_| "off".into()))
        .with_writer(std::io::stderr)
        .init();
    let bug = std::env::var(BUG_VAR).ok().and_then(|name| SimulatedBug::from_name(&name));
    match run_seed(seed, bug.unwrap_or_default()) {
        Ok(report) => {
            let faults = report.faults.join(", ");
            eprintln!("seed {seed}: {}; {faults}\ntrace {:x}", report.summary, report.trace);
        }
        Err(failure) => panic!("{SEED_VAR}={seed}: {failure}"),
    }
}

/// Runs [`one_seed`] in a new process, and returns its output. In the same process the runs would not be
/// repeatable, since tokio seeds each runtime with a counter.
fn run_in_subprocess(seed: u64, bug: &str) -> Result<String, String> {
    let output = Command::new(std::env::current_exe().unwrap())
        .args([ONE_SEED_TEST, "--exact", "--nocapture"])
        .env(SEED_VAR, seed.to_string())
        .env(BUG_VAR, bug)
        .env("RUST_BACKTRACE", "0")
        .stdin(Stdio::null())
        .output()
        .unwrap();
    let output_text = String::from_utf8_lossy(&output.stderr).into_owned();
    if output.status.success() { Ok(output_text) } else { Err(output_text) }
}

#[test]
fn random_seeds_pass_all_checks() {
    // `one_seed` runs the given seed instead.
    if std::env::var_os(SEED_VAR).is_some() {
        return;
    }
    let first = SeededRng::seed();
    let (next, end) = (AtomicU64::new(first), Instant::now() + budget());
    let failures = Mutex::new(Vec::new());
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                while Instant::now() < end && failures.lock().unwrap().is_empty() {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    if let Err(failure) = run_in_subprocess(seed, "") {
                        let failure = format!("{SEED_VAR}={seed} repeats this failure: {failure}");
                        failures.lock().unwrap().push(failure);
                    }
                }
            });
        }
    });
    eprintln!("{} seeds from {first} on", next.into_inner() - first);
    let failures = failures.into_inner().unwrap();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn same_seed_gives_the_same_run() {
    for seed in 1..=3 {
        assert_eq!(run_in_subprocess(seed, "").unwrap(), run_in_subprocess(seed, "").unwrap());
    }
}

/// Checks that a simulated bug is detected with one of these messages.
fn expect_detected(bug: &str, messages: &[&str]) {
    let mut passed = Vec::new();
    for seed in 1..=40 {
        if let Err(failure) = run_in_subprocess(seed, bug) {
            let detected = messages.iter().any(|message| failure.contains(message));
            assert!(detected, "the bug `{bug}` caused another error: {failure}");
            eprintln!("the bug `{bug}` was detected with seed {seed}");
            return;
        }
        passed.push(seed);
    }
    panic!("the bug `{bug}` was not detected: {passed:?}");
}

#[test]
fn missing_flushes_are_detected() {
    // Raft itself, or the voter that opens the log, may detect the lost entries too.
    expect_detected(
        "flushes",
        &["Linearizable", "Durable", "RequestedOnce", "RealTime", "voter ", "histories"],
    );
}

#[test]
fn stale_reads_are_detected() {
    expect_detected("reads", &["Linearizable", "RealTime"]);
}

/// The leader raises the cluster's level (version of the data format) without checking that all
/// members support the new level.
#[test]
fn raising_the_format_level_without_support_of_all_members_is_detected() {
    expect_detected("levels", &["is outdated"]);
}
