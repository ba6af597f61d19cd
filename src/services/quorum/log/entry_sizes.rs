use std::collections::VecDeque;

/// The size of each entry in the log.
#[derive(Debug, Default)]
pub struct EntrySizes {
    /// The index of the first entry.
    first: u64,
    bytes: VecDeque<u32>,
    total: u64,
}

impl EntrySizes {
    /// Adds the entry `index`. If `index` does not follow the newest entry, first forgets all other
    /// entries.
    pub fn push(&mut self, index: u64, bytes: usize) {
        if self.first + self.bytes.len() as u64 != index {
            *self = Self { first: index, ..Self::default() };
        }
        let bytes = u32::try_from(bytes).unwrap_or(u32::MAX);
        self.bytes.push_back(bytes);
        self.total += u64::from(bytes);
    }

    /// Removes the entries from `index` on.
    pub fn truncate(&mut self, index: u64) {
        while !self.bytes.is_empty() && self.first + self.bytes.len() as u64 > index {
            self.total -= u64::from(self.bytes.pop_back().unwrap_or_default());
        }
    }

    /// Removes the entries up to `index`.
    pub fn purge(&mut self, index: u64) {
        while !self.bytes.is_empty() && self.first <= index {
            self.total -= u64::from(self.bytes.pop_front().unwrap_or_default());
            self.first += 1;
        }
    }

    pub fn total(&self) -> u64 {
        self.total
    }

    /// The index up to which entries must be purged to keep at most `keep` bytes; none if no purge is needed.
    pub fn purge_index(&self, keep: u64) -> Option<u64> {
        let mut remaining = self.total;
        let mut index = None;
        for (offset, bytes) in self.bytes.iter().enumerate() {
            if remaining <= keep {
                break;
            }
            remaining -= u64::from(*bytes);
            index = Some(self.first + offset as u64);
        }
        index
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn total_and_purge_index_follow_pushes_truncations_and_purges() {
        let mut sizes = EntrySizes::default();
        for index in 5..10 {
            sizes.push(index, 10);
        }
        assert_eq!(
            (sizes.total(), sizes.purge_index(50), sizes.purge_index(49)),
            (50, None, Some(5))
        );
        assert_eq!((sizes.purge_index(30), sizes.purge_index(0)), (Some(6), Some(9)));
        sizes.truncate(9);
        sizes.purge(5);
        assert_eq!((sizes.total(), sizes.purge_index(20)), (30, Some(6)));
        sizes.purge(20);
        assert_eq!((sizes.total(), sizes.purge_index(0)), (0, None));
        sizes.push(9, 1);
        sizes.push(50, 2);
        assert_eq!((sizes.total(), sizes.purge_index(0)), (2, Some(50)));
    }
}
