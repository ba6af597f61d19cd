//! The files of scheduled backups, in S3 or in a folder. The leading scheduler writes them, and the command line reads
//! them. `docs/reference/backups.md` has the layout.

mod catalog;
mod client;
mod encryption;
mod gzip;
mod key;
mod repository;
mod retention;
mod storage;

pub use catalog::{Catalog, FORMAT, INDEX_FILE, QUORUM_FILE, SECRETS_FILE, content_file, file_of};
pub use encryption::decrypt;
pub use key::Key;
pub use repository::{Contents, Repository, unless_locked};
pub use retention::Occasion;
