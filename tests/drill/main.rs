//! Runs a cluster under constant requests, with a list of events. `README.md` in the folder above says how to use it.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "tests print, and fail by panicking"
)]

mod events;

use std::process::ExitCode;

fn main() -> ExitCode {
    let words: Vec<String> = std::env::args().skip(1).collect();
    let result = match words.split_first() {
        Some((first, names)) if first == "--events" => events::select(names).map(events::run),
        _ => None,
    };
    result.unwrap_or_else(|| {
        eprintln!("drill --events [{}]...", events::names().join("|"));
        // The exit code of mesoform for wrong options.
        ExitCode::from(5)
    })
}
