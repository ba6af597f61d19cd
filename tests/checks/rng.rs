/// A random number generator (splitmix64) that produces the same sequence for the same seed in all versions, unlike
/// those of `rand`.
#[derive(Debug, Clone)]
pub struct SeededRng(u64);

impl SeededRng {
    pub fn new(seed: u64) -> Self {
        Self(seed)
    }

    /// The seed in `MESOFORM_SEED`, or else a random one.
    pub fn seed() -> u64 {
        let named = std::env::var("MESOFORM_SEED").ok().and_then(|seed| seed.parse().ok());
        named.unwrap_or_else(|| {
            let now = std::time::SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
            // Keep the seed short, so that it is easy to type into `MESOFORM_SEED`.
            Self(now.as_nanos() as u64 ^ u64::from(std::process::id())).number() % 1_000_000_000
        })
    }

    /// A separate generator for one task, so that the order in which tasks run does not change their numbers.
    pub fn split(&mut self) -> Self {
        Self(self.number())
    }

    pub fn number(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    /// A number in `low..high`.
    pub fn between(&mut self, low: u64, high: u64) -> u64 {
        low + self.number() % (high - low).max(1)
    }

    /// An index in a list with this length.
    pub fn index(&mut self, length: usize) -> usize {
        (self.number() % length.max(1) as u64) as usize
    }

    pub fn one_of<'a, T>(&mut self, list: &'a [T]) -> &'a T {
        &list[self.index(list.len())]
    }

    /// True with this probability in percent.
    pub fn percent(&mut self, probability: u64) -> bool {
        self.between(0, 100) < probability
    }

    /// A duration in this range of milliseconds.
    pub fn millis(&mut self, low: u64, high: u64) -> std::time::Duration {
        std::time::Duration::from_millis(self.between(low, high))
    }
}
