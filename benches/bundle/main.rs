//! Measures the binary's size, the startup time of its services, and the upload time to the hosts.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::print_stdout,
    reason = "benches print their results and stop at the first error"
)]

mod distribution;
mod size;
mod start;

use mesoform_benches::Table;

fn main() {
    size::print();
    let mut table = Table::default();
    start::measure(&mut table);
    distribution::measure(&mut table);
    table.print();
}
