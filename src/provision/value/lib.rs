//! The values of inventories, playbooks, templates and modules, with the meaning that they have in Python.
//!
//! - [`Value`] is a value in use. Its lists and mappings are shared, can be changed, and may compute their items on access.
//! - [`stored`] is the same value at rest: in variables, in messages, and as the arguments and results of modules.
//! - [`text`] lets a string hold bytes that are not UTF-8.

mod error;
pub mod stored;
#[cfg(test)]
mod tests;
pub mod text;
mod types;

pub use error::{Error, ErrorKind, MAX_BYTES, MAX_ITEMS, Result, check_bytes, check_items, deeper};
pub use num_bigint::BigInt;
pub use types::{
    Args, Dict, DictSource, Key, List, MixedTypes, Object, Range, Value, float_text, is_printable,
    iso_text,
};
