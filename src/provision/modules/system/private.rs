use super::current_user;
use crate::ModuleError;
use crate::error::Result;
use mesoform_platform::allows_exec;
use std::fs::Permissions;
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use tempfile::{Builder, TempDir};

/// Creates a temporary folder that is safe for programs and files that root uses. Other users of
/// the host cannot read it, and cannot create it in advance, since its name is random. Avoids
/// `noexec` file systems if possible. The folder is deleted on drop.
pub fn private_folder() -> Result<TempDir> {
    let temporary = std::env::temp_dir();
    let home = current_user().map(|user| PathBuf::from(user.home));
    let parents = [Some(temporary.clone()), Some("/var/tmp".into()), home];
    let folder = folder_in(parents.into_iter().flatten(), allows_exec);
    folder
        .map_or_else(|| create_in(&temporary), Ok)
        .map_err(ModuleError::io("cannot create a folder in", &temporary))
}

/// Creates a folder in the first of `parents` where that is possible and `is_suitable` returns true.
fn folder_in(
    parents: impl IntoIterator<Item = PathBuf>,
    is_suitable: impl Fn(&Path) -> bool,
) -> Option<TempDir> {
    let mut suitable = parents.into_iter().filter(|parent| is_suitable(parent));
    suitable.find_map(|parent| create_in(&parent).ok())
}

fn create_in(parent: &Path) -> io::Result<TempDir> {
    let mode = Permissions::from_mode(0o700);
    Builder::new().prefix(".mesoform-").permissions(mode).tempdir_in(parent)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn noexec_folders_are_skipped() {
        let root = tempfile::tempdir().unwrap();
        let [noexec, usable] = ["noexec", "usable"].map(|name| root.path().join(name));
        std::fs::create_dir(&noexec).unwrap();
        std::fs::create_dir(&usable).unwrap();
        let parents = [noexec.clone(), root.path().join("missing"), usable.clone()];
        let folder = folder_in(parents, |parent| parent != noexec).unwrap();
        assert_eq!(folder.path().parent(), Some(usable.as_path()));
    }

    #[test]
    fn allows_exec_is_true_for_the_folder_of_the_test_binary() {
        let program = std::env::current_exe().unwrap();
        assert!(allows_exec(program.parent().unwrap()));
    }
}
