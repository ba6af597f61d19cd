//! Turns a Compose file into the definitions of ordinary apps. It reads files, and talks to no cluster or engine.
//!
//! | module | job |
//! |---|---|
//! | `translate` | a [`Project`] and what is known of the cluster → apps, secrets and builds |
//! | `context` | packs the folder of a build |
//! | `read` | files, variables and profiles → a [`Project`] |
//! | `node`, `remarks` | values with their places; errors and warnings |

mod context;
mod node;
mod read;
mod remarks;
#[cfg(test)]
mod tests;
mod translate;

pub use context::{Build, Dockerfile};
pub use read::{FILE_NAMES, Project, Sources, is_compose};
pub use remarks::{Remark, Remarks};
pub use translate::{
    App, Image, ImageFacts, PathUse, PullPolicy, Secret, Surroundings, Translation, VOLUME_MIB,
    group_of, labels_for_old_proxy, sandbox_name, translate,
};
