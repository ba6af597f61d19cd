//! Paths and units of mesoform on hosts with systemd. A boot document is a machine's user data.

use std::path::{Path, PathBuf};

/// Contains `name fingerprint` of the cluster that the host belongs to.
pub const CLUSTER_FILE: &str = "/etc/mesoform/cluster";
/// Data that mesoform keeps on a host between runs.
pub const STATE_DIR: &str = "/var/lib/mesoform";
/// Lock of the run that is changing the host.
pub const LOCK_FILE: &str = "/var/lib/mesoform/lock";
/// One folder per run.
pub const RUNS_DIR: &str = "/var/lib/mesoform/runs";
/// Contains the id of the last run.
pub const LAST_RUN_FILE: &str = "/var/lib/mesoform/runs/last";
/// Fingerprints of the input files that each unit was last started with.
pub const UNIT_INPUTS_DIR: &str = "/var/lib/mesoform/units";
/// Folder of the unit files that mesoform writes.
pub const SYSTEMD_UNIT_DIR: &str = "/etc/systemd/system";
/// Boot documents install this unit, which downloads the binary. `up` and `join` remove it.
pub const FETCH_UNIT: &str = "mesoform-artifact.service";
/// Boot documents install this unit, which joins the cluster. `up` removes it.
pub const JOIN_UNIT: &str = "mesoform-join.service";
/// Boot documents install this unit, which installs packages. `up` removes it.
pub const PACKAGES_UNIT: &str = "mesoform-packages.service";
/// Input of the join unit, with the token (mode 0600).
pub const JOIN_FILE: &str = "/etc/mesoform/join.json";
/// The private keys of a joining host, until it has received their certificates (mode 0600).
pub const JOIN_KEYS_FILE: &str = "/var/lib/mesoform/join-keys.json";
/// Symlink to the installed binary.
pub const BINARY_LINK: &str = "/opt/mesoform/bin/mesoform";

/// File with the fingerprint of the input files that `unit` was last started with.
pub fn inputs_file(unit: &str) -> PathBuf {
    Path::new(UNIT_INPUTS_DIR).join(format!("{unit}.inputs"))
}

/// Symlink that starts `unit` at boot.
pub fn wants_link(unit: &str) -> PathBuf {
    Path::new(SYSTEMD_UNIT_DIR).join("multi-user.target.wants").join(unit)
}

/// Its two folders are removed with it, if they are empty.
pub const NEEDRESTART_FILE: &str = "/etc/needrestart/conf.d/mesoform.conf";

pub fn unit_file(unit: &str) -> PathBuf {
    Path::new(SYSTEMD_UNIT_DIR).join(unit)
}
