use super::{NEWEST, OLDEST};
use std::fmt;

/// The levels (versions of the data format) that a version of mesoform supports. The default is the
/// range of this version; tests use smaller ranges to simulate older versions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LevelRange {
    oldest: u32,
    newest: u32,
}

impl Default for LevelRange {
    fn default() -> Self {
        Self { oldest: OLDEST, newest: NEWEST }
    }
}

impl LevelRange {
    /// The range of a version whose newest level is `newest`.
    #[must_use]
    pub fn up_to(newest: u32) -> Self {
        Self { newest, ..Self::default() }
    }

    /// Creates the range from the two fields in a message of another voter.
    pub(crate) fn from_message(oldest: u32, newest: u32) -> Self {
        Self { oldest, newest }
    }

    /// Returns the oldest and the newest level, to be sent in a message.
    pub(crate) fn to_message(self) -> (u32, u32) {
        (self.oldest, self.newest)
    }

    #[must_use]
    pub fn oldest(self) -> u32 {
        self.oldest
    }

    #[must_use]
    pub fn newest(self) -> u32 {
        self.newest
    }

    pub(crate) fn contains(self, level: u32) -> bool {
        (self.oldest..=self.newest).contains(&level)
    }

    /// The highest level that is in both ranges.
    pub(crate) fn common(self, other: Self) -> Option<u32> {
        let highest = self.newest.min(other.newest);
        (self.contains(highest) && other.contains(highest)).then_some(highest)
    }
}

impl fmt::Display for LevelRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.oldest, self.newest) {
            (oldest, newest) if oldest == newest => write!(f, "level {newest}"),
            (oldest, newest) => write!(f, "levels {oldest} to {newest}"),
        }
    }
}

/// The level to which the cluster's level can be raised: the highest that all members support. None if that
/// is not above `level`, or if a member has not announced its range recently.
pub fn next_level(
    level: u32,
    members: impl IntoIterator<Item = Option<LevelRange>>,
) -> Option<u32> {
    let mut newest = members.into_iter().map(|known| known.map(LevelRange::newest));
    let first = newest.next()??;
    let lowest = newest.try_fold(first, |lowest, next| next.map(|next| lowest.min(next)))?;
    (lowest > level).then_some(lowest)
}
