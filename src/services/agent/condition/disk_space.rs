//! Finds out whether a disk has room for new tasks, without writing to it.

use nix::sys::statvfs::{FsFlags, statvfs};
use std::path::Path;

/// A disk with fewer free bytes or inodes is full.
const MIN_BYTES: u64 = 64 * 1024 * 1024;
const MIN_INODES: u64 = 256;

/// Why the agent's own folder has no room. `was_blocked`: the previous check found a reason.
pub fn check_own(dir: &Path, was_blocked: bool) -> Option<String> {
    check(dir, is_read_only(dir), was_blocked)
}

/// Like [`check_own`], for a folder of another service.
pub fn check_other(dir: &Path, was_blocked: bool) -> Option<String> {
    // The agent's unit mounts some folders read-only, so process 1 must confirm the flag.
    let dir = dir.canonicalize().ok()?;
    let of_host = Path::new("/proc/1/root").join(dir.strip_prefix("/").ok()?);
    check(&dir, is_read_only(&dir) && is_read_only(&of_host), was_blocked)
}

fn is_read_only(dir: &Path) -> bool {
    statvfs(dir).is_ok_and(|stat| stat.flags().contains(FsFlags::ST_RDONLY))
}

fn check(dir: &Path, is_read_only: bool, was_blocked: bool) -> Option<String> {
    let stat = statvfs(dir).ok()?;
    let bytes = |blocks| u64::saturating_mul(blocks, stat.fragment_size());
    let problem = if is_read_only {
        "is read-only"
    } else if is_low(bytes(stat.blocks_available()), bytes(stat.blocks()), MIN_BYTES, was_blocked) {
        "is full"
    } else if is_low(stat.files_available(), stat.files(), MIN_INODES, was_blocked) {
        "is full (no free inodes)"
    } else {
        return None;
    };
    Some(format!("the disk with {} {problem}", dir.display()))
}

/// Whether `free` is below `min`, or below a sixth of a small `total`. The limit is a quarter higher
/// if it `was_low`, so that the result does not change with each file.
fn is_low(free: u64, total: u64, min: u64, was_low: bool) -> bool {
    let limit = min.min(total / 6);
    free < if was_low { limit + limit / 4 } else { limit }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_disk_needs_some_more_space_to_recover() {
        assert!(is_low(63, 10_000, 64, false));
        assert!(!is_low(64, 10_000, 64, false));
        assert!(is_low(79, 10_000, 64, true));
        assert!(!is_low(80, 10_000, 64, true));
    }

    #[test]
    fn small_disks_have_a_lower_limit() {
        assert!(is_low(7, 48, 64, false) && !is_low(8, 48, 64, false));
        assert!(!is_low(0, 0, 256, true), "Btrfs reports no inodes");
    }
}
