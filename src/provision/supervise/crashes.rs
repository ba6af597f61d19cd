use crate::Failure;
use std::time::Instant;

/// The number of crashes whose times are kept.
const MAX_TIMES: usize = 10;

/// The unexpected ends of a unit since its start, or since its last restart on request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Crashes {
    pub count: u32,
    /// The times of the last ones, oldest first.
    pub times: Vec<Instant>,
    pub last: Failure,
}

impl Crashes {
    /// Adds a crash at this moment to the `earlier` ones.
    pub(crate) fn after(earlier: Option<Self>, last: Failure) -> Self {
        let (count, mut times) = earlier.map(|e| (e.count, e.times)).unwrap_or_default();
        if times.len() == MAX_TIMES {
            times.remove(0);
        }
        times.push(Instant::now());
        Self { count: count.saturating_add(1), times, last }
    }
}
