//! Local machines for a cluster: virtual machines of Vagrant, or containers of systemd-nspawn.
//!
//! A [`Folder`] contains the state of the machines, and a [`Backend`] starts them. All other commands use them like
//! remote hosts, with the inventory and the ssh_config in the folder.
//!
//! To add a backend: implement [`Backend`] in a module of its own, add it to [`BackendKind`] and
//! [`Folder::backend`], and describe it in `docs/provision/local-machines.md`.

mod backend;
mod error;
mod folder;
mod inventory;
mod network;
mod nspawn;
mod options;
mod program;
mod vagrant;

pub use backend::{Backend, BackendFuture, Binary, Event, Machine, Report, Resources, State};
pub use error::MachineError;
pub use folder::{Folder, FolderLock};
pub use network::Network;
pub use options::{BackendKind, SavedOptions};
pub use vagrant::check_box_url;
