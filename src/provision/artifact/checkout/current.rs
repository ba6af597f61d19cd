//! Checks whether a binary is up to date without calling cargo. This check is faster than cargo,
//! but misses sources that changed while the binary was built.

use super::{Checkout, Profile};
use crate::Target;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

impl Checkout {
    /// The binary for `target`, if it is newer than all its sources.
    pub(crate) fn up_to_date_binary(&self, target: Target, profile: Profile) -> Option<PathBuf> {
        let binary = self.binary_path(target, profile);
        let built_at = modified(&binary)?;
        // In this file, cargo lists all source files of the binary as a make rule.
        let rule = fs::read_to_string(binary.with_extension("d")).ok()?;
        let mut sources = sources(&rule)?;
        sources.extend(self.manifests());
        let is_older = |source: &PathBuf| modified(source).is_some_and(|time| time <= built_at);
        sources.iter().all(is_older).then_some(binary)
    }

    /// The manifests of the workspace, which cargo's list of source files does not contain.
    fn manifests(&self) -> Vec<PathBuf> {
        let entries = |folder: PathBuf| {
            fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path())
        };
        // A crate is a folder of `src`, or of one of its groups.
        let folders = entries(self.root.join("src")).flat_map(|it| entries(it.clone()).chain([it]));
        let crates = folders.map(|folder| folder.join("Cargo.toml")).filter(|it| it.exists());
        let workspace = ["Cargo.toml", "Cargo.lock"].map(|name| self.root.join(name));
        crates.chain(workspace).collect()
    }
}

fn modified(path: &Path) -> Option<SystemTime> {
    fs::metadata(path).and_then(|file| file.modified()).ok()
}

/// Parses the prerequisites of a make rule, with escaped spaces.
fn sources(rule: &str) -> Option<Vec<PathBuf>> {
    let (_, list) = rule.trim_end().split_once(": ")?;
    let list = list.replace("\\ ", "\0");
    Some(list.split(' ').map(|path| PathBuf::from(path.replace('\0', " "))).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn changed_source_makes_binary_outdated() {
        let folder = tempfile::tempdir().unwrap();
        let checkout =
            Checkout { root: folder.path().to_owned(), target_dir: folder.path().join("target") };
        let start = SystemTime::now();
        let write = |path: &Path, second: u64, text: &str| {
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
            let time = start + Duration::from_secs(second);
            fs::File::options().write(true).open(path).unwrap().set_modified(time).unwrap();
        };
        let [source, manifest, member] = ["src/a b/main.rs", "Cargo.toml", "src/base/c/Cargo.toml"]
            .map(|name| folder.path().join(name));
        for path in [&source, &manifest, &member, &folder.path().join("Cargo.lock")] {
            write(path, 1, "");
        }
        let target = Target::STATIC[0];
        let current = || checkout.up_to_date_binary(target, Profile::Release);
        assert_eq!(current(), None, "the binary is missing");
        let binary = checkout.binary_path(target, Profile::Release);
        let rule =
            format!("{}: {}\n", binary.display(), source.display().to_string().replace(' ', "\\ "));
        write(&binary, 2, "");
        assert_eq!(current(), None, "the list of its source files is missing");
        write(&binary.with_extension("d"), 2, &rule);
        assert_eq!(current(), Some(binary));
        for path in [&source, &manifest, &member] {
            write(path, 3, "");
            assert_eq!(current(), None, "{}", path.display());
            write(path, 1, "");
        }
        fs::remove_file(&source).unwrap();
        assert_eq!(current(), None, "a source file is gone");
    }
}
