//! Runs a cluster under constant requests, with random faults or a list of events. `README.md` in the folder above says
//! how to use it.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "tests print, and fail by panicking"
)]

mod events;
mod logs;
mod random;
mod symptom;

use std::process::ExitCode;
use std::time::Duration;

fn main() -> ExitCode {
    let words: Vec<String> = std::env::args().skip(1).collect();
    let result = match words.split_first() {
        Some((first, names)) if first == "--events" => events::select(names).map(events::run),
        _ => random_options(&words).map(|(time, seed)| random::run(time, seed)),
    };
    result.unwrap_or_else(|| {
        eprintln!(
            "drill [--minutes N] [--seed N]\ndrill --events [{}]...",
            events::names().join("|")
        );
        // The exit code of mesoform for wrong options.
        ExitCode::from(5)
    })
}

/// The duration of the run, and the seed.
fn random_options(words: &[String]) -> Option<(Duration, u64)> {
    let (mut minutes, mut seed) = (10, rand::random());
    for option in words.chunks(2) {
        let value = option.get(1)?.parse().ok()?;
        match option[0].as_str() {
            "--minutes" => minutes = value,
            "--seed" => seed = value,
            _ => return None,
        }
    }
    Some((Duration::from_secs(minutes * 60), seed))
}
