//! Collects the state of a host that need not have mesoform installed: one shell script, and a
//! parser for its output.

mod content;
mod parse;
mod paths;
mod records;
mod script;
mod system;
mod units;

pub use parse::parse_probe;
pub use script::probe_script;

#[cfg(test)]
mod tests;
