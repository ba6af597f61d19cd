//! Converts between protobuf and Mesos' JSON. To support another field or message, add it to `fields.txt`.

mod decode;
mod encode;
mod json;
mod schema;
#[cfg(test)]
mod tests;

pub use decode::decode;
pub use encode::encode;
pub use json::{normalize, prune};
pub use schema::has;
