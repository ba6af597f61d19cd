use crate::Result;
use crate::rootfs::RootFs;
use mesoform_plan::{BinaryVersions, VersionPaths};
use std::path::Path;

/// Returns the installed versions of the binary, and which of them are in use.
pub fn observe(tree: &RootFs, paths: &VersionPaths) -> Result<BinaryVersions> {
    let mut observed = BinaryVersions::default();
    let names = tree.names(&paths.dir)?;
    for name in names.into_iter().filter(|name| BinaryVersions::is_valid_name(name)) {
        if let Some(installed_at) = tree.modified(&paths.dir.join(&name))? {
            observed.installed.insert(name, installed_at);
        }
    }
    for name in tree.names(&paths.links)? {
        let link = paths.links.join(name);
        // Skip files that are not symlinks.
        if let Ok(Some(target)) = tree.target(&link) {
            observed.links.insert(link, target);
        }
    }
    let processes = tree.names(Path::new("/proc"))?;
    let process_ids = processes.iter().filter(|name| name.bytes().all(|b| b.is_ascii_digit()));
    for process_id in process_ids {
        // This fails if the process has exited or is a kernel thread.
        let Ok(Some(program)) = tree.target(&Path::new("/proc").join(process_id).join("exe"))
        else {
            continue;
        };
        let version = program.strip_prefix(&paths.dir).ok().and_then(|path| path.iter().next());
        observed.running.extend(version.and_then(|name| name.to_str()).map(str::to_owned));
    }
    Ok(observed)
}
