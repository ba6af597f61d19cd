//! Finds the cluster for a command without `-i`. Only `render`, `drain`, plain `restart`, the commands that
//! only read and those that use the API do this: a command that can destroy a cluster never guesses.

use super::local::{data_dir, is_running};
use super::spec::load::NO_INVENTORY;
use crate::cli::InventoryOptions;
use crate::exit::CommandError;
use crate::render::printable;
use anyhow::bail;
use std::collections::BTreeSet;
use std::io::Write as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

/// Relative to the current folder. `mesoform vagrant` writes the second one.
const INVENTORIES: [&str; 2] = ["hosts.ini", "vagrant/hosts.ini"];

/// The mode bit that lets every user create files in a folder.
const WRITABLE_BY_ALL: u32 = 0o002;

pub enum FoundCluster {
    /// The list of inventories is not empty.
    Inventory,
    /// The cluster that runs on this machine, with its data folder.
    Local(PathBuf),
    None,
}

/// Leaves `sources` (the values of `-i`) as they are if there are any. Otherwise looks for an
/// inventory and for a running cluster on this machine, and says which one it takes.
///
/// # Errors
/// There are several.
pub fn find(sources: &mut Vec<String>) -> anyhow::Result<FoundCluster> {
    choose(sources, running_local_cluster())
}

/// Same as [`find`], for a command that does not work with the cluster on this machine.
///
/// # Errors
/// There is no inventory, or there are several.
pub fn find_inventory(sources: &mut Vec<String>) -> anyhow::Result<()> {
    match choose(sources, None)? {
        FoundCluster::Inventory => Ok(()),
        FoundCluster::Local(_) | FoundCluster::None => {
            bail!(CommandError::Usage(NO_INVENTORY.to_owned()))
        }
    }
}

/// Whether the command is about the cluster on this machine; otherwise it has an inventory afterwards.
/// A running cluster on this machine has priority, since scripts rely on that.
///
/// # Errors
/// Same as [`find`].
pub fn is_local(hosts: &mut InventoryOptions, data_dir: Option<&Path>) -> anyhow::Result<bool> {
    let sources = &mut hosts.inventory;
    if !sources.is_empty() || data_dir.is_some() {
        return Ok(sources.is_empty());
    }
    if hosts.limit.is_none() && running_local_cluster().is_some() {
        note_unused_inventories();
        return Ok(true);
    }
    Ok(!matches!(choose(sources, None)?, FoundCluster::Inventory))
}

/// Says that a command uses the cluster on this machine although there are inventories.
pub fn note_unused_inventories() {
    let options = as_options(&inventories());
    if !options.is_empty() {
        note(&format!("using the cluster on this machine; for other hosts, add {options}"));
    }
}

/// The question for a change of the cluster on this machine, if the folder has an inventory that may be meant.
pub fn doubt() -> Option<String> {
    running_local_cluster()?;
    let options = Some(as_options(&inventories())).filter(|options| !options.is_empty())?;
    Some(format!("This changes the cluster on this machine, not that of {options}."))
}

fn choose(sources: &mut Vec<String>, local: Option<PathBuf>) -> anyhow::Result<FoundCluster> {
    if !sources.is_empty() {
        return Ok(FoundCluster::Inventory);
    }
    match (inventories().as_slice(), local) {
        ([], None) => Ok(FoundCluster::None),
        ([], Some(data_dir)) => {
            note(&format!("using the cluster on this machine ({})", data_dir.display()));
            Ok(FoundCluster::Local(data_dir))
        }
        ([file], None) => {
            note(&format!(
                "using {file}{}",
                if has_url_variable() {
                    ", since this command does not use MESOFORM_URL"
                } else {
                    ""
                }
            ));
            sources.push((*file).to_owned());
            Ok(FoundCluster::Inventory)
        }
        (files, local) => {
            let local = local.map(|dir| {
                let dir = dir.display();
                format!(
                    "; `restart` and `status` take the one on this machine with `--data-dir {dir}`"
                )
            });
            let (options, local) = (as_options(files), local.unwrap_or_default());
            bail!(CommandError::Usage(format!(
                "there are several clusters; choose one with {options}{local}"
            )))
        }
    }
}

pub fn running_local_cluster() -> Option<PathBuf> {
    data_dir(None).ok().filter(|dir| is_running(dir))
}

/// The inventories that are used without `-i`.
pub fn inventories() -> Vec<&'static str> {
    let is_usable = |file: &&str| {
        let Some(metadata) = std::fs::metadata(file).ok().filter(|it| it.is_file()) else {
            return false;
        };
        let is_trusted = is_trusted(Path::new(file), metadata.uid());
        if !is_trusted {
            note(&format!(
                "ignoring {file}: it belongs to another user, in a folder that all users can \
                 write to; if you trust it, add `-i {file}`"
            ));
        }
        is_trusted
    };
    INVENTORIES.into_iter().filter(is_usable).collect()
}

/// The inventory in another folder, if the current folder and this machine have no cluster.
pub fn inventory_in(folder: &Path) -> Option<String> {
    let is_usable = |file: &PathBuf| {
        std::fs::metadata(file).is_ok_and(|it| it.is_file() && is_trusted(file, it.uid()))
    };
    let mut found = INVENTORIES.iter().map(|name| folder.join(name)).filter(is_usable);
    let only =
        found.next().filter(|_| found.next().is_none())?.into_os_string().into_string().ok()?;
    if !inventories().is_empty() || running_local_cluster().is_some() {
        return None;
    }
    note(&format!("using {only}"));
    Some(only)
}

/// An inventory can run commands on this machine. In a folder such as `/tmp`, anyone could have
/// created it.
fn is_trusted(file: &Path, owner: u32) -> bool {
    let mut folders = file.ancestors().skip(1).map(|folder| Path::new(".").join(folder));
    let is_public = |folder: PathBuf| {
        std::fs::metadata(folder).is_ok_and(|it| it.mode() & WRITABLE_BY_ALL != 0)
    };
    owner == 0 || owner == nix::unistd::geteuid().as_raw() || !folders.any(is_public)
}

fn as_options(files: &[&str]) -> String {
    files.iter().map(|file| format!("`-i {file}`")).collect::<Vec<_>>().join(" or ")
}

/// Writes to standard error, since other programs read standard output. Ignores a closed terminal. A command may
/// look for its cluster several times, so each message is printed once.
pub fn note(message: &str) {
    static PRINTED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    if PRINTED.lock().unwrap_or_else(PoisonError::into_inner).insert(message.to_owned()) {
        let _ = writeln!(std::io::stderr().lock(), "note: {}", printable(message));
    }
}

pub fn has_url_variable() -> bool {
    std::env::var_os("MESOFORM_URL").is_some_and(|url| !url.is_empty())
}

/// Names the cluster before the command's first change. `name` has its quotation marks, unless it is a URL.
pub fn announce_change(name: &str) {
    static ONCE: std::sync::Once = std::sync::Once::new();
    ONCE.call_once(|| crate::render::without_progress(|| note(&format!("on the cluster {name}"))));
}

pub fn announce_change_of(spec: &mesoform_cluster::ClusterSpec) {
    announce_change(&format!("{:?}", spec.name));
}
