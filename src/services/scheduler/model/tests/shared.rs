//! App and group definitions from guides and public repositories, in a folder next to the project.

/// The files in `folder` (`guides` or `public`) by name; none if the test is skipped.
pub fn files(folder: &str) -> Vec<(String, String)> {
    let Some(folder) = mesoform_skip::shared(&format!("apps/{folder}")) else { return Vec::new() };
    let entries = std::fs::read_dir(&folder).unwrap();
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
