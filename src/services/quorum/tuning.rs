use crate::disk_space::FreeSpace;
use crate::levels::LevelRange;
use mesoform_disks::DiskWatch;

/// Cache sizes and log limits. The defaults suit clusters of any size; only tests change them.
#[derive(Debug, Clone)]
pub struct Tuning {
    /// Memory for the pages of the state machine's database, in bytes.
    pub state_cache: usize,
    /// Memory for the pages of the log's database, in bytes.
    pub log_cache: usize,
    /// The log is purged after this many entries.
    pub entries_to_snapshot: u64,
    /// A purge keeps this many entries, for voters that lag behind.
    pub entries_to_keep: u64,
    /// The log is also purged after this many bytes of entries.
    pub bytes_to_snapshot: u64,
    /// A purge by size keeps this many bytes of entries.
    pub bytes_to_keep: u64,
    /// Measures the free space on the disk.
    pub free_space: FreeSpace,
    /// Whether this member can pause log replication while its disk is nearly full. False in tests
    /// that simulate older versions.
    pub can_pause: bool,
    /// The levels (versions of the data format, see [`crate::levels`]) that this voter supports.
    /// Tests use a smaller range to simulate older versions.
    pub levels: LevelRange,
    pub disk_watch: DiskWatch,
}

impl Default for Tuning {
    fn default() -> Self {
        Self {
            state_cache: 64 * 1024 * 1024,
            log_cache: 8 * 1024 * 1024,
            entries_to_snapshot: 5_000,
            entries_to_keep: 2_000,
            bytes_to_snapshot: 64 * 1024 * 1024,
            bytes_to_keep: 16 * 1024 * 1024,
            free_space: FreeSpace::default(),
            can_pause: true,
            disk_watch: DiskWatch::default(),
            levels: LevelRange::default(),
        }
    }
}
