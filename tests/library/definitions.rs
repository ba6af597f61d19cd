//! Reads the third-party Marathon app definitions in `../shared/apps`, which must work unchanged.

use std::fs;

/// The files in the folder `guides` or `public`; `None` if the test is skipped.
#[track_caller]
pub fn definitions(folder: &str) -> Option<Vec<(String, String)>> {
    let dir = mesoform_skip::shared(&format!("apps/{folder}"))?;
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
