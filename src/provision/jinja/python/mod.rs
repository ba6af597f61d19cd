//! The operators, methods and formats of Python's types.

mod access;
mod bytes;
mod containers;
pub mod encoding;
mod format;
mod format_spec;
pub mod markup;
mod methods;
mod numbers;
mod operators;
mod percent;
mod sorting;
mod strings;
pub mod time;
pub mod unicode;

pub use access::{MISSING, attribute, item, own_attribute, own_item, slice};
pub use containers::{new_dict, pairs, python_2_method};
pub use methods::{call_string_method, flag, given};
pub use numbers::{parse_int, round, to_float, to_int};
pub use operators::{Comparison, Operator, compare, contains, escaped, negate, operate};
pub use sorting::sorted;
pub use strings::{joined, lines};
