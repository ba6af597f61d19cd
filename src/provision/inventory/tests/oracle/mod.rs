//! Compares this crate with `ansible-inventory`.

mod additions;
mod ansible;
mod lines;
mod output;
mod patterns;
mod random;

use mesoform_inventory::{ExtraVars, Inventory};

fn load(source: &str, extra: &[&str]) -> Inventory {
    let extra = ExtraVars::parse(extra).unwrap();
    Inventory::load(source, &extra).unwrap_or_else(|errors| panic!("{source}:\n{errors}"))
}

/// Compares two strings, and shows the first difference.
#[track_caller]
fn assert_same_lines(ours: &str, theirs: &str, what: &str) {
    for (index, (ours, theirs)) in ours.lines().zip(theirs.lines()).enumerate() {
        assert_eq!(ours, theirs, "{what}: line {}", index + 1);
    }
    assert_eq!(ours, theirs.trim_end(), "{what}");
}
