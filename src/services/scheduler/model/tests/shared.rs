//! App and group definitions from guides and public repositories, in a folder next to the project.

use std::path::{Path, PathBuf};

/// The files in `folder` (`guides` or `public`) by name. A missing folder is reported, and is an
/// error in CI.
pub fn files(folder: &str) -> Vec<(String, String)> {
    let default_folder = || Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../../shared/apps");
    let all = std::env::var_os("MESOFORM_APPS").map_or_else(default_folder, PathBuf::from);
    let folder = all.join(folder);
    let Ok(entries) = std::fs::read_dir(&folder) else {
        let ci = std::env::var("CI").is_ok_and(|ci| ci == "true");
        assert!(!ci, "{} is missing (MESOFORM_APPS names the folder)", folder.display());
        eprintln!("SKIPPED: {} is missing", folder.display());
        return Vec::new();
    };
    let mut files: Vec<(String, String)> = entries
        .map(|entry| entry.unwrap())
        .map(|entry| {
            let text = std::fs::read_to_string(entry.path()).unwrap();
            (entry.file_name().into_string().unwrap(), text)
        })
        .collect();
    files.sort();
    assert!(!files.is_empty(), "{} is empty", folder.display());
    files
}
