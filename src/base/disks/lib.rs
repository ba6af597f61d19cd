//! Measures the disks of a service, and warns while there is still time to act.

mod gauge;

use gauge::{Gauge, Usage};
use mesoform_api::monitoring::Problem;
use nix::sys::statvfs::statvfs;
use std::collections::BTreeMap;
use std::io::Write as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

const INTERVAL: Duration = Duration::from_secs(10);

/// The default measures nothing. The gauges are by mount point.
#[derive(Debug, Clone, Default)]
pub struct DiskWatch(Arc<Mutex<BTreeMap<PathBuf, Gauge>>>);

impl DiskWatch {
    /// Watches the disks of `folders` until the last clone is dropped. It has its own thread, since a disk may hang.
    pub fn start(folders: impl Fn() -> Vec<PathBuf> + Send + 'static) -> Self {
        let watch = Self::default();
        let gauges = Arc::downgrade(&watch.0);
        let _ = std::thread::Builder::new().name("disks".into()).spawn(move || {
            while let Some(gauges) = gauges.upgrade() {
                Self(gauges).measure(&folders());
                std::thread::sleep(INTERVAL);
            }
        });
        watch
    }

    pub fn warnings(&self) -> Vec<Problem> {
        self.gauges()
            .iter()
            .flat_map(|(disk, gauge)| gauge.warnings(&disk.to_string_lossy()))
            .collect()
    }

    fn measure(&self, folders: &[PathBuf]) {
        let disks =
            BTreeMap::from_iter(folders.iter().rev().filter_map(|it| Some((mount_point(it)?, it))));
        self.gauges().retain(|disk, _| disks.contains_key(disk));
        for (disk, folder) in disks {
            let Some([bytes, inodes]) = usage(folder) else { continue };
            self.gauges().entry(disk.clone()).or_default().begin(bytes, inodes);
            let time = sync_time(folder);
            self.gauges().entry(disk).or_default().end(time.unwrap_or_default());
        }
    }

    fn gauges(&self) -> MutexGuard<'_, BTreeMap<PathBuf, Gauge>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn mount_point(folder: &Path) -> Option<PathBuf> {
    let (folder, device) =
        (folder.canonicalize().ok()?, |it: &Path| Some(it.metadata().ok()?.dev()));
    folder.ancestors().take_while(|it| device(it) == device(&folder)).last().map(Path::to_owned)
}

/// Of bytes and of inodes, as `df` counts them.
fn usage(folder: &Path) -> Option<[Usage; 2]> {
    let disk = statvfs(folder).ok()?;
    let size = disk.fragment_size() as f64;
    Some([
        Usage {
            used: disk.blocks().saturating_sub(disk.blocks_free()) as f64 * size,
            free: disk.blocks_available() as f64 * size,
        },
        Usage {
            used: disk.files().saturating_sub(disk.files_free()) as f64,
            free: disk.files_available() as f64,
        },
    ])
}

/// The file has no name, so a crash leaves nothing behind.
fn sync_time(folder: &Path) -> std::io::Result<Duration> {
    let (began, mut file) = (Instant::now(), tempfile::tempfile_in(folder)?);
    file.write_all(&[1; 512])?;
    file.sync_data().map(|()| began.elapsed())
}
