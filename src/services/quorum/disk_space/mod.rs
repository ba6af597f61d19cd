//! Disk space. A voter whose disk is full would fail, and could not even compact. So each voter
//! keeps a reserve free:
//!
//! - If a voter's disk is so full that the reserve is used, and the other voters are a majority,
//!   this voter pauses: the leader sends it no entries, and it serves only stale reads and starts
//!   no elections. If the voter is the leader, it first transfers the leadership. Once its disk has
//!   space, the voter catches up by itself.
//! - If the voters with space are not a majority, all voters refuse writes that take space (etcd's
//!   NOSPACE).
//!
//! The leader decides which case applies ([`FullDisks`]) and tells the other voters with each append. If a
//! voter runs a version of mesoform that does not support pausing, its full disk always stops
//! writes.
//!
//! A database file does not shrink by itself, but its free pages are reused before it grows. If
//! there are many free pages, they count as available space, but only up to the free space on the
//! disk: the log needs space of its own, and a large value needs contiguous pages. If the available
//! space is still too small, the voter defragments its file automatically.

mod alarms;
mod demand;
mod full_disks;
mod gauge;
mod headroom;
mod own_disk;
mod probe;
mod problem;

pub use alarms::{Alarms, VoterListSource};
pub use full_disks::{FullDisks, MemberSpace, majority_has_space};
pub use gauge::{DiskSpace, SpaceGauge};
pub use headroom::{Headroom, ReusableBytes, SpaceError};
pub use probe::FreeSpace;
