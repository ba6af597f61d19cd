//! Measures the disk space that volumes use, and deletes the data of destroyed ones.

use super::{destroyed_folders, folder};
use crate::event::Event;
use crate::paths::AgentPaths;
use mesoform_mesos::{Resources, VolumeUsage};
use std::collections::HashSet;
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::{Duration, Instant};
use tokio::sync::{mpsc, oneshot, watch};

const MIN_PAUSE: Duration = Duration::from_secs(10);
/// The pause after a measurement is this many times as long as the measurement, so that volumes with millions of
/// files do not keep the disk busy.
const PAUSE_FACTOR: u32 = 50;
/// The unit of `st_blocks`.
const BLOCK_BYTES: u64 = 512;

/// Runs until the agent's main loop ends.
pub async fn monitor(
    paths: AgentPaths,
    mut reserved: watch::Receiver<Resources>,
    events: mpsc::Sender<Event>,
) {
    super::staging::discard_old_copies(&paths);
    loop {
        let (paths, current) = (paths.clone(), reserved.borrow_and_update().clone());
        let has_volumes = current.volumes().next().is_some();
        let (sender, result) = oneshot::channel();
        // Not `spawn_blocking`, for which the agent would wait when it stops.
        let _ = std::thread::Builder::new().name("volumes".into()).spawn(move || {
            delete_destroyed(&paths);
            let started = Instant::now();
            let _ = sender.send((measure(&paths, &current), started.elapsed()));
        });
        let mut pause = MIN_PAUSE;
        if let Ok((usage, took)) = result.await {
            pause = pause.max(took * PAUSE_FACTOR);
            let _ = events.send(Event::VolumeUsage(usage)).await;
        }
        tokio::select! {
            changed = reserved.changed() => if changed.is_err() { return },
            () = tokio::time::sleep(pause), if has_volumes => {}
        }
    }
}

fn delete_destroyed(paths: &AgentPaths) {
    for entry in fs::read_dir(destroyed_folders(paths)).into_iter().flatten().flatten() {
        if let Err(error) = fs::remove_dir_all(entry.path()) {
            tracing::warn!(folder = %entry.path().display(), %error, "cannot delete a destroyed volume");
        }
    }
}

fn measure(paths: &AgentPaths, reserved: &Resources) -> Vec<VolumeUsage> {
    let usage = reserved.volumes().map(|volume| {
        let folder = folder(paths, volume);
        VolumeUsage {
            role: volume.role().to_owned(),
            id: volume.id.clone(),
            used_bytes: folder.is_dir().then(|| used_bytes(&folder)),
            path: folder.display().to_string(),
        }
    });
    usage.collect()
}

/// Like `du`: follows no symbolic links, and counts a file with several names once. Skips what it cannot read.
pub(super) fn used_bytes(root: &Path) -> u64 {
    let (mut folders, mut linked, mut bytes) = (vec![root.to_owned()], HashSet::new(), 0u64);
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
            let Ok(metadata) = entry.metadata() else { continue };
            if metadata.is_dir() {
                folders.push(entry.path());
            } else if metadata.nlink() > 1 && !linked.insert((metadata.dev(), metadata.ino())) {
                continue;
            }
            bytes = bytes.saturating_add(metadata.blocks().saturating_mul(BLOCK_BYTES));
        }
    }
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_do_not_add_to_the_used_space() {
        let dir = tempfile::tempdir().unwrap();
        let path = |name: &str| dir.path().join(name);
        fs::create_dir(path("base")).unwrap();
        let random: Vec<u8> = (0..1 << 20).map(|_| rand::random()).collect();
        fs::write(path("base/table"), random).unwrap();
        fs::hard_link(path("base/table"), path("copy")).unwrap();
        std::os::unix::fs::symlink("base", path("link")).unwrap();
        assert_eq!(used_bytes(dir.path()) >> 20, 1);
    }
}
