//! Keeps images and files by their digests on the disks of the schedulers, behind the OCI distribution API.
//!
//! The quorum has only the tags and the definitions. `docs/design/content.md` has the reasons.
//!
//! | module | job |
//! |---|---|
//! | `api` | the routes |
//! | `upkeep` | fills this scheduler's disk, measures it, and prunes it |
//! | `store` | the content of the whole cluster: copies between schedulers, and the parts of images |
//! | `peers`, `disk` | requests to schedulers; the files of this one |

mod api;
mod disk;
mod error;
mod peers;
mod store;
#[cfg(test)]
mod tests;
mod upkeep;

pub use api::{is_upload, serve};
pub use error::ContentError;
pub use store::Store;
