use super::error::{BundleError, Result};
use crate::fetch::CHECKSUMS;
use serde::Serialize;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

/// A file of a release.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ReleaseFile {
    /// Relative to the release folder.
    pub name: String,
    pub path: PathBuf,
    pub bytes: u64,
    /// Hex-encoded.
    pub sha256: String,
}

/// The folder of a release. Files are replaced atomically.
pub(super) struct ReleaseDir {
    folder: PathBuf,
    files: BTreeMap<String, ReleaseFile>,
}

impl ReleaseDir {
    pub fn in_folder(folder: PathBuf) -> Result<Self> {
        fs::create_dir_all(&folder).map_err(BundleError::io("write", &folder))?;
        Ok(Self { folder, files: BTreeMap::new() })
    }

    pub fn put(&mut self, name: &str, content: &[u8], mode: u32) -> Result<()> {
        let path = self.folder.join(name);
        let folder = path.parent().unwrap_or(&self.folder);
        let write = || {
            fs::create_dir_all(folder)?;
            mesoform_files::write_atomic(&path, content, mode)
        };
        write().map_err(BundleError::io("write", &path))?;
        let sha256 = hex::encode(Sha256::digest(content));
        let file = ReleaseFile { name: name.to_owned(), path, bytes: content.len() as u64, sha256 };
        self.files.insert(name.to_owned(), file);
        Ok(())
    }

    /// Writes the checksum file for `sha256sum -c`. Keeps its entries for files that earlier runs
    /// have written, such as the binaries for other targets.
    pub fn finish(mut self) -> Result<Vec<ReleaseFile>> {
        let previous = fs::read_to_string(self.folder.join(CHECKSUMS)).unwrap_or_default();
        let mut sums: BTreeMap<String, String> = previous
            .lines()
            .filter_map(|line| line.split_once("  "))
            .filter(|(_, name)| self.folder.join(name).is_file())
            .map(|(sum, name)| (name.to_owned(), sum.to_owned()))
            .collect();
        sums.extend(self.files.values().map(|file| (file.name.clone(), file.sha256.clone())));
        let text: String = sums.iter().map(|(name, sum)| format!("{sum}  {name}\n")).collect();
        self.put(CHECKSUMS, text.as_bytes(), 0o644)?;
        Ok(self.files.into_values().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checksums_include_all_files() {
        let dir = tempfile::tempdir().unwrap();
        let sums = || fs::read_to_string(dir.path().join(CHECKSUMS)).unwrap();
        let release_with = |name: &str, text: &str| {
            let mut release_dir = ReleaseDir::in_folder(dir.path().to_owned()).unwrap();
            release_dir.put(name, text.as_bytes(), 0o755).unwrap();
            release_dir.finish().unwrap()
        };
        let files = release_with("a", "1");
        assert_eq!((files.len(), files[1].name.as_str(), files[1].bytes), (2, "a", 1));
        release_with("man/b", "2");
        release_with("a", "3");
        let expected = format!("{}  a\n{}  man/b\n", sum("3"), sum("2"));
        assert_eq!(sums(), expected);
        fs::remove_file(dir.path().join("a")).unwrap();
        release_with("man/b", "2");
        assert_eq!(sums(), format!("{}  man/b\n", sum("2")));
    }

    fn sum(text: &str) -> String {
        hex::encode(Sha256::digest(text))
    }
}
