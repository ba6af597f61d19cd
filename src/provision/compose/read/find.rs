//! Finds the files of a project without `-f`, as Compose does.

use super::{Reader, Sources};
use crate::remarks::Remarks;
use std::cell::Cell;
use std::path::{Path, PathBuf};

/// In the order of their priority.
pub const FILE_NAMES: [&str; 4] =
    ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];

impl Sources {
    /// The files that `COMPOSE_FILE` names, in the environment or in `.env`. Compose adds no override to them.
    pub fn files_of_variable(&self) -> Option<Vec<PathBuf>> {
        // The project's own reading reports the mistakes in these files.
        let reader = Reader { remarks: &Remarks::default(), steps: Cell::new(0) };
        let folder = self.folder.as_deref().unwrap_or(Path::new("."));
        let variables = reader.variables(folder, &self.env_files, &self.environment);
        let value = |name| variables.get(name).map(String::as_str).filter(|text| !text.is_empty());
        let separator = value("COMPOSE_PATH_SEPARATOR").unwrap_or(":");
        Some(value("COMPOSE_FILE")?.split(separator).map(PathBuf::from).collect())
    }

    /// The file in the project's folder or the current one, or else in the nearest folder above.
    pub fn find_file(&self) -> Option<PathBuf> {
        let start = std::path::absolute(self.folder.as_deref().unwrap_or(Path::new("."))).ok()?;
        let folders = mesoform_files::normalize(&start);
        let mut files = folders.ancestors().flat_map(|folder| FILE_NAMES.map(|it| folder.join(it)));
        let file = files.find(|file| file.is_file())?;
        let here = std::env::current_dir().unwrap_or_default();
        Some(file.strip_prefix(here).unwrap_or(&file).to_owned())
    }
}
