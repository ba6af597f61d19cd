//! The values of inventories, playbooks, templates and modules, with the meaning that they have in Python.
//!
//! - [`Value`] is a value in use. Its lists and mappings are shared, can be changed, and may compute their items on access.
//! - [`stored`] is the same value at rest: in variables, in messages, and as the arguments and results of modules.
//! - [`text`] lets a string hold bytes that are not UTF-8.

mod args;
mod compare;
mod dict;
mod error;
mod list;
mod print;
mod range;
pub mod stored;
#[cfg(test)]
mod tests;
pub mod text;
mod value;

pub use args::Args;
pub use compare::{Key, MixedTypes};
pub use dict::{Dict, DictSource};
pub use error::{Error, ErrorKind, MAX_BYTES, MAX_ITEMS, Result, check_bytes, check_items, deeper};
pub use list::List;
pub use num_bigint::BigInt;
pub use print::{float_text, is_printable, iso_text};
pub use range::Range;
pub use value::{Object, Value};
