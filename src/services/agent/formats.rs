//! The agent's files that have a format number, for the check before a downgrade.

use crate::core::{Launch, Progress};
use crate::disk::Stored;
use crate::engine::images::{Images, PulledImage};
use crate::executor::{Exit, TaskFile};
use crate::paths::AgentPaths;
use crate::store::AgentState;
use crate::volumes::ReservationsFile;
use std::path::{Path, PathBuf};

/// The name of each file, and the newest format that this version reads and writes.
pub const FILE_FORMATS: [(&str, u32); 8] = [
    ("agent.json", AgentState::FORMAT),
    ("images.json", Images::FORMAT),
    ("launch.json", Launch::FORMAT),
    ("progress.json", Progress::FORMAT),
    ("task.json", TaskFile::FORMAT),
    ("exit.json", Exit::FORMAT),
    ("pulled.json", PulledImage::FORMAT),
    ("reservations.json", ReservationsFile::FORMAT),
];

/// The existing files of the agent and its tasks, each with its name in [`FILE_FORMATS`].
pub fn files_with_format(work_dir: &Path) -> Vec<(&'static str, PathBuf)> {
    let paths = AgentPaths { work_dir: work_dir.to_owned(), run_dir: PathBuf::new() };
    let tasks = std::fs::read_dir(paths.tasks()).into_iter().flatten().flatten();
    let folders = tasks.map(|task| task.path()).chain([paths.volumes(), paths.work_dir]);
    let files = folders.flat_map(|folder| FILE_FORMATS.map(|(name, _)| (name, folder.join(name))));
    files.filter(|(_, path)| path.is_file()).collect()
}
