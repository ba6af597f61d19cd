//! [`Value`], and the types that it holds or that hold it.

mod args;
mod compare;
mod dict;
mod list;
mod print;
mod range;
mod value;

pub use args::Args;
pub use compare::{Key, MixedTypes};
pub use dict::{Dict, DictSource};
pub use list::List;
pub use print::{float_text, is_printable, iso_text};
pub use range::Range;
pub use value::{Object, Value};
