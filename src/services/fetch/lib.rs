//! Fetches the files of a task into its sandbox before it starts, like Mesos' fetcher: over HTTP
//! and HTTPS or from the host, and unpacks archives.
//! - `source`: parses URIs. To support another scheme, add a variant to `Source` there, and fetch
//!   it in `fetcher`.
//! - `download`: downloads a file over HTTP, and resumes after errors. `cache`: files that several
//!   tasks use.
//! - `unpack`: writes the entries of archives, within the limits of the task.
//! - `sandbox`: writes files with the permissions of the task's user, and only below the sandbox.

mod cache;
mod download;
mod error;
mod fetcher;
mod limits;
mod retry;
mod root_dir;
mod sandbox;
mod source;
mod unpack;

pub use error::{Cause, FetchError, InvalidItem};
pub use fetcher::{Fetcher, Item, Settings};
pub use limits::Limits;
pub use mesoform_download::Proxies;
