use crate::commands::CommandLine;
use crate::rootfs::RootFs;
use crate::{ApplyError, Host, Result};
use mesoform_plan::{PackageManager, PackageNames, Packages};
use std::path::Path;

/// Folders in which programs are searched for.
const PROGRAM_FOLDERS: [&str; 6] =
    ["/usr/local/sbin", "/usr/sbin", "/sbin", "/usr/local/bin", "/usr/bin", "/bin"];

/// Returns the package manager of the host and the states of `names`.
pub fn observe(host: &Host, names: &PackageNames) -> Result<Packages> {
    let mut observed = Packages { manager: find_manager(&host.tree)?, ..Packages::default() };
    let Some(manager) = observed.manager else { return Ok(observed) };
    for name in names.of(manager) {
        let query = manager.query_command(&name);
        let Some((program, arguments)) = query.split_first() else { continue };
        match host.commands.run(&CommandLine::new(program, &[]).with_args(arguments)) {
            Ok(done) if done.code == Some(0) => {
                observed.states.insert(name, manager.parse_state(&done.stdout));
            }
            // The package is unknown, or the program for queries (`dpkg-query`, `rpm`) is missing.
            Ok(_) | Err(ApplyError::NoCommand { .. }) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(observed)
}

/// Returns the first supported package manager that is installed on the host.
pub fn find_manager(tree: &RootFs) -> Result<Option<PackageManager>> {
    for manager in PackageManager::ALL {
        if let Some(file) = manager.release_file()
            && tree.entry(Path::new(file))?.is_none()
        {
            continue;
        }
        for folder in PROGRAM_FOLDERS {
            if tree.entry(&Path::new(folder).join(manager.program()))?.is_some() {
                return Ok(Some(manager));
            }
        }
    }
    Ok(None)
}
