//! Interprets the paths in playbooks and the file names in `library/`.

use std::path::{Path, PathBuf};

/// Expands a leading `~` to the home folder.
pub fn expanded(name: &str) -> PathBuf {
    let rest = name.strip_prefix('~').filter(|rest| rest.is_empty() || rest.starts_with('/'));
    match (rest, std::env::var("HOME")) {
        (Some(rest), Ok(home)) => PathBuf::from(home + rest),
        _ => PathBuf::from(name),
    }
}

/// The name of the custom module in a file of `library/`. Returns `None` for other files, such as
/// documentation, editor backups and Windows modules.
pub fn module_name(file: &Path) -> Option<&str> {
    const NON_MODULE_EXTENSIONS: &[&str] =
        &["bak", "ini", "md", "ps1", "pyc", "pyo", "rpm", "rst", "swp", "txt", "yaml", "yml"];
    let extension = file.extension().unwrap_or_default().to_str()?;
    let is_module =
        !extension.ends_with('~') && !NON_MODULE_EXTENSIONS.contains(&extension) && file.is_file();
    file.file_stem()?.to_str().filter(|name| is_module && !name.starts_with(['_', '.']))
}

/// The name of the collection that has this absolute path in its folder `kind`, such as `roles`.
pub fn collection_of(path: &Path, kind: &str) -> Option<String> {
    let (_, below) = path.to_str()?.rsplit_once("/ansible_collections/")?;
    let mut parts = below.split('/');
    let name = format!("{}.{}", parts.next()?, parts.next()?);
    (parts.next()? == kind).then_some(name)
}
