//! Parses the system files of Linux hosts. Like the programs that own these files, the parsers skip comments and
//! invalid lines. The rules for changing a file are with the callers, since they follow Ansible or cloud-init.

mod accounts;
mod authorized_key;
mod mounts;
mod os_release;
mod resolv_conf;
mod sysctl;

pub use accounts::{Group, User, groups, shadow_field, users};
pub use authorized_key::AuthorizedKey;
pub use mounts::{Mount, escape_mount_field, unescape_mount_field};
pub use os_release::OsRelease;
pub use resolv_conf::ResolvConf;
pub use sysctl::{KERNEL_SETTINGS, KernelSetting, SYSCTL_FILES, SYSCTL_FOLDERS};
