//! A checkout of mesoform, in which cargo can build the binary.

mod cargo;
mod cargo_output;
mod current;
mod reporter;
mod tools;

pub(crate) use cargo::Profile;
pub use reporter::BuildEvent;
pub(crate) use tools::{MissingTools, Tools};

use std::path::{Path, PathBuf};

/// Folders of the sources and of the build output.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Checkout {
    pub root: PathBuf,
    pub(crate) target_dir: PathBuf,
}

impl Checkout {
    /// The checkout in which `executable` was built, if it still exists.
    pub fn from_executable(executable: &Path) -> Option<Self> {
        let target_dir = executable.ancestors().find(|dir| dir.ends_with("target"))?;
        let root = target_dir.parent()?;
        is_checkout(root).then(|| Self { root: root.to_owned(), target_dir: target_dir.to_owned() })
    }

    /// The checkout that contains `folder`.
    pub fn containing(folder: &Path) -> Option<Self> {
        let root = folder.ancestors().find(|dir| is_checkout(dir))?;
        // Cargo resolves a relative path against its working directory.
        let configured = std::env::var_os("CARGO_TARGET_DIR").map(|dir| folder.join(dir));
        let target_dir = configured.unwrap_or_else(|| root.join("target"));
        Some(Self { root: root.to_owned(), target_dir })
    }

    /// Folder for releases.
    pub fn dist(&self) -> PathBuf {
        self.root.join("dist")
    }
}

fn is_checkout(root: &Path) -> bool {
    root.join("src/mesoform/Cargo.toml").exists()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checkout_is_found_from_executable_or_folder() {
        let dir = tempfile::tempdir().unwrap();
        let root = dir.path().join("mesoform");
        let (crate_dir, executable) =
            (root.join("src/mesoform"), root.join("target/release/mesoform"));
        std::fs::create_dir_all(&crate_dir).unwrap();
        assert_eq!(
            (Checkout::from_executable(&executable), Checkout::containing(&crate_dir)),
            (None, None)
        );
        std::fs::write(crate_dir.join("Cargo.toml"), "").unwrap();
        assert_eq!(Checkout::from_executable(&executable).unwrap().root, root);
        assert_eq!(Checkout::containing(&crate_dir).unwrap().root, root);
        assert_eq!(Checkout::from_executable(Path::new("/usr/bin/mesoform")), None);
        assert_eq!(Checkout::containing(dir.path()), None);
    }
}
