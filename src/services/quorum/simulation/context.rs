use super::bug::SimulatedBug;
use super::files::{FileContent, OpenFile};
use super::network::Network;
use super::power_switch::PowerSwitch;
use mesoform_checks::SeededRng;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

thread_local! {
    static CURRENT: RefCell<Option<Arc<Simulation>>> = const { RefCell::new(None) };
}

/// The simulated network and disks of this thread.
pub struct Simulation {
    pub network: Network,
    pub bug: SimulatedBug,
    /// Added to each flush of a log.
    pub flush_millis: std::sync::atomic::AtomicU64,
    rng: Mutex<SeededRng>,
    files: Mutex<BTreeMap<PathBuf, Arc<Mutex<FileContent>>>>,
    /// The power switch of each voter's current run, by data folder.
    power_switches: Mutex<BTreeMap<PathBuf, PowerSwitch>>,
    /// Free bytes on the voters' disks, by folder. Disks that are not listed have unlimited space.
    free_bytes: Mutex<BTreeMap<PathBuf, u64>>,
    /// Renames that a power cut can still undo.
    pending_renames: Mutex<Vec<PendingRename>>,
    /// Number of renames, and how many of them a power cut undid.
    rename_counts: Mutex<(u32, u32)>,
}

struct PendingRename {
    from: PathBuf,
    to: PathBuf,
    /// The file that the rename has overwritten.
    overwritten: Option<Arc<Mutex<FileContent>>>,
}

impl Simulation {
    /// Starts a simulation in this thread.
    pub fn start(rng: SeededRng, bug: SimulatedBug) -> Arc<Self> {
        let simulation = Arc::new(Self {
            flush_millis: 0.into(),
            network: Network::default(),
            bug,
            rng: Mutex::new(rng),
            files: Mutex::default(),
            power_switches: Mutex::default(),
            free_bytes: Mutex::default(),
            pending_renames: Mutex::default(),
            rename_counts: Mutex::default(),
        });
        CURRENT.set(Some(simulation.clone()));
        simulation
    }

    pub fn current() -> Option<Arc<Self>> {
        CURRENT.with_borrow(Clone::clone)
    }

    /// Ends this thread's simulation.
    pub fn end() {
        CURRENT.set(None);
    }

    pub fn with_rng<T>(&self, draw: impl FnOnce(&mut SeededRng) -> T) -> T {
        draw(&mut self.rng.lock().unwrap())
    }

    /// True with this probability in percent.
    pub fn percent(&self, probability: u64) -> bool {
        self.with_rng(|rng| rng.percent(probability))
    }

    /// A random duration in this range of milliseconds.
    pub fn millis(&self, low: u64, high: u64) -> Duration {
        self.with_rng(|rng| rng.millis(low, high))
    }

    /// Connects the disks of the voter with its data in `folder` to a new power switch.
    pub fn set_power(&self, folder: &Path, power: &PowerSwitch) {
        self.power_switches.lock().unwrap().insert(folder.to_owned(), power.clone());
    }

    fn power(&self, path: &Path) -> PowerSwitch {
        let power_switches = self.power_switches.lock().unwrap();
        path.parent().and_then(|folder| power_switches.get(folder)).cloned().unwrap_or_default()
    }

    /// Opens the database at `path`.
    pub fn open_file(&self, path: &Path) -> OpenFile {
        // Create an empty real file, since the voter checks whether its files exist. The content is
        // in `files`.
        std::fs::write(path, "").unwrap();
        let power = self.power(path);
        let mut files = self.files.lock().unwrap();
        let flushes = self.bug != SimulatedBug::IgnoredFlushes;
        OpenFile::open(files.entry(path.to_owned()).or_default(), power, flushes)
    }

    pub fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.check_power(from)?;
        let mut files = self.files.lock().unwrap();
        let content = files.remove(from).ok_or(io::ErrorKind::NotFound)?;
        let overwritten = files.insert(to.to_owned(), content);
        let (from, to) = (from.to_owned(), to.to_owned());
        self.pending_renames.lock().unwrap().push(PendingRename { from, to, overwritten });
        self.rename_counts.lock().unwrap().0 += 1;
        Ok(())
    }

    /// Number of renames so far, and how many of them a power cut undid.
    pub fn total_and_undone_renames(&self) -> (u32, u32) {
        *self.rename_counts.lock().unwrap()
    }

    /// Sets the free bytes on the disk of the voter with its data in `folder`. `None` means
    /// unlimited space.
    pub fn set_free_bytes(&self, folder: &Path, free: Option<u64>) {
        let mut all = self.free_bytes.lock().unwrap();
        match free {
            Some(free) => drop(all.insert(folder.to_owned(), free)),
            None => drop(all.remove(folder)),
        }
    }

    pub fn free_bytes(&self, folder: &Path) -> u64 {
        self.free_bytes.lock().unwrap().get(folder).copied().unwrap_or(u64::MAX / 2)
    }

    /// Makes the renames in the folder of `path` durable.
    pub fn sync_folder(&self, path: &Path) -> io::Result<()> {
        self.check_power(path)?;
        self.power(path).count_flush()?;
        self.pending_renames.lock().unwrap().retain(|rename| rename.to.parent() != path.parent());
        Ok(())
    }

    pub fn remove(&self, path: &Path) -> io::Result<()> {
        self.check_power(path)?;
        self.files.lock().unwrap().remove(path);
        Ok(())
    }

    fn check_power(&self, path: &Path) -> io::Result<()> {
        if self.power(path).is_off() {
            return Err(io::Error::other("the power is off"));
        }
        Ok(())
    }

    /// Deletes all files below `folder`.
    pub fn wipe(&self, folder: &Path) {
        self.files.lock().unwrap().retain(|path, _| !path.starts_with(folder));
        std::fs::remove_dir_all(folder).unwrap();
    }

    /// Simulates a power cut: loses some of the unflushed writes and renames below `folder`.
    pub fn lose_unflushed(&self, folder: &Path) {
        let mut files = self.files.lock().unwrap();
        let pending_renames = self
            .pending_renames
            .lock()
            .unwrap()
            .extract_if(.., |rename| rename.to.starts_with(folder))
            .collect::<Vec<_>>();
        for PendingRename { from, to, overwritten } in pending_renames.into_iter().rev() {
            if self.percent(50) {
                self.rename_counts.lock().unwrap().1 += 1;
                files.remove(&to).map(|content| files.insert(from, content));
                overwritten.map(|content| files.insert(to, content));
            }
        }
        for (_, content) in files.iter().filter(|(path, _)| path.starts_with(folder)) {
            self.with_rng(|rng| content.lock().unwrap().lose_unflushed(rng));
        }
    }
}
