//! The Mesos agent: offers the host's resources to the leading master, runs tasks in separate
//! executor processes, and reports their status.
//! - [`executor`]: the process of each task, which outlives the agent.
//! - `core`: the agent's state machine, without IO. `agent_loop`: the main loop around it.
//! - `watch`: connections to executors. `master_connection`: the connection to the leading master.
//! - `launcher`: starts executors. `prepare`: builds their settings.
//! - `engine`: clients of Docker and Podman. `container`: requests for containers.
//! - `condition`: what keeps the host from starting tasks, such as a full disk.
//! - `privacy`: closes the host ports of private tasks.
//! - `store`: the state on the disk. `gc`: when old tasks are removed. `cgroup`: finds cgroups.
//! - `volumes`: the folders of persistent volumes, and the stored reservations.
//! - `api`: the agent's HTTP API. `executor_api`: that for the custom executors of frameworks.

mod agent_loop;
mod api;
mod cgroup;
mod condition;
mod container;
mod content;
mod core;
mod disk;
mod engine;
mod error;
mod event;
pub mod executor;
mod executor_api;
mod findings;
mod formats;
mod gc;
mod host;
mod host_problems;
mod launcher;
mod live_task;
mod master_connection;
mod memory_kills;
mod path_handle;
mod paths;
mod prepare;
mod privacy;
mod run;
mod services;
mod sockets;
mod store;
mod subscription;
mod task_owner;
mod view;
mod volumes;
mod watch;

pub use disk::DiskError;
pub use error::AgentError;
pub use formats::{FILE_FORMATS, files_with_format};
pub use launcher::ExecutorCommand;
pub use master_connection::ConnectionError;
pub use privacy::tear_down;
pub use run::{run, run_with};
