//! From the user's files to the definitions of apps and jobs that the scheduler gets.

mod differences;
pub mod export;
pub mod files;
pub mod images;
mod mistakes;
mod read;
pub mod variables;

pub use differences::diff;
pub use mistakes::{invalid_paths, mistakes_in, report, warn};
pub use read::{Definition, Files, Mistake, read_text};

pub fn values(definitions: &[Definition]) -> Vec<serde_json::Value> {
    definitions.iter().map(|definition| definition.value.clone()).collect()
}
