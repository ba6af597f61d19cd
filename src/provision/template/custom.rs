//! Custom templates of the operator, which override embedded ones.

use crate::TemplateError;
use crate::embedded::names;
use std::fs;
use std::path::{Path, PathBuf};

/// A template file of the operator.
pub(crate) struct CustomTemplate {
    /// Name of the embedded template that this one overrides.
    pub name: String,
    pub path: PathBuf,
    pub source: String,
}

/// Reads all templates in `folder`, which has the structure of `templates/`. Ignores hidden files.
pub(crate) fn read(folder: &Path) -> Result<Vec<CustomTemplate>, TemplateError> {
    let mut templates = Vec::new();
    for entry in entries(folder)? {
        if !entry.is_dir() {
            templates.push(read_template(folder, &entry)?);
            continue;
        }
        for path in entries(&entry)? {
            templates.push(read_template(folder, &path)?);
        }
    }
    Ok(templates)
}

/// The paths in a folder, sorted, without hidden ones.
fn entries(folder: &Path) -> Result<Vec<PathBuf>, TemplateError> {
    let unreadable = |e: std::io::Error| TemplateError::of_file(folder, e.to_string());
    let mut paths = Vec::new();
    for entry in fs::read_dir(folder).map_err(unreadable)? {
        let entry = entry.map_err(unreadable)?;
        if !entry.file_name().to_string_lossy().starts_with('.') {
            paths.push(entry.path());
        }
    }
    paths.sort();
    Ok(paths)
}

fn read_template(folder: &Path, path: &Path) -> Result<CustomTemplate, TemplateError> {
    let name = path.strip_prefix(folder).unwrap_or(path).display().to_string();
    if !names().any(|valid| valid == name) {
        let valid: Vec<&str> = names().collect();
        let cause = format!("there is no template {name}; the templates are {}", valid.join(", "));
        return Err(TemplateError::of_file(path, cause));
    }
    let source =
        fs::read_to_string(path).map_err(|e| TemplateError::of_file(path, e.to_string()))?;
    Ok(CustomTemplate { name, path: path.to_owned(), source })
}
