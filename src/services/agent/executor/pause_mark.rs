//! Tells the executor that the agent has paused its task for a snapshot. The time of a file in the task's folder is the
//! end of the last pause.

use std::fs::{self, File};
use std::path::Path;
use std::time::SystemTime;

const FILE: &str = "paused";

/// If this fails, as on a full disk, a check during the pause may count as failed.
pub fn set(task_folder: &Path, end: SystemTime) {
    let _ = File::create(task_folder.join(FILE)).and_then(|file| file.set_modified(end));
}

pub fn was_paused_since(task_folder: &Path, time: SystemTime) -> bool {
    let end = fs::metadata(task_folder.join(FILE)).and_then(|file| file.modified());
    end.is_ok_and(|end| end >= time)
}
