/// How much space a disk has, compared with the reserve: the space that a voter tries to keep free.
/// A fuller disk has the greater value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum DiskSpace {
    #[default]
    Plenty,
    /// Part of the reserve is used. Writes that need space are refused, but not deletions and compactions.
    Scarce,
    /// More than half of the reserve is used. Only compactions are accepted.
    Critical,
}

impl DiskSpace {
    /// The encoding in messages between voters.
    pub fn as_number(self) -> u32 {
        match self {
            Self::Plenty => 0,
            Self::Scarce => 1,
            Self::Critical => 2,
        }
    }

    /// Unknown numbers, from newer versions, count as [`Self::Scarce`].
    pub fn from_number(number: u32) -> Self {
        match number {
            0 => Self::Plenty,
            2 => Self::Critical,
            _ => Self::Scarce,
        }
    }
}

/// Derives the [`DiskSpace`] from the free bytes.
#[derive(Debug)]
pub struct SpaceGauge {
    reserve: u64,
    space: DiskSpace,
}

impl SpaceGauge {
    pub fn new(reserve: u64) -> Self {
        Self { reserve, space: DiskSpace::Plenty }
    }

    /// Returns the [`DiskSpace`] for `free` bytes. With hysteresis: the result improves only at 25%
    /// above a threshold, so that it does not flap with each write.
    pub fn update(&mut self, free: u64) -> DiskSpace {
        let half = self.reserve / 2;
        // `quarters` is the margin above each threshold, in units of 25%.
        let space_with_margin = |quarters: u64| {
            let enough = |needed: u64| free >= needed.saturating_add(needed / 4 * quarters);
            match (enough(self.reserve), enough(half)) {
                (true, _) => DiskSpace::Plenty,
                (false, true) => DiskSpace::Scarce,
                (false, false) => DiskSpace::Critical,
            }
        };
        let measured = space_with_margin(0);
        self.space =
            if measured >= self.space { measured } else { space_with_margin(1).min(self.space) };
        self.space
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn space_improves_only_with_a_margin() {
        let mut gauge = SpaceGauge::new(100);
        let spaces: Vec<DiskSpace> =
            [200, 100, 99, 110, 124, 125, 60, 49, 55, 62, 63, 110, 130, 0, 1000]
                .into_iter()
                .map(|free| gauge.update(free))
                .collect();
        use DiskSpace::{Critical, Plenty, Scarce};
        let expected = [
            Plenty, Plenty, Scarce, Scarce, Scarce, Plenty, Scarce, Critical, Critical, Scarce,
            Scarce, Scarce, Plenty, Critical, Plenty,
        ];
        assert_eq!(spaces, expected);
    }

    #[test]
    fn disk_space_is_sent_as_a_number() {
        for space in [DiskSpace::Plenty, DiskSpace::Scarce, DiskSpace::Critical] {
            assert_eq!(DiskSpace::from_number(space.as_number()), space);
        }
        assert_eq!(DiskSpace::from_number(9), DiskSpace::Scarce);
    }
}
