//! Plays what a team does with its projects against the real binary, and judges from outside.
//! It imports no crate of the product. `README.md` in the folder above says how to use it.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "tests print, and fail by panicking"
)]

mod clients;
mod containers;
mod faults;
mod files;
mod generate;
mod history;
mod joining;
mod judge;
mod look;
mod model;
mod options;
mod play;
mod request;
mod restore;
mod rule;
mod runner;
mod shrink;
mod site;
#[cfg(test)]
mod tests;
mod words;

use mesoform_tests::Rig;
use options::{Options, USAGE};
use std::process::ExitCode;

fn main() -> ExitCode {
    let options = match Options::parse(std::env::args().skip(1)) {
        Ok(options) => options,
        Err(error) => {
            eprintln!("{error}\n{USAGE}");
            // The exit code of mesoform for wrong options.
            return ExitCode::from(5);
        }
    };
    let rig = || Rig::with_binary("histories");
    let mut has_held =
        options.histories.is_empty() || rig().is_some_and(|rig| runner::run(&rig, &options));
    for history in &options.fault_histories {
        has_held &= rig().is_some_and(|rig| faults::run(&rig, history));
    }
    for history in &options.join_histories {
        has_held &= rig().is_some_and(|rig| joining::run(&rig, history));
    }
    if has_held { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
