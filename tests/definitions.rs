//! Reads the third-party Marathon app definitions in `../shared/apps`, which must work unchanged.

use std::fs;

use crate::base::repository;

/// The files in the folder `guides` or `public`. Returns `None` and prints a message if the folder
/// is missing; with CI=true the test fails.
#[track_caller]
pub fn definitions(folder: &str) -> Option<Vec<(String, String)>> {
    let dir = repository().parent().unwrap().join("shared/apps").join(folder);
    if !dir.is_dir() {
        let missing = format!("{} is missing", dir.display());
        assert_ne!(std::env::var("CI").as_deref(), Ok("true"), "{missing}");
        eprintln!("SKIPPED: {missing}");
        return None;
    }
    let files = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    let json = files.filter(|path| path.extension().is_some_and(|extension| extension == "json"));
    let read = |path: std::path::PathBuf| {
        let name = path.file_stem().unwrap().to_string_lossy().into_owned();
        (name, fs::read_to_string(path).unwrap())
    };
    let mut all: Vec<_> = json.map(read).collect();
    all.sort();
    assert!(!all.is_empty(), "no definitions in {folder}");
    Some(all)
}
